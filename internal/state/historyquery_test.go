package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/history"
	"praetor/kv"
)

// where returns the first limit elements of list that satisfy keep, or all if limit is 0.
func where[T any](list []T, limit int, keep func(T) bool) (kept []T) {
	for _, x := range list {
		if keep(x) && (limit == 0 || len(kept) < limit) {
			kept = append(kept, x)
		}
	}
	return kept
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s = %+v, want %+v", what, got, want)
	}
}

// checkKeyQueries compares a random query of the key history with a scan of all of it.
func checkKeyQueries(t *testing.T, r *rand.Rand, v *View) {
	t.Helper()
	all, _ := v.KeyHistory("", true, HistoryQuery{}, nil)
	key, hidden, recurse := historyKeys[r.IntN(len(historyKeys))], historyKeys[r.IntN(len(historyKeys))], r.IntN(2) == 0
	if recurse {
		key = key[:r.IntN(len(key)+1)]
	}
	q := HistoryQuery{Limit: r.IntN(4), AllowKey: func(key string) bool { return key != hidden }}
	got, _ := v.KeyHistory(key, recurse, q, nil)
	selected := func(k string) bool { return k != hidden && (k == key || recurse && strings.HasPrefix(k, key)) }
	wantEqual(t, "versions of "+key, got.Versions, where(all.Versions, q.Limit, func(e KeyVersion) bool { return selected(e.Key) }))
	for _, lost := range all.Truncated {
		if selected(lost.Subject) && !slices.Contains(got.Truncated, lost) {
			t.Fatalf("the truncations of %q lack %+v", key, lost)
		}
	}
	if key != hidden && slices.ContainsFunc(got.Truncated, func(lost Truncation) bool { return lost.Subject == hidden }) {
		t.Fatalf("the truncations of %q name the hidden key %q", key, hidden)
	}
}

// checkHealthQueries compares random queries of the health history with a scan of all of
// it. views[i] is the View at index i+1.
func checkHealthQueries(t *testing.T, r *rand.Rand, views []*View, unlimited bool) {
	t.Helper()
	v := views[len(views)-1]
	all, _ := v.HealthHistory(HistoryQuery{}, nil)
	hidden := []string{"api", "web", "none"}[r.IntN(3)]
	q := HistoryQuery{Since: time.Unix(int64(len(views)-r.IntN(40)), 0), Limit: r.IntN(2) * (1 + r.IntN(8))}
	q.AllowHealth = func(_, service string) bool { return service != hidden }
	selected := func(e HealthEvent) bool { return !e.Time.Before(q.Since) && e.ServiceName != hidden }
	got, _ := v.HealthHistory(q, nil)
	wantEqual(t, "events", got.Events, where(all.Events, q.Limit, selected))
	for _, lost := range all.Truncated {
		ofNodes := strings.HasPrefix(lost.Subject, "node") || hidden == "none"
		old, found := lost.Time.Before(q.Since), slices.Contains(got.Truncated, lost)
		if found && (old || lost.Subject == "service "+hidden) || !found && !old && ofNodes {
			t.Fatalf("since %v without %s, the truncations %+v are wrong about %+v", q.Since, hidden, got.Truncated, lost)
		}
	}
	got, _ = v.NodeHistory("N1", q, nil)
	wantEqual(t, "events of n1", got.Events, where(all.Events, q.Limit, func(e HealthEvent) bool { return selected(e) && e.Node == "n1" }))
	ofNode, _ := v.NodeHistory("n1", HistoryQuery{}, nil)
	ofWeb, _ := v.ServiceHistory("web", HistoryQuery{}, nil)
	for _, lost := range all.Truncated {
		isGap := lost.Subject == "nodes" || strings.HasPrefix(lost.Subject, "service ")
		if slices.Contains(ofNode.Truncated, lost) != (isGap || strings.HasSuffix(lost.Subject, " n1")) ||
			isGap && slices.Contains(ofWeb.Truncated, lost) != (lost.Subject != "service api") {
			t.Fatalf("the truncations of n1 %+v or of web %+v are wrong about %+v", ofNode.Truncated, ofWeb.Truncated, lost)
		}
	}
	if !unlimited {
		return
	}
	// runsOn reports whether web has an instance on the node that was created by the event.
	runsOn := func(v *View, e HealthEvent) bool {
		instances, _ := v.Catalog.Instances("web", nil)
		return slices.ContainsFunc(instances, func(i catalog.Instance) bool {
			return i.Node.Node == e.Node && i.Service.CreateIndex <= e.Index
		})
	}
	wantEqual(t, "events of web", ofWeb.Events, where(all.Events, 0, func(e HealthEvent) bool {
		return e.ServiceName == "web" || e.ServiceID == "" && (runsOn(views[e.Index-2], e) || runsOn(views[e.Index-1], e) || runsOn(v, e))
	}))
	checks, _ := v.Catalog.ChecksInState(catalog.AnyState, nil)
	for _, c := range checks {
		last, _ := v.LastCheckEvent(c)
		want := where(all.Events, 1, func(e HealthEvent) bool { return e.Node == c.Node && e.CheckID == c.CheckID })
		wantEqual(t, "last event", []HealthEvent{last}, want)
		other := *c
		other.Status = catalog.Warning
		if e, ok := v.LastCheckEvent(&other); ok {
			t.Fatalf("%+v is said to have caused a warning", e)
		}
	}
}

