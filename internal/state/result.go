package state

import (
	"errors"
	"strings"
)

// ReadMode specifies how fresh the result of a read must be.
type ReadMode uint8

const (
	// Default reads are linearizable as long as clocks run at nearly the same speed.
	// The leader serves them from its own state while it holds a lease; other servers
	// first request a read index from it.
	Default ReadMode = iota
	// Consistent reads are linearizable regardless of clocks: the leader first confirms
	// its leadership with a quorum (ReadIndex; Raft thesis, section 6.4).
	Consistent
	// Stale reads are served from this server's state, however old it is.
	Stale
)

// Result is the outcome of a command.
type Result struct {
	Index uint64 // client-visible index of the log entry
	OK    bool   // false if a check-and-set condition failed; nothing changed
	Err   string // if not empty, why the command was rejected; nothing changed
	Data  []byte // a transaction's Outcome, a restore's notes, or the response to a leader-only request
}

// Size limits for the fields of a Result, in bytes.
const (
	MaxErrText    = 4096
	MaxResultData = 1 << 20
)

// Errors returned by reads and writes. The API maps each to an HTTP status.
var (
	// ErrNoLeader means that no leader was found in time. Nothing changed.
	ErrNoLeader = errors.New("No cluster leader")
	// ErrLeadershipLost means that the leader changed while the write was in progress.
	// The write may or may not take effect.
	ErrLeadershipLost = errors.New("leadership lost while committing log")
	// ErrBusy means that too many requests are already waiting. Nothing changed.
	ErrBusy = errors.New("too many requests are waiting, try again later")
	// ErrTimeout means that no quorum confirmed the write in time. The write may or may
	// not take effect.
	ErrTimeout = errors.New("timed out waiting for a quorum; the write may or may not take effect")
	// ErrTooLarge means that the command is larger than MaxCommandSize. Nothing
	// changed.
	ErrTooLarge = errors.New("command is too large for the log")
)

// TruncateErrText truncates an error string to fit in a message between servers.
func TruncateErrText(s string) string {
	if len(s) > MaxErrText {
		return strings.ToValidUTF8(s[:MaxErrText], "")
	}
	return s
}
