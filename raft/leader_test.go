package raft

import (
	"testing"
	"time"
)

func TestLeaderStepsDownExactlyAfterElectionTimeout(t *testing.T) {
	for _, b := range []Body{HeartbeatAck{}, AppendAccept{Match: 1}, AppendReject{PrevIndex: 1, HintIndex: 1}, SnapshotAck{Index: 1}} {
		c := newTestServer(t, nil, 1).makeLeader()
		c.now += 50 * ms
		heard := c.now
		c.deliver("n2", 2, b)
		c.now += 50 * ms
		c.deliver("n3", 2, ReadRequest{})
		c.tickAt(heard + 200*ms - 1)
		expect(t, "role before the timeout", c.Role(), Leader)
		c.tickAt(heard + 200*ms)
		expect(t, "role at the timeout", c.Role(), Follower)
	}
}

func TestNewMembersGetFullTimeoutToRespond(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.must(c.change(configOf("n1", "n4", "n5")))
	added := c.now
	c.now += 100 * ms
	c.deliver("n2", 2, HeartbeatAck{})
	c.tickAt(added + 200*ms - 1)
	expect(t, "role before the timeout", c.Role(), Leader)
	c.tickAt(added + 200*ms)
	expect(t, "role without the new majority", c.Role(), Follower)
}

func TestProposalsAreLimitedInBytes(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.MaxUncommittedBytes = 100 }, 1).makeLeader()
	c.must(c.propose(30))
	expectError(t, "one byte too many", c.propose(35, 36), ErrBusy)
	expectError(t, "a large second command", c.propose(16, 16+MaxEntryBytes+1), ErrTooLarge)
	expect(t, "last index after rejections", c.LastIndex(), 3)
	c.must(c.propose(35, 35))
	write := c.Effects().Write
	c.accept("n2", "n3")
	expect(t, "bytes that are committed but not durable", c.Status().Unsettled, 100)
	expectError(t, "before the write", c.propose(16), ErrBusy)
	c.Persisted(c.now, write.ID)
	first, term, err := c.Propose(c.now, [][]byte{make([]byte, MaxEntryBytes), nil})
	c.must(err)
	expect(t, "position of a batch beyond the limit", Position{first, term}, Position{6, 2})
}

// A server that is elected again starts from the same state as after a restart.
func TestLeaderStateDoesNotSurviveTerm(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.heartbeat("n2")
	c.must(c.propose(20))
	c.must(c.Read(c.now, 1, ReadQuorum))
	c.must(c.Transfer(c.now, "n2"))
	c.accept("n2")
	c.DropLease(c.now)
	c.StepDown(c.now)
	c.makeLeader()
	fresh := newTestServer(t, nil, 1, 2, 2).makeLeader()
	c.heartbeat("n2", "n3")
	fresh.heartbeat("n2", "n3")
	expectSame := func(got, want Status) {
		got.Lease, want.Lease = got.Lease-c.now, want.Lease-fresh.now
		expect(t, "status", got, want)
	}
	expectSame(c.Status(), fresh.Status())
}

func TestTransferPicksResponsiveVoterWithLongestLog(t *testing.T) {
	for silence, want := range map[time.Duration]NodeID{200*ms - 1: "n3", 200 * ms: "n2"} {
		c := newTestServer(t, withMembers(Configuration{Voters: peersOf("n1", "n2", "n3"), Learners: peersOf("n4")}), 1).makeLeader()
		c.must(c.propose(20))
		c.accept("n3")
		c.must(c.propose(20))
		c.now += silence
		c.accept("n4")
		c.deliver("n2", 2, HeartbeatAck{})
		expectError(t, "transfer to a learner", c.Transfer(c.now, "n4"), ErrNotVoter)
		c.must(c.Transfer(c.now, ""))
		expect(t, "target", c.Status().Transfer, want)
	}
}

