package server

import (
	"strings"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/swim"
)

// request submits a command to n and waits for the response.
func (g *serverGroup) request(n *node, cmd []byte) Response {
	g.t.Helper()
	g.nextID++
	n.Submit(g.now, g.nextID, cmd)
	g.drain()
	return g.wait(g.nextID)
}

// mustApply is like request, but fails the test unless the command succeeds.
func (g *serverGroup) mustApply(n *node, cmd []byte) state.Result {
	g.t.Helper()
	resp := g.request(n, cmd)
	if resp.Err != nil || !resp.Result.OK {
		g.t.Fatalf("command on %s = %+v, want OK", n.cfg.Name, resp)
	}
	return resp.Result
}

// wantRejected checks that a command is rejected with an error that contains all the
// given substrings.
func (g *serverGroup) wantRejected(n *node, cmd []byte, substrings ...string) {
	g.t.Helper()
	resp := g.request(n, cmd)
	if resp.Err != nil || resp.Result.OK || resp.Result.Err == "" {
		g.t.Errorf("got %+v, want a rejection", resp)
		return
	}
	for _, want := range substrings {
		if !strings.Contains(resp.Result.Err, want) {
			g.t.Errorf("error does not contain %q: %s", want, resp.Result.Err)
		}
	}
}

// join starts server i and joins it to the group.
func (g *serverGroup) join(i int) *node {
	n := g.start(i, nil, diskLog{})
	n.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
	g.drain()
	return n
}

// waitVoter waits until n is a voter in the leader's configuration or, if want is
// false, until n is not in the configuration at all.
func (g *serverGroup) waitVoter(n *node, want bool, timeout time.Duration) {
	g.t.Helper()
	description := n.cfg.Name + " is a voter"
	if !want {
		description = n.cfg.Name + " is removed"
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
	g := newGroup(t, 3, withExpect(3))
	for range 5 {
		f, via := g.follower(), g.nodes[g.nextID%3]
		g.mustApply(via, TransferCommand(f.cfg.ID))
		if !f.isLeader() {
			t.Fatalf("transfer through %s succeeded, but %s is not the leader", via.cfg.Name, f.cfg.Name)
		}
		g.leader()
	}
}

func TestTransferWithoutTargetChoosesResponsiveVoter(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	down := g.follower()
	down.up = false
	g.advance(2 * time.Second)
	g.mustApply(old, TransferCommand(""))
	if l := g.leader(); l == old || l == down {
		t.Errorf("leader = %s, want the other live server", l.cfg.Name)
	}
}

func TestImpossibleTransferIsRejectedWithAdvice(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.wantRejected(l, TransferCommand("id-9"), `"id-9"`, "list-peers")
	f := g.follower()
	f.partitioned = true
	start := g.now
	g.wantRejected(l, TransferCommand(f.cfg.ID), f.cfg.Name, l.cfg.Name+" remains the leader", "autopilot health")
	if took := g.now - start; took > l.electionTimeout()+20*time.Millisecond {
		t.Errorf("rejection took %v, want at most an election timeout", took)
	}
	g = newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	g.wantRejected(g.leader(), TransferCommand(""), "no other voter")
}

func TestWritesDuringTransferGoToNewLeader(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old, f := g.leader(), g.follower()
	other := g.find(func(n *node) bool { return n != old && n != f })
	g.holdMessages = true // the transfer stays in progress while messages are held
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
		t.Fatalf("transfer = %+v, want OK", resp)
	}
	for i, id := range ids {
		if resp := g.wait(id); resp.Err != nil || !resp.Result.OK {
			t.Errorf("write %d: %+v", i, resp)
		}
	}
	if g.now != start {
		t.Errorf("writes completed %v after the messages were delivered, want no delay", g.now-start)
	}
}

func TestRemovePeerRespondsAfterCommit(t *testing.T) {
	for _, by := range []string{"id", "address"} {
		g := newGroup(t, 3, withExpect(3))
		f := g.follower()
		f.up = false
		cmd := RemovePeerCommand(f.cfg.ID, "")
		if by == "address" {
			cmd = RemovePeerCommand("", f.cfg.Addr.String())
		}
		via := g.find(func(n *node) bool { return !n.isLeader() })
		res := g.mustApply(via, cmd)
		if l := g.leader(); l.raft.Config().Contains(f.cfg.ID) || uint64(l.raft.ConfigIndex()) != res.Index ||
			l.raft.Committed() < l.raft.ConfigIndex() {
			t.Errorf("by %s: got index %d and configuration %v, want the index of the committed removal", by, res.Index, l.raft.Config())
		}
	}
}

// A suspect has not failed. Refuting a suspicion produces no event, so a server that
// was skipped as a suspect would not be added until the next full reconciliation.
func TestSuspectIsAddedAsLearner(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l, f := g.leader(), g.follower()
	g.mustApply(l, RemovePeerCommand(f.cfg.ID, ""))
	f.partitioned = true
	g.waitUntil("the follower is suspected", time.Minute, func() bool {
		m, _ := l.memberOf(f.cfg.ID)
		return m.State == swim.Suspect
	})
	delete(l.tasks.readdAfter, f.cfg.ID) // skip the delay before it can be added again
	if c, description := l.nextConfigFromGossip(g.now); !containsPeer(c.Learners, f.cfg.ID) {
		t.Errorf("next change = %q, want the suspect added as a learner", description)
	}
}

