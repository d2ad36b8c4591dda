package state

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

// saveState returns the output of SaveState for v.
func saveState(t *testing.T, v *View) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := SaveState(&b, v); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// restoreCommands returns the commands for a complete restore of state, in chunks of
// chunkSize bytes.
func restoreCommands(id uint64, state []byte, chunkSize int) (cmds [][]byte) {
	cmds = append(cmds, BeginRestoreCommand(id, uint64(len(state))))
	for offset := 0; offset < len(state); offset += chunkSize {
		cmds = append(cmds, RestoreChunkCommand(id, uint64(offset), state[offset:min(offset+chunkSize, len(state))]))
	}
	return append(cmds, CommitRestoreCommand(id, sha256.Sum256(state)))
}

// describeView renders the contents of a View, one record per line, without the
// indexes.
func describeView(v *View) (lines []string) {
	keys, _ := v.KV.List("", nil)
	for _, e := range keys {
		lines = append(lines, fmt.Sprintf("%s=%s %d, lock %d of %s", e.Key, e.Value, e.Flags, e.LockIndex, e.Session))
	}
	sessions, _ := v.KV.Sessions(nil)
	for _, sess := range sessions {
		lines = append(lines, fmt.Sprintf("session %s on %s, checks %v, TTL %v, delay %v",
			sess.ID, sess.Node, sess.Checks(), sess.TTL, sess.LockDelay))
	}
	for _, k := range v.KV.Timers() {
		lines = append(lines, fmt.Sprintf("timer %s%s %v", k.Session, k.Key, k.After))
	}
	nodes, _ := v.Catalog.Nodes(nil)
	for _, n := range nodes {
		lines = append(lines, fmt.Sprintf("node %s %s %s %v", n.Node, n.ID, n.Address, n.Meta))
		_, services, _ := v.Catalog.NodeServices(n.Node, nil)
		for _, s := range services {
			lines = append(lines, fmt.Sprintf("%s: service %s %s %d %v", n.Node, s.ID, s.Service, s.Port, s.Tags))
		}
		checks, _ := v.Catalog.NodeChecks(n.Node, nil)
		for _, k := range checks {
			lines = append(lines, fmt.Sprintf("%s: check %s of %s is %s: %s", n.Node, k.CheckID, k.ServiceID, k.Status, k.Output))
		}
	}
	queries, _ := v.Catalog.Queries(nil)
	for _, q := range queries {
		lines = append(lines, fmt.Sprintf("query %s %q for %s, template %q, session %q",
			q.ID, q.Name, q.Service.Service, q.Template.Type, q.Session))
	}
	return append(lines, fmt.Sprintf("autopilot %+v", v.AutopilotConfig()))
}

// randomQueryCommand returns a command that creates, updates or deletes a prepared
// query. Names move between queries, and some of the commands are rejected.
func randomQueryCommand(r *rand.Rand) catalog.Command {
	q := &catalog.Query{ID: fmt.Sprint("Q", r.IntN(3)), Name: []string{"", "a", "ab"}[r.IntN(3)]}
	q.Service.Service = fmt.Sprint("web", r.IntN(2))
	if r.IntN(2) == 0 {
		q.Session = fmt.Sprint("s", r.IntN(4)) // rejected unless the session exists
	}
	if r.IntN(4) == 0 {
		q.Template.Type = catalog.NamePrefixMatch
	}
	op := []catalog.Op{catalog.OpCreateQuery, catalog.OpCreateQuery, catalog.OpUpdateQuery, catalog.OpDeleteQuery}[r.IntN(4)]
	return catalog.Command{Op: op, Query: q, QueryID: q.ID}
}

// randomView returns a state built from random commands.
func randomView(t *testing.T, r *rand.Rand) *View {
	t.Helper()
	v := NewMachine().View
	for range 60 {
		node := catalog.Node{Node: fmt.Sprint("n", r.IntN(4)), Address: fmt.Sprint("10.0.0.", r.IntN(3)+1)}
		if r.IntN(2) == 0 { // so that names and IDs move between nodes
			node.ID = fmt.Sprintf("00000000-0000-0000-0000-00000000000%d", r.IntN(4))
		}
		service := catalog.Service{ID: fmt.Sprint("s", r.IntN(3)), Service: fmt.Sprint("web", r.IntN(2)), Port: r.IntN(3)}
		check := catalog.Check{Node: node.Node, CheckID: fmt.Sprint("c", r.IntN(3)), Status: catalog.Passing, Output: fmt.Sprint(r.IntN(2))}
		if r.IntN(3) == 0 {
			check.Status = catalog.Critical
		}
		var cmd []byte
		switch r.IntN(10) {
		case 8, 9:
			cmd = CatalogCommand(randomQueryCommand(r))
		case 0, 1:
			cmd = KVCommand(kv.Command{
				Op: kv.OpSet, Key: fmt.Sprint("k", r.IntN(9)), Value: []byte{byte('a' + r.IntN(3))}, Flags: r.Uint64N(2),
			})
		case 2:
			cmd = KVCommand(deleteKeyCommand(fmt.Sprint("k", r.IntN(9))))
		case 3:
			cmd = RegisterCommand(catalog.Registration{Node: node, Service: &service})
		case 4:
			cmd = RegisterCommand(catalog.Registration{Node: node, Checks: []catalog.Check{check}})
		case 5:
			cmd = DeregisterCommand(catalog.Deregistration{Node: node.Node})
		default:
			cmd = KVCommand(randomLockCommand(r))
		}
		next, _, notify, err := v.Apply(cmd)
		if err != nil {
			t.Fatal(err)
		}
		notify()
		v = next
		checkSessions(t, v)
	}
	if r.IntN(2) == 0 {
		c := DefaultAutopilot
		c.MinQuorum = r.Uint64N(3)
		v, _, _, _ = v.Apply(SetAutopilotCommand(c))
	}
	return v
}

