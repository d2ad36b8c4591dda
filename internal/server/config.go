package server

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"praetor/internal/lib/sizes"
	"praetor/internal/security"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// Config configures a server.
type Config struct {
	ID         raft.NodeID // a UUID, stored in the data directory
	Name       string
	Datacenter string
	Addr       netip.AddrPort    // advertised address of the server port
	Build      string            // program version, advertised in gossip
	Tags       map[string]string // additional gossip tags; see SetTags
	Level      state.Level       // highest supported command level; 0 means NewestLevel
	DataDir    string            // appears in advice to operators; the core opens no file

	Bootstrap bool // bootstrap a single-server cluster
	Expect    int  // bootstrap once this many servers are known; 0 means never
	// HoldBootstrap prevents the server from bootstrapping alone until ReleaseBootstrap
	// is called. The server may have lost its disk, and the other servers of its
	// cluster may not have started yet.
	HoldBootstrap bool

	// DiscoveryTimeout is how long a restarted server waits to find all voters in
	// gossip before it campaigns. One of them may have recovered the cluster while this
	// server was down.
	DiscoveryTimeout time.Duration

	Recovery   *Recovery       // non-nil if an operator has requested a recovery
	CommitMark CommitMark      // the last result of Server.CommitMark before the restart, if any
	Security   security.Record // the last Effects.Security before the restart, if any

	Raft   raft.Config // ID, Rand and Trace are filled in
	Gossip swim.Config // Name, ID, Tags, Rand and Trace are filled in

	HoldTimeout       time.Duration // how long a request waits for a leader and a quorum
	ReconcileInterval time.Duration // how often the leader reconciles all members with the catalog
	TombstoneTTL      time.Duration // how long tombstones are retained
	MaxRequests       int           // limit on pending reads, and separately on pending writes
	SnapshotEntries   uint64        // take a snapshot after this many log entries
	SnapshotInterval  time.Duration // average delay before that snapshot; negative means no delay
	SnapshotBytes     int           // also take a snapshot after this many bytes of commands

	Sizes   sizes.Overrides // zero outside tests
	History HistoryConfig
	// WallClock returns the date and time at the monotonic time now. Only the history
	// uses it. If it is nil, the clock starts at the Unix epoch.
	WallClock func(now time.Duration) time.Time

	Rand  *rand.Rand
	Trace func(TraceEvent) // may be nil
}

// Default values for Config.
const (
	DefaultHoldTimeout       = 7 * time.Second
	DefaultReconcileInterval = 60 * time.Second
	DefaultTombstoneTTL      = 15 * time.Minute
	DefaultMaxRequests       = 65536
	DefaultSnapshotEntries   = 16384
	DefaultSnapshotInterval  = 30 * time.Second
	DefaultSnapshotBytes     = 64 << 20
)

// TraceEvent is one line of a server's trace.
type TraceEvent struct {
	At   time.Duration
	Node string
	Term raft.Term // the current Raft term; 0 if the event is not from Raft
	What string
	Warn bool // the event needs an operator's attention

	Gossip *swim.TraceEvent // the underlying gossip event, or nil
}

func (c *Config) setDefaults() {
	c.Level = cmp.Or(c.Level, state.NewestLevel)
	c.HoldTimeout = cmp.Or(c.HoldTimeout, DefaultHoldTimeout)
	c.ReconcileInterval = cmp.Or(c.ReconcileInterval, DefaultReconcileInterval)
	c.TombstoneTTL = cmp.Or(c.TombstoneTTL, DefaultTombstoneTTL)
	c.MaxRequests = cmp.Or(c.MaxRequests, DefaultMaxRequests)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, DefaultSnapshotEntries)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, DefaultSnapshotInterval)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, c.Sizes.SnapshotBytes, DefaultSnapshotBytes)
	c.History.Limits = cmp.Or(c.History.Limits, state.DefaultHistoryLimits)
	if c.WallClock == nil {
		c.WallClock = time.Unix(0, 0).Add
	}
}

// Tune reconfigures a running server with the snapshot settings of c and with the
// settings in c.Raft that [raft.Raft.Tune] accepts.
func (s *Server) Tune(c Config) error {
	if err := s.raft.Tune(c.Raft); err != nil {
		return err
	}
	c.setDefaults()
	r := &s.cfg.Raft
	r.ElectionTimeoutMin = c.Raft.ElectionTimeoutMin
	r.ElectionTimeoutMax = c.Raft.ElectionTimeoutMax
	r.KeepEntries = c.Raft.KeepEntries
	if c.SnapshotEntries != s.cfg.SnapshotEntries || c.SnapshotInterval != s.cfg.SnapshotInterval {
		s.cfg.SnapshotEntries, s.cfg.SnapshotInterval = c.SnapshotEntries, c.SnapshotInterval
		s.snapshots.nextAt = 0 // reschedule the next snapshot
	}
	return nil
}

func (s *Server) raftConfig() raft.Config {
	c := s.cfg.Raft
	c.ID, c.Rand = s.cfg.ID, s.newRand()
	z := s.cfg.Sizes
	c.MaxAppendBytes, c.MaxInflight = cmp.Or(c.MaxAppendBytes, z.AppendBytes), cmp.Or(c.MaxInflight, z.Inflight)
	c.MaxInflightBytes = cmp.Or(c.MaxInflightBytes, z.InflightBytes)
	c.SnapshotPartBytes = cmp.Or(c.SnapshotPartBytes, z.SnapshotPartBytes)
	c.KeepBytes, c.CatchUpBytes = cmp.Or(c.KeepBytes, z.KeepBytes), cmp.Or(c.CatchUpBytes, z.CatchUpBytes)
	if s.cfg.Trace != nil {
		c.Trace = func(e raft.TraceEvent) {
			s.cfg.Trace(TraceEvent{At: e.At, Node: s.cfg.Name, Term: e.Term, What: "raft: " + e.What})
		}
	}
	return c
}

// newRand returns a new random number generator seeded from Config.Rand. Raft and
// gossip use separate generators, so that an extra gossip packet does not change an
// election timeout.
func (s *Server) newRand() *rand.Rand {
	return rand.New(rand.NewPCG(s.cfg.Rand.Uint64(), s.cfg.Rand.Uint64()))
}

// warn is like trace, but for events that need an operator's attention.
func (s *Server) warn(at time.Duration, format string, args ...any) {
	if s.cfg.Trace != nil {
		s.cfg.Trace(TraceEvent{At: at, Node: s.cfg.Name, What: fmt.Sprintf(format, args...), Warn: true})
	}
}

func (s *Server) trace(at time.Duration, format string, args ...any) {
	if s.cfg.Trace != nil {
		s.cfg.Trace(TraceEvent{At: at, Node: s.cfg.Name, What: fmt.Sprintf(format, args...)})
	}
}