// keysWithVersions returns the key of each version that is newer than index, in order.
func keysWithVersions(v *View, index uint64) (keys []string) {
	h, _ := v.KeyHistory("", true, HistoryQuery{}, nil)
	for _, e := range where(h.Versions, 0, func(e KeyVersion) bool { return e.Index > index }) {
		keys = append(keys, e.Key)
	}
	slices.Sort(keys)
	return keys
}

// For every combination of tracked prefixes, nested or not, a command affects the history
// of exactly the tracked keys.
func TestOverlappingPrefixesTrackEachKeyOnce(t *testing.T) {
	prefixes, keys := []string{"a/b", "c/", "", "a/", "c/1", "a/b/"}, slices.Sorted(slices.Values(historyKeys))
	for set := range 1 << len(prefixes) {
		v, since := NewMachine().View, map[string]int64{}
		for i, p := range prefixes {
			if set&(1<<i) != 0 {
				v, since[p] = applyAt(t, v, int64(1+i), TrackCommand(p)), int64(1+i)
			}
		}
		tracked := slices.Sorted(maps.Keys(since))
		covering := func(key string) []string {
			return where(tracked, 0, func(p string) bool { return strings.HasPrefix(key, p) })
		}
		for _, key := range keys {
			put := putCommand(key, "x")
			txn := TxnCommand([]Operation{keyOp(VerbGet, "a/1", "", 0), keyOp(VerbSet, "z", "", 0), keyOp(VerbDelete, key, "", 0)})
			isTracked := covering(key) != nil
			got := []bool{v.NeedsStamp(put, false), v.NeedsStamp(txn, false), v.NeedsStamp(put, true), v.NeedsStamp(txn, true)}
			wantEqual(t, fmt.Sprint("NeedsStamp of ", key, tracked), got, []bool{isTracked, isTracked, true, true})
			v = applyAt(t, v, 10, put)
		}
		for _, tree := range append(prefixes, "a", "a/b/1") {
			what, cmd := fmt.Sprintf("tree %q with %q tracked: ", tree, tracked), KVCommand(kv.Command{Op: kv.OpDeleteTree, Key: tree})
			want := where(keys, 0, func(key string) bool { return strings.HasPrefix(key, tree) && covering(key) != nil })
			wantEqual(t, what+"deletions", keysWithVersions(applyAt(t, v, 20, cmd), v.Index), want)
			overlapping := where(tracked, 0, func(p string) bool { return strings.HasPrefix(tree, p) || strings.HasPrefix(p, tree) })
			txn := TxnCommand([]Operation{keyOp(VerbDeleteTree, tree, "", 0)})
			wantEqual(t, what+"NeedsStamp", v.NeedsStamp(cmd, false), overlapping != nil)
			wantEqual(t, what+"NeedsStamp of a transaction", v.NeedsStamp(txn, false), overlapping != nil)
			for recurse, list := range map[bool][]string{false: covering(tree), true: overlapping} {
				h, _ := v.KeyHistory(tree, recurse, HistoryQuery{}, nil)
				if wantEqual(t, what+"Tracked", h.Tracked, list != nil); h.Tracked {
					first := slices.MinFunc(list, func(a, b string) int { return int(since[a] - since[b]) })
					stamp, _ := v.History.trackedSince(tree)
					wantEqual(t, what+"Since", h.Since.Unix(), since[first])
					wantEqual(t, what+"trackedSince is the same", recurse || stamp.Time.UTC().Equal(h.Since), true)
				}
			}
		}
		for _, p := range tracked {
			want := where(keys, 0, func(key string) bool {
				return slices.ContainsFunc(covering(key), func(o string) bool { return o != p })
			})
			wantEqual(t, fmt.Sprintf("keys with %q but %q", tracked, p), keysWithVersions(applyAt(t, v, 20, UntrackCommand(p)), 0), want)
		}
	}
}

