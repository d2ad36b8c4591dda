package server

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// Config configures a server.
type Config struct {
	ID         raft.NodeID // a UUID, kept in the data directory
	Name       string
	Datacenter string
	Addr       netip.AddrPort    // of the server port, as other servers reach it
	Build      string            // the program's version, which gossip shows
	Tags       map[string]string // more gossip tags; see SetTags
	Level      state.Level       // the highest level of commands that it understands; 0: NewestLevel

	Bootstrap bool // form a new cluster alone
	Expect    int  // form a new cluster as soon as this many servers have met; 0: never
	// HoldBootstrap keeps the server from forming a cluster alone before
	// ReleaseBootstrap is called. It may have lost its disk, and the other servers
	// of its cluster may not have started yet.
	HoldBootstrap bool

	// DiscoveryTimeout is how long a restarted server waits to hear of all voters in gossip
	// before it campaigns. One of them may have recovered the cluster meanwhile.
	DiscoveryTimeout time.Duration

	Recovery *Recovery // not nil: an operator has asked for a recovery
	Mark     Mark      // the last result of Server.Mark before the restart, if any

	Raft   raft.Config // ID, Rand and Trace are filled in
	Gossip swim.Config // Name, ID, Tags, Rand and Trace are filled in

	HoldTimeout       time.Duration // how long a request waits for a leader and a quorum
	ReconcileInterval time.Duration // how often the leader compares all members with the catalog
	TombstoneTTL      time.Duration // how long deletions keep their index
	MaxRequests       int           // how many reads may wait, and how many writes
	SnapshotEntries   uint64        // take a snapshot after this many log entries
	SnapshotInterval  time.Duration // and after about this time more; negative: at once
	SnapshotBytes     int           // or as soon as the commands since the last one have this many bytes

	Rand  *rand.Rand
	Trace func(TraceEvent) // may be nil
}

// The defaults of a Config.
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
	Term raft.Term // Raft's term at that time; 0: the line is not about Raft
	What string
	Warn bool // an operator should know

	Gossip *swim.TraceEvent // the step of gossip that this tells of, or nil
}

func (c *Config) setDefaults() {
	setDefault(&c.Level, state.NewestLevel)
	setDefault(&c.HoldTimeout, DefaultHoldTimeout)
	setDefault(&c.ReconcileInterval, DefaultReconcileInterval)
	setDefault(&c.TombstoneTTL, DefaultTombstoneTTL)
	setDefault(&c.MaxRequests, DefaultMaxRequests)
	setDefault(&c.SnapshotEntries, DefaultSnapshotEntries)
	setDefault(&c.SnapshotInterval, DefaultSnapshotInterval)
	setDefault(&c.SnapshotBytes, DefaultSnapshotBytes)
}

// Tune applies the snapshot settings of c, and those of c.Raft that [raft.Raft.Tune]
// takes, to a running server.
func (s *Server) Tune(c Config) error {
	if err := s.raft.Tune(c.Raft); err != nil {
		return err
	}
	c.setDefaults()
	r := &s.cfg.Raft
	r.ElectionTimeoutMin, r.ElectionTimeoutMax, r.KeepEntries = c.Raft.ElectionTimeoutMin, c.Raft.ElectionTimeoutMax, c.Raft.KeepEntries
	if c.SnapshotEntries != s.cfg.SnapshotEntries || c.SnapshotInterval != s.cfg.SnapshotInterval {
		s.cfg.SnapshotEntries, s.cfg.SnapshotInterval = c.SnapshotEntries, c.SnapshotInterval
		s.snapshots.nextAt = 0 // schedule the next snapshot again
	}
	return nil
}

func setDefault[T comparable](p *T, v T) {
	var zero T
	if *p == zero {
		*p = v
	}
}

func (s *Server) raftConfig() raft.Config {
	c := s.cfg.Raft
	c.ID, c.Rand = s.cfg.ID, s.newRand()
	if s.cfg.Trace != nil {
		c.Trace = func(e raft.TraceEvent) {
			s.cfg.Trace(TraceEvent{At: e.At, Node: s.cfg.Name, Term: e.Term, What: "raft: " + e.What})
		}
	}
	return c
}

// newRand returns a source of random numbers for one core. Raft and gossip have
// separate ones, so that one more gossip packet does not change an election
// timeout.
func (s *Server) newRand() *rand.Rand {
	return rand.New(rand.NewPCG(s.cfg.Rand.Uint64(), s.cfg.Rand.Uint64()))
}

// warn is trace for events that an operator should know about.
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
