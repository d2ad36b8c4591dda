package server

import (
	"praetor/internal/state"
	"strings"
	"testing"
	"time"
)

// requestLeave calls LeaveCluster on n and waits for the response.
func (g *serverGroup) requestLeave(n *node) state.Result {
	g.t.Helper()
	g.nextID++
	n.LeaveCluster(g.now, g.nextID, LeaveTimeout)
	g.drain()
	resp := g.wait(g.nextID)
	if resp.Err != nil {
		g.t.Fatal(resp.Err)
	}
	return resp.Result
}

// leave makes n leave the cluster permanently, as a driver would.
func (g *serverGroup) leave(n *node) {
	g.t.Helper()
	if r := g.requestLeave(n); !r.OK {
		g.t.Fatalf("LeaveCluster on %s: %s", n.cfg.Name, r.Err)
	}
	n.Leave(g.now)
	g.advance(time.Second)
	n.up = false
}

// Whichever of the two healthy servers leaves, the remaining one can still write,
// because the failed server is removed first.
func TestServerLeavesWhileAnotherIsDead(t *testing.T) {
	for _, leaderLeaves := range []bool{false, true} {
		g := newGroup(t, 3, withExpect(3))
		l, down := g.leader(), g.follower()
		other := g.find(func(n *node) bool { return n != l && n != down })
		down.up = false
		if leaderLeaves {
			l, other = other, l
		}
		g.leave(other)
		g.leader()
		if resp := g.put(l, "a", "1"); resp.Err != nil {
			t.Errorf("leaderLeaves=%v: write on the remaining server: %v", leaderLeaves, resp.Err)
		}
		g.waitVoter(g.restart(down), true, 20*time.Second)
	}
}

func TestLeaveIsRejectedWithReasonIfQuorumNeedsServer(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.setAutopilot(func(c *state.AutopilotConfig) { c.CleanupDeadServers = false }) // only an operator may remove the failed server
	l, down := g.leader(), g.follower()
	other := g.find(func(n *node) bool { return n != l && n != down })
	down.up = false
	start := g.now
	r := g.requestLeave(other)
	for _, want := range []string{
		other.cfg.Name + " cannot leave", "only 1 of the 2", "no quorum", "restart or remove " + down.cfg.Name + " first",
	} {
		if !strings.Contains(r.Err, want) {
			t.Errorf("error does not contain %q: %s", want, r.Err)
		}
	}
	if took := g.now - start; r.OK || took > LeaveTimeout+20*time.Millisecond {
		t.Errorf("OK = %v after %v, want false within LeaveTimeout", r.OK, took)
	}
	if resp := g.put(other, "a", "1"); resp.Err != nil {
		t.Errorf("write after the rejected leave: %v", resp.Err)
	}
}

func TestMinorityServerCannotLeave(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	n := g.leader()
	for _, o := range g.nodes {
		o.up = o == n
	}
	g.advance(2 * time.Second)
	if r := g.requestLeave(n); r.OK || !strings.Contains(r.Err, state.ErrNoLeader.Error()) {
		t.Errorf("got %+v, want ErrNoLeader", r)
	}
}

func TestAllServersLeaveAndRejoin(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	if resp := g.put(g.leader(), "a", "1"); resp.Err != nil {
		t.Fatal(resp.Err)
	}
	order := append([]*node(nil), g.nodes...)
	for _, n := range order {
		g.leave(n)
	}
	start := g.now
	for i, n := range order {
		g.start(i, nil, n.log)
	}
	for _, n := range g.nodes {
		n.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
		g.drain()
	}
	for _, n := range g.nodes {
		g.waitVoter(n, true, 10*time.Second)
	}
	if v, err := g.read(g.nodes[0], "a", state.Consistent); v != "1" || err != nil {
		t.Errorf("after %v: read(a) = %q, %v, want 1", g.now-start, v, err)
	}
}

// A removed server no longer receives messages from the leader, and its own log does
// not contain the removal.
func TestRemovedServerCanLeave(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f := g.follower()
	g.mustApply(g.leader(), RemovePeerCommand(f.cfg.ID, ""))
	g.advance(5 * time.Second)
	start := g.now
	g.leave(f)
	if took := g.now - start; took > 3*time.Second {
		t.Errorf("leaving took %v, want at most 3s", took)
	}
}

// An uncommitted removal may be rolled back, in which case the cluster needs the server
// again.
func TestServerStaysWhileItsRemovalIsNotCommitted(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l, leaver := g.leader(), g.follower()
	g.waitAllPassing(l)
	g.find(func(n *node) bool { return n != l && n != leaver }).diskHangs = true
	g.send(l, RemovePeerCommand(leaver.cfg.ID, ""))
	g.advance(200 * time.Millisecond)
	if st := l.Status(); st.Config.Contains(leaver.cfg.ID) || st.Commit >= st.ConfigIndex {
		t.Fatalf("configuration = %v at index %d with commit index %d, want an uncommitted removal", st.Config, st.ConfigIndex, st.Commit)
	}
	if r := g.requestLeave(leaver); r.OK {
		t.Error("LeaveCluster succeeded before the removal was committed")
	}
}

// The leader reported that this server is not a member, but the response was delayed,
// and the server has since become a voter again.
func TestLeaveIgnoresResponseOlderThanReadmission(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.leader()
	g.advance(time.Second)
	f := g.follower()
	f.leaving = &leaveState{
		giveUpAt: g.now + LeaveTimeout, configIndex: f.raft.ConfigIndex() - 1, command: &write{stage: stageDone},
		response: Response{Result: state.Result{OK: true, Data: appendHealth(nil, Health{})}},
	}
	if f.advanceLeave(g.now); f.leaving == nil || f.leaving.command == nil {
		t.Error("voter finished leaving, want it to send another request")
	}
}
