package server

import (
	"fmt"
	"testing"
	"time"

	"praetor/raft"
)

// newLoadingGroup returns a group whose leader has sent a snapshot to the follower
// loader, which has not finished loading it. The key a is "old" on loader and "new" on
// the other servers.
func newLoadingGroup(t *testing.T) (g *serverGroup, leader, loader *node) {
	g = newGroup(t, 3, func(_ int, c *Config) {
		// With -1, snapshots are not delayed, and the log retains no entries that they
		// cover.
		c.Expect, c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries, c.Raft.CatchUpBytes = 3, 50, -1, -1, -1
	})
	loader = g.follower()
	leader = g.leader()
	g.put(leader, "a", "old")
	g.waitUntil("the follower has applied the write", time.Second, func() bool { return loader.View().Index == leader.View().Index })
	loader.manualLoads, loader.partitioned = true, true
	g.put(leader, "a", "new")
	g.writeUntilSnapshot(leader)
	loader.partitioned = false
	g.waitUntil("a snapshot load is pending", 10*time.Second, func() bool { return len(loader.loads) > 0 })
	return g, leader, loader
}

// writeUntilSnapshot writes until the leader has taken another snapshot.
func (g *serverGroup) writeUntilSnapshot(leader *node) {
	for previous := leader.snapshots.lastIndex; leader.snapshots.lastIndex == previous; g.saveSnapshots(leader) {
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

// While a server loads the leader's snapshot, it keeps voting and replicating, and it
// serves its old state with the correct age.
func TestServerKeepsWorkingWhileLoadingSnapshot(t *testing.T) {
	g, leader, loader := newLoadingGroup(t)
	start := g.now
	g.advance(5 * time.Second)
	if age := loader.LastContact(g.now); loader.value("a") != "old" || age < g.now-start {
		t.Errorf("while loading: a = %q with age %v, want the old value and an age of at least 5s", loader.value("a"), age)
	}
	// With the leader down, a quorum needs the loading server's vote and disk.
	leader.up = false
	var next *node
	g.waitUntil("a new leader is elected", 5*time.Second, func() bool {
		next = g.find(func(n *node) bool { return n != loader && n.isLeader() })
		return next != nil || loader.isLeader()
	})
	if next == nil {
		t.Fatal("the loading server was elected; use another seed")
	}
	if resp := g.put(next, "c", "1"); resp.Err != nil {
		t.Errorf("write that needs the loading server for a quorum: %v", resp.Err)
	}
	g.finishLoad(loader)
	g.drain()
	if loader.View().Index != next.View().Index || loader.View().Hash() != next.View().Hash() {
		t.Errorf("after loading: index = %d, want %d and the leader's state", loader.View().Index, next.View().Index)
	}
}

// A snapshot that is superseded while loading is never installed.
func TestSecondSnapshotSupersedesFirst(t *testing.T) {
	g, leader, loader := newLoadingGroup(t)
	loader.partitioned = true
	g.writeUntilSnapshot(leader)
	g.writeUntilSnapshot(leader)
	loader.partitioned = false
	g.waitUntil("a second snapshot load is pending", 10*time.Second, func() bool { return len(loader.loads) > 1 })
	g.finishLoad(loader)
	g.drain()
	if loader.value("a") != "old" {
		t.Errorf("superseded snapshot was installed although the entries after it are gone")
	}
	g.finishLoad(loader)
	g.drain()
	if loader.value("a") != "new" || loader.View().Index != leader.View().Index {
		t.Errorf("after loading: index = %d, a = %q; want index %d and the new value",
			loader.View().Index, loader.value("a"), leader.View().Index)
	}
}

// A server that is loading a snapshot could not serve requests as the leader, so it
// declines even an explicit leadership transfer.
func TestLoadingServerDoesNotBecomeLeader(t *testing.T) {
	g, leader, loader := newLoadingGroup(t)
	transfer := func() Response {
		g.nextID++
		leader.Submit(g.now, g.nextID, TransferCommand(loader.cfg.ID))
		return g.wait(g.nextID)
	}
	if resp := transfer(); resp.Result.Err == "" || loader.isLeader() {
		t.Errorf("transfer while loading = %+v, want a rejection", resp)
	}
	g.finishLoad(loader)
	g.drain()
	if resp := transfer(); resp.Err != nil || resp.Result.Err != "" || !loader.isLeader() {
		t.Errorf("transfer after loading = %+v, want success", resp)
	}
}

// If the last chunk of one snapshot and the first chunk of the next arrive in the same
// driver iteration, they are treated as separate snapshots.
func TestBackToBackSnapshotsStaySeparate(t *testing.T) {
	g := newGroup(t, 0, nil)
	// with an empty disk it would query its peers first
	n := g.start(0, nil, diskLog{stored: raft.Stored{Hard: raft.HardState{Cluster: 7, Term: 1}}})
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
		t.Errorf("got %+v, want one load and three chunks to store", e)
	}
	sendChunk(9, 4, true)
	if e = n.Effects(g.now); len(e.Loads) != 1 {
		t.Errorf("got %+v, want one load for the second snapshot", e.Loads)
	}
}
