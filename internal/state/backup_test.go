package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/kv"
)

// backupCommands are the commands of a whole restore, in parts of some bytes.
func backupCommands(id uint64, state []byte, part int) (cmds [][]byte) {
	for at := 0; at < len(state); at += part {
		cmds = append(cmds, BackupPartCommand(id, uint64(at), state[at:min(at+part, len(state))]))
	}
	return append(cmds, WholeBackupCommand(id, uint64(len(state)), sha256.Sum256(state)), RestoreBackupCommand(id))
}

// runAll applies commands to a View, none of which may be refused.
func runAll(t *testing.T, v *View, cmds ...[]byte) *View {
	t.Helper()
	for _, cmd := range cmds {
		next, res, notify, err := v.Apply(cmd)
		if err != nil || !res.OK {
			t.Fatalf("%+v, %v", res, err)
		}
		notify()
		v = next
	}
	return v
}

// without returns the lines that begin with none of the words.
func without(lines []string, words ...string) []string {
	return slices.DeleteFunc(lines, func(l string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(l, w) })
	})
}

func TestARestoredBackupHasAllButWhoLived(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for i := range testdepth.Pick(20, 100, 300) {
		now, then := randomView(t, r), randomView(t, r)
		if then.Autopilot.ModifyIndex == 0 {
			now.Autopilot = Autopilot{} // what was never set leaves what is
		}
		v := runAll(t, now, backupCommands(7, saved(t, then), 100)...)
		checkSessions(t, v)
		lived := []string{"k", "session", "timer", "query"} // keys and their locks are kv's to test
		if d := gocmp.Diff(without(content(then), lived...), without(content(v), lived...)); d != "" {
			t.Fatalf("%d: %s", i, d)
		}
		queries, _ := v.Catalog.Queries(nil)
		for _, q := range queries {
			old, _ := then.Catalog.Query(q.ID, nil)
			if old == nil || old.Name != q.Name || q.Session != old.Session {
				t.Fatalf("%d: query %+v was %+v", i, q, old)
			}
		}
		if v.Backup != nil {
			t.Fatal("the backup is still there")
		}
	}
}

// Whoever knows an index of the old cluster must not take a newer value for the one
// that it has read, nor an older fence for a newer one.
func TestNoIndexMovesBackwardsByARestore(t *testing.T) {
	old := NewMachine().View
	for i := range 500 {
		old = runAll(t, old, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: fmt.Append(nil, i)}))
	}
	read, _ := old.KV.Get("a", nil)
	fresh := runAll(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "b"}))
	v := runAll(t, fresh, backupCommands(7, saved(t, old), 1000)...)
	e, _ := v.KV.Get("a", nil)
	if string(e.Value) != "499" || e.ModifyIndex <= read.ModifyIndex || e.ModifyIndex != v.Shown() {
		t.Fatalf("%+v was %+v before; the state is at %d", e, read, v.Shown())
	}
	next, res, _, err := v.Apply(KVCommand(kv.Command{Op: kv.OpCAS, Key: "a", CAS: read.ModifyIndex}))
	if err != nil || res.OK || res.Index != v.Shown()+1 || next.Index != v.Index+1 {
		t.Errorf("a write on the ground of the old index: %+v, %v", res, err)
	}
	again, err := LoadView(strings.NewReader(string(saved(t, next))))
	if err != nil || again.Shown() != next.Shown() {
		t.Errorf("a backup of it is at %d, %v; want %d", again.Shown(), err, next.Shown())
	}
	if v := runAll(t, next, backupCommands(8, saved(t, next), 1000)...); v.Shown() <= next.Shown() || v.Shown() != v.Index+v.Ahead {
		t.Errorf("a second restore: %d, ahead %d", v.Shown(), v.Ahead)
	}
}

func TestARestoreLeavesTheNodesOfAgents(t *testing.T) {
	agent := func(name, address string, port int) []byte {
		return RegisterCommand(catalog.Registration{
			Node:    catalog.Node{Node: name, Address: address},
			Service: &catalog.Service{ID: "web", Service: "web", Port: port},
			Checks:  []catalog.Check{{Node: name, CheckID: catalog.SerfHealth, Status: catalog.Passing}},
		})
	}
	external := func(name, address string) []byte {
		return RegisterCommand(catalog.Registration{Node: catalog.Node{Node: name, Address: address}})
	}
	then := runAll(t, NewMachine().View, agent("left", "10.0.0.1", 1), agent("n1", "10.0.0.2", 1), external("db", "10.0.0.3"), external("N2", "10.0.0.4"))
	now := runAll(t, NewMachine().View, agent("n1", "10.0.0.5", 2), agent("n2", "10.0.0.6", 2), external("new", "10.0.0.7"))
	v := runAll(t, now, backupCommands(7, saved(t, then), 100)...)
	want := slices.Sorted(slices.Values([]string{"db 10.0.0.3", "n1 10.0.0.5", "n2 10.0.0.6"}))
	var got []string
	nodes, _ := v.Catalog.Nodes(nil)
	for _, n := range nodes {
		got = append(got, n.Node+" "+n.Address)
	}
	if d := gocmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if _, services, _ := v.Catalog.NodeServices("n1", nil); len(services) != 1 || services[0].Port != 2 {
		t.Errorf("n1 has %+v", services)
	}
}

func TestABackupThatIsNotWholeChangesNothing(t *testing.T) {
	state := saved(t, runAll(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("then")})))
	good := backupCommands(7, state, 20)
	last := len(good) - 1
	with := func(list [][]byte, more ...[]byte) [][]byte { return append(slices.Clone(list), more...) }
	for name, test := range map[string]struct {
		cmds [][]byte
		says string // the first refusal
	}{
		"without its beginning":  {good[1:], "begin again"},
		"a part is missing":      {with(good[:1], good[2:]...), "what follows 40 bytes has arrived, and 20 are there"},
		"without the last part":  {with(good[:last-2], good[last-1:]...), "are there"},
		"before it is whole":     {with(good[:last-1], good[last]), "more are to come"},
		"another has begun":      {with(good[:last], BackupPartCommand(8, 0, []byte("x")), good[last]), "another restore has begun"},
		"it was aborted":         {with(good[:last], AbortBackupCommand(7), good[last]), "given up"},
		"more after its end":     {with(good[:last], BackupPartCommand(7, uint64(len(state)), []byte("x"))), "begin again"},
		"another checksum":       {with(good[:last-1], WholeBackupCommand(7, uint64(len(state)), sha256.Sum256(nil)), good[last]), "another checksum"},
		"it is no state":         {backupCommands(7, []byte("this is no state"), 20), "restore: "},
		"it ends in the middle":  {backupCommands(7, state[:len(state)-5], 20), "load"},
		"restored a second time": {with(nil, RestoreBackupCommand(7)), "begin again"},
	} {
		before := runAll(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("now")}))
		v, refusal := before, ""
		for _, cmd := range test.cmds {
			next, res, _, err := v.Apply(cmd)
			if err != nil {
				t.Fatal(err)
			}
			refusal = cmp.Or(refusal, res.Err)
			v = next
		}
		if d := gocmp.Diff(content(before), content(v)); d != "" || !strings.Contains(refusal, test.says) {
			t.Errorf("%s: refused with %q, want %q; %s", name, refusal, test.says, d)
		}
	}
}
