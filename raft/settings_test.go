package raft

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestDefaults(t *testing.T) {
	for _, tc := range []struct {
		in   Config
		want [5]time.Duration // election timeouts, lease, heartbeat interval, margin
	}{
		{Config{}, [...]time.Duration{250 * ms, 500 * ms, 250 * ms, 50 * ms, 25 * ms}},
		{Config{ElectionTimeoutMin: 1000 * ms}, [...]time.Duration{1000 * ms, 2000 * ms, 250 * ms, 50 * ms, 25 * ms}},
		{Config{ElectionTimeoutMin: 100 * ms}, [...]time.Duration{100 * ms, 200 * ms, 100 * ms, 20 * ms, 10 * ms}},
		{Config{ElectionTimeoutMax: 250 * ms, LeaseTimeout: 50 * ms}, [...]time.Duration{250 * ms, 250 * ms, 50 * ms, 10 * ms, 5 * ms}},
	} {
		tc.in.ID, tc.in.Rand = NodeID(strings.Repeat("x", maxIDBytes)), rand.New(rand.NewPCG(1, 1))
		r, err := New(0, tc.in, Stored{})
		expectError(t, "New", err, nil)
		c := r.cfg
		times := [...]time.Duration{c.ElectionTimeoutMin, c.ElectionTimeoutMax, c.LeaseTimeout, c.HeartbeatInterval, c.LeaseMargin}
		expect(t, "times", times, tc.want)
		expect(t, "flow control", []int{c.MaxAppendBytes, c.MaxInflight, c.MaxInflightBytes, c.MaxUncommittedBytes},
			[]int{256 << 10, 64, 4 << 20, 64 << 20})
		expect(t, "snapshots", []int{c.SnapshotPartBytes, c.KeepEntries, c.KeepBytes, c.CatchUpBytes},
			[]int{256 << 10, 4096, 32 << 20, 128 << 20})
		expect(t, "timer in range", r.election.deadline >= tc.want[0] && r.election.deadline <= tc.want[1], true)
	}
}

func TestConfigLimitsAreExact(t *testing.T) {
	for _, c := range []Config{
		{ID: unknownVote}, {HeartbeatInterval: 250 * ms}, {LeaseMargin: 250 * ms}, {LeaseTimeout: 250*ms + 1},
		{ElectionTimeoutMax: 250*ms - 1},
		{HeartbeatInterval: -1}, {LeaseMargin: -1}, {LeaseTimeout: -1}, {ElectionTimeoutMin: -1}, {MaxAppendBytes: MaxEntryBytes + 1},
		{MaxAppendBytes: -1}, {MaxInflightBytes: -1}, {MaxUncommittedBytes: -1}, {SnapshotPartBytes: -1},
	} {
		setDefault(&c.ID, "n1")
		c.Rand = rand.New(rand.NewPCG(1, 1))
		if _, err := New(0, c, Stored{}); err == nil {
			t.Errorf("New(%+v) succeeded, want error", c)
		}
	}
	newTestServer(t, func(c *Config, _ *Stored) { c.MaxAppendBytes, c.SnapshotPartBytes = MaxEntryBytes, MaxSnapshotPart })
}

func TestTuneChangesOnlyItsSettings(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.CatchUpBytes = -1 }, 1)
	want, deadline := c.cfg, c.Deadline()
	check := func() {
		t.Helper()
		expect(t, "settings", fmt.Sprintf("%+v", c.cfg), fmt.Sprintf("%+v", want))
		expect(t, "deadline", c.Deadline(), deadline)
	}
	c.must(c.Tune(Config{ElectionTimeoutMin: time.Second, ElectionTimeoutMax: 3 * time.Second, KeepEntries: -1, LeaseTimeout: time.Second}))
	want.ElectionTimeoutMin, want.ElectionTimeoutMax, want.KeepEntries = time.Second, 3*time.Second, 0
	check()
	if c.Tune(Config{ElectionTimeoutMin: 100*ms - 1, KeepEntries: 7}) == nil {
		t.Error("Tune accepted a timeout below the lease")
	}
	check()
	c.must(c.Tune(Config{ElectionTimeoutMin: 100 * ms}))
	want.ElectionTimeoutMin, want.ElectionTimeoutMax, want.KeepEntries = 100*ms, 200*ms, 4096
	check()
}

