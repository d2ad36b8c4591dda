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

// backupCommands returns the commands for a complete restore of state, in chunks of
// chunkSize bytes.
func backupCommands(id uint64, state []byte, chunkSize int) (cmds [][]byte) {
	for offset := 0; offset < len(state); offset += chunkSize {
		cmds = append(cmds, BackupChunkCommand(id, uint64(offset), state[offset:min(offset+chunkSize, len(state))]))
	}
	return append(cmds, CompleteBackupCommand(id, uint64(len(state)), sha256.Sum256(state)), RestoreBackupCommand(id))
}

// mustApply applies commands to a View and fails the test if any is rejected.
func mustApply(t *testing.T, v *View, cmds ...[]byte) *View {
	t.Helper()
	for _, cmd := range cmds {
		next, res, notify, err := v.Apply(cmd)
		if err != nil || !res.OK {
			t.Fatalf("Apply() = %+v, %v, want OK", res, err)
		}
		notify()
		v = next
	}
	return v
}

// withoutPrefixes returns the lines that begin with none of the prefixes.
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
			current.Autopilot = Autopilot{} // a backup without a configuration keeps the current one
		}
		v := mustApply(t, current, backupCommands(7, saveState(t, backup), 100)...)
		checkSessions(t, v)
		skipped := []string{"k", "session", "timer", "query"} // package kv tests keys and locks
		if d := gocmp.Diff(withoutPrefixes(describeView(backup), skipped...), withoutPrefixes(describeView(v), skipped...)); d != "" {
			t.Fatalf("%d: %s", i, d)
		}
		queries, _ := v.Catalog.Queries(nil)
		for _, q := range queries {
			old, _ := backup.Catalog.Query(q.ID, nil)
			if old == nil || old.Name != q.Name || q.Session != old.Session {
				t.Fatalf("round %d: restored query = %+v, want %+v", i, q, old)
			}
		}
		if v.Backup != nil {
			t.Fatal("View.Backup is not nil after the restore")
		}
	}
}

// A client that holds an index from the old cluster must not mistake a newer value for
// the one it read, or an older fencing token for a newer one.
func TestRestoreNeverDecreasesIndexes(t *testing.T) {
	old := NewMachine().View
	for i := range 500 {
		old = mustApply(t, old, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: fmt.Append(nil, i)}))
	}
	original, _ := old.KV.Get("a", nil)
	fresh := mustApply(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "b"}))
	v := mustApply(t, fresh, backupCommands(7, saveState(t, old), 1000)...)
	e, _ := v.KV.Get("a", nil)
	if string(e.Value) != "499" || e.ModifyIndex <= original.ModifyIndex || e.ModifyIndex != v.ClientIndex() {
		t.Fatalf("restored entry = %+v, original = %+v; want the same value at the higher index %d", e, original, v.ClientIndex())
	}
	next, res, _, err := v.Apply(KVCommand(kv.Command{Op: kv.OpCAS, Key: "a", CAS: original.ModifyIndex}))
	if err != nil || res.OK || res.Index != v.ClientIndex()+1 || next.Index != v.Index+1 {
		t.Errorf("check-and-set with the old index = %+v, %v, want a rejection at the next index", res, err)
	}
	loaded, err := LoadView(strings.NewReader(string(saveState(t, next))))
	if err != nil || loaded.ClientIndex() != next.ClientIndex() {
		t.Errorf("ClientIndex() of a reloaded backup = %d, %v; want %d", loaded.ClientIndex(), err, next.ClientIndex())
	}
	if v := mustApply(t, next, backupCommands(8, saveState(t, next), 1000)...); v.ClientIndex() <= next.ClientIndex() ||
		v.ClientIndex() != v.Index+v.IndexOffset {
		t.Errorf("after a second restore: ClientIndex() = %d, IndexOffset = %d; want a higher index", v.ClientIndex(), v.IndexOffset)
	}
}

func TestUploadMayAnnounceTheLargestSize(t *testing.T) {
	v := mustApply(t, NewMachine().View, BeginRestoreCommand(7, MaxRestoreSize), RestoreChunkCommand(7, 0, []byte("a")),
		RestoreChunkCommand(7, 1, []byte("b")))
	wantEqual(t, "the loaded upload", reloadView(t, v).Upload, v.Upload)
}

func TestRestoreFailsOnlyBeyondItsHeadroom(t *testing.T) {
	cmds := backupCommands(7, saveState(t, NewMachine().View), 1000)
	for over := range uint64(2) {
		late := *mustApply(t, NewMachine().View, cmds[:len(cmds)-1]...)
		late.Index += restoreHeadroom - 1 + over
		if v, res, _, _ := late.Apply(cmds[len(cmds)-1]); res.OK != (over == 0) || res.Index != late.Index+1 || v.Backup != nil {
			t.Errorf("%d entries beyond the headroom: got %+v, with the pending backup %v", over, res, v.Backup)
		}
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
	backup := mustApply(t, NewMachine().View, agent("left", "10.0.0.1", 1), agent("n1", "10.0.0.2", 1),
		external("db", "10.0.0.3"), external("N2", "10.0.0.4"))
	current := mustApply(t, NewMachine().View, agent("n1", "10.0.0.5", 2), agent("n2", "10.0.0.6", 2), external("new", "10.0.0.7"))
	v := mustApply(t, current, backupCommands(7, saveState(t, backup), 100)...)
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
		t.Errorf("services of n1 = %+v, want one on port 2", services)
	}
}

func TestInvalidBackupChangesNothing(t *testing.T) {
	state := saveState(t, mustApply(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("then")})))
	good := backupCommands(7, state, 20)
	// The last two commands are "complete" and "restore"; the others are chunks.
	last := len(good) - 1
	concat := func(list [][]byte, more ...[]byte) [][]byte { return append(slices.Clone(list), more...) }
	for name, test := range map[string]struct {
		cmds    [][]byte
		wantErr string // substring of the first rejection
	}{
		"first chunk missing":  {good[1:], "aborted or superseded"},
		"middle chunk missing": {concat(good[:1], good[2:]...), "received data for offset 40, but have 20 bytes"},
		"last chunk missing":   {concat(good[:last-2], good[last-1:]...), "but have"},
		"not marked complete":  {concat(good[:last-1], good[last]), "backup is incomplete"},
		"superseded":           {concat(good[:last], BackupChunkCommand(8, 0, []byte("x")), good[last]), "superseded by another"},
		"aborted":              {concat(good[:last], AbortBackupCommand(7), good[last]), "was aborted"},
		"chunk after the end":  {concat(good[:last], BackupChunkCommand(7, uint64(len(state)), []byte("x"))), "start the restore again"},
		"wrong checksum": {
			concat(good[:last-1], CompleteBackupCommand(7, uint64(len(state)), sha256.Sum256(nil)), good[last]), "checksum mismatch",
		},
		"not a saved state": {backupCommands(7, []byte("this is no state"), 20), "restore: "},
		"truncated state":   {backupCommands(7, state[:len(state)-5], 20), "load"},
		"no pending backup": {concat(nil, RestoreBackupCommand(7)), "aborted or superseded"},
	} {
		before := mustApply(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("now")}))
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
			t.Errorf("%s: rejected with %q, want %q; state diff: %s", name, firstErr, test.wantErr, d)
		}
	}
}