func TestTrackedPrefixesAreLimited(t *testing.T) {
	v := NewMachine().View
	for i := range MaxTrackedPrefixes {
		v = applyAt(t, v, 1, TrackCommand(fmt.Sprint(i, "/")))
	}
	v = applyAt(t, reloadView(t, v), 2, TrackCommand("0/"))
	if list, _ := v.TrackedPrefixes(nil); list[0].Index != 1 {
		t.Errorf("tracking a prefix again changed it to %+v", list[0])
	}
	if _, res, _, _ := v.Apply(TrackCommand("more/")); res.OK {
		t.Error("tracked more prefixes than the limit")
	}
	cmds := backupCommands(7, saveState(t, applyAt(t, NewMachine().View, 1, TrackCommand("saved/"))), 1000)
	cmds[len(cmds)-1] = MergeBackupCommand(7, RestoreTarget{})
	if got := applyAt(t, v, 3, cmds...).History.prefixes; len(got) != MaxTrackedPrefixes || !slices.Contains(got, "saved/") {
		t.Errorf("a restore left %d prefixes, want the limit, with that of the backup", len(got))
	}
}

func TestDeletionIsRecordedOnlyIfItFits(t *testing.T) {
	fits := history.Size("a/1", 2, len("x"+"alice")) + history.Size("b/1", 2, len("y"+"alice"))
	for lowWater, want := range map[int]string{fits: "b/1=@2 a/1=@2 b/1=y@1 a/1=x@1", fits - 1: "bytes:a/ bytes:b/"} {
		limits := DefaultHistoryLimits
		for limits.Keys.TotalBytes = 1; limits.Keys.LowWater() < lowWater; {
			limits.Keys.TotalBytes++
		}
		v := applyAt(t, NewMachine().View, 1, SweepCommand(limits), TrackCommand("a/"), TrackCommand("b/"))
		wantVersions(t, applyAt(t, applyAt(t, v, 1, putCommand("a/1", "x"), putCommand("b/1", "y")), 2, deleteAll), "", want)
	}
}

func TestClockGoesBackOnlyWhenFarAhead(t *testing.T) {
	const lead = int64(maxClockLead / time.Second)
	v := applyAt(t, NewMachine().View, lead+10, TrackCommand(""), putCommand("a", "1"))
	wantVersions(t, applyAt(t, v, 10, putCommand("a", "2")), "", fmt.Sprintf("a=2@%d a=1@%[1]d", lead+10))
	wantVersions(t, applyAt(t, v, 9, putCommand("a", "2")), "", fmt.Sprintf("a=2@9 a=1@%d", lead+10))
	wantVersions(t, mustApply(t, reloadView(t, v), putCommand("a", "2")), "", fmt.Sprintf("a=2@%d a=1@%[1]d", lead+10))
}