func TestConfigurationQueries(t *testing.T) {
	c := Configuration{Voters: peersOf("v", "w"), Learners: peersOf("l", "demoted"), Outgoing: peersOf("w", "o", "demoted")}
	for id, want := range map[NodeID][3]bool{
		"v": {true, false, true}, "o": {true, false, true}, "demoted": {true, false, true}, "l": {false, true, true}, "x": {},
	} {
		expect(t, "voter, learner, member "+string(id), [3]bool{c.IsVoter(id), c.IsLearner(id), c.Contains(id)}, want)
		p, ok := c.Peer(id)
		expect(t, "Peer "+string(id), [2]bool{ok, p == peersOf(id)[0]}, [2]bool{want[2], want[2]})
	}
	expect(t, "members", c.memberIDs(), []NodeID{"demoted", "l", "o", "v", "w"})
	expectError(t, "Validate", c.Validate(), nil)
	for list := range 3 {
		for _, tc := range []struct {
			last  func(first Peer) Peer
			valid bool
		}{
			{func(Peer) Peer {
				return Peer{NodeID(strings.Repeat("x", maxIDBytes)), strings.Repeat("x", maxAddrBytes)}
			}, true},
			{func(Peer) Peer { return Peer{ID: NodeID(strings.Repeat("x", maxIDBytes+1))} }, false},
			{func(Peer) Peer { return Peer{"x", strings.Repeat("x", maxAddrBytes+1)} }, false},
			{func(Peer) Peer { return Peer{} }, false},
			{func(first Peer) Peer { return Peer{ID: first.ID} }, false},
		} {
			d := c.Clone()
			peers := [][]Peer{d.Voters, d.Learners, d.Outgoing}[list]
			peers[len(peers)-1] = tc.last(peers[0])
			expect(t, "a changed clone is equal", c.Equal(d), false)
			expect(t, "valid", d.Validate() == nil, tc.valid)
			decoded, err := DecodeConfiguration(AppendConfiguration(nil, d))
			expect(t, "decodes", err == nil && decoded.Equal(d), tc.valid)
		}
	}
	var large Configuration
	for i := range maxPeers {
		large.Voters = append(large.Voters, Peer{ID: NodeID(fmt.Sprint(i))})
	}
	_, err := DecodeConfiguration(AppendConfiguration(nil, large))
	expectError(t, "largest configuration", err, nil)
	expectError(t, "one more learner", Configuration{Voters: large.Voters, Learners: c.Learners[:1]}.Validate(), ErrConfiguration)
	expectError(t, "one more outgoing", Configuration{Voters: large.Voters, Outgoing: c.Outgoing[:1]}.Validate(), ErrConfiguration)
	expectError(t, "voter and learner", Configuration{Voters: c.Voters, Learners: c.Voters[1:]}.Validate(), ErrConfiguration)
}

// The stored log may start anywhere up to the snapshot and end anywhere.
func TestStartFromEveryOverlapOfLogAndSnapshot(t *testing.T) {
	snapshot := SnapshotMeta{Index: 4, Term: 2, Config: configOf("n1", "n2")}
	all := makeEntries(1, 1, 1, 2, 2, 3, 3)
	all[1], all[3] = configEntry(2, 1, configOf("n9")), configEntry(4, 2, snapshot.Config)
	for first := Index(1); first <= 5; first++ {
		for last := first; last <= 6; last++ {
			c := newTestServer(t, func(_ *Config, st *Stored) {
				*st = Stored{Hard: HardState{Cluster: 1, Term: 3}, Snapshot: snapshot, Entries: all[first-1 : last]}
			})
			c.flush()
			want := LogStatus{First: first, Last: max(last, 4), Stable: max(last, 4), Committed: 4, HandedOut: 4, Snapshot: 4}
			want.LastTerm = all[want.Last-1].Term
			if last < 4 {
				want.First = 5
			}
			expect(t, "log", c.Status().Log, want)
			expect(t, "configuration", c.Config(), snapshot.Config)
			base, entries := c.Entries()
			expect(t, "base", base, Position{want.First - 1, map[Index]Term{5: 2}[want.First]})
			expect(t, "entries", fmt.Sprint(entries), fmt.Sprint(all[want.First-1:want.Last]))
			for _, e := range entries {
				expect(t, "TermAt", c.TermAt(e.Index), e.Term)
			}
			_, known := c.log.term(base.Index)
			expect(t, "term of the base is known", known, want.First == 1 || want.First == 5)
			c.deliver("n2", 4, AppendRequest{PrevIndex: want.Last, PrevTerm: want.LastTerm, Entries: makeEntries(want.Last+1, 4)})
			expect(t, "the caller's entries", all[4:], makeEntries(5, 3, 3))
		}
	}
}

func TestOnlyEmptyDiskStartsRecovering(t *testing.T) {
	for _, st := range []Stored{
		{}, {Hard: HardState{Term: 1}}, {Hard: HardState{Cluster: 1}}, {Snapshot: SnapshotMeta{Index: 1, Config: configOf("n2")}},
	} {
		c := newTestServer(t, func(_ *Config, s *Stored) { *s = st })
		expect(t, fmt.Sprintf("Newcomer with %+v", st), c.Newcomer(), st.Hard == HardState{} && st.Snapshot.Index == 0)
	}
}

func TestRestoreCommit(t *testing.T) {
	c := newTestServer(t, nil, 1, 1, 2, 2)
	for _, tc := range []struct {
		at     Position
		ok     bool
		commit Index
	}{
		{Position{3, 1}, false, 0}, {Position{3, 3}, false, 0}, {Position{5, 2}, false, 0},
		{Position{3, 2}, true, 3}, {Position{2, 1}, true, 3}, {Position{5, 0}, false, 3},
	} {
		expect(t, "RestoreCommit "+tc.at.String(), c.RestoreCommit(tc.at), tc.ok)
		expect(t, "commit index", c.Committed(), tc.commit)
	}
	expect(t, "delivered entries", len(c.Effects().Committed), 3)
}
