package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/kv"
)

func putCommand(key, value string) []byte {
	return KVCommand(kv.Command{Op: kv.OpSet, Key: key, Value: []byte(value)})
}

// applyAt applies commands that alice wrote at the given second.
func applyAt(t *testing.T, v *View, second int64, cmds ...[]byte) *View {
	t.Helper()
	for _, cmd := range cmds {
		next, res, notify, err := v.Apply(Stamp(cmd, time.Unix(second, 0), "alice"))
		if err != nil || !res.OK {
			t.Fatalf("index %d: got %+v, %v", v.Index+1, res, err)
		}
		v = next
		notify()
	}
	return v
}

// wantVersions compares the history of a prefix, with versions as "key=value@second".
func wantVersions(t *testing.T, v *View, prefix, want string) {
	t.Helper()
	var got []string
	h, _ := v.KeyHistory(prefix, true, HistoryQuery{}, nil)
	for _, e := range h.Versions {
		got = append(got, fmt.Sprintf("%s=%s@%d", e.Key, e.Value, max(0, e.Time.Unix())))
	}
	for _, tr := range h.Truncated {
		got = append(got, tr.Reason+":"+tr.Subject)
	}
	if got := strings.Join(got, " "); got != want {
		t.Errorf("history of %q = %s, want %s", prefix, got, want)
	}
}

func TestKeyHistory(t *testing.T) {
	v := applyAt(t, NewMachine().View, 10, putCommand("a/k", "old"), TrackCommand("a/"), putCommand("b", "untracked"))
	w := radix.NewWaiter(nil)
	defer w.Stop()
	v.KeyHistory("a/k", false, HistoryQuery{}, w)
	if v = applyAt(t, v, 15, putCommand("a/k", "old"), putCommand("a/k2", "x")); w.Fired() {
		t.Error("writes that did not change the key woke its reader")
	}
	v = applyAt(t, v, 20, putCommand("a/k", "bad"))
	v = applyAt(t, v, 19, putCommand("a/k", "worse")) // from a leader whose clock is behind
	if wantVersions(t, v, "", "a/k=worse@20 a/k=bad@20 a/k2=x@15 a/k=old@0"); !w.Fired() {
		t.Error("the change did not wake the reader")
	}
	if _, res, _, _ := v.Apply(RevertCommand(Revert{Key: "a/k", To: 1, CAS: 6})); res.OK || res.Err != "" {
		t.Errorf("revert with a stale CAS = %+v, want a failed condition", res)
	}
	v = applyAt(t, v, 30, PurgeCommand("a/k2", false), RevertCommand(Revert{Key: "a/k", To: 1, CAS: 7}))
	wantVersions(t, v, "", "a/k=old@30 a/k=worse@20 a/k=bad@20 a/k=old@0 purge:a/k2")
	wantVersions(t, applyAt(t, v, 40, TrackCommand("a/j"), UntrackCommand("a/")), "a/k", "purge:a/k2")
}

func TestLastTruncationStandsForTheRest(t *testing.T) {
	v := applyAt(t, NewMachine().View, 1, TrackCommand(""))
	for n := 1; n <= maxTruncations+2; n++ {
		key := fmt.Sprintf("k%03d", n)
		v = applyAt(t, v, 1, putCommand(key, "x"), PurgeCommand(key, false))
		h, _ := v.KeyHistory("", true, HistoryQuery{}, nil)
		if len(h.Truncated) != min(n, maxTruncations) {
			t.Fatalf("got %d truncations after %d purges", len(h.Truncated), n)
		}
		for i, got := range h.Truncated {
			want := fmt.Sprintf("k%03d", n-i)
			if i == maxTruncations-1 {
				want = ""
			}
			if got.Subject != want {
				t.Fatalf("after %d purges, truncation %d is of %q, want %q", n, i, got.Subject, want)
			}
		}
	}
}

