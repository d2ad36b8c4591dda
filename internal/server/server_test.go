package server

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/swim"
)

func TestExpectedServersBootstrapOneCluster(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	for _, n := range g.nodes {
		if c := n.raft.Config(); len(c.Voters) != 3 {
			g.waitUntil(n.cfg.Name+" knows the voters", time.Second, func() bool { return len(n.raft.Config().Voters) == 3 })
		}
		if n.raft.Cluster() != l.raft.Cluster() {
			t.Errorf("%s is in cluster %x, want the leader's cluster %x", n.cfg.Name, n.raft.Cluster(), l.raft.Cluster())
		}
	}
}

func TestFewerServersThanExpectedWait(t *testing.T) {
	g := newGroup(t, 2, withExpect(3))
	g.advance(time.Minute)
	for _, n := range g.nodes {
		if n.inCluster() {
			t.Errorf("%s bootstrapped with only two servers", n.cfg.Name)
		}
	}
}

// The bootstrapping server persists the cluster ID before it is elected. If it restarts
// with an empty log, it generates a different ID, but it must still bootstrap the
// cluster because no other server will.
func TestBootstrapSurvivesRestartBeforeElection(t *testing.T) {
	g := &serverGroup{t: t, responses: map[RequestID][]Response{}, holdMessages: true}
	for i := range 3 {
		g.start(i, withExpect(3), diskLog{})
		g.nodes[i].Join(g.now, g.nodes[0].cfg.Gossip.Addr)
		g.drain()
	}
	candidate := g.nodes[0]
	if h := candidate.log.stored.Hard; h.Cluster == 0 || len(candidate.log.stored.Entries) > 0 {
		t.Fatalf("candidate's disk = %+v, want a cluster ID and no entries", candidate.log.stored)
	}
	candidate.up, g.holdMessages, g.held = false, false, nil
	g.start(0, func(_ int, c *Config) {
		c.Expect, c.Rand = 3, rand.New(rand.NewPCG(1, 2))
	}, candidate.log)
	g.nodes[0].Join(g.now, g.nodes[1].cfg.Gossip.Addr)
	g.drain()
	g.leader()
}

// The server configured with Bootstrap restarts with an empty disk. It starts before
// the servers that still have the data.
func TestHeldBootstrapJoinsExistingCluster(t *testing.T) {
	holdBootstrap := func(_ int, c *Config) { c.Bootstrap, c.HoldBootstrap = true, true }
	g := &serverGroup{t: t, responses: map[RequestID][]Response{}}
	held := g.start(0, holdBootstrap, diskLog{})
	g.advance(time.Minute)
	if held.raft.LastIndex() > 0 {
		t.Fatal("server bootstrapped before any other server responded")
	}
	founder := g.start(1, func(_ int, c *Config) { c.Bootstrap = true }, diskLog{})
	g.waitUntil("the first server is the leader", 5*time.Second, founder.isLeader)
	held.Join(g.now, founder.cfg.Gossip.Addr)
	g.drain()
	g.waitUntil("the second server is a voter in the first server's cluster", 20*time.Second, func() bool {
		return founder.raft.Config().IsVoter(held.cfg.ID)
	})
}

func TestTwoHeldBootstrapServersFormOneCluster(t *testing.T) {
	holdBootstrap := func(_ int, c *Config) { c.Bootstrap, c.HoldBootstrap = true, true }
	g := &serverGroup{t: t, responses: map[RequestID][]Response{}}
	a, b := g.start(0, holdBootstrap, diskLog{}), g.start(1, holdBootstrap, diskLog{})
	a.Join(g.now, b.cfg.Gossip.Addr)
	g.drain()
	g.waitUntil("both servers are voters in one cluster", 20*time.Second, func() bool {
		return len(a.raft.Config().Voters) == 2 && len(b.raft.Config().Voters) == 2
	})
}

// Expect only has to be set on one server.
func TestExpectOnOneServerIsEnough(t *testing.T) {
	g := &serverGroup{t: t, responses: map[RequestID][]Response{}}
	for i := range 3 {
		g.start(i, func(i int, c *Config) {
			if i == 1 {
				c.Expect = 3
			}
		}, diskLog{})
		g.nodes[i].Join(g.now, g.nodes[0].cfg.Gossip.Addr)
		g.drain()
	}
	if c := g.leader().raft.Config(); len(c.Voters) != 3 {
		t.Errorf("configuration = %v, want 3 voters", c)
	}
}

