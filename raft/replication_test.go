package raft

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// An append may overlap the follower's snapshot. The follower accepts the entries that
// are new.
func TestAppendMayOverlapSnapshot(t *testing.T) {
	for _, tc := range []struct {
		prev Index
		new  []Term
		want Body
	}{
		{1, []Term{1, 2, 2, 2}, AppendAccept{Match: 5}}, // 2..5: 2 and 3 are in the snapshot
		{1, []Term{1, 2}, AppendAccept{Match: 3}},       // nothing is new
		{1, []Term{1}, AppendAccept{Match: 3}},
		{1, nil, AppendAccept{Match: 3}},
		{3, []Term{2}, AppendAccept{Match: 4}},
	} {
		c := newTestServer(t, func(_ *Config, st *Stored) {
			st.Snapshot = SnapshotMeta{Index: 3, Term: 2, Config: configOf("n1", "n2", "n3")}
			st.Hard.Term = 2
		})
		t.Logf("%+v", tc)
		// The entry at prev has term 1 if prev is 1, and term 2 if prev is 3.
		expectMessages(t, c.deliver("n2", 2, AppendRequest{
			PrevIndex: tc.prev, PrevTerm: 1 + Term(tc.prev/3), Entries: makeEntries(tc.prev+1, tc.new...),
		}), tc.want)
	}
}

// A delayed response must not override what the leader has learned since it was sent.
func TestDelayedResponsesAreIgnored(t *testing.T) {
	for _, b := range []Body{
		AppendAccept{Match: 1},
		AppendAccept{Match: 99}, // beyond the end of the log
		SnapshotAck{Index: 1, Received: 10},
		HeartbeatAck{},
		ReadResponse{Seq: 1, Index: 9, OK: true},
		VoteResponse{Granted: true},
	} {
		c := newTestServer(t, nil, 1).makeLeader()
		before := c.Status().String()
		c.deliver("n2", c.Term(), b)
		if after := c.Status().String(); after != before {
			t.Errorf("%T %v changed the status:\n%s\n%s", b, b, before, after)
		}
	}
}

// If a follower rejects entries that it has acknowledged, either the rejection was
// delayed or the follower has lost its log. The leader probes again and acts on a
// second rejection.
func TestLeaderProbesAgainAfterDelayedRejection(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	match, term := c.LastIndex(), c.Term()
	probe := AppendRequest{PrevIndex: match, PrevTerm: term, Commit: match}
	expectMessages(t, c.deliver("n2", term, AppendReject{PrevIndex: 1, HintIndex: 1}), probe)
	expectMessages(t, c.deliver("n2", term, AppendReject{PrevIndex: 1, HintIndex: 1})) // another delayed rejection
	if p := c.lead.peer("n2"); p.match != match {
		t.Errorf("delayed rejection changed match from %d to %d", match, p.match)
	}
	c.deliver("n2", term, AppendReject{PrevIndex: match, HintIndex: 1})
	if p := c.lead.peer("n2"); p.match != 0 || p.catchUpTarget != match {
		t.Errorf("after the second rejection: match = %d, catchUpTarget = %d; want 0 and the last index", p.match, p.catchUpTarget)
	}
}

// Responses from non-members count toward neither commits nor leases.
func TestNonMembersAreNotCounted(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	if _, _, err := c.Propose(c.now, [][]byte{[]byte("a")}); err != nil {
		t.Fatal(err)
	}
	c.flush()
	for _, id := range []NodeID{"n8", "n9"} {
		c.deliver(id, c.Term(), AppendAccept{Match: c.LastIndex()})
		c.deliver(id, c.Term(), HeartbeatAck{Round: 9, SentAt: c.now})
	}
	if c.Committed() == c.LastIndex() || c.LeaseUntil() != 0 {
		t.Errorf("Committed() = %d, LeaseUntil() = %v; want no new commit and no lease", c.Committed(), c.LeaseUntil())
	}
}

