package raft

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestNewRejectsInvalidConfig(t *testing.T) {
	validConfig := func() Config { return Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 1))} }
	for _, tc := range []struct {
		change func(*Config)
		want   string
	}{
		{func(c *Config) { c.ID = "" }, "ID"},
		{func(c *Config) { c.ID = NodeID(strings.Repeat("x", 256)) }, "ID"},
		{func(c *Config) { c.Rand = nil }, "Rand"},
		{func(c *Config) { c.ElectionTimeoutMin, c.ElectionTimeoutMax = 2*time.Second, time.Second }, "ElectionTimeoutMax"},
		{func(c *Config) { c.LeaseTimeout = time.Second }, "LeaseTimeout"},
		{func(c *Config) { c.HeartbeatInterval = time.Second }, "HeartbeatInterval"},
		{func(c *Config) { c.LeaseMargin = time.Second }, "LeaseMargin"},
		{func(c *Config) { c.MaxInflight = -1 }, "limits"},
		{func(c *Config) { c.SnapshotPartBytes = MaxSnapshotPart + 1 }, "SnapshotPartBytes"},
	} {
		cfg := validConfig()
		tc.change(&cfg)
		if _, err := New(0, cfg, Stored{}); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("got %v, want an error about %s", err, tc.want)
		}
	}
	if _, err := New(0, validConfig(), Stored{}); err != nil {
		t.Error(err)
	}
}

func TestNewRejectsInvalidStoredLog(t *testing.T) {
	config := Entry{Index: 1, Term: 1, Kind: EntryConfig, Data: AppendConfiguration(nil, configOf("n2"))}
	snapshot := SnapshotMeta{Index: 5, Term: 2, Config: configOf("n2")}
	for name, st := range map[string]Stored{
		"a gap":                               {Hard: HardState{Term: 9}, Entries: append([]Entry{config}, makeEntries(3, 1)...)},
		"a gap after the snapshot":            {Hard: HardState{Term: 9}, Snapshot: snapshot, Entries: makeEntries(7, 3)},
		"a decreasing term":                   {Hard: HardState{Term: 9}, Entries: append([]Entry{config}, makeEntries(2, 3, 2)...)},
		"a term below the snapshot's":         {Hard: HardState{Term: 9}, Snapshot: snapshot, Entries: makeEntries(6, 1)},
		"an entry from a future term":         {Hard: HardState{Term: 2}, Entries: append([]Entry{config}, makeEntries(2, 3)...)},
		"a snapshot that the log contradicts": {Hard: HardState{Term: 9}, Snapshot: snapshot, Entries: makeEntries(3, 1, 1, 3, 3)},
		"a snapshot with no configuration":    {Hard: HardState{Term: 9}, Snapshot: SnapshotMeta{Index: 5, Term: 2}},
		"a configuration that does not parse": {Hard: HardState{Term: 9}, Entries: []Entry{{Index: 1, Term: 1, Kind: EntryConfig}}},
	} {
		if _, err := New(0, Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 1))}, st); err == nil {
			t.Errorf("%s: New succeeded, want error", name)
		}
	}
}

// After a restart, the committed entries after the snapshot are delivered again,
// exactly once each.
func TestRestartRedeliversEntriesAfterSnapshot(t *testing.T) {
	c := newTestServer(t, func(_ *Config, st *Stored) {
		st.Snapshot = SnapshotMeta{Index: 3, Term: 2, Config: configOf("n1", "n2", "n3")}
	}, 1, 1, 2, 2, 2)
	if c.Committed() != 3 {
		t.Fatalf("Committed() = %d before any message, want 3", c.Committed())
	}
	var got []Index
	for range 3 {
		c.Receive(c.now, Message{From: "n2", To: "n1", Cluster: 1, Term: 2, Body: AppendRequest{PrevIndex: 5, PrevTerm: 2, Commit: 5}})
		for _, e := range c.Effects().Committed {
			got = append(got, e.Index)
		}
	}
	if len(got) != 2 || got[0] != 4 || got[1] != 5 {
		t.Errorf("delivered %v, want [4 5]", got)
	}
}

