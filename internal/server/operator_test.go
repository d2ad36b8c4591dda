package server

import (
	"strings"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/swim"
)

// request submits any command at n and waits for its answer.
func (g *testGroup) request(n *node, cmd []byte) Response {
	g.t.Helper()
	g.nextID++
	n.Submit(g.now, g.nextID, cmd)
	g.drain()
	return g.wait(g.nextID)
}

// mustApply is ask for what must succeed.
func (g *testGroup) mustApply(n *node, cmd []byte) state.Result {
	g.t.Helper()
	resp := g.request(n, cmd)
	if resp.Err != nil || !resp.Result.OK {
		g.t.Fatalf("at %s: %+v", n.cfg.Name, resp)
	}
	return resp.Result
}

// wantRejected is ask for what must be refused, with words that the text must hold.
func (g *testGroup) wantRejected(n *node, cmd []byte, substrings ...string) {
	g.t.Helper()
	resp := g.request(n, cmd)
	if resp.Err != nil || resp.Result.OK || resp.Result.Err == "" {
		g.t.Errorf("got %+v, want a refusal", resp)
		return
	}
	for _, want := range substrings {
		if !strings.Contains(resp.Result.Err, want) {
			g.t.Errorf("the refusal does not say %q: %s", want, resp.Result.Err)
		}
	}
}

// join starts server i and lets it join the group.
func (g *testGroup) join(i int) *node {
	n := g.start(i, nil, diskLog{})
	n.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
	g.drain()
	return n
}

// waitVoter waits until the leader's configuration has n as a voter, or not.
func (g *testGroup) waitVoter(n *node, want bool, timeout time.Duration) {
	g.t.Helper()
	description := n.cfg.Name + " votes"
	if !want {
		description = n.cfg.Name + " is no member"
	}
	g.waitUntil(description, timeout, func() bool {
		l := g.find(func(n *node) bool { return n.isLeader() })
		if l == nil {
			return false
		}
		if c := l.raft.Config(); !want {
			return !c.Contains(n.cfg.ID)
		} else {
			return c.IsVoter(n.cfg.ID)
		}
	})
}

func TestTransferToNamedServer(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	for range 5 {
		f, via := g.follower(), g.nodes[g.nextID%3]
		g.mustApply(via, TransferCommand(f.cfg.ID))
		if !f.isLeader() {
			t.Fatalf("%s was answered, and %s does not lead", via.cfg.Name, f.cfg.Name)
		}
		g.leader()
	}
}

func TestTransferWithoutTargetChoosesResponsiveVoter(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old := g.leader()
	down := g.follower()
	down.up = false
	g.advance(2 * time.Second)
	g.mustApply(old, TransferCommand(""))
	if l := g.leader(); l == old || l == down {
		t.Errorf("%s leads", l.cfg.Name)
	}
}

func TestImpossibleTransferIsRejectedWithAdvice(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.wantRejected(l, TransferCommand("id-9"), `"id-9"`, "list-peers")
	f := g.follower()
	f.partitioned = true
	start := g.now
	g.wantRejected(l, TransferCommand(f.cfg.ID), f.cfg.Name, l.cfg.Name+" goes on", "autopilot health")
	if took := g.now - start; took > l.electionTimeout()+20*time.Millisecond {
		t.Errorf("the refusal took %v", took)
	}
	g = newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	g.wantRejected(g.leader(), TransferCommand(""), "no other voter")
}

func TestWritesDuringATransferWaitAndGoToTheNewLeader(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old, f := g.leader(), g.follower()
	other := g.find(func(n *node) bool { return n != old && n != f })
	g.holdMessages = true // the transfer is under way for as long as messages stay
	g.nextID++
	transferID := g.nextID
	old.Submit(g.now, transferID, TransferCommand(f.cfg.ID))
	g.drain()
	ids := []RequestID{g.submit(old, "a", "1"), g.submit(other, "b", "1"), g.submit(f, "c", "1")}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	g.drain()
	start := g.now
	if resp := g.wait(transferID); !resp.Result.OK || !f.isLeader() {
		t.Fatalf("the transfer came to %+v", resp)
	}
	for i, id := range ids {
		if resp := g.wait(id); resp.Err != nil || !resp.Result.OK {
			t.Errorf("write %d: %+v", i, resp)
		}
	}
	if g.now != start {
		t.Errorf("the writes took %v more than the messages", g.now-start)
	}
}

