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

func TestRestoreIsOneWriteOnEveryServer(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.put(l, "same", "1")
	g.put(l, "gone", "1")
	g.put(l, "changed", "1")
	g.step(time.Second)
	state := savedState(t, l.View())
	before := keysAndNodes(l.View())
	g.do(l, deleteKey("gone"))
	g.put(l, "changed", "2")
	g.put(l, "new", "2")
	same, sameIndex := l.View().KV.Get("same", nil)
	_, nodeIndex := l.View().Catalog.Node(l.cfg.Name, nil)
	var woken []string
	for _, key := range []string{"same", "gone", "changed", "new"} {
		l.View().KV.Get(key, radix.NewWaiter(func() { woken = append(woken, key) }))
	}
	cmds := uploadOf(state)
	old := keysAndNodes(l.View())
	for _, cmd := range cmds[:len(cmds)-1] {
		g.do(g.follower(), cmd)
	}
	if d := gocmp.Diff(old, keysAndNodes(l.View())); d != "" || len(woken) > 0 {
		t.Fatalf("before the last entry: woken %v, %s", woken, d)
	}
	res := g.do(g.follower(), cmds[len(cmds)-1])
	g.step(time.Second)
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

func TestUploadThatNobodyGoesOnWithIsGivenUp(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.do(l, state.BeginRestoreCommand(7, 100))
	g.step(uploadTimeout / 2)
	g.do(l, state.RestorePartCommand(7, 0, []byte("x")))
	g.step(uploadTimeout / 2)
	if l.View().Upload == nil {
		t.Fatal("it was given up while parts arrived")
	}
	g.step(uploadTimeout)
	for _, n := range g.nodes {
		if n.View().Upload != nil {
			t.Errorf("%s still has it", n.cfg.Name)
		}
	}
}

func TestMembersAreSeenAsTheyAreAfterARestore(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	state := savedState(t, state.NewMachine().View) // nobody was there
	for _, cmd := range uploadOf(state) {
		g.do(l, cmd)
	}
	g.step(100 * time.Millisecond)
	for _, n := range g.nodes {
		if got := health(l, n.cfg.Name); got != catalog.Passing {
			t.Errorf("%s is %s", n.cfg.Name, got)
		}
	}
}

func TestARestoreIsOneWriteOnEveryServer(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.put(l, "same", "1")
	g.put(l, "gone", "1")
	g.step(time.Second)
	state := savedState(t, l.View())
	g.put(l, "new", "2")
	var woken []string
	for _, key := range []string{"same", "new"} {
		l.View().KV.Get(key, radix.NewWaiter(func() { woken = append(woken, key) }))
	}
	cmds := backupOf(state)
	for _, cmd := range cmds[:len(cmds)-1] {
		g.do(g.follower(), cmd)
	}
	if e, _ := l.View().KV.Get("new", nil); e == nil || len(woken) > 0 {
		t.Fatalf("before the last entry: woken %v, new is %+v", woken, e)
	}
	res := g.do(g.follower(), cmds[len(cmds)-1])
	g.step(time.Second)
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
func TestWritesGoOnWhileABackupIsRead(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.put(l, "a", "then")
	state := savedState(t, l.View())
	for _, n := range g.nodes {
		n.slow = true
	}
	cmds := backupOf(state)
	for _, cmd := range cmds[:len(cmds)-1] {
		g.do(l, cmd)
	}
	restored := func() bool { return g.wait(g.send(g.follower(), cmds[len(cmds)-1])).Result.OK }
	g.put(l, "a", "now")
	g.step(time.Second)
	if e, _ := l.View().KV.Get("a", nil); string(e.Value) != "now" || restored() {
		t.Fatalf("it is restored before the leader has read it: %+v", e)
	}
	g.load(l)
	if !restored() {
		t.Fatal("the leader has read it, and it is not restored")
	}
	g.put(l, "b", "after")
	if e, _ := l.View().KV.Get("a", nil); string(e.Value) != "then" {
		t.Fatalf("after the restore: %+v", e)
	}
	f := g.follower()
	g.step(time.Second)
	if e, _ := f.View().KV.Get("a", nil); string(e.Value) != "now" {
		t.Fatalf("a follower that still reads has %+v", e)
	}
	g.load(f)
	g.step(time.Second)
	if f.View().Hash() != l.View().Hash() {
		t.Error("when it has read the backup it is not as the leader is")
	}
}

func TestABackupThatNobodyGoesOnWithIsGivenUp(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.do(l, state.BackupPartCommand(7, 0, []byte("x")))
	g.step(uploadTimeout / 2)
	g.do(l, state.BackupPartCommand(7, 1, []byte("x")))
	g.step(uploadTimeout / 2)
	if l.View().Backup == nil {
		t.Fatal("it was given up while parts arrived")
	}
	g.step(uploadTimeout)
	for _, n := range g.nodes {
		if n.View().Backup != nil {
			t.Errorf("%s still has it", n.cfg.Name)
		}
	}
}
