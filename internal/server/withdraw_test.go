package server

import (
	"praetor/internal/state"
	"strings"
	"testing"
	"time"
)

// withdraw asks n to leave the cluster and waits for its answer.
func (g *group) withdraw(n *node) state.Result {
	g.t.Helper()
	g.nextID++
	n.Withdraw(g.now, g.nextID, LeavePatience)
	g.drain()
	a := g.wait(g.nextID)
	if a.Err != nil {
		g.t.Fatal(a.Err)
	}
	return a.Result
}

// goes lets n leave for good, as a driver does.
func (g *group) goes(n *node) {
	g.t.Helper()
	if r := g.withdraw(n); !r.OK {
		g.t.Fatalf("%s may not leave: %s", n.cfg.Name, r.Err)
	}
	n.Leave(g.now)
	g.step(time.Second)
	n.up = false
}

// Whoever is left can write, whichever of the two that are well goes: the one that
// has failed goes first.
func TestServerLeavesWhileAnotherIsDead(t *testing.T) {
	for _, leads := range []bool{false, true} {
		g := newGroup(t, 3, expecting(3))
		l, down := g.leader(), g.follower()
		other := g.find(func(n *node) bool { return n != l && n != down })
		down.up = false
		if leads {
			l, other = other, l
		}
		g.goes(other)
		g.leader()
		if a := g.put(l, "a", "1"); a.Err != nil {
			t.Errorf("the leader leaves: %v; the one that stays says %v", leads, a.Err)
		}
		g.votes(g.restart(down), true, 20*time.Second)
	}
}

func TestServerThatIsNeededStaysAndSaysWhy(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	g.set(func(c *state.AutopilotConfig) { c.CleanupDeadServers = false }) // so only the operator takes out who has failed
	l, down := g.leader(), g.follower()
	other := g.find(func(n *node) bool { return n != l && n != down })
	down.up = false
	at := g.now
	r := g.withdraw(other)
	for _, word := range []string{other.cfg.Name + " cannot leave", "only 1 of the 2", "no quorum", down.cfg.Name + " must be started again, or be removed first"} {
		if !strings.Contains(r.Err, word) {
			t.Errorf("the refusal does not say %q: %s", word, r.Err)
		}
	}
	if took := g.now - at; r.OK || took > LeavePatience+20*time.Millisecond {
		t.Errorf("it may leave: %v, after %v", r.OK, took)
	}
	if a := g.put(other, "a", "1"); a.Err != nil {
		t.Errorf("it does not go on: %v", a.Err)
	}
}

func TestServerInAMinorityStays(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	n := g.leader()
	for _, o := range g.nodes {
		o.up = o == n
	}
	g.step(2 * time.Second)
	if r := g.withdraw(n); r.OK || !strings.Contains(r.Err, state.ErrNoLeader.Error()) {
		t.Errorf("got %+v", r)
	}
}

func TestAllLeaveAndAllComeBack(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	if a := g.put(g.leader(), "a", "1"); a.Err != nil {
		t.Fatal(a.Err)
	}
	order := append([]*node(nil), g.nodes...)
	for _, n := range order {
		g.goes(n)
	}
	at := g.now
	for i, n := range order {
		g.start(i, nil, n.log)
	}
	for _, n := range g.nodes {
		n.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
		g.drain()
	}
	for _, n := range g.nodes {
		g.votes(n, true, 10*time.Second)
	}
	if v, err := g.read(g.nodes[0], "a", state.Consistent); v != "1" || err != nil {
		t.Errorf("after %v it reads %q, %v", g.now-at, v, err)
	}
}

// It hears from no leader any more, and its own log does not say why.
func TestServerThatWasTakenOutMayLeave(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	f := g.follower()
	g.do(g.leader(), RemovePeerCommand(f.cfg.ID, ""))
	g.step(5 * time.Second)
	at := g.now
	g.goes(f)
	if took := g.now - at; took > 3*time.Second {
		t.Errorf("it took %v", took)
	}
}

// A removal that is not committed may be undone, and then the others need the server.
func TestServerStaysWhileItsRemovalIsNotCommitted(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l, leaver := g.leader(), g.follower()
	g.passing(l)
	g.find(func(n *node) bool { return n != l && n != leaver }).hangs = true
	g.send(l, RemovePeerCommand(leaver.cfg.ID, ""))
	g.step(200 * time.Millisecond)
	if st := l.Status(); st.Config.Contains(leaver.cfg.ID) || st.Commit >= st.ConfigIndex {
		t.Fatalf("the members are the %v as of %d, and %d is committed", st.Config, st.ConfigIndex, st.Commit)
	}
	if r := g.withdraw(leaver); r.OK {
		t.Error("it may leave")
	}
}

// The leader reported that this server is out, but the response was delayed, and the
// server has become a voter again meanwhile.
func TestWithdrawalIgnoresAResponseOlderThanItsReadmission(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	g.leader()
	g.step(time.Second)
	f := g.follower()
	f.leaving = &withdrawal{
		due: g.now + LeavePatience, config: f.raft.ConfigIndex() - 1, command: &write{stage: done},
		answer: Answer{Result: state.Result{OK: true, Data: appendHealth(nil, Health{})}},
	}
	if f.withdraw(g.now); f.leaving == nil || f.leaving.command == nil {
		t.Error("a voter ends its withdrawal instead of asking again")
	}
}