func TestEitherHistoryMakesSweepDue(t *testing.T) {
	v := applyAt(t, NewMachine().View, 1, TrackCommand(""))
	for age, cmd := range map[time.Duration][]byte{
		DefaultHistoryLimits.Keys.Age: putCommand("a", "1"), DefaultHistoryLimits.Health.Age: RegisterCommand(nodeReg("n1")),
	} {
		v, late := applyAt(t, v, 1, cmd), time.Unix(2, 0).Add(age+age/32)
		swept := applyAt(t, v, late.Unix(), SweepCommand(DefaultHistoryLimits))
		got := []bool{v.History.Overdue(late.Add(-time.Second)), v.History.Overdue(late), swept.History.Overdue(late)}
		wantEqual(t, fmt.Sprint("Overdue before, after and once swept, for ", age), got, []bool{false, true, false})
	}
}

func TestRevertConditions(t *testing.T) {
	flagged := KVCommand(kv.Command{Op: kv.OpSet, Key: "a/1", Value: []byte("x"), Flags: 7})
	v := applyAt(t, NewMachine().View, 1, RegisterCommand(nodeReg("n1")), TrackCommand("a/"), flagged, putCommand("a/2", "x"),
		putCommand("a/2", "y"), putCommand("a/1", "x"), // at 5 and 6
		KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{ID: "s", Node: "n1", Behavior: kv.BehaviorRelease}}),
		KVCommand(kv.Command{Op: kv.OpAcquire, Key: "a/2", Value: []byte("y"), Session: "s"}))
	all := func(to, cas uint64) Revert { return Revert{Key: "a/", Recurse: true, To: to, CAS: cas} }
	for name, test := range map[string]struct {
		cmd  []byte
		want string
	}{
		"before tracking":       {RevertCommand(all(1, 0)), "error"},
		"at tracking":           {RevertCommand(all(2, 0)), ""},
		"to the present":        {RevertCommand(all(8, 0)), "a/1=x,0 a/2=y,0s "},
		"to the future":         {RevertCommand(all(9, 0)), "error"},
		"to zero":               {RevertCommand(Revert{Key: "a/1"}), "error"},
		"CAS of the last write": {RevertCommand(all(4, 6)), "a/1=x,7 a/2=x,0s "},
		"CAS before it":         {RevertCommand(all(4, 5)), "unmet"},
		"second key is locked":  {RevertUnlockedCommand(all(4, 0)), "unmet"},
		"locked key unchanged":  {RevertUnlockedCommand(all(5, 0)), "a/1=x,7 a/2=y,0s "},
	} {
		next, res, _, _ := v.Apply(test.cmd)
		got := ""
		for key, e := range next.KV.Scan(kv.Listing{}) {
			got += fmt.Sprintf("%s=%s,%d%s ", key, e.Value, e.Flags, e.Session)
		}
		if res.Err != "" {
			got = "error"
		} else if !res.OK {
			got = "unmet"
		}
		wantEqual(t, name, got, test.want)
	}
}

func TestMaintenanceEventHasItsReason(t *testing.T) {
	r := nodeReg("n1")
	r.Checks = []catalog.Check{
		{CheckID: "_long", Notes: strings.Repeat("x", catalog.MaxOutput+1)}, {CheckID: "_output", Notes: "notes", Output: "output"},
		{CheckID: "other", Notes: "notes"},
	}
	h, _ := applyAt(t, NewMachine().View, 1, RegisterCommand(r)).HealthHistory(HistoryQuery{}, nil)
	got := []string{h.Events[0].Output, h.Events[1].Output, h.Events[2].Output}
	wantEqual(t, "outputs", got, []string{"", "output", r.Checks[0].Notes[1:]})
}

// A reader who may not see a tracked prefix still learns that its own key lacks versions.
func TestHiddenGapIsReportedUnderKeyThatWasRead(t *testing.T) {
	v := applyAt(t, NewMachine().View, 1, TrackCommand("a/"), putCommand("a/k", "1"), PurgeCommand("a/", true))
	h, _ := v.KeyHistory("a/k", false, HistoryQuery{AllowKey: func(key string) bool { return key == "a/k" }}, nil)
	wantEqual(t, "truncations", h.Truncated, []Truncation{{"a/k", 3, time.Unix(1, 0).UTC(), "purge"}})
}

