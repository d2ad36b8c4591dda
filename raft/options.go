package raft

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Config holds the settings of one server. ID and Rand are required. Every other
// field that is zero takes the default in its comment. The servers of a cluster
// may have different settings, with one exception: see LeaseTimeout.
type Config struct {
	ID NodeID

	// A follower campaigns if it has not heard from a leader for a random time
	// between Min and Max. Defaults: 250 ms, and twice Min.
	ElectionTimeoutMin time.Duration
	ElectionTimeoutMax time.Duration
	// LeaseTimeout is how long every voter votes for nobody else after it has
	// heard from a leader. So no server of the cluster may have an
	// ElectionTimeoutMin below LeaseTimeout, now or before its last restart.
	// Default: 250 ms, or ElectionTimeoutMin if that is less.
	LeaseTimeout time.Duration
	// HeartbeatInterval is the time between two rounds of heartbeats. It must be
	// below LeaseTimeout, or the lease would end between two rounds. Default: a
	// fifth of LeaseTimeout.
	HeartbeatInterval time.Duration
	// LeaseMargin is how much the clock of one server may gain on that of another
	// during one LeaseTimeout. A lease ends earlier by this margin. Default: a
	// tenth of LeaseTimeout.
	LeaseMargin time.Duration

	// MaxAppendBytes limits the entries in one AppendRequest. A larger entry is
	// sent alone. Default: 256 KiB.
	MaxAppendBytes int
	// MaxInflight and MaxInflightBytes limit the AppendRequests that one follower
	// was sent and has not answered yet. Defaults: 64 and 4 MiB.
	MaxInflight      int
	MaxInflightBytes int
	// MaxUncommittedBytes limits the entries that are not committed yet, or not on
	// the leader's own disk. Beyond it Propose returns ErrBusy. Default: 64 MiB.
	MaxUncommittedBytes int
	// SnapshotPartBytes is how much of a snapshot one message carries. It may be
	// at most MaxSnapshotPart. Default: 256 KiB.
	SnapshotPartBytes int
	// KeepEntries is how many entries that a snapshot covers stay in the log, so
	// that a follower slightly behind needs no snapshot. Default: 4096; -1 means
	// none.
	KeepEntries int
	// KeepBytes limits the size of those entries. Default: 32 MiB.
	KeepBytes int
	// CatchUpBytes limits the older entries that a leader keeps as well, for
	// followers that lag. A follower that is loading a snapshot needs every entry
	// after it, however many are written in the meantime. Default: 128 MiB; -1
	// means none.
	CatchUpBytes int

	// These two switch off pre-votes (thesis 9.6), and the rule that a leader
	// without a majority steps down (thesis 6.2). The paper's measurements were
	// made without them. With DisableCheckQuorum there are no leases.
	DisablePreVote     bool
	DisableCheckQuorum bool

	// Rand is the source of all randomness. Nothing else may use it.
	Rand *rand.Rand
	// Trace, if not nil, is called for each step that belongs in the log.
	Trace func(TraceEvent)
}

// withDefaults returns the settings with their zero fields filled in, or an error
// that names the first invalid field.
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
		reason = fmt.Sprintf("ID must not be %q, which stands for nobody", unknownVote)
	case c.Rand == nil:
		reason = "Rand must be given"
	case c.ElectionTimeoutMin < 0 || c.ElectionTimeoutMax < c.ElectionTimeoutMin:
		reason = "ElectionTimeoutMax must be at least ElectionTimeoutMin, which must be positive"
	case c.LeaseTimeout < 0 || c.LeaseTimeout > c.ElectionTimeoutMin:
		reason = "LeaseTimeout must be positive and at most ElectionTimeoutMin"
	case c.HeartbeatInterval < 0 || c.HeartbeatInterval >= c.LeaseTimeout:
		reason = "HeartbeatInterval must be positive and below LeaseTimeout"
	case c.LeaseMargin < 0 || c.LeaseMargin >= c.LeaseTimeout:
		reason = "LeaseMargin must be positive and below LeaseTimeout"
	case min(c.MaxAppendBytes, c.MaxInflight, c.MaxInflightBytes, c.MaxUncommittedBytes, c.SnapshotPartBytes) < 0:
		reason = "bounds must be positive"
	case c.MaxAppendBytes > MaxEntryBytes || c.SnapshotPartBytes > MaxSnapshotPart:
		reason = "MaxAppendBytes or SnapshotPartBytes is more than a message may hold"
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

// The errors that a caller may want to handle differently.
var (
	ErrNotLeader      = errors.New("raft: this server does not lead")
	ErrLeadershipLost = errors.New("raft: the leader was lost before it could answer")
	ErrBusy           = errors.New("raft: too much is waiting already")
	ErrTransferring   = errors.New("raft: the leadership is being transferred")
	ErrTooLarge       = errors.New("raft: command is too large")
	ErrNotEmpty       = errors.New("raft: this server already belongs to a cluster")
	ErrChanging       = errors.New("raft: another membership change is under way")
	ErrNotReady       = errors.New("raft: the leader has committed nothing in its term yet")
	ErrConfiguration  = errors.New("raft: configuration makes no sense")
	ErrNotVoter       = errors.New("raft: not a voter")
	ErrSnapshotIndex  = errors.New("raft: no snapshot can be taken at this index")
)

// Tune changes ElectionTimeoutMin, ElectionTimeoutMax and KeepEntries of a running
// server to those of c. Timers that are running keep their deadlines. LeaseTimeout
// stays, so a lower ElectionTimeoutMin is an error. After an error nothing has changed.
func (r *Raft) Tune(c Config) error {
	next := r.cfg
	next.ElectionTimeoutMin, next.ElectionTimeoutMax, next.KeepEntries = c.ElectionTimeoutMin, c.ElectionTimeoutMax, c.KeepEntries
	next, err := next.withDefaults()
	if err == nil {
		r.cfg.ElectionTimeoutMin, r.cfg.ElectionTimeoutMax, r.cfg.KeepEntries = next.ElectionTimeoutMin, next.ElectionTimeoutMax, next.KeepEntries
	}
	return err
}