func TestRemovingLeaderTransfersLeadershipFirst(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	g.mustApply(old, RemovePeerCommand(old.cfg.ID, ""))
	l := g.leader()
	if l == old || l.raft.Config().Contains(old.cfg.ID) {
		t.Errorf("leader = %s with %v, want a new leader and the old one removed", l.cfg.Name, l.raft.Config())
	}
}

func TestRemovalThatWouldLoseQuorumIsRejected(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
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
	g := newGroup(t, 3, withExpect(3))
	f := g.follower()
	g.mustApply(f, RemovePeerCommand(f.cfg.ID, ""))
	g.advance(10 * time.Second)
	if l := g.leader(); l.raft.Config().Contains(f.cfg.ID) {
		t.Fatal("live server was added again right after its removal")
	}
	f.up = false
	g.advance(20 * time.Second)
	// The digit in an ID such as "id-3" is the node's index plus one.
	i := int(f.cfg.ID[3] - '1')
	restarted := g.start(i, nil, f.log)
	restarted.Join(g.now, g.nodes[(i+1)%3].cfg.Gossip.Addr)
	g.drain()
	g.waitVoter(restarted, true, 20*time.Second) // sooner than the one-minute delay for a server that stays alive
}

func TestUnknownCommandsAreNotAppended(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	for _, cmd := range [][]byte{nil, {1}, {9, 1, 0}, {1, 99, 0}, {1, byte(state.KindAdmin)}, {1, byte(state.KindAdmin), 9, 0, 0}} {
		before := l.raft.LastIndex()
		for _, n := range g.nodes {
			if resp := g.request(n, cmd); resp.Err != nil || resp.Result.Err == "" {
				t.Errorf("% x on %s: got %+v, want a rejection", cmd, n.cfg.Name, resp)
			}
		}
		if l.raft.LastIndex() != before {
			t.Errorf("% x was appended to the log", cmd)
		}
	}
}

func TestAdminCommandRoundTrip(t *testing.T) {
	for _, want := range []adminCommand{{op: adminTransfer, id: "a"}, {op: adminRemove, addr: "10.0.0.1:8300"}, {op: adminHealth}} {
		_, payload, err := state.SplitCommand(encodeAdmin(want), state.NewestLevel)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeAdmin(payload); err != nil || got != want {
			t.Errorf("round trip of %+v = %+v, %v", want, got, err)
		}
	}
}

func FuzzDecodeAdmin(f *testing.F) {
	f.Add(RemovePeerCommand("a", "b")[state.CommandHeaderSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := decodeAdmin(b)
		if err != nil {
			return
		}
		if decoded, err := decodeAdmin(encodeAdmin(a)[state.CommandHeaderSize:]); err != nil || decoded != a {
			t.Fatalf("round trip of %+v = %+v, %v", a, decoded, err)
		}
	})
}

// A graceful shutdown does not cost an election timeout.
func TestLeaderTransfersLeadershipBeforeShutdown(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	g.holdMessages = true
	id := g.submit(old, "a", "1") // still pending when the shutdown starts
	old.PrepareShutdown(g.now)
	g.drain()
	if old.readyToStop {
		t.Fatal("leader is ready to stop with a pending write and no successor")
	}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	start := g.now
	g.drain()
	if resp := g.wait(id); resp.Err != nil || !resp.Result.OK || g.now != start {
		t.Errorf("write = %+v after %v, want OK with no delay", resp, g.now-start)
	}
	g.waitUntil("the old leader is ready to stop", 2*old.heartbeatInterval(), func() bool { return old.readyToStop })
	if l := g.leader(); l == old {
		t.Error("old leader is still the leader")
	}
}

// A write that reaches the old leader after the transfer gets a definite reply.
func TestFormerLeaderLingersAfterTransfer(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old, f := g.leader(), g.follower()
	late := &Forward{ID: 99, Cmd: state.KVCommand(kv.Command{Op: kv.OpSet, Key: "a"})}
	old.PrepareShutdown(g.now)
	g.drain()
	if old.isLeader() || old.readyToStop {
		t.Fatal("old leader is still the leader or already ready to stop")
	}
	old.ReceivePeer(g.now, f.cfg.ID, PeerBody{Forward: late})
	g.holdMessages = true
	g.drain()
	if n := len(g.held); n == 0 || g.held[n-1].m.Body.Reply == nil || g.held[n-1].m.Body.Reply.Code != codeNotLeader {
		t.Errorf("messages = %+v, want a reply with codeNotLeader", g.held)
	}
}

func TestPrepareShutdownAlwaysFinishes(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	old.partitioned = true
	g.submit(old, "a", "1")
	start := g.now
	old.PrepareShutdown(g.now)
	g.waitUntil("the old leader is ready to stop", 5*time.Second, func() bool { return old.readyToStop })
	if took := g.now - start; took > 2*old.electionTimeout()+20*time.Millisecond {
		t.Errorf("PrepareShutdown took %v, want at most two election timeouts", took)
	}
	g = newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	l.PrepareShutdown(g.now)
	g.drain()
	if !l.readyToStop {
		t.Error("single server is waiting for a successor, want ready to stop")
	}
}

func TestFollowerShutdownWaitsForPendingWrites(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f := g.follower()
	g.holdMessages = true
	g.submit(f, "a", "1")
	f.PrepareShutdown(g.now)
	g.drain()
	if f.readyToStop {
		t.Error("follower is ready to stop with a pending write")
	}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	g.drain()
	if !f.readyToStop {
		t.Error("follower is not ready to stop after its write completed")
	}
}
