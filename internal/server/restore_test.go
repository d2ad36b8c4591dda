package server

import (
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/internal/state"

	gocmp "github.com/google/go-cmp/cmp"
)

func TestLegacyRestoreIsAtomicOnEveryServer(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.put(l, "same", "1")
	g.put(l, "gone", "1")
	g.put(l, "changed", "1")
	g.advance(time.Second)
	saved := savedState(t, l.View())
	atBackup := keysAndNodes(l.View())
	g.mustApply(l, deleteKey("gone"))
	g.put(l, "changed", "2")
	g.put(l, "new", "2")
	same, sameIndex := l.View().KV.Get("same", nil)
	_, nodeIndex := l.View().Catalog.Node(l.cfg.Name, nil)
	var woken []string
	for _, key := range []string{"same", "gone", "changed", "new"} {
		l.View().KV.Get(key, radix.NewWaiter(func() { woken = append(woken, key) }))
	}
	cmds := legacyRestoreCommands(saved)
	beforeRestore := keysAndNodes(l.View())
	for _, cmd := range cmds[:len(cmds)-1] {
		g.mustApply(g.follower(), cmd)
	}
	if d := gocmp.Diff(beforeRestore, keysAndNodes(l.View())); d != "" || len(woken) > 0 {
		t.Fatalf("before the last entry: woke watchers of %v, want none; state diff: %s", woken, d)
	}
	res := g.mustApply(g.follower(), cmds[len(cmds)-1])
	g.advance(time.Second)
	for _, n := range g.nodes {
		if d := gocmp.Diff(atBackup, keysAndNodes(n.View())); d != "" {
			t.Errorf("%s: %s", n.cfg.Name, d)
		}
	}
	slices.Sort(woken)
	if d := gocmp.Diff([]string{"changed", "gone", "new"}, woken); d != "" {
		t.Errorf("woken: %s", d)
	}
	if e, index := l.View().KV.Get("same", nil); index != sameIndex || e.ModifyIndex != same.ModifyIndex {
		t.Errorf("index of an unchanged key = %d, want %d", index, sameIndex)
	}
	if _, index := l.View().Catalog.Node(l.cfg.Name, nil); index != nodeIndex {
		t.Errorf("index of an unchanged node = %d, want %d", index, nodeIndex)
	}
	for _, key := range []string{"gone", "changed", "new"} {
		if _, index := l.View().KV.Get(key, nil); index != res.Index {
			t.Errorf("%s has index %d, want the restore's index %d", key, index, res.Index)
		}
	}
}

func TestIdleLegacyRestoreIsAborted(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.mustApply(l, state.BeginRestoreCommand(7, 100))
	g.advance(uploadTimeout / 2)
	g.mustApply(l, state.RestoreChunkCommand(7, 0, []byte("x")))
	g.advance(uploadTimeout / 2)
	if l.View().Upload == nil {
		t.Fatal("restore was aborted while chunks were still arriving")
	}
	g.advance(uploadTimeout)
	for _, n := range g.nodes {
		if n.View().Upload != nil {
			t.Errorf("%s still has the idle upload", n.cfg.Name)
		}
	}
}

func TestMembersAreReconciledAfterRestore(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	saved := savedState(t, state.NewMachine().View) // a backup with an empty catalog
	for _, cmd := range legacyRestoreCommands(saved) {
		g.mustApply(l, cmd)
	}
	g.advance(100 * time.Millisecond)
	for _, n := range g.nodes {
		if got := nodeStatus(l, n.cfg.Name); got != catalog.Passing {
			t.Errorf("%s is %s, want passing", n.cfg.Name, got)
		}
	}
}

