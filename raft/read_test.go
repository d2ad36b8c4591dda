package raft

import (
	"testing"
	"time"
)

func TestLeaseStartsWhenHeartbeatIsSent(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	expect(t, "lease before any heartbeat", c.LeaseUntil(), 0)
	c.timeOut()
	sent := c.now
	c.now += 15 * ms
	c.deliver("n2", 2, HeartbeatAck{Round: 1, SentAt: sent})
	c.deliver("n2", 2, HeartbeatAck{SentAt: sent - ms})
	expect(t, "lease", c.LeaseUntil(), sent+90*ms)
	expect(t, "Status().Lease", c.Status().Lease, sent+90*ms)
	c.must(c.Read(sent+90*ms-1, 1, ReadLease))
	c.must(c.Read(sent+90*ms-1, 2, ReadQuorum))
	c.must(c.Read(sent+90*ms, 3, ReadLease))
	expect(t, "reads without a round", c.Effects().Reads, []ReadResult{{ID: 1, Index: 2}})
	expect(t, "Status().Reads", c.Status().Reads, 2)
}

func TestDroppedLeaseNeedsLaterHeartbeat(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	for range 2 {
		c.heartbeat("n2")
		expect(t, "lease", c.LeaseUntil(), c.now+90*ms)
		c.DropLease(c.now)
		expect(t, "dropped lease", c.LeaseUntil(), 0)
		c.heartbeat()
		sent := c.now
		c.now += ms
		c.DropLease(c.now)
		c.deliver("n2", 2, HeartbeatAck{Round: c.lead.round, SentAt: sent})
		expect(t, "lease from a heartbeat that was in flight", c.LeaseUntil(), 0)
	}
}

func TestLeaseConditions(t *testing.T) {
	for name, prepare := range map[string]func(*testServer){
		"no quorum check":       func(c *testServer) { c.cfg.DisableCheckQuorum = true },
		"a transfer that waits": func(c *testServer) { c.must(c.propose(20)); c.must(c.Transfer(c.now, "n3")) },
		"a removed leader":      func(c *testServer) { c.must(c.change(configOf("n2", "n3"))) },
		"an outgoing leader":    func(c *testServer) { c.must(c.change(configOf("n2"))) },
		"a silent new majority": func(c *testServer) { c.must(c.change(configOf("n1", "n4", "n5"))) },
		"no commit in the new term": func(c *testServer) {
			c.StepDown(c.now)
			c.timeOut()
			c.deliver("n2", 3, VoteResponse{Granted: true})
		},
	} {
		c := newTestServer(t, nil, 1).makeLeader()
		c.heartbeat("n2", "n3")
		prepare(c)
		c.heartbeat("n2", "n3")
		expect(t, "lease with "+name, c.LeaseUntil(), 0)
	}
}

// A read is confirmed only by a round that started after it, and by both majorities.
func TestReadsCompleteByRound(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.must(c.Read(c.now, 1, ReadQuorum))
	c.must(c.Read(c.now, 2, ReadQuorum))
	c.flush()
	c.must(c.propose(20))
	c.accept("n2", "n3")
	c.must(c.Read(c.now, 3, ReadQuorum))
	expectMessages(t, c.deliver("n3", 2, ReadRequest{Seq: 7}))
	c.timeOut()
	c.must(c.Read(c.now, 4, ReadQuorum))
	c.receive("n2", HeartbeatAck{Round: 1})
	expect(t, "after round 1", c.Effects().Reads, []ReadResult{{ID: 1, Index: 2}, {ID: 2, Index: 2}})
	c.receive("n2", HeartbeatAck{Round: 2})
	e := c.Effects()
	expect(t, "after round 2", e.Reads, []ReadResult{{ID: 3, Index: 3}})
	expect(t, "response", bodiesTo[ReadResponse]("n3", e.Messages), []ReadResponse{{Seq: 7, Index: 3, OK: true}})
	c.must(c.change(configOf("n1", "n4", "n5")))
	c.receive("n2", HeartbeatAck{Round: 3})
	expect(t, "reads confirmed by the old majority", len(c.Effects().Reads), 0)
	c.receive("n4", HeartbeatAck{Round: 3})
	expect(t, "after round 3", c.Effects().Reads, []ReadResult{{ID: 4, Index: 3}})
}

