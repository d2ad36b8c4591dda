package server

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// putUntilSnapshot writes until n requests a snapshot, and returns the task and the number of writes.
func (g *serverGroup) putUntilSnapshot(n *node, value string) (task *SnapshotTask, writes int) {
	g.t.Helper()
	for ; len(n.snapshotTasks) == 0; writes++ {
		if g.put(n, "k", value); writes > 100 {
			g.t.Fatal("no snapshot was requested")
		}
	}
	task, n.snapshotTasks = n.snapshotTasks[0], n.snapshotTasks[1:]
	return task, writes
}

func TestSnapshotsFollowTheEntryThreshold(t *testing.T) {
	g, l := soleLeader(t, func(c *Config) { c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries = 10, -1, -1 })
	g.advance(time.Millisecond)
	var task *SnapshotTask
	for _, want := range []raft.Index{10, 20, 30} {
		if task != nil {
			if first := l.SnapshotSaved(g.now, task.Meta, nil); first != task.Meta.Index+1 {
				t.Errorf("the log begins at %d after a snapshot at %d", first, task.Meta.Index)
			}
		}
		if task, _ = g.putUntilSnapshot(l, ""); task.Meta.Index != want || task.View.Index != uint64(want) {
			t.Fatalf("snapshot at %d of the View at %d, want %d", task.Meta.Index, task.View.Index, want)
		}
	}
	expectNone := func(when string) {
		t.Helper()
		if g.put(l, "k", ""); len(l.snapshotTasks) > 0 {
			t.Fatalf("a snapshot was requested %s", when)
		}
	}
	for range 11 {
		expectNone("while another is being written")
	}
	if first := l.SnapshotSaved(g.now, task.Meta, errors.New("disk full")); first != 21 {
		t.Errorf("the log begins at %d after a failed snapshot, want 21", first)
	}
	g.advance(snapshotRetryInterval - 1)
	expectNone("too soon after a failure")
	g.advance(1)
	task, writes := g.putUntilSnapshot(l, "")
	if writes > 1 {
		t.Errorf("the retry came after %d more writes", writes)
	}

	l.SnapshotSaved(g.now, task.Meta, nil)
	l.log.snapshot, l.log.stored.Snapshot = task.View, task.Meta
	l = g.start(0, func(_ int, c *Config) { c.SnapshotEntries, c.SnapshotInterval = 10, -1 }, l.log)
	if next, _ := g.putUntilSnapshot(l, ""); next.Meta.Index != task.Meta.Index+10 {
		t.Errorf("after a restart from a snapshot at %d, the next is at %d", task.Meta.Index, next.Meta.Index)
	}
}

func TestSnapshotsFollowTheByteThreshold(t *testing.T) {
	g, l := soleLeader(t, func(c *Config) { c.SnapshotBytes = 20_000 })
	counts := map[int]bool{}
	for range 12 {
		task, writes := g.putUntilSnapshot(l, strings.Repeat("v", 1000))
		if counts[writes] = true; writes < 15 || writes > 20 {
			t.Errorf("snapshot after %d kB, want 15 to 20", writes)
		}
		l.SnapshotSaved(g.now, task.Meta, nil)
	}
	if len(counts) < 3 {
		t.Errorf("snapshots came after %v kB, want a new random threshold each time", counts)
	}
}

// Tune reschedules the next snapshot if one of its settings changes.
func TestSnapshotIsDelayedByAboutTheInterval(t *testing.T) {
	g, l := soleLeader(t)
	for i := range 40 {
		c := Config{SnapshotEntries: uint64(1 + i/2%2), SnapshotInterval: time.Duration(1+(i+1)/2%2*9) * time.Hour}
		c.Raft.ElectionTimeoutMin, c.Raft.ElectionTimeoutMax = time.Second, 3*time.Second
		if err := l.Tune(c); err != nil || l.snapshots.nextAt != 0 || l.electionTimeout() != 3*time.Second {
			t.Fatalf("Tune() = %v; snapshot at %v, election timeout %v", err, l.snapshots.nextAt, l.electionTimeout())
		}
		l.snapshotDue(g.now)
		at := l.snapshots.nextAt
		if delay := at - g.now; delay < c.SnapshotInterval/2 || delay > c.SnapshotInterval*3/2 {
			t.Fatalf("the snapshot is delayed by %v with an interval of %v", delay, c.SnapshotInterval)
		}
		if err := l.Tune(c); err != nil || l.snapshotDue(at-1) || !l.snapshotDue(at) {
			t.Fatalf("Tune() = %v; the snapshot moved from %v to %v", err, at, l.snapshots.nextAt)
		}
	}
	invalid := Config{SnapshotEntries: 99, Raft: raft.Config{ElectionTimeoutMin: time.Second, ElectionTimeoutMax: time.Millisecond}}
	if err := l.Tune(invalid); err == nil || l.cfg.SnapshotEntries == 99 {
		t.Errorf("Tune() = %v with invalid timeouts, and SnapshotEntries = %d", err, l.cfg.SnapshotEntries)
	}
}

