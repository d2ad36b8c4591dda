package state

import (
	"bytes"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/kv"
)

func deleteKeyCommand(key string) kv.Command { return kv.Command{Op: kv.OpDelete, Key: key} }

func FuzzApply(f *testing.F) {
	f.Add(KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("b")}))
	f.Add(RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "n", Address: "10.0.0.1"}}))
	f.Add(DeregisterCommand(catalog.Deregistration{Node: "n"}))
	f.Add(SetAutopilotCommand(DefaultAutopilot))
	f.Add(BeginRestoreCommand(7, 100))
	f.Add(NewCommandHeader(KindAdmin, 0))
	f.Add(TxnCommand(sampleOperations))
	f.Fuzz(func(t *testing.T, cmd []byte) {
		m := NewMachine()
		entry := Entry{Index: 1, Term: 1, Command: cmd}
		results, notify, err := m.Apply([]Entry{entry})
		if err != nil {
			if !IsNewerVersionError(err) || m.View.Index != 0 {
				t.Fatalf("Apply() = %v with the view at index %d, want a newer-version error at index 0", err, m.View.Index)
			}
			return
		}
		notify()
		if len(results) != 1 || m.View.Index != 1 || results[0].OK && results[0].Err != "" {
			t.Fatalf("Apply() = %+v, want one consistent result", results)
		}
	})
}

// commandsFromNewerRelease are commands that a newer server might apply. If an older
// server merely rejected them, the replicas would diverge.
var commandsFromNewerRelease = [][]byte{
	{byte(NewestLevel) + 1, byte(kindKV), 0}, // unknown level
	{1, 99, 0},                               // unknown kind
	{1, byte(kindKV), 1, 99},                 // unknown KV operation
	{1, byte(kindKV), 2, 0},                  // unknown KV command version
	{1, byte(KindCatalog), 1, 99},            // likewise for the catalog and transactions
	{1, byte(KindCatalog), 9, 0},
	{1, byte(KindTxn), 1, 1, 99, 0, 0},
	{1, byte(KindTxn), 1, 9, 1, 0, 0},
}

func TestCommandFromNewerReleaseStopsServer(t *testing.T) {
	for _, cmd := range commandsFromNewerRelease {
		m := NewMachine()
		if _, _, err := m.Apply([]Entry{{Index: 1, Term: 1, Command: cmd}}); !IsNewerVersionError(err) || m.View.Index != 0 {
			t.Errorf("% x: got %v at %d, want to stop before it", cmd, err, m.View.Index)
		}
	}
}

// versionAt returns a pointer to the version byte that follows magic in a saved state.
func versionAt(t *testing.T, state []byte, magic string) *byte {
	i := bytes.Index(state, []byte(magic))
	if i < 0 {
		t.Fatalf("no %q in the saved state", magic)
	}
	return &state[i+len(magic)]
}

// Newer servers that understand the saved state restore it, so an older server must
// stop rather than continue with its old state.
func TestRestoringNewerStateStopsServer(t *testing.T) {
	for _, magic := range []string{viewMagic, "kv", "catalog"} {
		state := saveState(t, NewMachine().View)
		*versionAt(t, state, magic) = 99
		m := NewMachine()
		var err error
		for i, cmd := range restoreCommands(7, state, MaxRestoreChunk) {
			_, _, err = m.Apply([]Entry{{Index: uint64(i + 1), Term: 1, Command: cmd}})
		}
		if !IsNewerVersionError(err) || m.View.Index != 2 {
			t.Errorf("version 99 of %q: got %v at %d, want to stop before entry 3", magic, err, m.View.Index)
		}
	}
}

// CheckState examines only the version of the View's header. A state that passes the
// check would still stop any server that does not support its KV and catalog versions.
// So viewVersion must increase whenever the KV or catalog snapshot version does.
func TestViewVersionCoversStoreVersions(t *testing.T) {
	state := saveState(t, NewMachine().View)
	got := [3]byte{*versionAt(t, state, viewMagic), *versionAt(t, state, "kv"), *versionAt(t, state, "catalog")}
	if want := [3]byte{2, 2, 4}; got != want {
		t.Errorf("view, KV and catalog versions = %v, want %v; when a store's version changes, increase the view version too", got, want)
	}
}

func TestEntriesOutOfOrderPanic(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("entry 2 was applied before entry 1")
		}
	}()
	m := NewMachine()
	m.Apply([]Entry{{Index: 2, Term: 1}})
}

func TestViewSnapshotRoundTrips(t *testing.T) {
	m := NewMachine()
	m.Apply([]Entry{
		{Index: 1, Term: 1, Command: KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("b")})},
		{Index: 2, Term: 1, Command: RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "n", Address: "10.0.0.1"}})},
	})
	var buf bytes.Buffer
	if err := SaveView(&buf, m.View); err != nil {
		t.Fatal(err)
	}
	saved := buf.Bytes()
	got, err := LoadView(bytes.NewReader(saved))
	if err != nil {
		t.Fatal(err)
	}
	if got.Index != 2 || got.KV.Hash() != m.View.KV.Hash() || got.Catalog.Hash() != m.View.Catalog.Hash() {
		t.Errorf("LoadView() = %+v, want the saved view", got)
	}
	for n := range saved {
		if _, err := LoadView(bytes.NewReader(saved[:n])); err == nil {
			t.Errorf("LoadView accepted a snapshot truncated to %d of %d bytes", n, len(saved))
		}
	}
	if _, err := LoadView(bytes.NewReader(append(bytes.Clone(saved), 0))); err == nil {
		t.Error("LoadView accepted a trailing byte")
	}
	if err := CheckState(bytes.NewReader(saved)); err != nil {
		t.Error(err)
	}
	for _, foreign := range []string{"\x81\xa9LastIndex\x0c", "\x00\x00\x00\x02no"} {
		if err := CheckState(strings.NewReader(foreign)); err != errUnknownFormat {
			t.Errorf("CheckState(%q) = %v, want errUnknownFormat", foreign, err)
		}
	}
}

func FuzzLoadView(f *testing.F) {
	var buf bytes.Buffer
	SaveView(&buf, NewMachine().View)
	f.Add(buf.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := LoadView(bytes.NewReader(b))
		if err == nil {
			SaveView(&bytes.Buffer{}, v)
		}
	})
}
