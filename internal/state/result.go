package state

import (
	"errors"
	"strings"
)

// ReadMode says how fresh an answer must be.
type ReadMode uint8

const (
	// Default reads are linearizable as long as clocks run at nearly the same
	// speed. The leader answers from its own state while it has a lease; other
	// servers ask it for an index first.
	Default ReadMode = iota
	// Consistent is linearizable without regard to clocks: the leader hears
	// from a quorum first (ReadIndex, thesis 6.4).
	Consistent
	// Stale answers from what this server has, however old.
	Stale
)

// Result is the outcome of a command.
type Result struct {
	Index uint64 // of its log entry, as users see it
	OK    bool   // false: its condition (check-and-set) did not hold, and nothing changed
	Err   string // if not "", why the command was refused; nothing changed
	Data  []byte // a transaction's Outcome, a restore's notes, or the answer to a question that only the leader can answer
}

// The bounds of a Result's parts, in bytes.
const (
	MaxErrText    = 4096
	MaxResultData = 1 << 20
)

// The errors of reads and writes. The API maps each to an HTTP status.
var (
	// ErrNoLeader: no leader was found in time. Nothing changed.
	ErrNoLeader = errors.New("No cluster leader")
	// ErrLeadershipLost: the leader changed while the write was under way. It
	// may or may not take effect.
	ErrLeadershipLost = errors.New("leadership lost while committing log")
	// ErrBusy: too many requests are waiting already. Nothing changed.
	ErrBusy = errors.New("too many requests are waiting, try again later")
	// ErrTimeout: no quorum confirmed the write in time. It may or may not
	// take effect.
	ErrTimeout = errors.New("timed out waiting for a quorum; the write may or may not take effect")
	// ErrTooLarge: the command is larger than MaxCommand. Nothing changed.
	ErrTooLarge = errors.New("command is too large for the log")
)

// TruncateErrText cuts an error text to the length that fits into a message between
// servers.
func TruncateErrText(s string) string {
	if len(s) > MaxErrText {
		return strings.ToValidUTF8(s[:MaxErrText], "")
	}
	return s
}