func TestRestoreAdoptsOnlyOlderHealthHistory(t *testing.T) {
	backup := applyAt(t, applyAt(t, NewMachine().View, 5, RegisterCommand(nodeReg("old"))), 10, RegisterCommand(nodeReg("last")))
	cmds := backupCommands(7, saveState(t, backup), 1000)
	cmds[len(cmds)-1] = MergeBackupCommand(7, RestoreTarget{})
	for started, want := range map[int64]string{10: "since 10, truncated 0", 11: "since 5, truncated 1"} {
		before := applyAt(t, NewMachine().View, started, RegisterCommand(nodeReg("n1")))
		check := watchReads(t, before)
		v := applyAt(t, before, 30, cmds...)
		check(v, v)
		h, _ := v.ServiceHistory("web", HistoryQuery{}, nil)
		wantEqual(t, "health history", fmt.Sprintf("since %d, truncated %d", h.Since.Unix(), len(h.Truncated)), want)
	}
}

// A restore adds a gap. If that exceeded the limit, no server could load the next snapshot.
func TestRestoreKeepsGapsWithinLimit(t *testing.T) {
	backup := applyAt(t, NewMachine().View, 1, TrackCommand(""))
	txn := backup.History.keys.Txn()
	for i := range 1024 {
		txn.MarkGap(history.Stamp{Index: 1}, fmt.Sprint(i), history.Mark{Index: 1, Reason: history.ByPurge})
	}
	backup.History.keys = txn.Commit()
	v, _ := restoreWithMerge(t, applyAt(t, NewMachine().View, 2, TrackCommand("")), backup)
	reloadView(t, v)
}

func TestRevertAcrossRestore(t *testing.T) {
	backup := applyAt(t, NewMachine().View, 1, TrackCommand("a/"), putCommand("a/k", "1"), putCommand("b", "1"), putCommand("a/k", "2"))
	cmds := backupCommands(7, saveState(t, backup), 1000)
	cmds[len(cmds)-1] = MergeBackupCommand(7, RestoreTarget{})
	v := applyAt(t, backup, 2, cmds...)
	restored := v.ClientIndex()
	for to, covered := range map[uint64]bool{2: true, 3: false, 4: true, restored - 1: false, restored: true} {
		if _, index, err := v.PlanRevert(Revert{Key: "a/k", To: to}); (err == nil) != covered || covered && index != restored {
			t.Errorf("revert to %d after a restore at %d: got the index %d, %v", to, restored, index, err)
		}
	}
	_, _, errAt := v.PlanRevert(Revert{Key: "a/", Recurse: true, To: restored})
	_, _, errBefore := v.PlanRevert(Revert{Key: "a/", Recurse: true, To: 4})
	if errAt != nil || errBefore == nil {
		t.Errorf("recursive revert to the restore: %v; to before it: %v; want only the second to fail", errAt, errBefore)
	}
}

func TestTargetIsKeyOrBeginningOfOne(t *testing.T) {
	longest := strings.Repeat("k", kv.MaxKey)
	for target, want := range map[string][2]bool{ // valid as a key, and as a prefix
		"": {false, true}, "a/..": {false, true}, "a/../": {false, false}, "a\x00": {false, false},
		longest: {true, true}, longest[1:] + ".": {true, true}, longest + "k": {false, false},
	} {
		var got [3]bool
		for i, cmd := range [][]byte{PurgeCommand(target, false), PurgeCommand(target, true), TrackCommand(target)} {
			_, res, _, _ := NewMachine().View.Apply(cmd)
			got[i] = res.OK
		}
		wantEqual(t, fmt.Sprintf("purge, recursive purge and track of %.10q", target), got, [3]bool{want[0], want[1], want[1]})
	}
}
