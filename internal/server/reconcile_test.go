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

// nodeStatus is what the catalog says of a node: its serfHealth, "absent" if the
// node is not there, "unchecked" if it has no such check.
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
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	for _, n := range g.nodes {
		g.waitUntil(n.cfg.Name+" is passing", 5*time.Second, func() bool { return nodeStatus(l, n.cfg.Name) == catalog.Passing })
	}
	if instances, _ := l.View().Catalog.Instances("consul", nil); len(instances) != 3 || instances[0].Service.Port != 8300 {
		t.Errorf("instances of consul: %v", instances)
	}
	f := g.follower()
	f.up = false
	g.waitUntil("it is critical", time.Minute, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == catalog.Critical })
	if n, _ := g.leader().View().Catalog.Node(f.cfg.Name, nil); n == nil {
		t.Error("a node that failed must stay in the catalog")
	}
}

// A member that failed is taken out of the catalog when gossip forgets it.
func TestReapedMemberLeavesTheCatalog(t *testing.T) {
	g := newGroup(t, 3, func(_ int, c *Config) { c.Expect, c.Gossip.ReapAfter = 3, time.Minute })
	f := g.follower()
	g.waitUntil("it is passing", 5*time.Second, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == catalog.Passing })
	f.up = false
	g.waitUntil("it is critical", time.Minute, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == catalog.Critical })
	g.waitUntil("it is gone", 2*time.Minute, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == "absent" })
}

func TestCatalogFollowsGossipAcrossLeaderChange(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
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
		t.Errorf("ext is %s", got)
	}
}

func TestReconcilingIdleClusterWritesNothing(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	g := newGroup(t, 3, expecting(3))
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
		t.Errorf("the index of the deleted key went from %d to %d", before, after)
	}
}

// Each server knows how old a deletion is, however often another one leads.
func TestTombstonesAreReapedAcrossLeaderChanges(t *testing.T) {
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
		if len(n.duties.indexSamples) > 7 {
			t.Errorf("%s remembers %d ages of 5 minutes", n.cfg.Name, len(n.duties.indexSamples))
		}
	}
}

func TestSnapshotLimitsLogSize(t *testing.T) {
	snapshotOften := func(_ int, c *Config) {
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
		t.Errorf("%d entries are kept, want at most a snapshot's distance and 10 more", kept)
	}
	i := int(offline.cfg.ID[3] - '1')
	restarted := g.start(i, snapshotOften, offline.log)
	woken := 0
	restarted.View().KV.Get("never written", radix.NewWaiter(func() { woken++ }))
	restarted.Join(g.now, l.cfg.Gossip.Addr)
	g.waitUntil("it has caught up", 20*time.Second, func() bool { return restarted.View().Index == l.View().Index })
	if restarted.View().KV.Hash() != l.View().KV.Hash() || restarted.View().Catalog.Hash() != l.View().Catalog.Hash() {
		t.Error("the snapshot made another state")
	}
	if woken != 1 {
		t.Errorf("who waited on the state that was replaced woke %d times, want once", woken)
	}
	restartedAgain := g.start(i, snapshotOften, restarted.log) // and from its own disk
	if restartedAgain.View().Index < uint64(restartedAgain.log.stored.Snapshot.Index) || restartedAgain.View().Index == 0 {
		t.Errorf("restarted at %d with a snapshot at %d", restartedAgain.View().Index, restartedAgain.log.stored.Snapshot.Index)
	}
}

// A snapshot does not tell what became of the entries that it covers.
func TestWriteCoveredBySnapshotHasUnknownOutcome(t *testing.T) {
	g := newGroup(t, 3, func(_ int, c *Config) {
		c.Expect, c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries, c.Raft.CatchUpBytes = 3, 50, -1, -1, -1
	})
	old := g.leader()
	old.partitioned = true
	id := g.submit(old, "a", "minority")
	g.waitUntil("another leads", 5*time.Second, func() bool {
		return g.find(func(n *node) bool { return n != old && n.isLeader() }) != nil
	})
	for l := g.leader(); l.snapshots.last == 0; g.saveSnapshots(l) {
		g.put(l, "b", "1")
	}
	old.partitioned = false
	if resp := g.wait(id); resp.Err != state.ErrLeadershipLost {
		t.Errorf("got %+v, want ErrLeadershipLost", resp)
	}
	if n := len(old.writes.proposed); n > 0 {
		t.Errorf("%d writes are remembered for entries that never come", n)
	}
}

// saveSnapshots does a node's snapshot tasks.
func (g *testGroup) saveSnapshots(n *node) {
	for _, task := range n.tasks {
		n.log.snapshot, n.log.stored.Snapshot = task.View, task.Meta
		n.SnapshotSaved(g.now, task.Meta, nil)
	}
	n.tasks = nil
	g.drain()
}

// A correction that the catalog refuses, for an ID that a living node has,
// is not written again and again.
func TestRejectedReconciliationDoesNotFloodLog(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l, f := g.leader(), g.follower()
	g.waitUntil("it is passing", 5*time.Second, func() bool { return nodeStatus(l, f.cfg.Name) == catalog.Passing })
	apply := func(cmd []byte) {
		g.nextID++
		l.Submit(g.now, g.nextID, cmd)
		g.drain()
		g.wait(g.nextID)
	}
	apply(state.DeregisterCommand(catalog.Deregistration{Node: f.cfg.Name}))
	apply(state.RegisterCommand(catalog.Registration{ // behind it in the order of names
		Node:   catalog.Node{ID: string(f.cfg.ID), Node: "zz-claims-its-id", Address: "10.9.9.9"},
		Checks: []catalog.Check{serfHealthCheck("zz-claims-its-id", catalog.Passing, "")},
	}))
	before := l.raft.LastIndex()
	g.waitUntil("it has its ID back", 3*DefaultReconcileInterval, func() bool { return nodeStatus(l, f.cfg.Name) == catalog.Passing })
	if n := l.raft.LastIndex() - before; n > 20 {
		t.Errorf("%d entries", n)
	}
}

// A node that died before any of the servers was started leaves the catalog in the end.
func TestNodeUnknownToGossipIsEventuallyDeregistered(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap, c.Gossip.ReapAfter = true, time.Hour })
	g.mustApply(g.leader(), state.RegisterCommand(catalog.Registration{
		Node:   catalog.Node{ID: "id-9", Node: "lost", Address: "10.9.9.9"},
		Checks: []catalog.Check{serfHealthCheck("lost", catalog.Passing, "")},
	}))
	g.waitUntil("it is critical", 2*time.Minute, func() bool { return nodeStatus(g.leader(), "lost") == catalog.Critical })
	g.advance(50 * time.Minute)
	if got := nodeStatus(g.leader(), "lost"); got != catalog.Critical {
		t.Errorf("after less than an hour it is %s", got)
	}
	g.waitUntil("it is gone", 15*time.Minute, func() bool { return nodeStatus(g.leader(), "lost") == "absent" })
}
