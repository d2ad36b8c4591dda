package server

import (
	"slices"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/internal/state"

	gocmp "github.com/google/go-cmp/cmp"
)

func TestLegacyRestoreIsAtomicOnEveryServer(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.put(l, "same", "1")
	g.put(l, "gone", "1")
	g.put(l, "changed", "1")
	g.advance(time.Second)
	saved := savedState(t, l.View())
	before := keysAndNodes(l.View())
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
	old := keysAndNodes(l.View())
	for _, cmd := range cmds[:len(cmds)-1] {
		g.mustApply(g.follower(), cmd)
	}
	if d := gocmp.Diff(old, keysAndNodes(l.View())); d != "" || len(woken) > 0 {
		t.Fatalf("before the last entry: woken %v, %s", woken, d)
	}
	res := g.mustApply(g.follower(), cmds[len(cmds)-1])
	g.advance(time.Second)
	for _, n := range g.nodes {
		if d := gocmp.Diff(before, keysAndNodes(n.View())); d != "" {
			t.Errorf("%s: %s", n.cfg.Name, d)
		}
	}
	slices.Sort(woken)
	if d := gocmp.Diff([]string{"changed", "gone", "new"}, woken); d != "" {
		t.Errorf("woken: %s", d)
	}
	if e, index := l.View().KV.Get("same", nil); index != sameIndex || e.ModifyIndex != same.ModifyIndex {
		t.Errorf("what did not change has another index, %d and not %d", index, sameIndex)
	}
	if _, index := l.View().Catalog.Node(l.cfg.Name, nil); index != nodeIndex {
		t.Errorf("a node that did not change has another index, %d and not %d", index, nodeIndex)
	}
	for _, key := range []string{"gone", "changed", "new"} {
		if _, index := l.View().KV.Get(key, nil); index != res.Index {
			t.Errorf("%s has index %d, want that of the restore, %d", key, index, res.Index)
		}
	}
}

func TestIdleLegacyRestoreIsAborted(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.mustApply(l, state.BeginRestoreCommand(7, 100))
	g.advance(uploadTimeout / 2)
	g.mustApply(l, state.RestoreChunkCommand(7, 0, []byte("x")))
	g.advance(uploadTimeout / 2)
	if l.View().Upload == nil {
		t.Fatal("it was given up while parts arrived")
	}
	g.advance(uploadTimeout)
	for _, n := range g.nodes {
		if n.View().Upload != nil {
			t.Errorf("%s still has it", n.cfg.Name)
		}
	}
}

func TestMembersAreReconciledAfterRestore(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	state := savedState(t, state.NewMachine().View) // nobody was there
	for _, cmd := range legacyRestoreCommands(state) {
		g.mustApply(l, cmd)
	}
	g.advance(100 * time.Millisecond)
	for _, n := range g.nodes {
		if got := nodeStatus(l, n.cfg.Name); got != catalog.Passing {
			t.Errorf("%s is %s", n.cfg.Name, got)
		}
	}
}

func TestRestoreIsAtomicOnEveryServer(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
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
		t.Fatalf("before the last entry: woken %v, new is %+v", woken, e)
	}
	res := g.mustApply(g.follower(), cmds[len(cmds)-1])
	g.advance(time.Second)
	for _, n := range g.nodes {
		if e, index := n.View().KV.Get("new", nil); e != nil || index != res.Index {
			t.Errorf("%s has %+v at %d, want none at %d", n.cfg.Name, e, index, res.Index)
		}
		if n.View().Hash() != l.View().Hash() {
			t.Errorf("%s has another state than %s", n.cfg.Name, l.cfg.Name)
		}
	}
	if len(woken) != 2 {
		t.Errorf("woken are %v", woken)
	}
}

// A restore is written when the leader has read the backup, and others write
// meanwhile. Who is slower than the leader applies nothing more until it has, too.
func TestWritesContinueWhileBackupLoads(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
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
		t.Fatalf("it is restored before the leader has read it: %+v", e)
	}
	g.finishLoad(l)
	if !tryRestore() {
		t.Fatal("the leader has read it, and it is not restored")
	}
	g.put(l, "b", "after")
	if e, _ := l.View().KV.Get("a", nil); string(e.Value) != "then" {
		t.Fatalf("after the restore: %+v", e)
	}
	f := g.follower()
	g.advance(time.Second)
	if e, _ := f.View().KV.Get("a", nil); string(e.Value) != "now" {
		t.Fatalf("a follower that still reads has %+v", e)
	}
	g.finishLoad(f)
	g.advance(time.Second)
	if f.View().Hash() != l.View().Hash() {
		t.Error("when it has read the backup it is not as the leader is")
	}
}

func TestIdleRestoreIsAborted(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.mustApply(l, state.BackupChunkCommand(7, 0, []byte("x")))
	g.advance(uploadTimeout / 2)
	g.mustApply(l, state.BackupChunkCommand(7, 1, []byte("x")))
	g.advance(uploadTimeout / 2)
	if l.View().Backup == nil {
		t.Fatal("it was given up while parts arrived")
	}
	g.advance(uploadTimeout)
	for _, n := range g.nodes {
		if n.View().Backup != nil {
			t.Errorf("%s still has it", n.cfg.Name)
		}
	}
}
