package raft

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Config holds the settings of one server. ID and Rand are required; other fields use
// their documented default when zero. Servers in a cluster may use different settings,
// subject to the constraint on LeaseTimeout.
type Config struct {
	ID NodeID

	// A follower campaigns if it has not heard from a leader for a random time
	// between Min and Max. Defaults: 250 ms, and twice Min.
	ElectionTimeoutMin time.Duration
	ElectionTimeoutMax time.Duration
	// LeaseTimeout is how long every voter is guaranteed to withhold its vote after
	// hearing from a leader. No server in the cluster may have an ElectionTimeoutMin
	// below LeaseTimeout, either now or before its last restart. Default: 250 ms, or
	// ElectionTimeoutMin if that is less.
	LeaseTimeout time.Duration
	// HeartbeatInterval is the time between heartbeat rounds. It must be less than
	// LeaseTimeout, or the lease would expire between rounds. Default: one fifth of
	// LeaseTimeout.
	HeartbeatInterval time.Duration
	// LeaseMargin is the maximum clock drift between two servers during one
	// LeaseTimeout. Leases are shortened by this amount. Default: one tenth of
	// LeaseTimeout.
	LeaseMargin time.Duration

	// MaxAppendBytes limits the total size of the entries in one AppendRequest. A
	// larger entry is sent by itself. Default: 256 KiB.
	MaxAppendBytes int
	// MaxInflight and MaxInflightBytes limit the number and total size of
	// unacknowledged AppendRequests per follower. Defaults: 64 and 4 MiB.
	MaxInflight      int
	MaxInflightBytes int
	// MaxUncommittedBytes limits the total size of entries that are uncommitted or not
	// yet on the leader's disk. Beyond this limit, Propose returns ErrBusy. Default: 64
	// MiB.
	MaxUncommittedBytes int
	// SnapshotPartBytes is the size of a snapshot chunk. It must not exceed
	// MaxSnapshotPart. Default: 256 KiB.
	SnapshotPartBytes int
	// KeepEntries is the number of entries retained in the log after a snapshot covers
	// them, so that a slightly lagging follower does not need the snapshot. Default:
	// 4096; -1 means none.
	KeepEntries int
	// KeepBytes limits the total size of the entries retained by KeepEntries. Default:
	// 32 MiB.
	KeepBytes int
	// CatchUpBytes limits the size of the additional entries that a leader retains for
	// lagging followers. A follower that is loading a snapshot needs every later entry,
	// no matter how many are written while it loads. Default: 128 MiB; -1 means none.
	CatchUpBytes int

	// DisablePreVote turns off pre-votes (thesis 9.6). DisableCheckQuorum keeps a
	// leader from stepping down when it loses contact with a majority (thesis 6.2), and
	// also disables leases. The paper's measurements used neither feature.
	DisablePreVote     bool
	DisableCheckQuorum bool

	// Rand is the source of all randomness. It must not be shared.
	Rand *rand.Rand
	// Trace, if not nil, is called for each event worth logging.
	Trace func(TraceEvent)
}

// withDefaults returns c with defaults applied to its zero fields, or an error naming
// the first invalid field.
func (c Config) withDefaults() (Config, error) {
	setDefault(&c.ElectionTimeoutMin, 250*time.Millisecond)
	setDefault(&c.ElectionTimeoutMax, 2*c.ElectionTimeoutMin)
	setDefault(&c.LeaseTimeout, min(250*time.Millisecond, c.ElectionTimeoutMin))
	setDefault(&c.HeartbeatInterval, c.LeaseTimeout/5)
	setDefault(&c.LeaseMargin, c.LeaseTimeout/10)
	setDefault(&c.MaxAppendBytes, 256<<10)
	setDefault(&c.MaxInflight, 64)
	setDefault(&c.MaxInflightBytes, 4<<20)
	setDefault(&c.MaxUncommittedBytes, 64<<20)
	setDefault(&c.SnapshotPartBytes, 256<<10)
	setDefault(&c.KeepEntries, 4096)
	setDefault(&c.KeepBytes, 32<<20)
	setDefault(&c.CatchUpBytes, 128<<20)
	c.KeepEntries, c.CatchUpBytes = max(c.KeepEntries, 0), max(c.CatchUpBytes, 0)
	return c, c.validate()
}