// A response to a read from before a restart must not complete a later read, so a
// follower's sequence numbers start at a random value.
func TestReadSequenceIsRandomizedOnRestart(t *testing.T) {
	seqs := map[uint64]bool{}
	for seed := range uint64(10) {
		c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.Rand = rand.New(rand.NewPCG(seed, 1)) }, 1)
		c.deliver("n2", 1, Heartbeat{})
		if err := c.Read(c.now, 1, ReadQuorum); err != nil {
			t.Fatal(err)
		}
		seqs[c.flush()[0].Body.(ReadRequest).Seq] = true
	}
	if len(seqs) != 10 {
		t.Errorf("10 restarts used %d distinct sequence numbers, want 10", len(seqs))
	}
}

func TestQueuesAreBounded(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.deliver("n2", 1, Heartbeat{})
	for i := range maxPendingReads {
		if err := c.Read(c.now, ReadID(i), ReadQuorum); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Read(c.now, 1, ReadQuorum); !errors.Is(err, ErrBusy) {
		t.Errorf("Read on a follower beyond maxPendingReads = %v, want ErrBusy", err)
	}
	c.deliver("n2", 1, Heartbeat{})
	c.timeOut()
	c.makeLeader()
	for i := range maxPendingReads {
		if err := c.Read(c.now, ReadID(i), ReadQuorum); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Read(c.now, 1, ReadQuorum); !errors.Is(err, ErrBusy) {
		t.Errorf("Read on a leader beyond maxPendingReads = %v, want ErrBusy", err)
	}
	if _, _, err := c.Propose(c.now, [][]byte{make([]byte, MaxEntryBytes+1)}); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Propose(oversized command) error = %v, want ErrTooLarge", err)
	}
}

// Messages waiting for a stalled disk must not consume unbounded memory.
func TestHeldMessagesAreBounded(t *testing.T) {
	c := newTestServer(t, nil, 1)
	for i := range 3 * maxHeldMessages {
		c.Receive(c.now, Message{From: "n2", To: "n1", Cluster: 1, Term: Term(i + 2), Body: VoteRequest{LastIndex: 1, LastTerm: 1}})
		c.Effects()
	}
	if n := len(c.disk.held); n > maxHeldMessages {
		t.Errorf("%d messages are held, want at most %d", n, maxHeldMessages)
	}
}

func TestBootstrapErrors(t *testing.T) {
	joint := configOf("n1")
	joint.Outgoing = peersOf("n2")
	for name, tc := range map[string]struct {
		terms   []Term
		cluster ClusterID
		config  Configuration
		want    error
	}{
		"a server with a log":          {[]Term{1}, 1, configOf("n1"), ErrNotEmpty},
		"cluster 0":                    {nil, 0, configOf("n1"), ErrConfiguration},
		"a server that is not a voter": {nil, 1, configOf("n2"), ErrNotVoter},
		"a joint configuration":        {nil, 1, joint, ErrNotVoter},
		"an empty configuration":       {nil, 1, Configuration{}, ErrConfiguration},
	} {
		c := newTestServer(t, nil, tc.terms...)
		if err := c.Bootstrap(c.now, tc.cluster, tc.config); !errors.Is(err, tc.want) {
			t.Errorf("%s: Bootstrap() = %v, want %v", name, err, tc.want)
		}
	}
}

// If the driver's clock moves backward, the server must not repeat an action or panic.
func TestClockNeverMovesBackward(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	lease := c.LeaseUntil()
	c.Tick(0)
	if c.Raft.now != c.now || c.LeaseUntil() != lease {
		t.Errorf("after Tick(0): now = %v, LeaseUntil() = %v; want now unchanged and lease %v", c.Raft.now, c.LeaseUntil(), lease)
	}
}
