package raft

import (
	"fmt"
	"testing"
	"time"
)

func TestVotesAreWithheldExactlyForMinimumTimeout(t *testing.T) {
	for _, contact := range []Body{nil, Heartbeat{}, AppendRequest{PrevIndex: 9, PrevTerm: 2}, chunk(4, "a", false)} {
		for _, pre := range []bool{false, true} {
			c := newTestServer(t, nil, 1, 2)
			if contact == nil {
				c.now = 0 // the restart counts as contact
			} else {
				c.deliver("n2", 2, contact)
			}
			request := VoteRequest{LastIndex: 2, LastTerm: 2, Pre: pre}
			c.now += 100*ms - 1
			expectMessages(t, c.deliver("n3", 3, request))
			c.now++
			expectMessages(t, c.deliver("n3", 3, request), VoteResponse{Pre: pre, Granted: true})
		}
	}
}

func TestFollowerWithLeaderGrantsNoVoteInItsTerm(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.deliver("n2", 2, Heartbeat{})
	expectMessages(t, c.deliver("n3", 2, VoteRequest{LastIndex: 1, LastTerm: 1, Transfer: true}), VoteResponse{})
	expect(t, "leader", c.Leader(), "n2")
}

func TestAbstainingServerVotesButDoesNotCampaign(t *testing.T) {
	c := newTestServer(t, nil, 1)
	c.Abstain(true)
	c.deliver("n2", 1, Heartbeat{})
	expectMessages(t, c.deliver("n2", 1, TimeoutNow{}))
	expectMessages(t, c.timeOut())
	expect(t, "leader after the timeout", c.Leader(), "")
	expect(t, "deadline", c.Deadline(), Never)
	expectMessages(t, c.deliver("n3", 2, VoteRequest{LastIndex: 1, LastTerm: 1}), VoteResponse{Granted: true})
	expect(t, "deadline in the next term", c.Deadline(), Never)
	c.tickAt(time.Minute)
	c.Abstain(false)
	expect(t, "waits a full timeout", c.Deadline() >= c.now+100*ms, true)
	c.timeOut()
	expect(t, "role", c.Role(), Candidate)
}

func TestStepDownKeepsTermAndVote(t *testing.T) {
	for name, prepare := range map[string]func(*testServer){
		"leader":        func(c *testServer) { c.makeLeader() },
		"candidate":     func(c *testServer) { c.timeOut() },
		"pre-candidate": func(c *testServer) { c.cfg.DisablePreVote = false; c.timeOut() },
	} {
		c := newTestServer(t, nil, 1)
		prepare(c)
		hard := c.hard
		c.StepDown(c.now)
		c.deliver("n3", c.Term(), VoteResponse{Granted: true})
		expect(t, name+": role", c.Role(), Follower)
		expect(t, name+": hard state", c.hard, hard)
	}
	c := newTestServer(t, nil, 1)
	c.deliver("n2", 1, Heartbeat{})
	c.StepDown(c.now)
	expect(t, "a follower's leader", c.Leader(), "n2")
}

func TestVotesCountOnlyForTheirCampaign(t *testing.T) {
	c := newTestServer(t, withMembers(configOf("n1", "n2", "n3", "n4", "n5")), 1)
	c.cfg.DisablePreVote = false
	vote := func(term Term, pre bool, want Role, ids ...NodeID) {
		t.Helper()
		for _, id := range ids {
			c.deliver(id, term, VoteResponse{Pre: pre, Granted: true})
		}
		expect(t, fmt.Sprint("role after votes of ", ids), c.Role(), want)
	}
	c.timeOut()
	vote(1, false, PreCandidate, "n2", "n3", "n4")
	vote(3, true, PreCandidate, "n2", "n3")
	vote(2, true, PreCandidate, "n2", "n2", "n9")
	vote(2, true, Candidate, "n3")
	vote(2, true, Candidate, "n4", "n5")
	vote(2, false, Candidate, "n2")
	c.timeOut()
	vote(3, true, Candidate, "n4", "n5")
	vote(3, false, Candidate, "n3")
	c.timeOut()
	c.timeOut()
	c.deliver("n5", 3, VoteResponse{})
	vote(4, true, PreCandidate, "n2")
	vote(2, false, PreCandidate, "n4")
	vote(3, false, Leader, "n4") // late, together with n3's
}

