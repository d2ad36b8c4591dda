package server

import (
	"fmt"
	"testing"
	"time"

	"praetor/raft"
)

// newLoadingGroup returns a group whose leader has sent a snapshot to a follower, which has
// not loaded it yet. That server has seen a = old, the others a = new.
func newLoadingGroup(t *testing.T) (g *testGroup, leader, loader *node) {
	g = newGroup(t, 3, func(_ int, c *Config) {
		c.Expect, c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries, c.Raft.CatchUpBytes = 3, 50, -1, -1, -1
	})
	loader = g.follower()
	leader = g.leader()
	g.put(leader, "a", "old")
	g.waitUntil("the follower has it", time.Second, func() bool { return loader.View().Index == leader.View().Index })
	loader.manualLoads, loader.partitioned = true, true
	g.put(leader, "a", "new")
	g.writeUntilSnapshot(leader)
	loader.partitioned = false
	g.waitUntil("a snapshot is there to be loaded", 10*time.Second, func() bool { return len(loader.loads) > 0 })
	return g, leader, loader
}

// writeUntilSnapshot writes until the leader has taken another snapshot.
func (g *testGroup) writeUntilSnapshot(leader *node) {
	for previous := leader.snapshots.last; leader.snapshots.last == previous; g.saveSnapshots(leader) {
		g.put(leader, "b", fmt.Sprint(g.nextID))
	}
}

func (n *node) value(key string) string {
	e, _ := n.View().KV.Get(key, nil)
	if e == nil {
		return ""
	}
	return string(e.Value)
}

// While a server makes a state of the leader's snapshot it does all that others
// need of it, and shows what it had before, with its age.
func TestServerKeepsWorkingWhileLoadingSnapshot(t *testing.T) {
	g, leader, loader := newLoadingGroup(t)
	start := g.now
	g.advance(5 * time.Second)
	if age := loader.LastContact(g.now); loader.value("a") != "old" || age < g.now-start {
		t.Errorf("it shows a = %q, and says that this is %v old", loader.value("a"), age)
	}
	// With the leader gone, the others need its vote and its disk.
	leader.up = false
	var next *node
	g.waitUntil("another leads", 5*time.Second, func() bool {
		next = g.find(func(n *node) bool { return n != loader && n.isLeader() })
		return next != nil || loader.isLeader()
	})
	if next == nil {
		t.Fatal("the one that loads leads: take another seed")
	}
	if resp := g.put(next, "c", "1"); resp.Err != nil {
		t.Errorf("a write that needs its disk: %v", resp.Err)
	}
	g.finishLoad(loader)
	g.drain()
	if loader.View().Index != next.View().Index || loader.View().Hash() != next.View().Hash() {
		t.Errorf("loaded, it is at %d, the leader at %d", loader.View().Index, next.View().Index)
	}
}

// A snapshot that another one overtakes is not put in the place of the state.
func TestSecondSnapshotSupersedesFirst(t *testing.T) {
	g, leader, loader := newLoadingGroup(t)
	loader.partitioned = true
	g.writeUntilSnapshot(leader)
	g.writeUntilSnapshot(leader)
	loader.partitioned = false
	g.waitUntil("a second one is there", 10*time.Second, func() bool { return len(loader.loads) > 1 })
	g.finishLoad(loader)
	g.drain()
	if loader.value("a") != "old" {
		t.Errorf("the first is shown, though entries behind it are gone")
	}
	g.finishLoad(loader)
	g.drain()
	if loader.value("a") != "new" || loader.View().Index != leader.View().Index {
		t.Errorf("loaded, it is at %d with a = %q, the leader at %d", loader.View().Index, loader.value("a"), leader.View().Index)
	}
}

// A server that loads could answer nobody if it led, so it does not, even if it
// is told to.
func TestLoadingServerDoesNotBecomeLeader(t *testing.T) {
	g, leader, loader := newLoadingGroup(t)
	transfer := func() Response {
		g.nextID++
		leader.Submit(g.now, g.nextID, TransferCommand(loader.cfg.ID))
		return g.wait(g.nextID)
	}
	if resp := transfer(); resp.Result.Err == "" || loader.isLeader() {
		t.Errorf("it is made leader: %+v", resp)
	}
	g.finishLoad(loader)
	g.drain()
	if resp := transfer(); resp.Err != nil || resp.Result.Err != "" || !loader.isLeader() {
		t.Errorf("loaded, it is not made leader: %+v", resp)
	}
}

// The last part of one snapshot and the first of the next in one turn of the
// driver are two snapshots.
func TestTwoSnapshotsInOneBurst(t *testing.T) {
	g := newGroup(t, 0, nil)
	n := g.start(0, nil, diskLog{stored: raft.Stored{Hard: raft.HardState{Cluster: 7, Term: 1}}}) // an empty disk would make it ask first
	sendChunk := func(index raft.Index, offset uint64, last bool) {
		m := raft.Message{From: "id-2", To: n.cfg.ID, Cluster: 7, Term: 1, Body: raft.SnapshotPart{
			Meta:   raft.SnapshotMeta{Index: index, Term: 1, Config: raft.Configuration{Voters: []raft.Peer{{ID: "id-2"}}}},
			Offset: offset, Data: []byte("half"), Last: last,
		}}
		n.ReceivePeer(g.now, "id-2", PeerBody{Raft: &m})
	}
	sendChunk(5, 0, false)
	sendChunk(5, 4, true)
	sendChunk(9, 0, false)
	e := n.Effects(g.now)
	if e.Fatal != nil || len(e.Loads) != 1 || len(e.SnapshotParts) != 3 {
		t.Errorf("got %+v, want the first to be loaded and three parts to be stored", e)
	}
	sendChunk(9, 4, true)
	if e = n.Effects(g.now); len(e.Loads) != 1 {
		t.Errorf("got %+v, want the second to be loaded", e.Loads)
	}
}