func TestServiceHistoryIncludesNodeEventsWhileItRanThere(t *testing.T) {
	nodeCheck := func(status string) []byte {
		return RegisterCommand(catalog.Registration{Node: nodeReg("n1").Node, Checks: checkReg("n1", "disk", "", status).Checks})
	}
	v := applyAt(t, NewMachine().View, 1, RegisterCommand(nodeReg("n1")), nodeCheck(catalog.Passing),
		RegisterCommand(catalog.Registration{Node: nodeReg("n1").Node, Service: &catalog.Service{ID: "web", Service: "web"}}),
		nodeCheck(catalog.Critical), DeregisterCommand(catalog.Deregistration{Node: "n1", ServiceID: "web"}), nodeCheck(catalog.Warning))
	h, _ := v.ServiceHistory("WEB", HistoryQuery{}, nil)
	var got []string
	for _, e := range h.Events {
		got = append(got, e.Type+e.To+" by "+e.AccessorID)
	}
	if want := []string{
		"service-deregistered by alice", "checkcritical by alice", "service-registered by alice",
	}; !slices.Equal(got, want) {
		t.Errorf("events = %q, want %q", got, want)
	}
	h, _ = v.NodeHistory("n1", HistoryQuery{AllowHealth: func(_, service string) bool { return service == "" }}, nil)
	if e, ok := v.LastCheckEvent(v.Catalog.Check("n1", "disk")); len(h.Events) != 4 || !ok || e != h.Events[0] {
		t.Errorf("got the node events %+v and the last event %+v, want 4 that start with it", h.Events, e)
	}
}

// trackedFolder returns a state with n keys under the tracked prefix "a/".
func trackedFolder(n int) *View {
	v := NewMachine().View
	txn := v.KV.Txn()
	for i := range n {
		txn.Apply(1, kv.Command{Op: kv.OpSet, Key: fmt.Sprint("a/", i), Value: []byte("value")})
	}
	v.Index, v.KV = 1, txn.Commit()
	v, _, _, _ = v.Apply(TrackCommand("a/"))
	return v
}

var deleteAll = KVCommand(kv.Command{Op: kv.OpDeleteTree})

func TestLargeDeletionIsUndoneOrReported(t *testing.T) {
	undo := Revert{Key: "a/", Recurse: true, To: 2}
	if v := applyAt(t, trackedFolder(20_000), 1, deleteAll, RevertCommand(undo)); v.KV.Len() != 20_000 {
		t.Errorf("restored %d keys, want 20000", v.KV.Len())
	}
	full := trackedFolder(maxRecordedDeletions + 1)
	atLimit := stores{kv: full.KV.Txn(), historyState: full.History}
	atLimit.kv.Apply(3, kv.Command{Op: kv.OpDelete, Key: "a/0"})
	if _, overLimit := atLimit.listForDeletion([]string{"a/"}); overLimit != 0 {
		t.Errorf("the largest deletion that can be recorded exceeds the limit by %v", overLimit)
	}
	v := applyAt(t, full, 1, deleteAll)
	wantVersions(t, v, "a/1", "count:a/")
	if _, _, err := v.PlanRevert(undo); !errors.Is(err, ErrNotCovered) {
		t.Errorf("PlanRevert() = %v, want ErrNotCovered", err)
	}
}

func TestRestoreReplacesKeyHistory(t *testing.T) {
	backup := applyAt(t, NewMachine().View, 10, TrackCommand("a/"), putCommand("a/k", "1"),
		putCommand("a/k", "2"), RegisterCommand(nodeReg("old")))
	if _, version, _ := readViewHeader(bytes.NewReader(saveState(t, backup))); version != viewVersion {
		t.Errorf("the backup has version %d, which earlier releases cannot read", version)
	}
	restore := func(v *View) *View {
		cmds := backupCommands(7, saveState(t, backup), 100)
		cmds[len(cmds)-1] = MergeBackupCommand(7, RestoreTarget{})
		return applyAt(t, v, 30, cmds...)
	}
	live := applyAt(t, backup, 20, TrackCommand("b/"), putCommand("a/k", "3"), RegisterCommand(nodeReg("n1")),
		KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{ID: "s", Node: "n1", Behavior: kv.BehaviorRelease}}),
		KVCommand(kv.Command{Op: kv.OpAcquire, Key: "a/lock", Value: []byte("held"), Session: "s"}))
	_, before := live.KeyHistory("a/k", false, HistoryQuery{}, nil)
	v := restore(live)
	wantVersions(t, v, "", "a/lock=held@30 a/k=2@10 a/k=1@10 restore:")
	tracked, _ := v.TrackedPrefixes(nil)
	h, _ := v.NodeHistory("n1", HistoryQuery{}, nil)
	if _, after := v.KeyHistory("a/k", false, HistoryQuery{}, nil); after <= before || len(tracked) != 2 || len(h.Events) != 1 {
		t.Errorf("got index %d after %d, prefixes %v and events %v", after, before, tracked, h.Events)
	}
	if _, _, err := v.PlanRevert(Revert{Key: "a/k", To: 6}); !errors.Is(err, ErrNotCovered) {
		t.Errorf("revert to a discarded change: got %v, want ErrNotCovered", err)
	}
	applyAt(t, v, 40, RevertCommand(Revert{Key: "a/k", To: 2}))

	v = restore(applyAt(t, NewMachine().View, 20, RegisterCommand(nodeReg("new"))))
	if h, _ := v.NodeHistory("old", HistoryQuery{}, nil); len(h.Events) != 1 || h.Events[0].Time.Unix() != 10 {
		t.Errorf("a new cluster has the events %+v, want those of the backup", h.Events)
	}
}