// Responses from learners count toward neither commits nor leases (thesis 4.2.1).
func TestLearnersAreNotCounted(t *testing.T) {
	c := newTestServer(t, func(_ *Config, st *Stored) {
		config := configOf("n1", "n2", "n3")
		config.Learners = peersOf("n4", "n5")
		st.Entries[0].Data = AppendConfiguration(nil, config)
	}, 1).makeLeader()
	if _, _, err := c.Propose(c.now, [][]byte{[]byte("a")}); err != nil {
		t.Fatal(err)
	}
	c.now = c.Deadline()
	c.Tick(c.now)
	c.flush()
	for _, id := range []NodeID{"n4", "n5"} {
		c.deliver(id, c.Term(), AppendReject{PrevIndex: 1, HintIndex: 1})
		c.deliver(id, c.Term(), AppendAccept{Match: c.LastIndex()})
		c.deliver(id, c.Term(), HeartbeatAck{Round: 1, SentAt: c.now})
	}
	if c.Committed() == c.LastIndex() || c.LeaseUntil() != 0 {
		t.Errorf("Committed() = %d, LeaseUntil() = %v; want no new commit and no lease", c.Committed(), c.LeaseUntil())
	}
}

// MaxAppendBytes limits the entries in one message. A larger entry is sent by itself.
func TestAppendsAreLimitedInBytes(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.MaxAppendBytes = 100 }, 1).makeLeader()
	var cmds [][]byte
	for _, size := range []int{20, 20, 20, 300, 20, 84, 84} {
		cmds = append(cmds, make([]byte, size))
	}
	if _, _, err := c.Propose(c.now, cmds); err != nil {
		t.Fatal(err)
	}
	var got []int
	for _, m := range c.flush() {
		if b, ok := m.Body.(AppendRequest); ok && m.To == "n2" {
			got = append(got, len(b.Entries))
		}
	}
	// Each entry counts as its data plus 16 bytes; see Entry.size.
	if want := []int{2, 1, 1, 1, 1, 1}; !slices.Equal(got, want) {
		t.Errorf("batch sizes = %v, want %v", got, want)
	}
}

// MaxInflightBytes limits the unacknowledged requests to a follower.
func TestInflightAppendsAreLimitedInBytes(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.MaxAppendBytes, cfg.MaxInflightBytes = 1, 200 }, 1).makeLeader()
	var cmds [][]byte
	for range 10 {
		cmds = append(cmds, make([]byte, 84)) // counts as 100 bytes; see Entry.size
	}
	if _, _, err := c.Propose(c.now, cmds); err != nil {
		t.Fatal(err)
	}
	sent := 0
	for _, m := range c.flush() {
		if m.To == "n2" {
			sent++
		}
	}
	if sent != 2 {
		t.Errorf("sent %d 100-byte requests into a 200-byte window, want 2", sent)
	}
}