func TestSoleVoterReadsWithoutResponses(t *testing.T) {
	c := newTestServer(t, withMembers(Configuration{Voters: peersOf("n1"), Learners: peersOf("n2")}), 1)
	c.flush()
	c.must(c.Read(c.now, 1, ReadQuorum))
	expect(t, "reads", c.Effects().Reads, []ReadResult{{ID: 1, Index: 2}})
}

func TestEveryEndOfLeadershipFailsPendingReads(t *testing.T) {
	for name, end := range map[string]func(*testServer){
		"StepDown":      func(c *testServer) { c.StepDown(c.now) },
		"a newer term":  func(c *testServer) { c.Receive(c.now, Message{From: "n2", To: "n1", Term: 3, Body: StaleTerm{}}) },
		"no majority":   func(c *testServer) { c.Tick(c.now + time.Second) },
		"second leader": func(c *testServer) { c.receive("n2", Heartbeat{}) },
		"removal": func(c *testServer) {
			c.must(c.change(configOf("n2", "n3")))
			c.receive("n2", AppendAccept{Match: 3})
			c.receive("n3", AppendAccept{Match: 3})
		},
		"recovery": func(c *testServer) { c.must(c.Recover(c.now, configOf("n1"), c.NextEpoch(0, 0))) },
	} {
		c := newTestServer(t, nil, 1).makeLeader()
		c.must(c.Read(c.now, 1, ReadQuorum))
		c.deliver("n3", 2, ReadRequest{Seq: 7})
		c.must(c.Read(c.now, 2, ReadLease))
		end(c)
		e := c.Effects()
		expect(t, name, e.Reads, []ReadResult{{ID: 1, Err: ErrLeadershipLost}, {ID: 2, Err: ErrLeadershipLost}})
		sent := e.Messages
		if e.Write != nil {
			c.Persisted(c.now, e.Write.ID)
			sent = append(sent, c.flush()...)
		}
		expect(t, name, bodiesTo[ReadResponse]("n3", sent), []ReadResponse{{Seq: 7}})
	}
}

func TestReadRequestsAreRejected(t *testing.T) {
	c := newTestServer(t, nil, 1)
	expectError(t, "Read without a leader", c.Read(c.now, 1, ReadQuorum), ErrNotLeader)
	expectMessages(t, c.deliver("n2", 1, ReadRequest{Seq: 1}), ReadResponse{Seq: 1})
	c.makeLeader().heartbeat("n2")
	c.flush()
	expectMessages(t, c.deliver("n2", 1, ReadRequest{Seq: 2}), StaleTerm{})
	expectMessages(t, c.deliver("n9", 2, ReadRequest{Seq: 3, Mode: ReadLease}), ReadResponse{Seq: 3})
	c.lead.reads = make([]pendingRead, maxPendingReads)
	c.lead.reads[0] = pendingRead{round: 1, index: 2}
	expectMessages(t, c.deliver("n2", 2, ReadRequest{Seq: 4}), ReadResponse{Seq: 4})
	expectMessages(t, c.deliver("n2", 2, ReadRequest{Seq: 5, Mode: ReadLease}), ReadResponse{Seq: 5, Index: 2, OK: true})
}

func TestForwardedReadsAreBatchedByMode(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.deliver("n2", 1, Heartbeat{})
	seq, start := c.forwarded.nextSeq, c.now
	for id, mode := range []ReadMode{ReadLease, ReadLease, ReadQuorum, ReadQuorum, ReadLease} {
		c.must(c.Read(c.now, ReadID(id), mode))
	}
	expectMessages(t, c.flush(), ReadRequest{seq, ReadLease}, ReadRequest{seq + 1, ReadQuorum}, ReadRequest{seq + 2, ReadLease})
	c.now += ms
	c.must(c.Read(c.now, 5, ReadLease))
	expectMessages(t, c.flush(), ReadRequest{seq + 3, ReadLease})
	c.must(c.Read(c.now, 6, ReadLease))
	c.flush()
	expect(t, "Status().Reads", c.Status().Reads, 7)

	c.receive("n3", ReadResponse{Seq: seq, Index: 9, OK: true})
	c.receive("n2", ReadResponse{Seq: seq + 1, Index: 1, OK: true})
	c.receive("n2", ReadResponse{Seq: seq + 1, Index: 9, OK: true})
	c.receive("n2", ReadResponse{Seq: seq + 4, Index: 9})
	expect(t, "responses", c.Effects().Reads, []ReadResult{{ID: 2, Index: 1}, {ID: 3, Index: 1}, {ID: 6, Err: ErrLeadershipLost}})

	c.now = start + 200*ms - 1
	c.deliver("n2", 1, Heartbeat{})
	c.Tick(c.now)
	expect(t, "reads before the deadline", len(c.Effects().Reads), 0)
	expect(t, "deadline", c.Deadline(), start+200*ms)
	c.Tick(c.Deadline())
	lost := ErrLeadershipLost
	expect(t, "expired reads", c.Effects().Reads, []ReadResult{{ID: 0, Err: lost}, {ID: 1, Err: lost}, {ID: 4, Err: lost}})
	expect(t, "next deadline", c.Deadline(), start+201*ms)
}

