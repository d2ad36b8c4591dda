package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/raft"
)

func TestWhichReportsHoldAServerBack(t *testing.T) {
	report := epochReport{epoch: 9}
	for _, c := range []struct {
		name            string
		evidence        epochEvidence
		hasLeader, want bool
	}{
		{"no report", epochEvidence{}, false, false},
		{"a client's, at startup", epochEvidence{other: report}, false, true},
		{"another datacenter's, at startup", epochEvidence{remote: 9}, false, true},
		{"a client's, with all voters alive", epochEvidence{other: report, allVoters: true}, false, false},
		{"a client's, during a later election", epochEvidence{other: report, hadLeader: true}, false, false},
		{"a voter's, during a later election", epochEvidence{voter: report, hadLeader: true}, false, true},
		{"a voter's, with a leader", epochEvidence{voter: report, hadLeader: true}, true, false},
		{"of an earlier epoch", epochEvidence{voter: epochReport{epoch: 3}}, false, false},
	} {
		if got := c.evidence.holdsBack(5, c.hasLeader); got != c.want {
			t.Errorf("%s: holdsBack() = %t", c.name, got)
		}
	}
}

// recoverAlone restarts node i from the disk d as the only voter of a new epoch.
func (g *serverGroup) recoverAlone(i int, id raft.NodeID, d diskLog, requested int64) *node {
	d.stored.Entries = slices.Clone(d.stored.Entries)
	return g.start(i, func(_ int, c *Config) {
		c.ID = id
		members := raft.Configuration{Voters: []raft.Peer{{ID: id, Addr: c.Addr.String()}}}
		c.Recovery = &Recovery{Members: members, Unix: g.unix(), RequestedUnix: requested}
	}, d)
}

func (g *serverGroup) unix() int64 { return 1_800_000_000 + int64(g.now/time.Second) }

func (g *serverGroup) setUp(up bool, nodes ...*node) {
	for _, n := range nodes {
		n.up = up
	}
}

// startDrill recovers a copy of n3 and adds two servers to it, out of the cluster's reach. It
// then destroys the copy, and returns the other two.
func startDrill(g *serverGroup) []*node {
	drill := &serverGroup{t: g.t, now: g.now, responses: map[RequestID][]Response{}}
	for range 3 {
		drill.nodes = append(drill.nodes, &node{})
	}
	clone := drill.recoverAlone(3, "id-3", g.nodes[2].log, drill.unix())
	drill.waitUntil("the copy leads", time.Minute, clone.isLeader)
	drill.startAndJoin(4, nil, diskLog{})
	drill.startAndJoin(5, nil, diskLog{})
	drill.waitUntil("the drill has three voters", time.Minute, func() bool { return len(clone.raft.Config().Voters) == 3 })
	drill.advance(time.Second)
	clone.up = false
	drill.advance(time.Minute)
	g.advance(drill.now - g.now)
	g.nodes = append(g.nodes, drill.nodes[3:]...)
	return drill.nodes[4:]
}

func TestDrillDoesNotStopTheCluster(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.put(g.leader(), "a", "before")
	leader, term := g.leader(), g.leader().raft.Term()
	strays := startDrill(g)
	strays[0].Join(g.now, leader.cfg.Gossip.Addr)
	g.advance(time.Minute)
	if !leader.isLeader() || leader.raft.Term() != term || len(leader.raft.Config().Learners) > 0 || !leader.hasTraced("ignoring n") {
		t.Fatalf("the leader has term %d and %v:\n%s", leader.raft.Term(), leader.raft.Config(), strings.Join(leader.trace, "\n"))
	}
	leader.up = false // the other two must still elect a leader
	g.advance(10 * time.Second)
	if resp := g.put(g.find(func(*node) bool { return true }), "a", "after"); resp.Err != nil {
		t.Fatalf("a write after the leader's crash: %v", resp.Err)
	}

	// After a power failure the servers cannot tell a drill from a recovery, until all are back.
	g.setUp(false, g.nodes[:3]...)
	g.advance(time.Minute)
	start := func(i int) *node {
		n := g.start(i, func(_ int, c *Config) { c.DiscoveryTimeout = time.Second }, g.nodes[i].log)
		n.Join(g.now, strays[0].cfg.Gossip.Addr)
		return n
	}
	first, _ := start(0), start(1)
	g.advance(time.Minute)
	if reason := first.Status().BlockedReason; !strings.Contains(reason, "If n5 comes from a recovery drill, stop n5") {
		t.Errorf("a starting server says %q", reason)
	}
	start(2)
	g.advance(10 * time.Second)
	if got, err := g.read(first, "a", 0); got != "after" || err != nil {
		t.Errorf("with all voters back, a read returned %q, %v", got, err)
	}
}

