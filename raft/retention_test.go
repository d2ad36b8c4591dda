package raft

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// leaderWithLaggingPeer returns a leader whose entries 3 to 12, of 20 bytes each, are
// committed without n3.
func leaderWithLaggingPeer(t *testing.T, keepEntries, keepBytes, catchUpBytes int) *testServer {
	c := newTestServer(t, func(cfg *Config, _ *Stored) {
		cfg.KeepEntries, cfg.KeepBytes, cfg.CatchUpBytes, cfg.SnapshotPartBytes = keepEntries, keepBytes, catchUpBytes, 4
	}, 1).makeLeader()
	c.must(c.propose(20, 20, 20, 20, 20, 20, 20, 20, 20, 20))
	c.accept("n2")
	return c
}

// leaderSendingSnapshot returns a leader that has requested the first chunk of snapshot
// 8 for n3.
func leaderSendingSnapshot(t *testing.T) (*testServer, SnapshotRead) {
	c := leaderWithLaggingPeer(t, -1, 0, 0)
	c.now += 200 * ms
	c.accept("n2")
	meta := c.compactAt(8)
	c.receive("n3", AppendReject{PrevIndex: 12, HintIndex: 3})
	read := SnapshotRead{To: "n3", Meta: meta, Max: 4}
	expect(t, "snapshot reads", c.Effects().SnapshotReads, []SnapshotRead{read})
	return c, read
}

func TestCompactRetainsEntries(t *testing.T) {
	for _, tc := range []struct {
		keepEntries, keepBytes, catchUpBytes int
		silence                              time.Duration // of n3, which has entry 2
		first                                Index
	}{
		{-1, 0, -1, 0, 13},
		{3, 0, -1, 0, 10},
		{3, 40, -1, 0, 11},
		{3, 40, 100, 0, 6},
		{3, 40, 99, 0, 7},
		{3, 40, 1000, 200*ms - 1, 3},
		{3, 40, 1000, 200 * ms, 11},
		{9, 0, 1000, 0, 3},
		{11, 0, 1000, 0, 2},
	} {
		c := leaderWithLaggingPeer(t, tc.keepEntries, tc.keepBytes, tc.catchUpBytes)
		c.now += tc.silence
		c.accept("n2")
		c.compactAt(12)
		expect(t, fmt.Sprintf("first index with %+v", tc), c.FirstIndex(), tc.first)
	}
}

func TestCompactRetainsEntriesAfterOutgoingSnapshot(t *testing.T) {
	for silence, first := range map[time.Duration]Index{2*time.Second - 1: 9, 2 * time.Second: 13} {
		c, _ := leaderSendingSnapshot(t)
		c.compactAt(10)
		c.now += silence
		c.compactAt(12)
		expect(t, "first index after "+silence.String(), c.FirstIndex(), first)
	}
}

func TestCompactIgnoresSupersededSnapshot(t *testing.T) {
	c := leaderWithLaggingPeer(t, 4, 0, -1)
	old, err := c.SnapshotMeta(9)
	c.must(err)
	c.compactAt(10)
	before := c.Status()
	c.Compact(c.now, old)
	c.Compact(c.now, SnapshotMeta{Index: 11, Term: 1, Config: old.Config})
	expect(t, "status", c.Status(), before)
	c.must(c.propose(20))
	c.flush()
	c.receive("n2", AppendAccept{Match: 13})
	for _, index := range []Index{9, 10, 13, 14} { // 13 is committed but not delivered
		_, err := c.SnapshotMeta(index)
		expectError(t, fmt.Sprint("SnapshotMeta of ", index), err, ErrSnapshotIndex)
	}
}