func TestTransferTimers(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.must(c.Transfer(c.now, "n1"))
	c.must(c.propose(20))
	c.now += ms
	start := c.now
	c.must(c.Transfer(c.now, "n2"))
	expect(t, "TimeoutNow to a lagging target", len(bodiesTo[TimeoutNow]("n2", c.accept("n3"))), 0)
	expectError(t, "second target", c.Transfer(c.now, "n3"), ErrTransferring)
	expectError(t, "change", c.change(configOf("n1", "n2")), ErrTransferring)
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{0, 1}, {20*ms - 1, 0}, {20 * ms, 1}, {40*ms - 1, 0}, {40 * ms, 1}} {
		c.now = start + step.after
		c.must(c.Transfer(c.now, "n2")) // does not extend the deadline
		expect(t, "TimeoutNow after "+step.after.String(), len(bodiesTo[TimeoutNow]("n2", c.accept("n2"))), step.want)
	}
	c.tickAt(start + 200*ms - 1)
	expect(t, "deadline", c.Deadline(), start+200*ms)
	expect(t, "term before the deadline", c.Term(), 2)
	request := VoteRequest{LastIndex: 3, LastTerm: 2, Transfer: true}
	expectMessages(t, c.timeOut(), request, request)
}

// A leader that cannot start a new term stays without a lease, because its TimeoutNow
// may still arrive.
func TestAbortedTransfer(t *testing.T) {
	for _, sent := range []bool{false, true} {
		c := newTestServer(t, nil, 1).makeLeader()
		c.Abstain(sent)
		if !sent {
			c.must(c.propose(20))
		}
		c.must(c.Transfer(c.now, "n2"))
		for range 11 {
			c.flush()
			c.heartbeat("n3")
		}
		expect(t, "term", c.Term(), 2)
		expect(t, "has a lease", c.LeaseUntil() > 0, !sent)
		c.must(c.propose(20))
	}
}

func TestStalledDiskStartsTransfer(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	// run counts the heartbeats, up to limit, until a transfer is in the given state.
	run := func(limit int, transferring bool) int {
		for n := 1; n <= limit; n++ {
			c.heartbeat("n2", "n3")
			if (c.lead.transfer != nil) == transferring {
				return n
			}
		}
		return 0
	}
	expect(t, "idle disk", run(50, true), 0)
	c.must(c.propose(20))
	first := c.Effects().Write
	c.must(c.propose(20))
	c.Effects()
	expect(t, "every disk stalled", run(50, true), 0)
	c.receive("n2", AppendAccept{Match: 4})
	c.receive("n3", AppendAccept{Match: 4})
	expect(t, "short stall", run(39, true), 0)
	c.Persisted(c.now, first.ID)
	// The next heartbeat sees the progress. The limit is 800 ms, or 40 heartbeats, later.
	expect(t, "heartbeats until the transfer", run(50, true), 41)
	expect(t, "heartbeats until it is aborted", run(50, false), 10)
	expect(t, "heartbeats until the next transfer", run(50, true), 39)
}

func TestChangeMembersUsesJointConsensusForSeveralVoters(t *testing.T) {
	for _, tc := range []struct {
		voters, learners []NodeID
		joint            bool
	}{
		{[]NodeID{"n1", "n2", "n3"}, []NodeID{"n4", "n5"}, false},
		{[]NodeID{"n1", "n2"}, []NodeID{"n3", "n4"}, false},
		{[]NodeID{"n1", "n2", "n3", "n4"}, nil, false},
		{[]NodeID{"n1", "n2", "n4"}, []NodeID{"n3"}, true},
		{[]NodeID{"n1", "n2", "n3", "n4", "n5"}, nil, true},
		{[]NodeID{"n1"}, []NodeID{"n2", "n3"}, true},
	} {
		c := newTestServer(t, nil, 1).makeLeader()
		target := Configuration{Voters: peersOf(tc.voters...), Learners: peersOf(tc.learners...)}
		argument := target.Clone()
		index, term, err := c.ChangeMembers(c.now, argument)
		c.must(err)
		argument.Voters[0].ID = "changed"
		c.Config().Voters[0].ID = "changed"
		expect(t, "position", Position{index, term}, Position{3, 2})
		expect(t, "ConfigIndex and ConfigTerm", Position{c.ConfigIndex(), c.ConfigTerm()}, Position{3, 2})
		expect(t, "joint for "+target.String(), c.Config().Joint(), tc.joint)
		expectError(t, "second change", c.change(target), ErrChanging)
		c.accept("n2", "n3", "n4", "n2", "n3", "n4")
		expect(t, "final configuration", c.Config(), target)
		expectError(t, "joint target", c.change(Configuration{Voters: target.Voters, Outgoing: target.Voters}), ErrConfiguration)
		expectError(t, "empty target", c.change(Configuration{}), ErrConfiguration)
		c.must(c.change(target))
	}
}

