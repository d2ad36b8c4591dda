package state

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/history"
	"praetor/internal/security"
	"praetor/kv"
)

const testPolicyID = "11111111-1111-1111-1111-111111111111"

func policyCommand(op acl.Op, rules string) []byte {
	cmd, _ := ACLCommand(acl.Put(op, &acl.Policy{ID: testPolicyID, Name: "p", Rules: rules}))
	return cmd
}

func TestEveryKindOfCommandIsClassified(t *testing.T) {
	query := func(t catalog.QueryTemplate) []byte {
		return CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: &catalog.Query{Template: t}})
	}
	create := func(node string) []byte {
		return KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{Node: node}})
	}
	for i, test := range []struct {
		cmd        []byte
		name       string
		level      Level
		needsStamp bool // if every key is tracked
	}{
		{putCommand("a", "1"), "kvs", FirstLevel, true},
		{KVCommand(kv.Command{Op: kv.OpSessionDestroy, Session: "s"}), "kvs", FirstLevel, true},
		{KVCommand(kv.Command{Op: kv.OpReap}), "kvs", FirstLevel, false},
		{KVCommand(kv.Command{Op: kv.OpDelayOver, Key: "a"}), "kvs", FirstLevel, false},
		{create("n1"), "kvs", FirstLevel, false},
		{create(""), "kvs", NodelessLevel, false},
		{RegisterCommand(nodeReg("n1")), "catalog", FirstLevel, true},
		{DeregisterCommand(catalog.Deregistration{Node: "n1"}), "catalog", FirstLevel, true},
		{query(catalog.QueryTemplate{Type: catalog.NamePrefixMatch, RemoveEmptyTags: true}), "catalog", FirstLevel, false},
		{query(catalog.QueryTemplate{RemoveEmptyTags: true}), "catalog", FirstLevel + 1, false},
		{TxnCommand([]Operation{keyOp(VerbGet, "a", "", 0), rowOp(VerbGet, nodeReg("n1"), 0)}), "txn", FirstLevel, false},
		{TxnCommand([]Operation{keyOp(VerbGet, "a", "", 0), rowOp(VerbDelete, nodeReg("n1"), 0)}), "txn", FirstLevel, true},
		{policyCommand(acl.OpCreate, ""), "acl", ACLLevel, false},
		{SetAutopilotCommand(DefaultAutopilot), "operator", FirstLevel, false},
		{AbortRestoreCommand(1), "operator", FirstLevel, false},
		{CommitRestoreCommand(1, [32]byte{}), "operator", FirstLevel, true},
		{AbortBackupCommand(1), "operator", BackupLevel, false},
		{RestoreBackupCommand(1), "operator", BackupLevel, true},
		{MergeBackupCommand(1, RestoreTarget{}), "operator", MergeLevel, true},
		{TrackCommand("a"), "operator", HistoryLevel, true},
		{SecurityCommand(security.Record{}), "operator", SecurityLevel, false},
	} {
		stamped, plain := Stamp(test.cmd, time.Unix(1, 0), ""), putCommand("a", "1")
		_, _, errBelow := SplitCommand(test.cmd, test.level-1)
		kind, payload, err := SplitCommand(test.cmd, test.level)
		wantEqual(t, fmt.Sprint("command ", i), []any{
			CommandName(stamped), RequiredLevel([][]byte{plain, test.cmd, plain}), commandLevel(stamped),
			IsNewerVersionError(errBelow), err, NewMachine().View.NeedsStamp(test.cmd, true),
			CheckCommand(kind, payload) == nil, CheckCommand(kind, payload[:1]) == nil,
		}, []any{test.name, test.level, max(test.level, HistoryLevel), true, nil, test.needsStamp, kind != kindSecurity, false})
	}
}