func TestJointElectionAsksAndNeedsBothMajorities(t *testing.T) {
	joint := Configuration{Voters: peersOf("n1"), Learners: peersOf("n2", "n4"), Outgoing: peersOf("n1", "n2", "n3")}
	c := newTestServer(t, withMembers(joint), 1)
	expect(t, "role at the start", c.Role(), Follower)
	var asked []NodeID
	for _, m := range c.timeOut() {
		asked = append(asked, m.To)
	}
	expect(t, "servers asked", asked, []NodeID{"n2", "n3"})
	c.deliver("n4", 2, VoteResponse{Granted: true})
	expect(t, "role with a learner's vote", c.Role(), Candidate)
	c.deliver("n2", 2, VoteResponse{Granted: true})
	c.accept("n3")
	expect(t, "configuration", c.Config(), Configuration{Voters: joint.Voters, Learners: joint.Learners})
}

func TestRemovedServerCampaignsUntilRemovalCommits(t *testing.T) {
	for commit, want := range map[Index]Role{0: Candidate, 1: Candidate, 2: Follower} {
		c := newTestServer(t, nil, 1)
		entries := []Entry{configEntry(2, 1, configOf("n2", "n3")), configEntry(3, 1, configOf("n2", "n3", "n4"))}
		c.deliver("n2", 1, AppendRequest{PrevIndex: 1, PrevTerm: 1, Commit: commit, Entries: entries})
		c.timeOut()
		expect(t, fmt.Sprint("role with commit index ", commit), c.Role(), want)
	}
}

func TestSoleVoterDoesNotCampaignWithoutItsLog(t *testing.T) {
	for name, change := range map[string]func(*Stored){
		"incomplete": func(st *Stored) { st.Incomplete = true },
		"recovering": func(st *Stored) { st.Hard.Vote = unknownVote },
		"fenced":     func(st *Stored) { st.Hard.Term = firstEpoch.FirstTerm() },
	} {
		c := newTestServer(t, func(cfg *Config, st *Stored) { withMembers(configOf("n1"))(cfg, st); change(st) }, 1)
		c.tickAt(time.Minute)
		expect(t, name, c.Role(), Follower)
	}
}

func TestMisaddressedMessagesAreIgnored(t *testing.T) {
	for _, m := range []Message{
		{From: "n2", To: "n3", Cluster: 1}, {From: "n1", To: "n1", Cluster: 1}, {From: "n2", To: "n1", Cluster: 2},
	} {
		for _, b := range []Body{Heartbeat{}, StaleTerm{}, TimeoutNow{}, VoteRequest{LastIndex: 9, LastTerm: 4}, chunk(0, "a", true)} {
			c := newTestServer(t, nil, 1)
			m.Term, m.Body = 5, b
			c.Receive(c.now, m)
			expect(t, fmt.Sprint("effects of ", m), c.HasEffects(), false)
		}
	}
}

func TestEmptyServerAdoptsClusterOfLeader(t *testing.T) {
	for _, b := range []Body{Heartbeat{}, AppendRequest{}, chunk(0, "a", false)} {
		c := newTestServer(t, nil)
		c.must(c.Bootstrap(c.now, 7, configOf("n1", "n2")))
		c.flush()
		c.receive("n2", b) // in the same term, so only the cluster changes
		expect(t, "stored cluster", c.Effects().Write.Hard.Cluster, 1)
		expect(t, "Cluster", c.Cluster(), 1)
		expect(t, "configuration", c.Config(), Configuration{})
	}
	c := newTestServer(t, nil)
	c.deliver("n2", 1, VoteRequest{LastIndex: 1, LastTerm: 1})
	expect(t, "cluster after a vote request", c.Cluster(), 0)
	c.deliver("n2", 1, Heartbeat{})
	expectError(t, "Bootstrap after contact", c.Bootstrap(c.now, 7, configOf("n1")), ErrNotEmpty)
	expectMessages(t, c.deliver("n3", 2, VoteRequest{Transfer: true}), VoteResponse{})
}

func TestCancelBootstrap(t *testing.T) {
	c := newTestServer(t, nil)
	c.must(c.Bootstrap(c.now, 1, configOf("n1", "n2")))
	c.must(c.Bootstrap(c.now, 1, configOf("n1", "n2")))
	expect(t, "term after a repeated Bootstrap", c.Term(), 1)
	c.Withdraw(c.now)
	expect(t, "role", c.Role(), Follower)
	c.deliver("n2", 1, VoteResponse{Granted: true})
	expect(t, "role", c.Role(), Follower)
	expect(t, "deadline", c.Deadline(), Never)
	c.must(c.Bootstrap(c.now, 1, configOf("n1", "n2")))
	c.deliver("n2", 2, VoteResponse{Granted: true})
	c.CancelBootstrap(c.now)
	expect(t, "role once the log has an entry", c.Role(), Leader)
}