// The leader's snapshot restarts the schedule, but does not end a snapshot that is being written.
func TestInstalledSnapshotRestartsTheSchedule(t *testing.T) {
	g, _, loader := newLoadingGroup(t)
	loader.snapshots = snapshotSchedule{lastIndex: 1, bytes: 1, writing: true, nextAt: 1, byteThreshold: 1}
	want := snapshotSchedule{lastIndex: loader.loads[0].view.Index, writing: true}
	if g.finishLoad(loader); loader.snapshots != want {
		t.Errorf("the schedule is %+v, want %+v", loader.snapshots, want)
	}
}

func TestUnusableSnapshotStopsTheServer(t *testing.T) {
	g, _, loader := newLoadingGroup(t)
	old, load := loader.View(), loader.loads[0]
	for _, bad := range []pendingLoad{{view: old}, {err: errors.New("corrupt")}} {
		loader.out.Fatal, loader.Server.fatal = nil, nil
		loader.Loaded(g.now, load.task, bad.view, bad.err)
		first, second := loader.Effects(g.now), loader.Effects(g.now)
		if first.Fatal == nil || second.Fatal == nil || loader.Deadline() != raft.Never || loader.View() != old {
			t.Errorf("the server keeps running after loading %+v", bad)
		}
	}
	for _, view := range []*state.View{nil, old} {
		if _, err := New(0, loader.cfg, loader.log.stored, view); err == nil {
			t.Error("New accepted a snapshot other than the log's")
		}
	}
}

// Replay reaches the server's state from a snapshot at any index, also across restores.
func TestReplayMatchesTheServer(t *testing.T) {
	g, l := soleLeader(t)
	views := []*state.View{nil}
	for _, value := range []string{"1", "2"} {
		g.put(l, "a", value)
		views = append(views, l.View())
		for _, cmd := range restoreCommands(savedState(t, l.View())) {
			g.mustApply(l, cmd)
		}
		g.put(l, "b"+value, value)
		views = append(views, l.View())
	}
	for _, v := range views {
		stored := l.log.stored
		if v != nil {
			stored.Snapshot.Index = raft.Index(v.Index)
		}
		if got, err := Replay(stored, v); err != nil || got.Index != l.View().Index || got.Hash() != l.View().Hash() {
			t.Errorf("from index %d: Replay() = %v, %v; want %v", stored.Snapshot.Index, keysAndNodes(got), err, keysAndNodes(l.View()))
		}
	}
}

func TestBacklogIsAppliedInBatches(t *testing.T) {
	g, l := soleLeader(t, func(c *Config) { c.Sizes.ApplyBatch = 2 })
	var batches, reconciles []bool
	l.SetStopwatches(Stopwatches{
		Apply:     func(running bool) { batches = append(batches, running) },
		Reconcile: func(running bool) { reconciles = append(reconciles, running) },
	})
	l.tasks.dirty["n1"] = true
	first := l.View().Index + 1
	for id := range RequestID(5) {
		l.Submit(g.now, id, state.KVCommand(kv.Command{Op: kv.OpSet, Key: "k"}))
	}
	g.drain()
	for id := range RequestID(5) {
		if got := g.responses[id]; len(got) != 1 || got[0].Result.Index != first+uint64(id) {
			t.Errorf("write %d has %+v, want index %d", id, got, first+uint64(id))
		}
	}
	if once := []bool{true, false}; !slices.Equal(batches, slices.Repeat(once, 3)) || !slices.Equal(reconciles, once) {
		t.Errorf("the stopwatches saw %v and %v, want three batches and one pass", batches, reconciles)
	}
}
