package server

import (
	"fmt"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// nodeStatus returns the status of a node's serfHealth check in n's catalog. It returns
// "absent" if the node is not registered and "unchecked" if it has no such check.
func nodeStatus(n *node, name string) string {
	if node, _ := n.View().Catalog.Node(name, nil); node == nil {
		return "absent"
	}
	if c := n.serfHealth(name); c != nil {
		return c.Status
	}
	return "unchecked"
}

func TestCatalogFollowsGossip(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	for _, n := range g.nodes {
		g.waitUntil(n.cfg.Name+" is passing", 5*time.Second, func() bool { return nodeStatus(l, n.cfg.Name) == catalog.Passing })
	}
	if instances, _ := l.View().Catalog.Instances("consul", nil); len(instances) != 3 || instances[0].Service.Port != 8300 {
		t.Errorf("Instances(consul) = %v, want 3 on port 8300", instances)
	}
	f := g.follower()
	f.up = false
	g.waitUntil("the node is critical", time.Minute, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == catalog.Critical })
	if n, _ := g.leader().View().Catalog.Node(f.cfg.Name, nil); n == nil {
		t.Error("failed node was removed from the catalog")
	}
}

// A failed member is removed from the catalog when gossip reaps it.
func TestReapedMemberIsDeregistered(t *testing.T) {
	g := newGroup(t, 3, func(_ int, c *Config) { c.Expect, c.Gossip.ReapAfter = 3, time.Minute })
	f := g.follower()
	g.waitUntil("the node is passing", 5*time.Second, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == catalog.Passing })
	f.up = false
	g.waitUntil("the node is critical", time.Minute, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == catalog.Critical })
	g.waitUntil("the node is deregistered", 2*time.Minute, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == "absent" })
}

func TestCatalogFollowsGossipAcrossLeaderChange(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	g.advance(time.Second)
	old.up = false
	g.waitUntil("the old leader is critical", time.Minute, func() bool {
		l := g.find(func(n *node) bool { return n.isLeader() })
		return l != nil && nodeStatus(l, old.cfg.Name) == catalog.Critical
	})
}

func TestManuallyRegisteredNodeIsNotReconciled(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	g.nextID++
	l.Submit(g.now, g.nextID, state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "ext", Address: "10.9.9.9"}}))
	g.drain()
	g.wait(g.nextID)
	g.advance(3 * DefaultReconcileInterval)
	if got := nodeStatus(l, "ext"); got != "unchecked" {
		t.Errorf("ext is %s, want unchecked", got)
	}
}

func TestReconcilingIdleClusterWritesNothing(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.advance(time.Second)
	before := l.raft.LastIndex()
	g.advance(DefaultTombstoneTTL + 5*DefaultReconcileInterval)
	if after := l.raft.LastIndex(); after != before {
		t.Errorf("the log grew from %d to %d", before, after)
	}
}

func TestTombstonesAreReapedAfterTTL(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap, c.TombstoneTTL = true, 5*time.Minute })
	l := g.leader()
	g.put(l, "a", "1")
	g.nextID++
	l.Submit(g.now, g.nextID, deleteKey("a"))
	g.drain()
	g.wait(g.nextID)
	g.advance(4 * time.Minute)
	if n := l.View().KV.Tombstones(); n != 1 {
		t.Fatalf("%d tombstones after 4 minutes, want 1", n)
	}
	_, before := l.View().KV.Get("a", nil)
	g.advance(4 * time.Minute)
	if n := l.View().KV.Tombstones(); n != 0 {
		t.Errorf("%d tombstones after 8 minutes, want 0", n)
	}
	if _, after := l.View().KV.Get("a", nil); after < before {
		t.Errorf("the index of the deleted key decreased from %d to %d", before, after)
	}
}

// Every server tracks the age of deletions, so leader changes do not delay reaping.
func TestTombstonesAreReapedAcrossLeaderChanges(t *testing.T) {
	testdepth.SkipIfShort(t, "simulates a long run")
	g := newGroup(t, 3, func(_ int, c *Config) { c.Expect, c.TombstoneTTL = 3, 5*time.Minute })
	g.put(g.leader(), "a", "1")
	g.mustApply(g.leader(), deleteKey("a"))
	for minute := range 8 {
		if n := g.leader().View().KV.Tombstones(); n != 1 && minute < 5 {
			t.Fatalf("%d tombstones after %d minutes, want 1", n, minute)
		}
		g.advance(time.Minute)
		g.mustApply(g.leader(), TransferCommand(""))
	}
	for _, n := range g.nodes {
		if tombstones := n.View().KV.Tombstones(); tombstones != 0 {
			t.Errorf("%s: %d tombstones after 8 minutes, want 0", n.cfg.Name, tombstones)
		}
		if len(n.tasks.indexSamples) > 7 {
			t.Errorf("%s has %d index samples for a 5-minute TTL, want at most 7", n.cfg.Name, len(n.tasks.indexSamples))
		}
	}
}