func TestStampTruncatesAccessorAndCannotBeNested(t *testing.T) {
	cmd, at := putCommand("a", "1"), time.UnixMilli(1_800_000_000_001).UTC()
	stamped := Stamp(cmd, at, strings.Repeat("a", history.MaxAccessor+1))
	inner, gotTime, accessor := Unstamp(stamped)
	wantEqual(t, "Unstamp", []any{inner, gotTime, len(accessor)}, []any{cmd, at, history.MaxAccessor})
	if _, _, err := SplitCommand(Stamp(stamped, at, ""), NewestLevel); err == nil || len(stamped) > len(cmd)+MaxStampSize {
		t.Errorf("an envelope in an envelope is valid, or an envelope takes %d bytes", len(stamped)-len(cmd))
	}
}

// Each optional part of the state outlives later batches, changes the hash, and is in a
// snapshot that only a cluster of its level may restore. A backup leaves out what describes
// the cluster.
func TestOptionalPartsOfStateSurviveSnapshot(t *testing.T) {
	mode := security.Record{Mode: 1, Voters: []security.Voter{{ID: "a"}, {ID: "b"}}}
	v := NewMachine().View
	for _, cmd := range [][]byte{policyCommand(acl.OpCreate, ""), TrackCommand("a/"), SecurityCommand(mode)} {
		without := mustApply(t, v, deleteAll, deleteAll)
		v = mustApply(t, v, cmd, deleteAll)
		loaded, level := reloadView(t, v), commandLevel(cmd)
		var saved bytes.Buffer
		SaveView(&saved, v)
		check := func(l Level) bool { return CheckStateFor(bytes.NewReader(saved.Bytes()), l) == nil }
		wantEqual(t, fmt.Sprint("the state at level ", level),
			[]any{loaded.Level, loaded.Hash(), v.Hash() == without.Hash(), check(level), check(level - 1)},
			[]any{level, v.Hash(), false, true, false})
		for size := saved.Len() - 1; size > 0; size -= 1 + (saved.Len()-size)/16 {
			if _, err := LoadView(bytes.NewReader(saved.Bytes()[:size])); err == nil {
				t.Fatalf("level %d: loaded %d of %d bytes", level, size, saved.Len())
			}
		}
		for failAt := 0; ; failAt++ {
			w := &failingWriter{failAt}
			if err := SaveView(w, v); (err != nil) != (w.writesLeft < 0) {
				t.Fatalf("level %d: write %d failed, and SaveView returned %v", level, failAt, err)
			} else if err == nil {
				break
			}
		}
	}
	backup, err := LoadView(bytes.NewReader(saveState(t, v)))
	if err != nil || backup.Security != nil || backup.Level != 0 || !backup.ACL.WasModified() || !backup.History.tracksAny() {
		t.Errorf("the backup holds %+v, %v; want the policies and the history, without the level and security mode", backup, err)
	}
	if v.WithoutHistory().History.Recording() || !v.History.Recording() {
		t.Error("WithoutHistory kept the history, or changed the original")
	}
	restored, _ := restoreWithMerge(t, NewMachine().View, v)
	kept := mustApply(t, v, backupCommands(7, saveState(t, NewMachine().View), 100)...)
	wantEqual(t, "the restored policies and modes", []any{restored.ACL.WasModified(), restored.Security, reloadView(t, kept).Security},
		[]any{true, (*security.Record)(nil), &mode})
}

// A failingWriter fails only once, after a number of writes.
type failingWriter struct{ writesLeft int }

func (w *failingWriter) Write(b []byte) (int, error) {
	if w.writesLeft--; w.writesLeft == -1 {
		return 0, io.ErrShortWrite
	}
	return len(b), nil
}

func TestSessionWithoutNodeOutlivesNodes(t *testing.T) {
	sess := &kv.Session{ID: "s", TTL: time.Minute, Behavior: kv.BehaviorRelease}
	v := mustApply(t, NewMachine().View, KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: sess}),
		RegisterCommand(nodeReg("n1")), DeregisterCommand(catalog.Deregistration{Node: "n1"}))
	if got, _ := reloadView(t, v).KV.Session("s", nil); got == nil || got.Node != kv.NoNode {
		t.Errorf("got the session %+v, want one on %q", got, kv.NoNode)
	}
}

