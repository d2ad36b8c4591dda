package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"praetor/internal/agenttags"
	"praetor/swim"
)

// For every combination of responsive and unresponsive voters that still has a leader,
// a voter can be removed only if a majority of the remaining voters is responsive.
func TestVoterRemovalRequiresResponsiveQuorum(t *testing.T) {
	for voters := 2; voters <= 6; voters++ {
		for unresponsive := 0; 2*(voters-unresponsive) > voters; unresponsive++ {
			g := newGroup(t, voters, withExpect(voters))
			l, down := g.leader(), 0
			for _, n := range g.nodes {
				if n != l && down < unresponsive {
					n.partitioned = true
					down++
				}
			}
			g.advance((responsiveHeartbeats + 2) * l.heartbeatInterval())
			for _, n := range g.nodes {
				c := l.raft.Config()
				deletePeer(&c.Voters, n.cfg.ID)
				responsive := voters - unresponsive
				if !n.partitioned {
					responsive--
				}
				err := l.checkQuorum(g.now, c, 0)
				if want := 2*responsive > voters-1; (err == nil) != want {
					t.Errorf("%d of %d voters unresponsive: wrong result for removing %s (unresponsive = %v): checkQuorum() = %v",
						unresponsive, voters, n.cfg.Name, n.partitioned, err)
				}
			}
		}
	}
}

// A membership change that bypasses checkQuorum could leave the cluster permanently
// without a quorum.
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
		t.Errorf("ChangeMembers is called in %d places, want only (*Server).changeConfig", calls)
	}
}

// A server of the first release leaves gossip without requesting its removal, and
// force-leave has the same effect. While another voter is down, the quorum still needs
// that server.
func TestDepartedVoterStaysWhileQuorumNeedsIt(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.advance(time.Second)
	down := g.follower()
	gone := g.find(func(n *node) bool { return n != l && n != down })
	down.up = false
	g.advance(time.Second)
	gone.Pool.Leave(g.now)
	g.waitUntil("the leader sees that the server has left", 5*time.Second, func() bool {
		m, _ := l.memberOf(gone.cfg.ID)
		return m.State == swim.Left
	})
	g.advance(2 * time.Second)
	if c := l.raft.Config(); !l.isLeader() || !c.IsVoter(gone.cfg.ID) {
		t.Fatalf("leader stepped down or removed a needed voter; configuration = %v", c)
	}
	if h := g.health(l); h.entryFor(gone).Healthy || h.entryFor(gone).Gossip != "left" || h.FailureTolerance != 0 {
		t.Errorf("health = %+v, want the departed voter unhealthy and a failure tolerance of 0", h)
	}
	g.restart(down)
	g.waitVoter(gone, false, 20*time.Second)
	if resp := g.put(l, "a", "1"); resp.Err != nil {
		t.Error(resp.Err)
	}
}

// restart restarts a node from its disk contents and rejoins it to the group.
func (g *serverGroup) restart(n *node, configure ...func(*Config)) *node {
	g.t.Helper()
	// The digit in an ID such as "id-3" is the node's index plus one.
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

// The server keeps its disk and therefore its ID. For three days, gossip still lists
// its old name as a member that has left.
func TestRenamedServerIsAddedOnlyOnce(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l, f := g.leader(), g.follower()
	g.advance(time.Second)
	f.Pool.Leave(g.now)
	g.waitVoter(f, false, 5*time.Second)
	g.advance(2 * time.Second)
	restarted := g.restart(f, func(c *Config) { c.Name = "another" })
	g.waitVoter(restarted, true, 20*time.Second)
	g.advance(5 * time.Second) // let its address reach the catalog
	last := l.raft.LastIndex()
	g.advance(time.Minute)
	if n := l.raft.LastIndex() - last; n > 2 {
		t.Errorf("idle cluster wrote %d entries in a minute, want at most 2", n)
	}
}

// The ID is still alive in gossip, but it no longer belongs to a server.
func TestServerTurnedClientIsRemovedAndCanRejoin(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.advance(time.Second)
	f := g.follower()
	client := g.restart(f)
	client.noServerPort = true
	if err := client.Pool.SetTags(g.now, agenttags.ClientTags("dc1", "test")); err != nil {
		t.Fatal(err)
	}
	g.waitVoter(f, false, 5*time.Second)
	if h := g.health(l); len(h.Servers) != 2 || !h.Healthy || h.FailureTolerance != 0 {
		t.Errorf("health after the removal = %+v, want 2 healthy servers", h)
	}
	g.waitVoter(g.restart(client), true, 20*time.Second)
}