func TestRestoreReproducesSavedState(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for i := range testdepth.Pick(20, 100, 500) {
		current, backup := randomView(t, r), randomView(t, r)
		if backup.Autopilot.ModifyIndex == 0 {
			current.Autopilot = Autopilot{} // a backup without a configuration keeps the current one
		}
		v := current
		for _, cmd := range restoreCommands(7, saveState(t, backup), 100) {
			next, res, notify, err := v.Apply(cmd)
			if err != nil || !res.OK {
				t.Fatalf("round %d: Apply() = %+v, %v, want OK", i, res, err)
			}
			notify()
			v = next
		}
		if d := gocmp.Diff(describeView(backup), describeView(v)); d != "" {
			t.Fatalf("%d: %s", i, d)
		}
		if v.Upload != nil {
			t.Fatal("View.Upload is not nil after the restore")
		}
	}
}

func TestInvalidRestoreChangesNothing(t *testing.T) {
	backup := NewMachine().View
	backup, _, _, _ = backup.Apply(KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("then")}))
	state := saveState(t, backup)
	good := restoreCommands(7, state, 20)
	last := len(good) - 1
	corrupted := bytes.Clone(state)
	corrupted[len(corrupted)-1] ^= 1
	garbage := []byte("this is no state")
	concat := func(list [][]byte, more ...[]byte) [][]byte { return append(slices.Clone(list), more...) }
	for name, test := range map[string]struct {
		cmds    [][]byte
		wantErr string // substring of the first rejection
	}{
		"begin missing":           {good[1:], "aborted or superseded"},
		"middle chunk missing":    {concat(good[:2], good[3:]...), "a chunk of 20 bytes at offset 40, but have 20 of"},
		"last chunk missing":      {concat(good[:last-1], good[last]), "bytes received"},
		"superseded":              {concat(good[:last], BeginRestoreCommand(8, 5), good[last]), "superseded by another"},
		"chunk of another upload": {[][]byte{BeginRestoreCommand(8, 50), RestoreChunkCommand(7, 0, []byte("x"))}, "superseded by another"},
		"aborted":                 {concat(good[:last], AbortRestoreCommand(7), good[last]), "was aborted"},
		"wrong checksum":          {concat(good[:last], CommitRestoreCommand(7, sha256.Sum256(corrupted))), "checksum mismatch"},
		"not a saved state":       {restoreCommands(7, garbage, 20), "load snapshot"},
		"too large":               {[][]byte{BeginRestoreCommand(7, MaxRestoreSize+1)}, "limit is"},
		"more than announced":     {[][]byte{BeginRestoreCommand(7, 5), RestoreChunkCommand(7, 0, []byte("123456"))}, "have 0 of 5 bytes"},
		"empty chunk":             {[][]byte{BeginRestoreCommand(7, 5), RestoreChunkCommand(7, 0, nil)}, "a chunk of 0 bytes"},
	} {
		v := NewMachine().View
		v, _, _, _ = v.Apply(KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("now")}))
		before, firstErr := describeView(v), ""
		for _, cmd := range test.cmds {
			next, res, _, err := v.Apply(cmd)
			if err != nil {
				t.Fatal(err)
			}
			firstErr = cmp.Or(firstErr, res.Err)
			v = next
		}
		if d := gocmp.Diff(before, describeView(v)); d != "" || !strings.Contains(firstErr, test.wantErr) {
			t.Errorf("%s: rejected with %q, want %q; state diff: %s", name, firstErr, test.wantErr, d)
		}
	}
}

