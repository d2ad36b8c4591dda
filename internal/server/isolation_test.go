package server

import (
	"testing"
	"time"

	"praetor/catalog"
)

// waitAllPassing waits until every node is passing in l's catalog.
func (g *serverGroup) waitAllPassing(l *node) {
	g.t.Helper()
	for _, n := range g.nodes {
		g.waitUntil(n.cfg.Name+" is passing", 5*time.Second, func() bool { return nodeStatus(l, n.cfg.Name) == catalog.Passing })
	}
}

// A leader that receives no gossip sees every node fail. Its followers still respond
// over Raft, so it can tell that it is the isolated one.
func TestIsolatedLeaderMarksNoNodeFailed(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	client := g.start(3, func(_ int, c *Config) { c.Expect = 3 }, diskLog{})
	client.noServerPort = true // it still takes part in gossip
	client.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
	l := g.leader()
	g.waitAllPassing(l)
	l.noGossip = true
	for range 600 {
		g.advance(100 * time.Millisecond)
		for _, n := range g.nodes {
			if current := g.leader(); n != l && nodeStatus(current, n.cfg.Name) != catalog.Passing {
				t.Fatalf("at %v: %s is %s according to %s, want passing",
					g.now, n.cfg.Name, nodeStatus(current, n.cfg.Name), current.cfg.Name)
			}
		}
	}
	if g.leader() == l {
		t.Error("isolated server is still the leader after a minute")
	}
	if got := nodeStatus(g.leader(), l.cfg.Name); got != catalog.Critical {
		t.Errorf("isolated former leader is %s, want critical", got)
	}
}

// If gossip is broken on all servers, one of them still remains the leader.
func TestServersWithoutGossipKeepLeader(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.waitAllPassing(g.leader())
	for _, n := range g.nodes {
		n.noGossip = true
	}
	g.advance(time.Minute)
	l := g.leader()
	term := l.raft.Term()
	g.advance(5 * time.Minute)
	if l.raft.Term() != term || g.leader() != l {
		t.Errorf("leadership is unstable: term changed from %d to %d", term, l.raft.Term())
	}
	for _, n := range g.nodes {
		if got := nodeStatus(l, n.cfg.Name); got != catalog.Passing {
			t.Errorf("%s is %s, want passing", n.cfg.Name, got)
		}
	}
}