// Votes from an abandoned campaign must not elect the server in a later one.
func TestLateVotesAreDiscarded(t *testing.T) {
	for name, end := range map[string]func(*testServer){
		"a leader":     func(c *testServer) { c.deliver("n2", 2, Heartbeat{}) },
		"a newer term": func(c *testServer) { c.deliver("n2", 3, StaleTerm{}) },
		"a lost pre-vote": func(c *testServer) {
			c.deliver("n2", 3, VoteResponse{Pre: true})
			c.deliver("n3", 3, VoteResponse{Pre: true})
		},
	} {
		c := newTestServer(t, nil, 1)
		c.timeOut()
		c.cfg.DisablePreVote = false
		c.timeOut()
		end(c)
		c.timeOut()
		c.deliver("n3", c.Term(), VoteResponse{Granted: true})
		expect(t, "role after "+name, c.Role(), PreCandidate)
	}
}

func TestSecondLeaderStopsFollowerWithLog(t *testing.T) {
	for _, b := range []Body{Heartbeat{}, AppendRequest{}, chunk(0, "a", true)} {
		for _, terms := range [][]Term{nil, {1}} {
			c := newTestServer(t, nil, terms...)
			c.deliver("n2", 2, Heartbeat{})
			expectMessages(t, c.deliver("n3", 2, b))
			expect(t, fmt.Sprint("stopped with log ", terms), c.Err() != nil, terms != nil)
		}
	}
}

func TestServerWithoutClusterIDAdoptsOne(t *testing.T) {
	c := newTestServer(t, func(_ *Config, st *Stored) { st.Hard.Cluster = 0 }, 1)
	c.deliver("n2", 1, Heartbeat{})
	expect(t, "cluster", c.Cluster(), 1)

	c = newTestServer(t, func(_ *Config, st *Stored) { st.Hard = HardState{Cluster: 1, Term: 1} })
	c.Receive(c.now, Message{From: "n2", To: "n1", Term: 1, Body: Heartbeat{}})
	expect(t, "cluster after a message without one", c.Cluster(), 1)
	c.must(c.Bootstrap(c.now, 1, configOf("n1", "n2")))
	expect(t, "leader after Bootstrap", c.Leader(), "n2")
}

// A sole voter wins without waiting for its disk, so its log may not be durable yet.
func TestSoleVoterIsElectedWhileWriting(t *testing.T) {
	part := chunk(0, "a", true)
	part.Meta.Config = configOf("n1")
	entries := AppendRequest{PrevIndex: 1, PrevTerm: 1, Commit: 2, Entries: []Entry{configEntry(2, 2, part.Meta.Config)}}
	for _, b := range []Body{part, entries} {
		c := newTestServer(t, nil, 1, 1)
		c.deliver("n2", 2, SnapshotPart{Meta: SnapshotMeta{Index: 5, Term: 2}, Data: []byte("unfinished")})
		c.receive("n2", b)
		c.receive("n2", TimeoutNow{})
		c.must(checkDerived(c.Raft))
		c.flush()
		expect(t, "role", c.Role(), Leader)
		expect(t, "commit index", c.Committed(), c.LastIndex())
	}
}

func TestEveryEventAdvancesClock(t *testing.T) {
	const now = time.Minute
	for name, event := range map[string]func(*Raft){
		"Bootstrap":       func(r *Raft) { _ = r.Bootstrap(now, 1, configOf("n1")) },
		"CancelBootstrap": func(r *Raft) { r.CancelBootstrap(now) },
		"ChangeMembers":   func(r *Raft) { _, _, _ = r.ChangeMembers(now, configOf("n1")) },
		"Compact":         func(r *Raft) { r.Compact(now, SnapshotMeta{}) },
		"DropLease":       func(r *Raft) { r.DropLease(now) },
		"Persisted":       func(r *Raft) { r.Persisted(now, 0) },
		"Propose":         func(r *Raft) { _, _, _ = r.Propose(now, nil) },
		"Read":            func(r *Raft) { _ = r.Read(now, 1, ReadLease) },
		"Receive":         func(r *Raft) { r.Receive(now, Message{}) },
		"Recover":         func(r *Raft) { _ = r.Recover(now, configOf("n1"), firstEpoch) },
		"SnapshotData":    func(r *Raft) { r.SnapshotData(now, SnapshotRead{}, nil, false, nil) },
		"StepDown":        func(r *Raft) { r.StepDown(now) },
		"Transfer":        func(r *Raft) { _ = r.Transfer(now, "n2") },
	} {
		c := newTestServer(t, nil, 1).makeLeader()
		event(c.Raft)
		expect(t, "time after "+name, c.Raft.now, now)
	}
}