func TestServerOfAnotherClusterIsNotAdded(t *testing.T) {
	g := newGroup(t, 2, func(_ int, c *Config) { c.Bootstrap = true }) // each bootstraps alone before they join
	g.advance(5 * time.Second)
	for _, n := range g.nodes {
		if c := n.raft.Config(); len(c.Voters)+len(c.Learners) != 1 {
			t.Errorf("configuration of %s = %v, want only itself", n.cfg.Name, c)
		}
	}
	if a, b := g.nodes[0].raft.Cluster(), g.nodes[1].raft.Cluster(); a == b {
		t.Errorf("both servers have cluster ID %x, want different IDs", a)
	}
}

func TestNewServerBecomesLearnerThenVoter(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	first := g.leader()
	g.put(first, "a", "1")
	for i := 1; i < 3; i++ {
		n := g.start(i, nil, diskLog{})
		n.Join(g.now, first.cfg.Gossip.Addr)
		g.drain()
		g.waitUntil("the new server is a voter", 20*time.Second, func() bool { return first.raft.Config().IsVoter(n.cfg.ID) })
	}
	if got, err := g.read(g.nodes[2], "a", state.Default); got != "1" || err != nil {
		t.Errorf("read on the new server = %q, %v, want 1", got, err)
	}
}

func TestServerThatLeftIsRemoved(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	gone := g.follower()
	gone.Leave(g.now)
	g.advance(2 * time.Second)
	gone.up = false
	l := g.leader()
	g.waitUntil("the server is removed", 20*time.Second, func() bool { return !l.raft.Config().Contains(gone.cfg.ID) })
	if n, _ := l.View().Catalog.Node(gone.cfg.Name, nil); n != nil {
		t.Errorf("the catalog still has %v", n)
	}
}

func TestWriteAtAnyServerIsAppliedOnAll(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.leader()
	for i, n := range g.nodes {
		if resp := g.put(n, fmt.Sprint("k", i), n.cfg.Name); resp.Err != nil || !resp.Result.OK || resp.Result.Index == 0 {
			t.Fatalf("put at %s: %+v", n.cfg.Name, resp)
		}
	}
	for i := range g.nodes {
		for _, n := range g.nodes {
			if got, err := g.read(n, fmt.Sprint("k", i), state.Default); got != g.nodes[i].cfg.Name || err != nil {
				t.Errorf("read(k%d) on %s = %q, %v, want the written value", i, n.cfg.Name, got, err)
			}
		}
	}
}

func TestWriteWithoutLeaderTimesOut(t *testing.T) {
	g := newGroup(t, 2, withExpect(3))
	id := g.submit(g.nodes[0], "a", "1")
	g.advance(DefaultHoldTimeout - time.Second)
	if len(g.responses[id]) > 0 {
		t.Fatalf("got %v before the hold timeout, want no response", g.responses[id])
	}
	if resp := g.wait(id); resp.Err != state.ErrNoLeader {
		t.Errorf("got %v, want ErrNoLeader", resp.Err)
	}
}

func TestWaitingWriteSucceedsOnceLeaderIsElected(t *testing.T) {
	g := newGroup(t, 2, withExpect(3))
	id := g.submit(g.nodes[0], "a", "1")
	n := g.start(2, withExpect(3), diskLog{})
	n.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
	if resp := g.wait(id); resp.Err != nil || !resp.Result.OK {
		t.Errorf("got %+v, want OK", resp)
	}
}

func TestMinorityWriteIsNotAcknowledged(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	old.partitioned = true
	id := g.submit(old, "a", "minority")
	g.waitUntil("a new leader is elected", 5*time.Second, func() bool {
		return g.find(func(n *node) bool { return n != old && n.isLeader() }) != nil
	})
	if resp := g.put(g.leader(), "a", "majority"); resp.Err != nil {
		t.Fatal(resp)
	}
	if len(g.responses[id]) > 0 {
		t.Fatalf("partitioned leader responded with %v, want no response", g.responses[id])
	}
	old.partitioned = false
	// The new leader's entry has replaced the old leader's. The write is definitely not
	// in the log, so it is retried and succeeds.
	if resp := g.wait(id); resp.Err != nil || !resp.Result.OK {
		t.Errorf("got %+v, want OK", resp)
	}
	if got, err := g.read(g.leader(), "a", state.Default); got != "minority" || err != nil {
		t.Errorf("read(a) = %q, %v, want the last acknowledged value, minority", got, err)
	}
}

func TestWriteOnLostConnectionHasUnknownOutcome(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f := g.follower()
	l := g.leader()
	g.holdMessages = true
	id := g.submit(f, "a", "1")
	f.PeerLost(g.now, l.cfg.ID)
	g.drain()
	if resp := g.wait(id); resp.Err != state.ErrLeadershipLost {
		t.Errorf("got %v, want ErrLeadershipLost", resp.Err)
	}
}

