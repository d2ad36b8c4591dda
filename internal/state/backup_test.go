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
func backupCommands(id uint64, state []byte, chunkSize int) (cmds [][]byte) {
	for offset := 0; offset < len(state); offset += chunkSize {
		cmds = append(cmds, BackupChunkCommand(id, uint64(offset), state[offset:min(offset+chunkSize, len(state))]))
	}
	return append(cmds, CompleteBackupCommand(id, uint64(len(state)), sha256.Sum256(state)), RestoreBackupCommand(id))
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

// withoutPrefixes returns the lines that begin with none of the words.
func withoutPrefixes(lines []string, prefixes ...string) []string {
	return slices.DeleteFunc(lines, func(l string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(l, prefix) })
	})
}

func TestRestoreBackupRestoresCatalogAndAutopilot(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for i := range testdepth.Pick(20, 100, 300) {
		current, backup := randomView(t, r), randomView(t, r)
		if backup.Autopilot.ModifyIndex == 0 {
			current.Autopilot = Autopilot{} // what was never set leaves what is
		}
		v := runAll(t, current, backupCommands(7, saveState(t, backup), 100)...)
		checkSessions(t, v)
		skipped := []string{"k", "session", "timer", "query"} // keys and their locks are kv's to test
		if d := gocmp.Diff(withoutPrefixes(describeView(backup), skipped...), withoutPrefixes(describeView(v), skipped...)); d != "" {
			t.Fatalf("%d: %s", i, d)
		}
		queries, _ := v.Catalog.Queries(nil)
		for _, q := range queries {
			old, _ := backup.Catalog.Query(q.ID, nil)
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
func TestRestoreNeverDecreasesIndexes(t *testing.T) {
	old := NewMachine().View
	for i := range 500 {
		old = runAll(t, old, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: fmt.Append(nil, i)}))
	}
	original, _ := old.KV.Get("a", nil)
	fresh := runAll(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "b"}))
	v := runAll(t, fresh, backupCommands(7, saveState(t, old), 1000)...)
	e, _ := v.KV.Get("a", nil)
	if string(e.Value) != "499" || e.ModifyIndex <= original.ModifyIndex || e.ModifyIndex != v.ClientIndex() {
		t.Fatalf("%+v was %+v before; the state is at %d", e, original, v.ClientIndex())
	}
	next, res, _, err := v.Apply(KVCommand(kv.Command{Op: kv.OpCAS, Key: "a", CAS: original.ModifyIndex}))
	if err != nil || res.OK || res.Index != v.ClientIndex()+1 || next.Index != v.Index+1 {
		t.Errorf("a write on the ground of the old index: %+v, %v", res, err)
	}
	loaded, err := LoadView(strings.NewReader(string(saveState(t, next))))
	if err != nil || loaded.ClientIndex() != next.ClientIndex() {
		t.Errorf("a backup of it is at %d, %v; want %d", loaded.ClientIndex(), err, next.ClientIndex())
	}
	if v := runAll(t, next, backupCommands(8, saveState(t, next), 1000)...); v.ClientIndex() <= next.ClientIndex() || v.ClientIndex() != v.Index+v.IndexOffset {
		t.Errorf("a second restore: %d, ahead %d", v.ClientIndex(), v.IndexOffset)
	}
}

func TestRestorePreservesAgentNodes(t *testing.T) {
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
	backup := runAll(t, NewMachine().View, agent("left", "10.0.0.1", 1), agent("n1", "10.0.0.2", 1), external("db", "10.0.0.3"), external("N2", "10.0.0.4"))
	current := runAll(t, NewMachine().View, agent("n1", "10.0.0.5", 2), agent("n2", "10.0.0.6", 2), external("new", "10.0.0.7"))
	v := runAll(t, current, backupCommands(7, saveState(t, backup), 100)...)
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

func TestInvalidBackupChangesNothing(t *testing.T) {
	state := saveState(t, runAll(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("then")})))
	good := backupCommands(7, state, 20)
	last := len(good) - 1
	with := func(list [][]byte, more ...[]byte) [][]byte { return append(slices.Clone(list), more...) }
	for name, test := range map[string]struct {
		cmds    [][]byte
		wantErr string // the first refusal
	}{
		"without its beginning":  {good[1:], "begin again"},
		"a part is missing":      {with(good[:1], good[2:]...), "what follows 40 bytes has arrived, and 20 are there"},
		"without the last part":  {with(good[:last-2], good[last-1:]...), "are there"},
		"before it is whole":     {with(good[:last-1], good[last]), "more are to come"},
		"another has begun":      {with(good[:last], BackupChunkCommand(8, 0, []byte("x")), good[last]), "another restore has begun"},
		"it was aborted":         {with(good[:last], AbortBackupCommand(7), good[last]), "given up"},
		"more after its end":     {with(good[:last], BackupChunkCommand(7, uint64(len(state)), []byte("x"))), "begin again"},
		"another checksum":       {with(good[:last-1], CompleteBackupCommand(7, uint64(len(state)), sha256.Sum256(nil)), good[last]), "another checksum"},
		"it is no state":         {backupCommands(7, []byte("this is no state"), 20), "restore: "},
		"it ends in the middle":  {backupCommands(7, state[:len(state)-5], 20), "load"},
		"restored a second time": {with(nil, RestoreBackupCommand(7)), "begin again"},
	} {
		before := runAll(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("now")}))
		v, firstErr := before, ""
		for _, cmd := range test.cmds {
			next, res, _, err := v.Apply(cmd)
			if err != nil {
				t.Fatal(err)
			}
			firstErr = cmp.Or(firstErr, res.Err)
			v = next
		}
		if d := gocmp.Diff(describeView(before), describeView(v)); d != "" || !strings.Contains(firstErr, test.wantErr) {
			t.Errorf("%s: refused with %q, want %q; %s", name, firstErr, test.wantErr, d)
		}
	}
}