func TestRestoreIsAtomicOnEveryServer(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.put(l, "same", "1")
	g.put(l, "gone", "1")
	g.advance(time.Second)
	saved := savedState(t, l.View())
	g.put(l, "new", "2")
	var woken []string
	for _, key := range []string{"same", "new"} {
		l.View().KV.Get(key, radix.NewWaiter(func() { woken = append(woken, key) }))
	}
	cmds := restoreCommands(saved)
	for _, cmd := range cmds[:len(cmds)-1] {
		g.mustApply(g.follower(), cmd)
	}
	if e, _ := l.View().KV.Get("new", nil); e == nil || len(woken) > 0 {
		t.Fatalf("before the last entry: woke watchers of %v and new = %+v, want no change", woken, e)
	}
	res := g.mustApply(g.follower(), cmds[len(cmds)-1])
	g.advance(time.Second)
	for _, n := range g.nodes {
		if e, index := n.View().KV.Get("new", nil); e != nil || index != res.Index {
			t.Errorf("%s has %+v at %d, want none at %d", n.cfg.Name, e, index, res.Index)
		}
		if n.View().Hash() != l.View().Hash() {
			t.Errorf("state of %s differs from that of %s", n.cfg.Name, l.cfg.Name)
		}
	}
	if len(woken) != 2 {
		t.Errorf("woke watchers of %v, want both keys", woken)
	}
}

func TestRestoreReleasesBackupAndOldKeys(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	cmds := restoreCommands(savedState(t, l.View()))
	older := weak.Make(l.View().KV)
	g.put(l, "a", "1")
	for _, cmd := range cmds[:len(cmds)-1] {
		g.mustApply(l, cmd)
	}
	g.advance(time.Second)
	replaced, backup := weak.Make(l.View().KV), weak.Make(l.View().Backup)
	g.mustApply(l, cmds[len(cmds)-1])
	g.advance(10 * time.Second)
	runtime.GC()
	if older.Value() != nil || replaced.Value() != nil || backup.Value() != nil {
		t.Errorf("still in memory: older keys %t, replaced keys %t, backup %t",
			older.Value() != nil, replaced.Value() != nil, backup.Value() != nil)
	}
	runtime.KeepAlive(l)
}

// A restore fails until the leader has loaded the uploaded backup into memory, and other
// writes continue meanwhile. A follower that loads more slowly stops applying entries
// until it has loaded the backup too.
func TestWritesContinueWhileBackupLoads(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.put(l, "a", "then")
	saved := savedState(t, l.View())
	for _, n := range g.nodes {
		n.manualLoads = true
	}
	cmds := restoreCommands(saved)
	for _, cmd := range cmds[:len(cmds)-1] {
		g.mustApply(l, cmd)
	}
	tryRestore := func() bool { return g.wait(g.send(g.follower(), cmds[len(cmds)-1])).Result.OK }
	g.put(l, "a", "now")
	g.advance(time.Second)
	if e, _ := l.View().KV.Get("a", nil); string(e.Value) != "now" || tryRestore() {
		t.Fatalf("restore took effect before the leader loaded the backup: a = %+v", e)
	}
	g.finishLoad(l)
	if !tryRestore() {
		t.Fatal("restore failed after the leader loaded the backup")
	}
	g.put(l, "b", "after")
	if e, _ := l.View().KV.Get("a", nil); string(e.Value) != "then" {
		t.Fatalf("after the restore: a = %+v, want the value from the backup", e)
	}
	f := g.follower()
	g.advance(time.Second)
	if e, _ := f.View().KV.Get("a", nil); string(e.Value) != "now" {
		t.Fatalf("follower that is still loading has a = %+v, want the value from before the restore", e)
	}
	g.finishLoad(f)
	g.advance(time.Second)
	if f.View().Hash() != l.View().Hash() {
		t.Error("follower's state differs from the leader's after loading the backup")
	}
}

func TestIdleRestoreIsAborted(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.mustApply(l, state.BackupChunkCommand(7, 0, []byte("x")))
	g.advance(uploadTimeout / 2)
	g.mustApply(l, state.BackupChunkCommand(7, 1, []byte("x")))
	g.advance(uploadTimeout / 2)
	if l.View().Backup == nil {
		t.Fatal("restore was aborted while chunks were still arriving")
	}
	g.advance(uploadTimeout)
	for _, n := range g.nodes {
		if n.View().Backup != nil {
			t.Errorf("%s still has the idle backup", n.cfg.Name)
		}
	}
}
