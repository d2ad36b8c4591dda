package state

import (
	"bytes"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/kv"
)

func TestAutopilotAcrossSnapshotVersions(t *testing.T) {
	v := &View{Index: 7, Term: 2, KV: kv.New(), Catalog: catalog.New(), Autopilot: Autopilot{DefaultAutopilot, 3, 5}}
	v.Autopilot.Config.MinQuorum = 3
	var buf bytes.Buffer
	if err := SaveView(&buf, v); err != nil {
		t.Fatal(err)
	}
	got, err := LoadView(&buf)
	if err != nil || got.Autopilot != v.Autopilot || got.Term != 2 {
		t.Errorf("LoadView() = %+v, %v, want the saved autopilot and term", got, err)
	}
	buf.Reset()
	buf.WriteString("\x00\x00\x00\x09praetor\x01\x07") // version 1
	_, _ = v.KV.Save(&buf), v.Catalog.Save(&buf)
	got, err = LoadView(&buf)
	if err != nil || got.Index != 7 || got.Autopilot != (Autopilot{}) || got.AutopilotConfig() != DefaultAutopilot {
		t.Errorf("LoadView(version 1) = %+v, %v, want the default autopilot", got, err)
	}
	if _, err := LoadView(strings.NewReader("\x00\x00\x00\x09praetor\x07\x07")); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("LoadView(version 7) = %v, want an error that suggests upgrading", err)
	}
}

func FuzzDecodeAutopilot(f *testing.F) {
	f.Add(CASAutopilotCommand(DefaultAutopilot, 7)[CommandHeaderSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeAutopilot(b)
		if err != nil {
			return
		}
		if decoded, err := decodeAutopilot(appendAutopilot(nil, c)); err != nil || decoded != c {
			t.Fatalf("round trip of %+v = %+v, %v", c, decoded, err)
		}
	})
}

func TestNewVerbRaisesTransactionLevel(t *testing.T) {
	introducedAt[VerbCAS] = 2 // as if it were new
	defer delete(introducedAt, VerbCAS)
	set := Operation{Verb: VerbSet, Entry: &kv.Entry{Key: "a"}}
	cas := Operation{Verb: VerbCAS, Entry: &kv.Entry{Key: "a"}}
	for _, c := range []struct {
		ops  []Operation
		want Level
	}{{[]Operation{set}, 1}, {[]Operation{set, cas, set}, 2}} {
		if got := commandLevel(TxnCommand(c.ops)); got != c.want {
			t.Errorf("%d operations: level %d, want %d", len(c.ops), got, c.want)
		}
	}
}

func TestRaisedLevelIsSavedInNewerSnapshotVersion(t *testing.T) {
	for _, level := range []Level{0, 2} {
		cmd := KVCommand(kv.Command{Op: kv.OpSet, Key: "a"})
		raiseLevel(cmd, level)
		v, _, _, err := NewMachine().View.Apply(cmd)
		if err != nil {
			t.Fatal(err)
		}
		var buf bytes.Buffer
		if err := SaveView(&buf, v); err != nil {
			t.Fatal(err)
		}
		// The version follows the frame's 4-byte length and the magic string.
		version := buf.Bytes()[4+len(viewMagic)]
		if isOldVersion := version <= viewVersion; isOldVersion != (level == 0) {
			t.Errorf("level %d: saved as unexpected version %d", level, version)
		}
		if got, err := LoadView(&buf); err != nil || got.Level != level {
			t.Errorf("level %d: LoadView() = %+v, %v, want the same level", level, got, err)
		}
		buf.Reset()
		if err := SaveState(&buf, v); err != nil || buf.Bytes()[4+len(viewMagic)] != viewVersion {
			t.Errorf("level %d: SaveState did not write the version that every release can load: %v", level, err)
		}
	}
}