func TestRemovePeerRespondsAfterCommit(t *testing.T) {
	for _, by := range []string{"id", "address"} {
		g := newGroup(t, 3, expecting(3))
		f := g.follower()
		f.up = false
		cmd := RemovePeerCommand(f.cfg.ID, "")
		if by == "address" {
			cmd = RemovePeerCommand("", f.cfg.Addr.String())
		}
		via := g.find(func(n *node) bool { return !n.isLeader() })
		res := g.mustApply(via, cmd)
		if l := g.leader(); l.raft.Config().Contains(f.cfg.ID) || uint64(l.raft.ConfigIndex()) != res.Index || l.raft.Committed() < l.raft.ConfigIndex() {
			t.Errorf("by %s: answered with index %d, and the configuration is %v", by, res.Index, l.raft.Config())
		}
	}
}

// A suspect has not failed. Nothing is heard when it clears itself, so whoever
// is passed over as a suspect stays out until all members are looked at.
func TestSuspectIsAddedAsLearner(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l, f := g.leader(), g.follower()
	g.mustApply(l, RemovePeerCommand(f.cfg.ID, ""))
	f.partitioned = true
	g.waitUntil("it is suspected", time.Minute, func() bool {
		m, _ := l.memberOf(f.cfg.ID)
		return m.State == swim.Suspect
	})
	delete(l.duties.removed, f.cfg.ID) // its time is up
	if c, description := l.nextConfigFromGossip(g.now); !containsPeer(c.Learners, f.cfg.ID) {
		t.Errorf("%q", description)
	}
}

func TestRemovingLeaderTransfersLeadershipFirst(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old := g.leader()
	g.mustApply(old, RemovePeerCommand(old.cfg.ID, ""))
	l := g.leader()
	if l == old || l.raft.Config().Contains(old.cfg.ID) {
		t.Errorf("%s leads with %v", l.cfg.Name, l.raft.Config())
	}
}

func TestRemovalThatWouldLoseQuorumIsRejected(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l, down := g.leader(), g.follower()
	down.up = false
	g.advance(2 * time.Second)
	other := g.find(func(n *node) bool { return n != l && n != down })
	g.wantRejected(l, RemovePeerCommand(other.cfg.ID, ""), "no quorum", "1 of the 2")
	g.mustApply(l, RemovePeerCommand(down.cfg.ID, ""))
	g.wantRejected(l, RemovePeerCommand("id-9", ""), `ID "id-9"`, "list-peers")
	g.wantRejected(l, RemovePeerCommand("", "10.9.9.9:8300"), `address "10.9.9.9:8300"`)
	g = newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	g.wantRejected(g.leader(), RemovePeerCommand("id-1", ""), "only voter")
}

func TestRemovedServerRejoinsAfterRestart(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	f := g.follower()
	g.mustApply(f, RemovePeerCommand(f.cfg.ID, ""))
	g.advance(10 * time.Second)
	if l := g.leader(); l.raft.Config().Contains(f.cfg.ID) {
		t.Fatal("a server that lives was taken in again at once")
	}
	f.up = false
	g.advance(20 * time.Second)
	i := int(f.cfg.ID[3] - '1')
	restarted := g.start(i, nil, f.log)
	restarted.Join(g.now, g.nodes[(i+1)%3].cfg.Gossip.Addr)
	g.drain()
	g.waitVoter(restarted, true, 20*time.Second) // that is before the minute is over for which it would be kept out
}