// Wherever the log is compacted and then truncated, the configuration is the last one
// that remains.
func TestTruncationRestoresConfigurationAfterCompaction(t *testing.T) {
	all := []Configuration{
		1: configOf("n1", "n2", "n3"), configOf("n1", "n2"), configOf("n1", "n2", "n4"), configOf("n2", "n4"), configOf("n2"),
	}
	for snapshot := Index(1); snapshot < 5; snapshot++ {
		for from := snapshot + 1; from <= 5; from++ {
			c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.KeepEntries = -1 }, 1)
			request := AppendRequest{PrevIndex: 1, PrevTerm: 1, Commit: from - 1}
			for i := Index(2); i <= 5; i++ {
				request.Entries = append(request.Entries, configEntry(i, 1, all[i]))
			}
			c.deliver("n2", 1, request)
			expect(t, "configuration of the snapshot", c.compactAt(snapshot).Config, all[snapshot])
			c.deliver("n2", 2, AppendRequest{PrevIndex: from - 1, PrevTerm: 1, Entries: makeEntries(from, 2)})
			expect(t, "configuration after the truncation", c.Config(), all[from-1])
			expect(t, "its position", Position{c.ConfigIndex(), c.ConfigTerm()}, Position{from - 1, 1})
		}
	}
}

func TestSnapshotDataMustMatchRequest(t *testing.T) {
	c, read := leaderSendingSnapshot(t)
	for _, change := range []func(*SnapshotRead){
		func(r *SnapshotRead) { r.To = "n2" },
		func(r *SnapshotRead) { r.To = "n9" },
		func(r *SnapshotRead) { r.Offset = 4 },
		func(r *SnapshotRead) { r.Meta.Index = 7 },
	} {
		other := read
		change(&other)
		c.SnapshotData(c.now, other, []byte("old"), false, nil)
		c.SnapshotData(c.now, other, nil, false, errors.New("replaced"))
		expectMessages(t, c.flush())
	}
	c.SnapshotData(c.now, read, []byte("abcd"), false, nil)
	c.SnapshotData(c.now, read, []byte("abcd"), false, nil)
	expectMessages(t, c.flush(), SnapshotPart{Meta: read.Meta, Data: []byte("abcd")})
	c.StepDown(c.now)
	c.SnapshotData(c.now, read, []byte("abcd"), false, nil)
	expectMessages(t, c.flush())

	for size, state := range map[int]string{MaxSnapshotPart: "snapshot", MaxSnapshotPart + 1: "probe"} {
		c, read = leaderSendingSnapshot(t)
		c.SnapshotData(c.now, read, make([]byte, size), false, nil)
		expect(t, "state after a large chunk", c.Peers()[1].State, state)
	}
}

func TestChunksFollowAcknowledgments(t *testing.T) {
	c, read := leaderSendingSnapshot(t)
	// requested delivers a message from n3 and returns the offsets that the leader reads.
	requested := func(b Body) (offsets []uint64) {
		c.receive("n3", b)
		for _, r := range c.Effects().SnapshotReads {
			offsets, read = append(offsets, r.Offset), r
		}
		c.must(checkDerived(c.Raft))
		return offsets
	}
	c.now += time.Second
	expect(t, "during a slow read", requested(HeartbeatAck{SentAt: c.now}), nil)
	c.SnapshotData(c.now, read, []byte("abcd"), false, nil)
	c.now += 200*ms - 1
	for _, b := range []Body{
		HeartbeatAck{SentAt: c.now}, SnapshotAck{Index: 8}, SnapshotAck{Index: 7, Received: 4},
		AppendReject{PrevIndex: 12, HintIndex: 3}, AppendAccept{Match: 7},
	} {
		expect(t, fmt.Sprint("after ", b), requested(b), nil)
		expect(t, "state", c.Peers()[1].State, "snapshot")
	}
	c.now++
	expect(t, "after the timeout", requested(HeartbeatAck{SentAt: c.now}), []uint64{0})
	expect(t, "after a late acknowledgment", requested(SnapshotAck{Index: 8, Received: 4}), []uint64{4})
	expect(t, "Sending", c.Peers()[1].Sending, 4)
	c.SnapshotData(c.now, read, []byte("efgh"), false, nil)
	c.now += ms
	expect(t, "after a heartbeat", requested(HeartbeatAck{SentAt: c.now}), nil)
	expect(t, "after the follower restarts", requested(SnapshotAck{Index: 8}), []uint64{0})
	c.compactAt(10)
	c.SnapshotData(c.now, read, nil, false, errors.New("replaced"))
	expect(t, "after an old heartbeat", requested(HeartbeatAck{SentAt: c.now - ms}), nil)
	c.now++
	expect(t, "after a new heartbeat", requested(HeartbeatAck{SentAt: c.now}), []uint64{0})
	expect(t, "snapshot", read.Meta.Index, 10)
	requested(AppendAccept{Match: 10})
	expect(t, "n3", c.Peers()[1], PeerStatus{ID: "n3", State: "replicate", Match: 10, Missing: 12, Next: 13, InFlight: 1})
}