// The first recovered server fails too, and the operator recovers one of the old servers.
func TestSecondRecoveryWaitsOnlyIfItWasRequestedBeforeTheFirst(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.put(g.leader(), "a", "old")
	g.setUp(false, g.nodes...)
	early := g.unix()
	first := g.recoverAlone(0, "id-1", g.nodes[0].log, early)
	g.put(g.leader(), "a", "first")
	witness := g.startAndJoin(3, func(_ int, c *Config) { c.Datacenter = "elsewhere" }, diskLog{})
	g.advance(time.Second)
	first.up = false
	g.advance(time.Minute)

	second := g.recoverAlone(1, "id-2", g.nodes[1].log, early)
	second.Join(g.now, witness.cfg.Gossip.Addr)
	g.advance(time.Minute)
	if reason := second.Status().BlockedReason; !strings.Contains(reason, "Start n1; if it is lost too") {
		t.Fatalf("a recovery that was requested too early says %q", reason)
	}
	second = g.recoverAlone(1, "id-2", second.log, g.unix())
	second.Join(g.now, witness.cfg.Gossip.Addr)
	g.waitUntil("the repeated recovery succeeds", time.Minute, second.isLeader)

	// n2 is no longer a voter for n1, but must still be able to end the history of n1.
	first = g.startAndJoin(0, nil, first.log)
	g.waitUntil("n1 stops", time.Minute, func() bool { return first.fatal != nil })
}

// A leader adopts a term of a later epoch only from a voter that may have recovered the cluster.
func TestWhoMayAnnounceALaterEpoch(t *testing.T) {
	g, l, a, b := trio(t)
	a.up = false
	g.waitUntil("it has failed", time.Minute, func() bool { return !l.isLive(a.cfg.ID) })
	for from, want := range map[raft.NodeID]bool{a.cfg.ID: true, b.cfg.ID: false, l.cfg.ID: false, "stranger": false} {
		if got := l.admitsMessage(g.now, &raft.Message{From: from, Term: raft.Epoch(1 << 30).FirstTerm()}); got != want {
			t.Errorf("from %s: admitsMessage() = %t", from, got)
		}
	}
}

// A server that does not understand epochs must not depose the leader of a recovered cluster.
func TestOldServerCannotDeposeRecoveredLeader(t *testing.T) {
	g, old := soleLeader(t)
	vote := func(n *node) bool {
		return n.admitsMessage(g.now, &raft.Message{From: "stranger", Term: n.raft.Term() + 1})
	}
	g.recoverAlone(0, old.cfg.ID, old.log, g.unix())
	if recovered := g.leader(); !vote(old) || vote(recovered) || !recovered.hasTraced("runs an older release") {
		t.Errorf("admitted before the recovery: %t, after it: %t", vote(old), vote(recovered))
	}
}

func TestLaterReportPrefersServers(t *testing.T) {
	order := []epochReport{{1, "a", true}, {2, "b", false}, {2, "c", true}, {3, "d", false}}
	for i, a := range order {
		for j, b := range order {
			if got := later(a, b); got != order[max(i, j)] {
				t.Errorf("later(%v, %v) = %v", a, b, got)
			}
		}
	}
}
