package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"praetor/internal/roster"
	"praetor/swim"
)

// Every voter but the leader, in every mixture with which there still is one: it
// may go if those that are left and that answer are a majority.
func TestVoterRemovalRequiresResponsiveQuorum(t *testing.T) {
	for voters := 2; voters <= 6; voters++ {
		for silent := 0; 2*(voters-silent) > voters; silent++ {
			g := newGroup(t, voters, expecting(voters))
			l, down := g.leader(), 0
			for _, n := range g.nodes {
				if n != l && down < silent {
					n.partitioned = true
					down++
				}
			}
			g.advance((responsiveHeartbeats + 2) * l.heartbeatInterval())
			for _, n := range g.nodes {
				c := l.raft.Config()
				deletePeer(&c.Voters, n.cfg.ID)
				responsive := voters - silent
				if !n.partitioned {
					responsive--
				}
				err := l.checkQuorum(g.now, c, 0)
				if want := 2*responsive > voters-1; (err == nil) != want {
					t.Errorf("%d of %d voters are silent, and %s, which may be one of them (%v), goes: %v", silent, voters, n.cfg.Name, n.partitioned, err)
				}
			}
		}
	}
}

// What goes round the guard strands a cluster on the day on which it matters.
func TestChangeMembersHasOneCaller(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	calls := 0
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(file, "_test.go") {
			calls += strings.Count(string(b), "ChangeMembers(")
		}
	}
	if calls != 1 {
		t.Errorf("ChangeMembers is called in %d places, and should be in (*Server).change alone", calls)
	}
}

// A server of the first release says good-bye without asking anybody, and so does
// an operator with force-leave. While another one is down, it is still needed.
func TestDepartedVoterStaysWhileQuorumNeedsIt(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.advance(time.Second)
	down := g.follower()
	gone := g.find(func(n *node) bool { return n != l && n != down })
	down.up = false
	g.advance(time.Second)
	gone.Pool.Leave(g.now)
	g.waitUntil("the leader has heard it", 5*time.Second, func() bool {
		m, _ := l.memberOf(gone.cfg.ID)
		return m.State == swim.Left
	})
	g.advance(2 * time.Second)
	if c := l.raft.Config(); !l.isLeader() || !c.IsVoter(gone.cfg.ID) {
		t.Fatalf("the leader stranded itself with %v", c)
	}
	if h := g.health(l); h.of(gone).Healthy || h.of(gone).Gossip != "left" || h.FailureTolerance != 0 {
		t.Errorf("its health is %+v", h)
	}
	g.restart(down)
	g.waitVoter(gone, false, 20*time.Second)
	if resp := g.put(l, "a", "1"); resp.Err != nil {
		t.Error(resp.Err)
	}
}

// restart starts a node again on what it had on disk, and lets it join.
func (g *testGroup) restart(n *node, configure ...func(*Config)) *node {
	g.t.Helper()
	i := int(n.cfg.ID[3] - '1')
	n.up = false
	restarted := g.start(i, func(_ int, c *Config) {
		for _, f := range configure {
			f(c)
		}
	}, n.log)
	other := g.find(func(o *node) bool { return o != restarted })
	restarted.Join(g.now, other.cfg.Gossip.Addr)
	g.drain()
	return restarted
}

// The machine keeps its disk, and so its ID; the name that it had is listed as
// one that left for three days.
func TestRenamedServerIsAddedOnlyOnce(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l, f := g.leader(), g.follower()
	g.advance(time.Second)
	f.Pool.Leave(g.now)
	g.waitVoter(f, false, 5*time.Second)
	g.advance(2 * time.Second)
	restarted := g.restart(f, func(c *Config) { c.Name = "another" })
	g.waitVoter(restarted, true, 20*time.Second)
	g.advance(5 * time.Second) // its address is in the catalog
	last := l.raft.LastIndex()
	g.advance(time.Minute)
	if n := l.raft.LastIndex() - last; n > 2 {
		t.Errorf("%d entries a minute in a cluster in which nothing happens", n)
	}
}

// Gossip shows its ID alive, but no server answers there any more.
func TestServerTurnedClientIsRemovedAndCanRejoin(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.advance(time.Second)
	f := g.follower()
	client := g.restart(f)
	client.noServerPort = true
	if err := client.Pool.SetTags(g.now, roster.ClientTags("dc1", "test")); err != nil {
		t.Fatal(err)
	}
	g.waitVoter(f, false, 5*time.Second)
	if h := g.health(l); len(h.Servers) != 2 || !h.Healthy || h.FailureTolerance != 0 {
		t.Errorf("without it the health is %+v", h)
	}
	g.waitVoter(g.restart(client), true, 20*time.Second)
}