func TestUndeliveredWriteIsRetried(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f, l := g.follower(), g.leader()
	l.partitioned = true
	id := g.submit(f, "a", "1")
	g.advance(100 * time.Millisecond)
	if len(g.responses[id]) > 0 {
		t.Fatalf("got %v while the leader is unreachable, want no response", g.responses[id])
	}
	l.partitioned = false
	if resp := g.wait(id); resp.Err != nil || !resp.Result.OK {
		t.Errorf("got %+v, want OK", resp)
	}
}

func TestProposedWriteThatTimesOutHasUnknownOutcome(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	old.partitioned = true
	if resp := g.wait(g.submit(old, "a", "1")); resp.Err != state.ErrTimeout {
		t.Errorf("got %v, want ErrTimeout", resp.Err)
	}
}

func TestStrayRepliesAreIgnored(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f, l := g.follower(), g.leader()
	other := g.find(func(n *node) bool { return n != f && n != l })
	g.holdMessages = true
	id := g.submit(f, "a", "1")
	sent := g.held[len(g.held)-1].m.Body.Forward
	stray := state.Result{Index: 9, OK: true}
	for oldID := range forwardID(100) { // IDs from before a restart
		f.ReceivePeer(g.now, l.cfg.ID, PeerBody{Reply: &Reply{ID: oldID, Result: stray}})
	}
	f.ReceivePeer(g.now, other.cfg.ID, PeerBody{Reply: &Reply{ID: sent.ID, Result: stray}}) // from the wrong server
	g.drain()
	if len(g.responses[id]) > 0 {
		t.Errorf("a stray reply was accepted: %v", g.responses[id])
	}
}

func TestWritesOverLimitsAreRejected(t *testing.T) {
	g := newGroup(t, 2, func(_ int, c *Config) { c.Expect, c.MaxRequests = 3, 2 })
	g.submit(g.nodes[0], "a", "1")
	g.submit(g.nodes[0], "b", "1")
	if resp := g.wait(g.submit(g.nodes[0], "c", "1")); resp.Err != state.ErrBusy {
		t.Errorf("got %v, want ErrBusy", resp.Err)
	}
	g.nextID++
	g.nodes[0].Submit(g.now, g.nextID, make([]byte, state.MaxCommandSize+1))
	g.drain()
	if resp := g.wait(g.nextID); resp.Err != state.ErrTooLarge {
		t.Errorf("got %v, want ErrTooLarge", resp.Err)
	}
}

func TestFailedCASChangesNothing(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	g.nextID++
	l.Submit(g.now, g.nextID, state.KVCommand(kv.Command{Op: kv.OpCAS, Key: "a", CAS: 97}))
	g.drain()
	if resp := g.wait(g.nextID); resp.Err != nil || resp.Result.OK || resp.Result.Err != "" {
		t.Errorf("got %+v, want not OK and no error", resp)
	}
	if e, _ := l.View().KV.Get("a", nil); e != nil {
		t.Errorf("Get(a) = %+v, want nil", e)
	}
}

// An error too long for a reply would break the connection between the two servers.
func TestLongErrorIsTruncatedInReply(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	name := strings.Repeat("\u00ad", catalog.MaxName/2) // unprintable, so %q triples its size
	g.nextID++
	g.follower().Submit(g.now, g.nextID, state.RegisterCommand(catalog.Registration{
		Node:   catalog.Node{Node: name, Address: "10.0.0.9"},
		Checks: []catalog.Check{{Node: name, CheckID: name, ServiceID: name, Status: catalog.Passing}},
	}))
	g.drain()
	if resp := g.wait(g.nextID); resp.Err != nil || len(resp.Result.Err) != state.MaxErrText {
		t.Errorf("got an error text of %d bytes and error %v, want MaxErrText bytes and nil", len(resp.Result.Err), resp.Err)
	}
}

// All reads that are waiting on a follower share one request to the leader (thesis
// 6.4).
func TestReadsShareRounds(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f := g.follower()
	g.holdMessages = true
	for range 1000 {
		g.nextID++
		f.Barrier(g.now, g.nextID, state.Consistent)
	}
	g.drain()
	requests := 0
	for _, h := range g.held {
		if h.m.Body.Raft == nil {
			continue
		}
		if _, ok := h.m.Body.Raft.Body.(raft.ReadRequest); ok {
			requests++
		}
	}
	if requests != 1 {
		t.Errorf("1000 reads cost %d requests, want 1", requests)
	}
}

func TestMinorityServesOnlyStaleReads(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	old.partitioned = true
	g.waitUntil("the lease expires", 5*time.Second, func() bool { return !old.Current(g.now) })
	for _, mode := range []state.ReadMode{state.Default, state.Consistent} {
		if v, err := g.read(old, "a", mode); err != state.ErrNoLeader {
			t.Errorf("mode %d: got %q, %v, want ErrNoLeader", mode, v, err)
		}
	}
	if _, err := g.read(old, "a", state.Stale); err != nil {
		t.Errorf("stale read = %v, want success without a quorum", err)
	}
}