func TestSnapshotLimitsLogSize(t *testing.T) {
	snapshotOften := func(_ int, c *Config) {
		// With -1, snapshots are not delayed, and no extra entries are retained for
		// lagging followers.
		c.Expect, c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries, c.Raft.CatchUpBytes = 3, 50, -1, 10, -1
	}
	g := newGroup(t, 3, snapshotOften)
	offline := g.follower()
	offline.up = false
	l := g.leader()
	for i := range 200 {
		if resp := g.put(l, fmt.Sprint("k", i%70), fmt.Sprint(i)); resp.Err != nil {
			t.Fatal(resp)
		}
		g.saveSnapshots(l)
	}
	if kept := l.raft.LastIndex() - l.raft.FirstIndex(); kept > 80 {
		t.Errorf("log retains %d entries, want at most 80", kept)
	}
	i := int(offline.cfg.ID[3] - '1')
	restarted := g.start(i, snapshotOften, offline.log)
	woken := 0
	restarted.View().KV.Get("never written", radix.NewWaiter(func() { woken++ }))
	restarted.Join(g.now, l.cfg.Gossip.Addr)
	g.waitUntil("the follower has caught up", 20*time.Second, func() bool { return restarted.View().Index == l.View().Index })
	if restarted.View().KV.Hash() != l.View().KV.Hash() || restarted.View().Catalog.Hash() != l.View().Catalog.Hash() {
		t.Error("state loaded from the snapshot differs from the leader's")
	}
	if woken != 1 {
		t.Errorf("watcher of the replaced state woke %d times, want 1", woken)
	}
	restartedAgain := g.start(i, snapshotOften, restarted.log) // this time from its own snapshot
	if restartedAgain.View().Index < uint64(restartedAgain.log.stored.Snapshot.Index) || restartedAgain.View().Index == 0 {
		t.Errorf("index after restart = %d, want at least the snapshot index %d",
			restartedAgain.View().Index, restartedAgain.log.stored.Snapshot.Index)
	}
}

// A snapshot does not record the outcome of the entries that it covers.
func TestWriteCoveredBySnapshotHasUnknownOutcome(t *testing.T) {
	g := newGroup(t, 3, func(_ int, c *Config) {
		// With -1, snapshots are not delayed, and the log retains no entries that they
		// cover.
		c.Expect, c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries, c.Raft.CatchUpBytes = 3, 50, -1, -1, -1
	})
	old := g.leader()
	old.partitioned = true
	id := g.submit(old, "a", "minority")
	g.waitUntil("a new leader is elected", 5*time.Second, func() bool {
		return g.find(func(n *node) bool { return n != old && n.isLeader() }) != nil
	})
	for l := g.leader(); l.snapshots.lastIndex == 0; g.saveSnapshots(l) {
		g.put(l, "b", "1")
	}
	old.partitioned = false
	if resp := g.wait(id); resp.Err != state.ErrLeadershipLost {
		t.Errorf("got %+v, want ErrLeadershipLost", resp)
	}
	if n := len(old.writes.proposed); n > 0 {
		t.Errorf("%d writes still wait for entries that the snapshot replaced, want 0", n)
	}
}

// saveSnapshots completes a node's pending snapshot tasks.
func (g *serverGroup) saveSnapshots(n *node) {
	for _, task := range n.snapshotTasks {
		n.log.snapshot, n.log.stored.Snapshot = task.View, task.Meta
		n.SnapshotSaved(g.now, task.Meta, nil)
	}
	n.snapshotTasks = nil
	g.drain()
}

// If the catalog rejects an update because another live node has the same ID, the
// leader does not propose it over and over.
func TestRejectedReconciliationDoesNotFloodLog(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l, f := g.leader(), g.follower()
	g.waitUntil("the node is passing", 5*time.Second, func() bool { return nodeStatus(l, f.cfg.Name) == catalog.Passing })
	apply := func(cmd []byte) {
		g.nextID++
		l.Submit(g.now, g.nextID, cmd)
		g.drain()
		g.wait(g.nextID)
	}
	apply(state.DeregisterCommand(catalog.Deregistration{Node: f.cfg.Name}))
	apply(state.RegisterCommand(catalog.Registration{ // its name sorts after the follower's
		Node:   catalog.Node{ID: string(f.cfg.ID), Node: "zz-claims-its-id", Address: "10.9.9.9"},
		Checks: []catalog.Check{serfHealthCheck("zz-claims-its-id", catalog.Passing, "")},
	}))
	before := l.raft.LastIndex()
	g.waitUntil("the follower is registered again", 3*DefaultReconcileInterval, func() bool {
		return nodeStatus(l, f.cfg.Name) == catalog.Passing
	})
	if n := l.raft.LastIndex() - before; n > 20 {
		t.Errorf("log grew by %d entries, want at most 20", n)
	}
}

// A node that died before any of the servers started is eventually removed from the
// catalog.
func TestNodeUnknownToGossipIsEventuallyDeregistered(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap, c.Gossip.ReapAfter = true, time.Hour })
	g.mustApply(g.leader(), state.RegisterCommand(catalog.Registration{
		Node:   catalog.Node{ID: "id-9", Node: "lost", Address: "10.9.9.9"},
		Checks: []catalog.Check{serfHealthCheck("lost", catalog.Passing, "")},
	}))
	g.waitUntil("the node is critical", 2*time.Minute, func() bool { return nodeStatus(g.leader(), "lost") == catalog.Critical })
	g.advance(50 * time.Minute)
	if got := nodeStatus(g.leader(), "lost"); got != catalog.Critical {
		t.Errorf("node is %s before ReapAfter, want critical", got)
	}
	g.waitUntil("the node is deregistered", 15*time.Minute, func() bool { return nodeStatus(g.leader(), "lost") == "absent" })
}