func TestNewerSnapshotFromSameLeaderStartsOver(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.deliver("n2", 2, chunk(0, "abcd", false))
	newer := chunk(4, "efgh", true)
	newer.Meta.Index = 9
	expectMessages(t, c.deliver("n2", 2, newer), SnapshotAck{Index: 9})
	expectMessages(t, c.deliver("n2", 2, chunk(4, "efgh", true)), SnapshotAck{Index: 7})
}

// A snapshot replaces entries and configurations that are durable, in flight or not yet
// issued. Nothing counts as durable, or is acknowledged, until its own write completes.
func TestRestoreDuringWrites(t *testing.T) {
	c := newTestServer(t, nil, 1, 1)
	c.receive("n2", AppendRequest{PrevIndex: 2, PrevTerm: 1, Entries: makeEntries(3, 1, 1, 1, 1, 1, 1, 1)})
	old := c.Effects().Write
	c.receive("n2", AppendRequest{PrevIndex: 9, PrevTerm: 1, Commit: 2, Entries: []Entry{configEntry(10, 1, configOf("n2"))}})
	part := chunk(0, "a", true)
	c.Receive(c.now, Message{From: "n3", To: "n1", Cluster: 1, Term: 2, Body: part})
	e := c.Effects()
	expect(t, "write", e.Write, &Write{ID: old.ID + 1, Hard: &HardState{Cluster: 1, Term: 2}, Snapshot: &part.Meta})
	expect(t, "restore", e.Restore, &part.Meta)
	expect(t, "committed entries", len(e.Committed), 0)
	expect(t, "configuration", c.Config(), part.Meta.Config)
	expect(t, "snapshot is still incoming", c.incoming != nil, false)
	c.receive("n3", AppendRequest{PrevIndex: 7, PrevTerm: 2, Entries: makeEntries(8, 2)})
	c.Effects()
	for i, want := range [][]AppendAccept{nil, {{Match: 7}}, {{Match: 8}}} {
		c.Persisted(c.now, old.ID+WriteID(i))
		expect(t, "acknowledgments", bodiesTo[AppendAccept]("n3", c.flush()), want)
		expect(t, "durable index", c.Stable(), []Index{0, 7, 8}[i])
	}
}

func TestSnapshotAndLaterEntriesShareOneWrite(t *testing.T) {
	c := newTestServer(t, nil, 1, 2)
	part := chunk(0, "a", true)
	c.receive("n2", AppendRequest{PrevIndex: 2, PrevTerm: 2, Entries: makeEntries(3, 2)})
	c.receive("n2", part)
	c.receive("n2", AppendRequest{PrevIndex: 7, PrevTerm: 2, Commit: 8, Entries: makeEntries(8, 2, 2)})
	e := c.Effects()
	expect(t, "write", e.Write, &Write{ID: 1, Snapshot: &part.Meta, Entries: makeEntries(8, 2, 2)})
	expect(t, "committed entries", e.Committed, makeEntries(8, 2))
	c.Persisted(c.now, 1)
	expectMessages(t, c.flush(), AppendAccept{Match: 9})
	expect(t, "durable index", c.Stable(), 9)
}

