package server

import (
	"testing"
	"time"

	"praetor/raft"
)

// Until the logs are compared, a follower holds a limited number of messages. They prove its
// View to be current only as of their arrival.
func TestHeldMessagesAreLimitedAndKeepTheirAge(t *testing.T) {
	g, l, a, _ := trio(t)
	g.holdMessages = true
	a.cfg.Sizes.HeldMessages, a.divergence.own = 3, leaderCheck{}
	last, commit, start := a.raft.LastIndex(), a.raft.Committed(), g.now
	receive := func(b raft.Body) {
		m := &raft.Message{From: l.cfg.ID, To: a.cfg.ID, Cluster: l.raft.Cluster(), Term: l.raft.Term(), Body: b}
		a.ReceivePeer(g.now, l.cfg.ID, PeerBody{Raft: m})
	}
	for i := range 5 {
		receive(raft.AppendRequest{Commit: commit})
		if got := len(a.divergence.own.held); got != min(i+1, 3) || a.raft.LastIndex() != last {
			t.Fatalf("%d of %d messages are held", got, i+1)
		}
	}
	g.now += 10 * time.Millisecond
	a.acceptLeader(g.now, sameLog, true)
	if a.publishFreshness(g.now); a.LastContact(g.now) != g.now-start || a.divergence.own.held != nil {
		t.Errorf("LastContact() = %v, want %v; held %v", a.LastContact(g.now), g.now-start, a.divergence.own.held)
	}
}

// A follower asks about once a second, and only about entries that have not been compared.
func TestEachEntryIsComparedOnce(t *testing.T) {
	g, l, a, _ := trio(t)
	g.holdMessages = true
	var ranges []LogRange
	for range 250 {
		g.submit(l, "k", "")
		for _, h := range g.held {
			if c := h.m.Body.Check; c != nil && h.from == a {
				ranges = append(ranges, c.Log)
			}
		}
		g.deliverHeld()
		g.advance(20 * time.Millisecond)
	}
	if len(ranges) < 4 || len(ranges) > 7 {
		t.Errorf("%d requests in five seconds: %v", len(ranges), ranges)
	}
	for i := 1; i < len(ranges); i++ {
		if ranges[i].From != ranges[i-1].To.Index+1 {
			t.Errorf("%v follows %v", ranges[i], ranges[i-1])
		}
	}
}

// Replies and reports count only for the leader, term and cluster that they were made for.
func TestStrayComparisonsAreIgnored(t *testing.T) {
	g, l, a, b := trio(t)
	header, last := CheckHeader{checkVersion, l.raft.Cluster(), l.raft.Term()}, a.raft.Last()
	differs := func(from *node, edit func(*CheckReply)) bool {
		a.requestCheck(g.now, last)
		r := &CheckReply{CheckHeader: header, Requested: last, Log: LogRange{From: last.Index, To: last}, LogSum: 1}
		edit(r)
		a.receiveCheckReply(g.now, from.cfg.ID, r)
		return a.divergence.suspect()
	}
	for i, edit := range []func(*CheckReply){
		func(r *CheckReply) { r.Term-- }, func(r *CheckReply) { r.Term++ },
		func(r *CheckReply) { r.Cluster++ }, func(r *CheckReply) { r.Requested.Index-- },
	} {
		if differs(l, edit) {
			t.Fatalf("reply %d counts", i)
		}
	}
	if unchanged := func(*CheckReply) {}; differs(b, unchanged) || !differs(l, unchanged) {
		t.Error("a reply counts from another follower, or not from the leader")
	}

	report := func(from raft.NodeID, h CheckHeader) bool {
		l.receiveCheckRequest(g.now, from, &CheckRequest{CheckHeader: h, DiffersAt: 1})
		return l.hasDiverged(from)
	}
	for _, h := range []CheckHeader{
		{checkVersion + 1, header.Cluster, header.Term}, {checkVersion, 1, header.Term}, {checkVersion, header.Cluster, header.Term + 1},
	} {
		if report(b.cfg.ID, h) {
			t.Errorf("a report with %+v counts", h)
		}
	}
	if report("stranger", header) || !report(b.cfg.ID, header) || l.health(g.now).entryFor(b).Healthy {
		t.Error("a report counts from a stranger, or not from a voter")
	}
}

// A follower that has lost its leader compares again, even if the same leader returns.
func TestLostLeaderIsComparedAgain(t *testing.T) {
	g, _, a, _ := trio(t)
	a.partitioned = true
	if g.advance(2 * a.electionTimeout()); a.divergence.own.accepted() {
		t.Errorf("the verdict remains: %+v", a.divergence.own)
	}
}

func TestLeadersSnapshotEndsDoubtsAboutTheState(t *testing.T) {
	g, l, loader := newLoadingGroup(t)
	loader.divergence.state, loader.divergence.unproven = difference{l.cfg.ID, 1}, true
	if g.finishLoad(loader); loader.divergence.suspect() {
		t.Errorf("after the load: %+v", loader.divergence)
	}
}

func TestMajorityCountsEachVoterOnce(t *testing.T) {
	ids := []raft.NodeID{"id-9", "id-1", "id-1", "id-2", "id-3"}
	for voters, need := range map[string]int{"1": 2, "12": 4, "123": 4, "1234": 5, "12345": 5} {
		if peers := votersOf(voters).Voters; isMajority(ids[:need-1], peers) || !isMajority(ids[:need], peers) {
			t.Errorf("%v is not the shortest prefix that is a majority of %s", ids[:need], voters)
		}
	}
}