func TestUnknownCommandsStayOutOfTheLog(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	for _, cmd := range [][]byte{nil, {1}, {9, 1, 0}, {1, 99, 0}, {1, byte(state.KindAdmin)}, {1, byte(state.KindAdmin), 9, 0, 0}} {
		before := l.raft.LastIndex()
		for _, n := range g.nodes {
			if resp := g.request(n, cmd); resp.Err != nil || resp.Result.Err == "" {
				t.Errorf("% x at %s: %+v", cmd, n.cfg.Name, resp)
			}
		}
		if l.raft.LastIndex() != before {
			t.Errorf("% x is in the log", cmd)
		}
	}
}

func TestAdminCommandRoundTrip(t *testing.T) {
	for _, want := range []adminCommand{{op: adminTransfer, id: "a"}, {op: adminRemove, addr: "10.0.0.1:8300"}, {op: adminHealth}} {
		_, payload, err := state.SplitCommand(appendAdmin(want), state.NewestLevel)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeAdmin(payload); err != nil || got != want {
			t.Errorf("%+v became %+v, %v", want, got, err)
		}
	}
}

func FuzzDecodeAdmin(f *testing.F) {
	f.Add(RemovePeerCommand("a", "b")[state.CommandHeader:])
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := decodeAdmin(b)
		if err != nil {
			return
		}
		if decoded, err := decodeAdmin(appendAdmin(a)[state.CommandHeader:]); err != nil || decoded != a {
			t.Fatalf("%+v became %+v, %v", a, decoded, err)
		}
	})
}

// A server that stops in good order costs no election timeout.
func TestLeaderTransfersLeadershipBeforeShutdown(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old := g.leader()
	g.holdMessages = true
	id := g.submit(old, "a", "1") // under way when it resigns
	old.PrepareShutdown(g.now)
	g.drain()
	if old.readyToStop {
		t.Fatal("it has resigned with a write under way and nobody in its place")
	}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	start := g.now
	g.drain()
	if resp := g.wait(id); resp.Err != nil || !resp.Result.OK || g.now != start {
		t.Errorf("the write came to %+v after %v", resp, g.now-start)
	}
	g.waitUntil("it has resigned", 2*old.heartbeatInterval(), func() bool { return old.readyToStop })
	if l := g.leader(); l == old {
		t.Error("it leads")
	}
}

// A write that was sent to the old leader late is not of unknown outcome.
func TestFormerLeaderLingersAfterTransfer(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old, f := g.leader(), g.follower()
	late := &Forward{ID: 99, Cmd: state.KVCommand(kv.Command{Op: kv.OpSet, Key: "a"})}
	old.PrepareShutdown(g.now)
	g.drain()
	if old.isLeader() || old.readyToStop {
		t.Fatal("it leads, or is gone already")
	}
	old.ReceivePeer(g.now, f.cfg.ID, PeerBody{Forward: late})
	g.holdMessages = true
	g.drain()
	if n := len(g.held); n == 0 || g.held[n-1].m.Body.Reply == nil || g.held[n-1].m.Body.Reply.Code != codeNotLeader {
		t.Errorf("it says %+v", g.held)
	}
}

func TestPrepareShutdownAlwaysFinishes(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old := g.leader()
	old.partitioned = true
	g.submit(old, "a", "1")
	start := g.now
	old.PrepareShutdown(g.now)
	g.waitUntil("it has resigned", 5*time.Second, func() bool { return old.readyToStop })
	if took := g.now - start; took > 2*old.electionTimeout()+20*time.Millisecond {
		t.Errorf("it took %v", took)
	}
	g = newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	l.PrepareShutdown(g.now)
	g.drain()
	if !l.readyToStop {
		t.Error("a lone server waits for somebody to take over")
	}
}

func TestFollowerShutdownWaitsForPendingWrites(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	f := g.follower()
	g.holdMessages = true
	g.submit(f, "a", "1")
	f.PrepareShutdown(g.now)
	g.drain()
	if f.readyToStop {
		t.Error("a write is under way")
	}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	g.drain()
	if !f.readyToStop {
		t.Error("nothing is under way any more")
	}
}