// A member that returns may have lost its log, so nothing of its progress is kept.
func TestReturningMemberIsProbedAgain(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	for range 2 {
		c.must(c.change(configOf("n1", "n3")))
		c.accept("n2", "n3")
		c.must(c.change(configOf("n1", "n2", "n3")))
		expect(t, "n2", c.Peers()[0], PeerStatus{ID: "n2", State: "probe", Next: c.LastIndex() + 1})
		c.accept("n2", "n3")
	}
}

func TestRemovedLeaderHandsOverToRemainingVoter(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	c.must(c.change(Configuration{Voters: peersOf("n3"), Learners: peersOf("n1", "n2")}))
	c.accept("n2", "n3")
	c.must(c.propose(20))
	c.accept("n2")
	sent := c.deliver("n3", 2, AppendAccept{Match: 4})
	expect(t, "role", c.Role(), Follower)
	expect(t, "TimeoutNow to n3", len(bodiesTo[TimeoutNow]("n3", sent)), 1)
	expect(t, "last append to n2", bodiesTo[AppendRequest]("n2", sent), []AppendRequest{{PrevIndex: 5, PrevTerm: 2, Commit: 4}})
	expect(t, "deadline of a learner without a leader", c.Deadline(), Never)
}

func TestWindowReopens(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.MaxAppendBytes, cfg.MaxInflightBytes = 100, 200 }, 1).makeLeader()
	c.must(c.propose(50, 50, 50, 50, 50, 50, 50, 50))
	c.flush()
	c.deliver("n2", 2, AppendAccept{Match: 3})
	expect(t, "after half a request", c.Peers()[0], PeerStatus{ID: "n2", State: "replicate", Match: 3, Next: 7, InFlight: 2})
	c.deliver("n2", 2, AppendAccept{Match: 4})
	expect(t, "after one request", c.Peers()[0], PeerStatus{ID: "n2", State: "replicate", Match: 4, Next: 9, InFlight: 2})
	c.deliver("n2", 2, AppendReject{PrevIndex: 6, HintIndex: 5})
	c.deliver("n2", 2, AppendAccept{Match: 3})
	c.now += ms
	c.Tick(c.now)
	expect(t, "after a rejection", c.Peers()[0], PeerStatus{ID: "n2", State: "probe", Match: 4, Missing: 10, Next: 5, Silent: ms})
	c.deliver("n2", 2, AppendAccept{Match: 6})
	expect(t, "after the probe", c.Peers()[0], PeerStatus{ID: "n2", State: "replicate", Match: 6, Missing: 10, Next: 11, InFlight: 2})
	c.accept("n2")
	expect(t, "at the end", c.Peers()[0], PeerStatus{ID: "n2", State: "replicate", Match: 10, Next: 11})
}

func TestChangeWaitsForItsOwnEntry(t *testing.T) {
	for _, target := range []Configuration{configOf("n2", "n3"), configOf("n2")} {
		c := newTestServer(t, nil, 1).makeLeader()
		c.must(c.propose(20))
		c.must(c.change(target))
		c.deliver("n2", 2, AppendAccept{Match: 3})
		c.deliver("n3", 2, AppendAccept{Match: 3})
		expect(t, "role", c.Role(), Leader)
		expect(t, "commit index and last index", []Index{c.Committed(), c.LastIndex()}, []Index{3, 4})
	}
}

func TestTransferWithoutTarget(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	expectMessages(t, c.deliver("n2", 2, TimeoutNow{}))
	expectError(t, "no responsive voter", c.Transfer(c.now+200*ms, ""), ErrNotVoter)
	c.StepDown(c.now)
	expectError(t, "follower", c.Transfer(c.now, "n2"), ErrNotLeader)
}