// However a follower comes to acknowledge an index, it waits for the write.
func TestEveryAcknowledgmentWaitsForItsWrite(t *testing.T) {
	for _, commit := range []Index{0, 7} {
		for _, b := range []Body{chunk(0, "a", false), AppendRequest{PrevIndex: 7, PrevTerm: 2}, AppendRequest{PrevIndex: 2, PrevTerm: 2}} {
			c := newTestServer(t, nil, 1, 2)
			c.receive("n2", AppendRequest{PrevIndex: 2, PrevTerm: 2, Commit: commit, Entries: makeEntries(3, 2, 2, 2, 2, 2)})
			write := c.Effects().Write
			c.receive("n2", b)
			expectMessages(t, c.flush())
			expectMessages(t, c.deliver("n2", 2, Heartbeat{Round: 4, SentAt: 9}), HeartbeatAck{Round: 4, SentAt: 9})
			c.Persisted(c.now, write.ID+5)
			expectMessages(t, c.flush(), AppendAccept{Match: 7})
		}
	}
}

func TestHeldAcknowledgmentsAreCombinedOnlyForOneLeaderAndTerm(t *testing.T) {
	var d disk
	accept := func(to NodeID, term Term, match Index) Message {
		return Message{To: to, Term: term, Body: AppendAccept{Match: match}}
	}
	want := []Message{{To: "n2", Term: 1, Body: HeartbeatAck{}}, accept("n2", 1, 9), accept("n2", 2, 3), accept("n3", 2, 2)}
	for _, m := range want {
		d.hold(1, m)
	}
	d.hold(2, accept("n3", 2, 5))
	d.durable = 1
	expect(t, "released", d.release(nil), want)
	for range maxHeldMessages - 1 {
		d.hold(3, want[0])
	}
	expect(t, "oldest write at the limit", d.held[0].after, 2)
	d.hold(4, want[0])
	expect(t, "oldest and newest write", []WriteID{d.held[0].after, d.held[maxHeldMessages-1].after}, []WriteID{3, 4})
}

func TestCompactRetainsEntriesForSlowestFollower(t *testing.T) {
	for _, ids := range [][2]NodeID{{"n2", "n3"}, {"n3", "n2"}} {
		c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.KeepEntries = -1 }, 1).makeLeader()
		c.must(c.propose(20, 20, 20))
		c.accept(ids[0])
		c.deliver(ids[1], 2, AppendAccept{Match: 3})
		c.compactAt(5)
		expect(t, "first index", c.FirstIndex(), 4)
	}
}

// A follower with appends in flight falls behind the log. It then needs only the entries
// after its snapshot, and starts with an empty window.
func TestSnapshotReplacesAppendsInFlight(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.KeepEntries, cfg.MaxInflight, cfg.MaxAppendBytes = 2, 2, 1 }, 1).makeLeader()
	c.must(c.propose(20, 20, 20, 20, 20, 20, 20, 20, 20, 20))
	c.now += 200 * ms
	c.accept("n2")
	c.compactAt(9)
	c.receive("n3", AppendAccept{Match: 3})
	read := c.Effects().SnapshotReads[0]
	c.compactAt(12)
	expect(t, "first index", c.FirstIndex(), 10)
	expect(t, "n3", c.Peers()[1], PeerStatus{ID: "n3", State: "snapshot", Match: 3, Next: 5})

	c.now += 10 * ms
	c.SnapshotData(c.now, read, nil, false, errors.New("replaced"))
	c.receive("n3", HeartbeatAck{SentAt: c.now - ms})
	expect(t, "reads after a heartbeat from before the error", len(c.Effects().SnapshotReads), 0)
}