// Only a successful quorum read confirms the leader to a recovering server.
func TestRecoveringServerConfirmsLeader(t *testing.T) {
	c := newTestServer(t, func(_ *Config, st *Stored) { st.Incomplete = true }, 1, 1)
	expect(t, "Newcomer", c.Newcomer(), true)
	expect(t, "stored vote", c.Effects().Write.Hard.Newcomer(), true)
	c.Persisted(c.now, 1)
	seq := c.forwarded.nextSeq
	expectMessages(t, c.deliver("n2", 2, Heartbeat{}), ReadRequest{Seq: seq})
	for _, b := range []Body{Heartbeat{}, AppendRequest{PrevIndex: 2, PrevTerm: 1}, chunk(0, "a", true), TimeoutNow{}} {
		expectMessages(t, c.deliver("n2", 2, b))
	}
	c.deliver("n2", 2, ReadResponse{Seq: seq, Index: 2})
	c.must(c.Read(c.now, 1, ReadLease))
	expectMessages(t, c.deliver("n2", 2, Heartbeat{}), ReadRequest{seq + 1, ReadLease}, ReadRequest{Seq: seq + 2})
	c.deliver("n2", 2, ReadResponse{Seq: seq + 1, Index: 2, OK: true})
	expectMessages(t, c.deliver("n2", 2, Heartbeat{}))
	c.deliver("n2", 2, ReadResponse{Seq: seq + 2, Index: 2, OK: true})
	expect(t, "Newcomer with an unverified entry", c.Newcomer(), true)

	// The leader believes that this server has entry 4. Later responses do not lower that.
	c.deliver("n2", 2, AppendRequest{PrevIndex: 4, PrevTerm: 2})
	c.deliver("n2", 2, AppendRequest{PrevIndex: 3, PrevTerm: 2})
	c.must(c.Read(c.now, 2, ReadQuorum))
	c.flush()
	c.deliver("n2", 2, ReadResponse{Seq: seq + 3, Index: 2, OK: true})
	c.deliver("n2", 2, AppendRequest{PrevIndex: 2, PrevTerm: 1, Commit: 3, Entries: makeEntries(3, 2)})
	expect(t, "Newcomer with entry 3", c.Newcomer(), true)
	c.receive("n2", AppendRequest{PrevIndex: 3, PrevTerm: 2, Entries: makeEntries(4, 2)})
	expect(t, "write of entry 4", c.Effects().Write.Hard, &HardState{Cluster: 1, Term: 2})

	// A second loss in the same term needs a new confirmation.
	c.Persisted(c.now, c.disk.issued)
	c.flush()
	expectMessages(t, c.deliver("n2", 2, Heartbeat{Commit: 5}), ReadRequest{Seq: seq + 4})
	expect(t, "Newcomer after the second loss", c.Newcomer(), true)
}

func TestRecoveringServerCatchesUpFromSnapshot(t *testing.T) {
	for index, recovering := range map[Index]bool{6: false, 7: false, 8: true} {
		c := newTestServer(t, nil)
		seq := c.forwarded.nextSeq
		c.deliver("n2", 3, Heartbeat{})
		c.deliver("n2", 3, ReadResponse{Seq: seq, Index: index, OK: true})
		c.deliver("n2", 3, chunk(0, "a", true)) // ends at 7/2
		expect(t, "Newcomer", c.Newcomer(), recovering)
	}
}