func (c Config) validate() error {
	var reason string
	switch {
	case c.ID == "" || len(c.ID) > maxIDBytes:
		reason = fmt.Sprintf("ID must have 1 to %d bytes", maxIDBytes)
	case c.ID == unknownVote:
		reason = fmt.Sprintf("ID must not be %q, which is reserved", unknownVote)
	case c.Rand == nil:
		reason = "Rand must not be nil"
	case c.ElectionTimeoutMin < 0 || c.ElectionTimeoutMax < c.ElectionTimeoutMin:
		reason = "ElectionTimeoutMax must be at least ElectionTimeoutMin, which must be positive"
	case c.LeaseTimeout < 0 || c.LeaseTimeout > c.ElectionTimeoutMin:
		reason = "LeaseTimeout must be positive and at most ElectionTimeoutMin"
	case c.HeartbeatInterval < 0 || c.HeartbeatInterval >= c.LeaseTimeout:
		reason = "HeartbeatInterval must be positive and below LeaseTimeout"
	case c.LeaseMargin < 0 || c.LeaseMargin >= c.LeaseTimeout:
		reason = "LeaseMargin must be positive and below LeaseTimeout"
	case min(c.MaxAppendBytes, c.MaxInflight, c.MaxInflightBytes, c.MaxUncommittedBytes, c.SnapshotPartBytes) < 0:
		reason = "limits must be positive"
	case c.MaxAppendBytes > MaxEntryBytes || c.SnapshotPartBytes > MaxSnapshotPart:
		reason = "MaxAppendBytes or SnapshotPartBytes exceeds the message size limit"
	default:
		return nil
	}
	return fmt.Errorf("raft: configure %q: %s", c.ID, reason)
}

// setDefault sets *field to def if it is zero.
func setDefault[T comparable](field *T, def T) {
	var zero T
	if *field == zero {
		*field = def
	}
}

// Errors that callers may want to test for with errors.Is.
var (
	ErrNotLeader      = errors.New("raft: this server is not the leader")
	ErrLeadershipLost = errors.New("raft: leadership was lost before the request completed")
	ErrBusy           = errors.New("raft: too many pending requests")
	ErrTransferring   = errors.New("raft: leadership transfer in progress")
	ErrTooLarge       = errors.New("raft: command is too large")
	ErrNotEmpty       = errors.New("raft: this server already belongs to a cluster")
	ErrChanging       = errors.New("raft: another membership change is in progress")
	ErrNotReady       = errors.New("raft: the leader has not committed an entry in its term yet")
	ErrConfiguration  = errors.New("raft: invalid configuration")
	ErrNotVoter       = errors.New("raft: not a voter")
	ErrSnapshotIndex  = errors.New("raft: cannot take a snapshot at this index")
)

// Tune sets a running server's ElectionTimeoutMin, ElectionTimeoutMax and KeepEntries
// to the values in c. Running timers keep their deadlines. LeaseTimeout does not
// change, so an ElectionTimeoutMin below it is an error. On error, no setting is
// changed.
func (r *Raft) Tune(c Config) error {
	next := r.cfg
	next.ElectionTimeoutMin = c.ElectionTimeoutMin
	next.ElectionTimeoutMax = c.ElectionTimeoutMax
	next.KeepEntries = c.KeepEntries
	next, err := next.withDefaults()
	if err == nil {
		r.cfg.ElectionTimeoutMin = next.ElectionTimeoutMin
		r.cfg.ElectionTimeoutMax = next.ElectionTimeoutMax
		r.cfg.KeepEntries = next.KeepEntries
	}
	return err
}