// Hanging disks do not make a leader step down, but they keep a new leader from
// committing anything.
func TestReadTimesOutOnLeaderThatCannotCommit(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	for _, n := range g.nodes {
		n.partitioned, n.diskHangs = n == old, n != old
	}
	var l *node
	g.waitUntil("a new leader is elected", 5*time.Second, func() bool {
		l = g.find(func(n *node) bool { return n != old && n.isLeader() })
		return l != nil
	})
	for _, mode := range []state.ReadMode{state.Default, state.Consistent} {
		if _, err := g.read(l, "a", mode); err != state.ErrNoLeader || !l.isLeader() {
			t.Errorf("mode %d: got %v, want ErrNoLeader from a server that is still the leader", mode, err)
		}
	}
}

func TestReadSeesAcknowledgedWrites(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	for i := range 50 {
		writer, reader := g.nodes[i%3], g.nodes[(i+1)%3]
		g.leader()
		if resp := g.put(writer, "a", fmt.Sprint(i)); resp.Err != nil {
			t.Fatal(resp)
		}
		for _, mode := range []state.ReadMode{state.Default, state.Consistent} {
			if got, err := g.read(reader, "a", mode); got != fmt.Sprint(i) || err != nil {
				t.Errorf("after write %d, mode %d: read = %q, %v, want the written value", i, mode, got, err)
			}
		}
		if i%10 == 9 { // also across a leader change
			l := g.leader()
			l.partitioned = true
			g.advance(2 * time.Second)
			l.partitioned = false
		}
	}
}

func TestDataSurvivesClusterRestart(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	for i := range 20 {
		g.put(g.leader(), fmt.Sprint("k", i), "v")
	}
	for i, n := range g.nodes {
		n.up = false
		g.start(i, withExpect(3), n.log)
	}
	l := g.leader() // works without gossip, because the configuration has the addresses
	if got := l.View().KV.Len(); got != 20 {
		t.Errorf("got %d keys, want 20", got)
	}
}

// A recreated container has a new name and address but the same disk. A few seconds
// later, gossip reports the old name as failed.
func TestServerIsFoundAfterNameAndAddressChange(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.leader()
	old := g.follower()
	i := slices.Index(g.nodes, old)
	old.up = false
	newAddr := netip.MustParseAddr("10.0.0.77")
	n := g.start(i, func(_ int, c *Config) {
		c.Name, c.Addr, c.Gossip.Addr = "moved", netip.AddrPortFrom(newAddr, 8300), netip.AddrPortFrom(newAddr, 8301)
	}, old.log)
	n.Join(g.now, g.leader().cfg.Gossip.Addr)
	g.drain()
	l := g.leader()
	g.waitUntil("the old name has failed", time.Minute, func() bool {
		return slices.ContainsFunc(l.events, func(e swim.Event) bool { return e.Kind == swim.Failed && e.Member.Name == old.cfg.Name })
	})
	if a := l.addrOf(n.cfg.ID); a.Addr() != newAddr {
		t.Errorf("addrOf() = %v, want the new address", a)
	}
	if got := l.nameOf(n.cfg.ID); got != "moved" {
		t.Errorf("nameOf() = %s, want moved", got)
	}
}

// A transaction is forwarded like any other write, and its results are returned to the
// server that forwarded it.
func TestTransactionOnFollowerIsAppliedOnAll(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.leader()
	resp := g.request(g.follower(), state.TxnCommand([]state.Operation{
		setKey("a", "1"), nodeOperation(state.VerbSet, "x"), keyOperation(state.VerbGet, "a"),
	}))
	out, err := state.DecodeOutcome(resp.Result.Data)
	if resp.Err != nil || err != nil || len(out.Results) != 3 || string(out.Results[2].Entry.Value) != "1" {
		t.Fatalf("transaction = %+v: %+v, %v; want 3 results", resp, out, err)
	}
	resp = g.request(g.follower(), state.TxnCommand([]state.Operation{setKey("b", "1"), keyOperation(state.VerbCheckNotExists, "a")}))
	if out, _ = state.DecodeOutcome(resp.Result.Data); resp.Result.OK || len(out.Errors) != 1 {
		t.Fatalf("transaction = %+v: %+v; want 1 error", resp, out)
	}
	for _, n := range g.nodes {
		if got, err := g.read(n, "a", state.Default); got != "1" || err != nil {
			t.Errorf("%s has a = %q, %v, want 1", n.cfg.Name, got, err)
		}
		if got, err := g.read(n, "b", state.Default); got != "" || err != nil {
			t.Errorf("%s has b = %q, %v, want no value", n.cfg.Name, got, err)
		}
	}
}