// A delayed snapshot that covers only committed entries is ignored.
func TestLateSnapshotChangesNothing(t *testing.T) {
	c := newTestServer(t, nil, 1, 1, 1, 1, 1)
	c.deliver("n2", 1, AppendRequest{PrevIndex: 5, PrevTerm: 1, Commit: 5})
	before := c.Status().String()
	meta := SnapshotMeta{Index: 3, Term: 1, Config: configOf("n1", "n2", "n3")}
	expectMessages(t, c.deliver("n2", 1, SnapshotPart{Meta: meta, Last: true}), AppendAccept{Match: 5})
	if after := c.Status().String(); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

// Acknowledgments that wait for the same write are merged into one with the highest
// index.
func TestOneWriteIsAcknowledgedOnce(t *testing.T) {
	c := newTestServer(t, nil, 1)
	for _, b := range []AppendRequest{
		{PrevIndex: 1, PrevTerm: 1, Entries: makeEntries(2, 1)},
		{PrevIndex: 2, PrevTerm: 1, Entries: makeEntries(3, 1, 1)},
		{PrevIndex: 1, PrevTerm: 1, Entries: makeEntries(2, 1)}, // duplicate
	} {
		c.Receive(c.now, Message{From: "n2", To: "n1", Cluster: 1, Term: 1, Body: b})
	}
	e := c.Effects()
	if len(e.Messages) > 0 || len(e.Write.Entries) != 3 {
		t.Fatalf("sent %v and wrote %v, want no messages and 3 entries", e.Messages, e.Write.Entries)
	}
	c.Persisted(c.now, e.Write.ID)
	expectMessages(t, c.flush(), AppendAccept{Match: 4})
}

// When a heartbeat is acknowledged, the leader retries an unacknowledged append only if
// the append was sent before the heartbeat. A later append may still be in flight.
func TestHeartbeatAckRetriesOnlyOlderAppends(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.now = c.Deadline()
	c.Tick(c.now)
	c.flush()
	firstSentAt := c.now
	c.now += 1000
	if _, _, err := c.Propose(c.now, [][]byte{[]byte("a")}); err != nil {
		t.Fatal(err)
	}
	c.flush()
	expectMessages(t, c.deliver("n2", 2, HeartbeatAck{Round: 1, SentAt: firstSentAt}))
	c.now = c.Deadline()
	c.Tick(c.now)
	c.flush()
	expectMessages(t, c.deliver("n2", 2, HeartbeatAck{Round: 2, SentAt: c.now}), AppendRequest{PrevIndex: 3, PrevTerm: 2, Commit: 2})
}

// If a new leader replaces entries whose write is still in flight, completing that
// write must not mark the replacements as durable.
func TestStaleWriteDoesNotAdvanceStableIndex(t *testing.T) {
	st := Stored{Hard: HardState{Cluster: 1, Term: 1}, Entries: makeEntries(1, 1)}
	st.Entries[0].Kind, st.Entries[0].Data = EntryConfig, AppendConfiguration(nil, configOf("n1", "n2", "n3"))
	r, err := New(0, Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 1))}, st)
	if err != nil {
		t.Fatal(err)
	}
	var ids []WriteID
	for _, m := range []struct {
		from NodeID
		term Term
	}{{"n2", 2}, {"n3", 3}} {
		r.Receive(0, Message{From: m.from, To: "n1", Cluster: 1, Term: m.term,
			Body: AppendRequest{PrevIndex: 1, PrevTerm: 1, Entries: makeEntries(2, m.term, m.term)}})
		ids = append(ids, r.Effects().Write.ID)
	}
	r.Persisted(0, ids[0])
	if got := r.Status().Log.Stable; got != 1 {
		t.Errorf("Stable = %d after the first write, want 1", got)
	}
	r.Persisted(0, ids[1])
	if got := r.Status().Log.Stable; got != 3 {
		t.Errorf("Stable = %d after both writes, want 3", got)
	}
}

// A server that started from an old disk may have other entries than it acknowledged.
func TestHeartbeatCommitsOnlyLogThatEndsInLeadersTerm(t *testing.T) {
	c := newTestServer(t, nil, 1, 1, 1)
	expectMessages(t, c.deliver("n2", 2, Heartbeat{Commit: 3}), AppendReject{PrevIndex: 3, HintTerm: 1, HintIndex: 1}, HeartbeatAck{})
	expect(t, "commit index", c.Committed(), 0)
}

func TestAcceptedProbeWithoutEntriesEndsProbing(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.deliver("n2", 2, AppendReject{PrevIndex: 1, HintIndex: 1})
	c.accept("n2")
	expect(t, "state", c.Peers()[0].State, "replicate")
}

// The heartbeat that reports a lost log names an index that is both committed and
// acknowledged.
func TestLeaderReportsLostLog(t *testing.T) {
	for _, other := range []Index{2, 4} {
		c := newTestServer(t, nil, 1).makeLeader()
		c.must(c.propose(20, 20))
		c.Effects() // the leader's own write does not complete
		c.deliver("n2", 2, AppendAccept{Match: 3})
		if other == 4 {
			c.Persisted(c.now, c.disk.issued)
			c.accept("n3")
		}
		c.deliver("n2", 2, AppendReject{PrevIndex: 3, HintIndex: 1})
		sent := c.deliver("n2", 2, AppendReject{PrevIndex: 3, HintIndex: 1})
		expect(t, "heartbeat", bodiesTo[Heartbeat]("n2", sent), []Heartbeat{{SentAt: c.now, Commit: min(3, other)}})
	}
}

func TestRejectionHintSkipsCommittedEntries(t *testing.T) {
	c := newTestServer(t, nil, 1, 1, 1, 1)
	c.deliver("n2", 1, Heartbeat{Commit: 2})
	expectMessages(t, c.deliver("n3", 2, AppendRequest{PrevIndex: 4, PrevTerm: 2}), AppendReject{PrevIndex: 4, HintTerm: 1, HintIndex: 3})
}