func TestUploadSurvivesSnapshot(t *testing.T) {
	backup := NewMachine().View
	backup, _, _, _ = backup.Apply(KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("then")}))
	cmds := restoreCommands(7, saveState(t, backup), 20)
	v := NewMachine().View
	for _, cmd := range cmds {
		var b bytes.Buffer // snapshot and restart before every command
		if err := SaveView(&b, v); err != nil {
			t.Fatal(err)
		}
		loaded, err := LoadView(&b)
		if err != nil {
			t.Fatal(err)
		}
		if plain, err := LoadView(bytes.NewReader(saveState(t, loaded))); err != nil || plain.Upload != nil {
			t.Fatalf("SaveState output includes the upload or fails to load: %v", err)
		}
		next, res, _, err := loaded.Apply(cmd)
		if err != nil || !res.OK {
			t.Fatalf("Apply() = %+v, %v, want OK", res, err)
		}
		v = next
	}
	if e, _ := v.KV.Get("a", nil); e == nil || string(e.Value) != "then" {
		t.Errorf("Get(a) = %+v, want the restored value", e)
	}
}

func TestDecodeRestoreDistinguishesNewerFromInvalid(t *testing.T) {
	for _, test := range []struct {
		name    string
		kind    CommandKind
		payload []byte
		want    error
	}{
		{"an unknown operation", kindBackup, []byte{99, 7, 0, 0}, wire.ErrNewer},
		{"an unknown operation with other fields", kindBackup, []byte{99}, wire.ErrNewer},
		{"an operation of the other kind", kindRestore, []byte{byte(backupMerge), 7, 0, 0}, wire.ErrNewer},
		{"upload ID 0", kindRestore, []byte{byte(restoreAbort), 0, 0, 0}, wire.ErrValue},
		{"no operation", kindRestore, nil, wire.ErrShort},
	} {
		if _, err := decodeRestore(test.kind, test.payload); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, err, test.want)
		}
	}
}

func FuzzDecodeRestore(f *testing.F) {
	f.Add(RestoreChunkCommand(7, 5, []byte("x"))[CommandHeaderSize:])
	f.Add(CommitRestoreCommand(7, sha256.Sum256(nil))[CommandHeaderSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeRestore(kindRestore, b)
		if err != nil {
			return
		}
		decoded, err := decodeRestore(kindRestore, encodeRestore(kindRestore, c)[CommandHeaderSize:])
		if err != nil || !gocmp.Equal(c, decoded, gocmp.AllowUnexported(restoreCommand{})) {
			t.Fatalf("round trip of %+v = %+v, %v", c, decoded, err)
		}
		m := NewMachine()
		if _, notify, err := m.Apply([]Entry{{Index: 1, Term: 1, Command: encodeRestore(kindRestore, c)}}); err != nil {
			t.Fatal(err)
		} else {
			notify()
		}
	})
}

// randomLockCommand returns a random session or lock command.
func randomLockCommand(r *rand.Rand) kv.Command {
	id, key := fmt.Sprint("s", r.IntN(4)), fmt.Sprint("k", r.IntN(9))
	switch r.IntN(6) {
	case 0, 1:
		sess := &kv.Session{ID: id, Node: fmt.Sprint("n", r.IntN(4)), Behavior: kv.BehaviorRelease, TTL: 10 * time.Second}
		if r.IntN(2) == 0 {
			sess.Behavior, sess.LockDelay, sess.NodeChecks = kv.BehaviorDelete, time.Second, []string{fmt.Sprint("c", r.IntN(3))}
		}
		return kv.Command{Op: kv.OpSessionCreate, Create: sess}
	case 2, 3, 4:
		return kv.Command{Op: kv.OpAcquire, Key: key, Session: id}
	}
	return kv.Command{Op: kv.OpSessionDestroy, Session: id}
}

// checkSessions fails the test if a session has outlived its node or checks, or a query
// has outlived its session.
func checkSessions(t *testing.T, v *View) {
	t.Helper()
	queries, _ := v.Catalog.Queries(nil)
	for _, q := range queries {
		if sess, _ := v.KV.Session(q.Session, nil); sess == nil && q.Session != "" {
			t.Fatalf("%d: query %s exists, but its session %s does not", v.Index, q.ID, q.Session)
		}
	}
	sessions, _ := v.KV.Sessions(nil)
	for _, sess := range sessions {
		if n, _ := v.Catalog.Node(sess.Node, nil); n == nil {
			t.Fatalf("%d: session %s exists, but its node %s does not", v.Index, sess.ID, sess.Node)
		}
		checks, _ := v.Catalog.NodeChecks(sess.Node, nil)
		for _, id := range sess.Checks() {
			if !slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.CheckID == id && c.Status != catalog.Critical }) {
				t.Fatalf("%d: session %s exists on %s, but its check %s is missing or critical", v.Index, sess.ID, sess.Node, id)
			}
		}
	}
}
