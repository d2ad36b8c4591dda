package server

import (
	"testing"
	"time"

	"praetor/catalog"
)

// waitAllPassing waits until l's catalog says of all nodes that they are well.
func (g *testGroup) waitAllPassing(l *node) {
	g.t.Helper()
	for _, n := range g.nodes {
		g.waitUntil(n.cfg.Name+" is passing", 5*time.Second, func() bool { return nodeStatus(l, n.cfg.Name) == catalog.Passing })
	}
}

// A leader that gossip does not reach sees everybody fail, but its followers answer
// it: it is the one that is cut off.
func TestIsolatedLeaderMarksNoNodeFailed(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	client := g.start(3, func(_ int, c *Config) { c.Expect = 3 }, diskLog{})
	client.noServerPort = true // to gossip it is a node like any other
	client.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
	l := g.leader()
	g.waitAllPassing(l)
	l.noGossip = true
	for range 600 {
		g.advance(100 * time.Millisecond)
		for _, n := range g.nodes {
			if current := g.leader(); n != l && nodeStatus(current, n.cfg.Name) != catalog.Passing {
				t.Fatalf("%v: %s is %s, says %s", g.now, n.cfg.Name, nodeStatus(current, n.cfg.Name), current.cfg.Name)
			}
		}
	}
	if g.leader() == l {
		t.Error("it still leads after a minute without gossip")
	}
	if got := nodeStatus(g.leader(), l.cfg.Name); got != catalog.Critical {
		t.Errorf("the old leader is %s, which gossip does not reach", got)
	}
}

// Where gossip reaches no server, one of them leads all the same.
func TestServersWithoutGossipKeepALeader(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	g.waitAllPassing(g.leader())
	for _, n := range g.nodes {
		n.noGossip = true
	}
	g.advance(time.Minute)
	l := g.leader()
	term := l.raft.Term()
	g.advance(5 * time.Minute)
	if l.raft.Term() != term || g.leader() != l {
		t.Errorf("the leadership still changes hands: term %d is now %d", term, l.raft.Term())
	}
	for _, n := range g.nodes {
		if got := nodeStatus(l, n.cfg.Name); got != catalog.Passing {
			t.Errorf("%s is %s", n.cfg.Name, got)
		}
	}
}