// untrackedWrite returns a function that does the leader's work for a write to an
// untracked key, with or without history.
func untrackedWrite(recording bool) func() {
	m, cmds := NewMachine(), [][]byte{putCommand("b/key", "1"), putCommand("b/key", "2")}
	if recording {
		m.View, _, _, _ = m.View.Apply(TrackCommand("a/"))
	}
	return func() {
		cmd := cmds[m.View.Index%2]
		if m.View.NeedsStamp(cmd, false) {
			cmd = Stamp(cmd, time.Time{}, "")
		}
		_, notify, _ := m.Apply([]Entry{{Index: m.View.Index + 1, Command: cmd}})
		notify()
	}
}

func TestUntrackedWritesAllocateNothingForHistory(t *testing.T) {
	if with, without := testing.AllocsPerRun(100, untrackedWrite(true)), testing.AllocsPerRun(100, untrackedWrite(false)); with != without {
		t.Errorf("a write allocates %v times with history and %v times without", with, without)
	}
}

func BenchmarkUntrackedWrite(b *testing.B) {
	for _, recording := range []bool{false, true} {
		b.Run(fmt.Sprint("history=", recording), func(b *testing.B) {
			b.ReportAllocs()
			for write := untrackedWrite(recording); b.Loop(); {
				write()
			}
		})
	}
}

func BenchmarkTrackedFolder(b *testing.B) {
	full := trackedFolder(50_000)
	deleted, _, _, _ := full.Apply(deleteAll)
	b.Run("delete", func(b *testing.B) {
		for b.Loop() {
			full.Apply(deleteAll)
		}
	})
	b.Run("revert", func(b *testing.B) {
		for b.Loop() {
			deleted.Apply(RevertCommand(Revert{Key: "a/", Recurse: true, To: 2}))
		}
	})
}

func FuzzHistoryCommand(f *testing.F) {
	for _, cmd := range [][]byte{
		TrackCommand("b"), UntrackCommand("a/"), PurgeCommand("a/", true), RevertCommand(Revert{Key: "a/1", To: 2}),
		SweepCommand(DefaultHistoryLimits), deleteAll, TxnCommand([]Operation{keyOp(VerbSet, "a/1", "x", 0)}),
	} {
		f.Add(cmd)
		f.Add(Stamp(cmd, time.Unix(1, 0), "alice"))
	}
	v, _, _, _ := trackedFolder(2).Apply(putCommand("a/1", "new"))
	f.Fuzz(func(t *testing.T, cmd []byte) {
		kind, payload, err := SplitCommand(cmd, NewestLevel)
		if err != nil || CheckCommand(kind, payload) != nil {
			return
		}
		next, _, _, err := v.Apply(cmd)
		if inner, _, _ := Unstamp(cmd); err != nil || next.History != v.History && !v.NeedsStamp(inner, false) {
			t.Fatalf("the command changed the history without needing a stamp, or failed: %v", err)
		}
		var saved bytes.Buffer
		SaveView(&saved, next)
		if loaded, err := LoadView(&saved); err != nil || loaded.Hash() != next.Hash() {
			t.Fatalf("the state changed in a snapshot; error: %v", err)
		}
	})
}

func FuzzLoadHistory(f *testing.F) {
	v, _, _, _ := trackedFolder(2).Apply(deleteAll)
	v, _, _, _ = v.Apply(RegisterCommand(nodeReg("n1")))
	var seed bytes.Buffer
	v.History.save(&seed)
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := loadHistory(bytes.NewReader(b))
		if err != nil {
			return
		}
		loaded := *v
		loaded.History = h
		loaded.HealthHistory(HistoryQuery{}, nil)
		loaded.KeyHistory("", true, HistoryQuery{}, nil)
		loaded.Apply(RevertCommand(Revert{Key: "a/", Recurse: true, To: 2}))
	})
}