func TestAutopilotConfigIsValidatedAndCompared(t *testing.T) {
	const longest = maxAutopilotDuration
	for c, valid := range map[AutopilotConfig]bool{
		{false, 1, 1, 0, 0}: true, {true, longest, 1, longest, 3}: true, {false, 0, 1, 0, 0}: false, {false, 1, 0, 0, 0}: false,
		{false, 1, 1, -1, 0}: false, {false, longest + 1, 1, 0, 0}: false, {false, 1, 1, longest + 1, 0}: false,
	} {
		v, res, _, _ := NewMachine().View.Apply(SetAutopilotCommand(c))
		if res.OK != valid || v.AutopilotConfig() != map[bool]AutopilotConfig{true: c, false: DefaultAutopilot}[valid] {
			t.Errorf("%+v: got %+v and the configuration %+v", c, res, v.AutopilotConfig())
		}
	}
	l := newTestLog(t)
	var applied []bool
	for _, index := range []uint64{1, 0, 0, 3, 2, 2} {
		applied = append(applied, l.apply(CASAutopilotCommand(DefaultAutopilot, index))[0].OK)
	}
	wantEqual(t, "applied", applied, []bool{false, true, false, false, true, false})
	wantEqual(t, "Autopilot", l.View.Autopilot, Autopilot{DefaultAutopilot, 2, 5})
}

// A fakeReplica records the barriers that it is asked for, and fails those of one mode.
type fakeReplica struct {
	age      time.Duration
	failing  ReadMode
	resumed  bool
	barriers []ReadMode
}

func (r *fakeReplica) Contact() (bool, time.Duration) { return true, r.age }
func (r *fakeReplica) Resumed() bool                  { return r.resumed }

func (r *fakeReplica) Barrier(_ context.Context, mode ReadMode) error {
	if r.barriers = append(r.barriers, mode); mode == r.failing {
		return ErrNoLeader
	}
	return nil
}

func TestOnlyTooStaleReadIsUpgraded(t *testing.T) {
	const none = Stale + 1
	for _, test := range []struct {
		failing  ReadMode
		maxStale time.Duration
		barriers []ReadMode // the first is requested, and the last is served
	}{
		{none, 0, []ReadMode{Stale}}, {none, 10, []ReadMode{Stale}}, {none, 9, []ReadMode{Stale, Default}},
		{none, 9, []ReadMode{Consistent}}, {none, 9, []ReadMode{Default}},
		{Stale, 9, []ReadMode{Stale}}, {Default, 9, []ReadMode{Stale, Default}},
	} {
		r, want := &fakeReplica{age: 10, failing: test.failing}, test.barriers[len(test.barriers)-1]
		mode, err := AdmitRead(t.Context(), r, test.barriers[0], test.maxStale)
		wantEqual(t, fmt.Sprint(test), []any{mode, err != nil, r.barriers}, []any{want, want == test.failing, test.barriers})
	}
	if ConfirmAbsence(&fakeReplica{}) != nil || !errors.Is(ConfirmAbsence(&fakeReplica{resumed: true}), ErrNoLeader) {
		t.Error("want only a replica that has not caught up to reject an absence")
	}
}

func TestErrorTextIsTruncatedToValidUTF8(t *testing.T) {
	for text, want := range map[string]int{
		strings.Repeat("x", MaxErrText): MaxErrText, strings.Repeat("x", MaxErrText+1): MaxErrText,
		"x" + strings.Repeat("é", MaxErrText): MaxErrText - 1,
	} {
		if got := TruncateErrText(text); len(got) != want || !utf8.ValidString(got) {
			t.Errorf("truncated %d bytes to %d, want %d of valid UTF-8", len(text), len(got), want)
		}
	}
}
