package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/dev/testdepth"
	"praetor/internal/history"
	"praetor/internal/lib/radix"
	"praetor/kv"
)

// A namedRead is a blocking query.
type namedRead struct {
	name string
	run  func(*View, *radix.Waiter) (result any, index uint64)
}

// blockingReads returns every kind of read of the history, and a few of each store.
func blockingReads() []namedRead {
	var all HistoryQuery
	reads := []namedRead{
		{"keys", func(v *View, w *radix.Waiter) (any, uint64) { return v.KV.List("a/", w) }},
		{"key", func(v *View, w *radix.Waiter) (any, uint64) { return v.KV.Get("c/1", w) }},
		{"sessions", func(v *View, w *radix.Waiter) (any, uint64) { return v.KV.Sessions(w) }},
		{"nodes", func(v *View, w *radix.Waiter) (any, uint64) { return v.Catalog.Nodes(w) }},
		{"queries", func(v *View, w *radix.Waiter) (any, uint64) { return v.Catalog.Queries(w) }},
		{"policies", func(v *View, w *radix.Waiter) (any, uint64) { return acl.All[*acl.Policy](v.ACL, w), v.ACL.Index }},
		{"tracked prefixes", func(v *View, w *radix.Waiter) (any, uint64) { return v.TrackedPrefixes(w) }},
		{"health history", func(v *View, w *radix.Waiter) (any, uint64) { return v.HealthHistory(all, w) }},
		{"node history", func(v *View, w *radix.Waiter) (any, uint64) { return v.NodeHistory("N1", all, w) }},
		{"service history", func(v *View, w *radix.Waiter) (any, uint64) { return v.ServiceHistory("Web", all, w) }},
	}
	for _, key := range []string{"a/", "a/b", "c/1"} {
		reads = append(reads, namedRead{"history of " + key, func(v *View, w *radix.Waiter) (any, uint64) {
			return v.KeyHistory(key, key == "a/", all, w)
		}})
	}
	return reads
}

// randomCommands returns one command, or all commands of a restore of an earlier View.
func randomCommands(t *testing.T, r *rand.Rand, views []*View) [][]byte {
	v, id, node := views[len(views)-1], fmt.Sprint("s", r.IntN(2)), fmt.Sprint("n", 1+r.IntN(2))
	one := func(c kv.Command) [][]byte { return [][]byte{KVCommand(c)} }
	switch n := r.IntN(50); {
	case n < 6:
		return one(kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{
			ID: id, Node: node, Behavior: kv.BehaviorRelease, TTL: time.Minute, LockDelay: time.Second,
		}})
	case n < 11:
		return one(kv.Command{Op: kv.OpAcquire, Key: historyKeys[r.IntN(len(historyKeys))], Session: id})
	case n < 13:
		return one(kv.Command{Op: kv.OpSessionDestroy, Session: id})
	case n < 15 && len(v.KV.Timers()) > 0:
		return one(v.KV.Timers()[r.IntN(len(v.KV.Timers()))].End())
	case n < 18:
		q := &catalog.Query{ID: "of " + id, Session: id, Service: catalog.ServiceQuery{Service: "web"}}
		return [][]byte{CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: q})}
	case n == 18:
		config := DefaultAutopilot
		config.MinQuorum = r.Uint64N(3)
		return [][]byte{SetAutopilotCommand(config)}
	case n == 19:
		return [][]byte{policyCommand(acl.OpCreate, ""), policyCommand(acl.OpUpdate, fmt.Sprintf(`node %q { policy = "read" }`, node))}
	case n == 20:
		saved := saveState(t, views[r.IntN(len(views))])
		cmds := backupCommands(7, saved, len(saved)/2+1)
		merge := append(slices.Clone(cmds[:len(cmds)-1]), MergeBackupCommand(7, RestoreTarget{}))
		return [][][]byte{cmds, merge, restoreCommands(7, saved, len(saved)/2+1)}[r.IntN(3)]
	}
	return [][]byte{randomHistoryCommand(r, v)}
}

// A recordedLog is a log with the outcome of applying its entries one by one.
type recordedLog struct {
	entries []Entry
	results []Result
	views   []*View // views[i] is the View after i entries
}

// recordRandomLog applies random commands, and checks that each of them announces its
// effect on the history.
func recordRandomLog(t *testing.T, r *rand.Rand, limits HistoryLimits) recordedLog {
	l := recordedLog{views: []*View{NewMachine().View}}
	for round := range 200 {
		cmds := randomCommands(t, r, l.views)
		if round == 10 {
			cmds = [][]byte{SweepCommand(limits)}
		}
		for _, cmd := range cmds {
			before, e := l.views[len(l.entries)], Entry{Index: uint64(len(l.views)), Command: cmd}
			needsStamp := before.NeedsStamp(cmd, false)
			if needsStamp && round >= 10 {
				e.Command = Stamp(cmd, time.Unix(int64(round), 0), "alice")
			}
			v, res, _, err := before.Apply(e.Command)
			if err != nil || v.History != before.History && !needsStamp {
				t.Fatalf("index %d: the command changed the history without needing a stamp, or failed: %v", e.Index, err)
			}
			if !slices.Equal(v.History.prefixes, before.History.prefixes) && !MayChangeTracking(cmd) {
				t.Fatalf("index %d: the command changed the tracked prefixes, but MayChangeTracking is false", e.Index)
			}
			checkSessions(t, v)
			l.entries, l.results, l.views = append(l.entries, e), append(l.results, res), append(l.views, v)
		}
	}
	return l
}

// applyAndWake applies entries as a server does: it loads a backup when Apply stops at
// its restore, and wakes the waiters.
func applyAndWake(t *testing.T, m *Machine, entries []Entry) (all []Result) {
	t.Helper()
	for {
		replaced := len(m.ReplacedKV)
		results, notify, err := m.Apply(entries[len(all):])
		if err != nil {
			t.Fatal(err)
		}
		for notify(); len(m.PendingWakeups) > 0; {
			m.WakeSome()
		}
		for _, s := range m.ReplacedKV[replaced:] {
			s.WakeKeyWaiters()
		}
		if all = append(all, results...); len(all) == len(entries) {
			return all
		}
		b := m.View.Backup
		if m.LoadedBackup.Backup != nil {
			t.Fatalf("index %d: Apply stopped, although a backup is loaded", m.View.Index)
		}
		m.LoadedBackup = LoadedBackup{Backup: b}
		m.LoadedBackup.View, m.LoadedBackup.Err = b.Load(b.NewReader())
	}
}

// watchReads opens all blocking queries on v. The returned function checks them against
// the next View of the same replica, and that View against the one of another replica.
func watchReads(t *testing.T, v *View) (check func(next, other *View)) {
	reads := blockingReads()
	results, indexes, waiters := make([]any, len(reads)), make([]uint64, len(reads)), make([]*radix.Waiter, len(reads))
	for i, q := range reads {
		waiters[i] = radix.NewWaiter(nil)
		results[i], indexes[i] = q.run(v, waiters[i])
	}
	return func(next, other *View) {
		t.Helper()
		for i, q := range reads {
			got, index := q.run(next, nil)
			if want, wantIndex := q.run(other, nil); index != wantIndex || !reflect.DeepEqual(got, want) {
				t.Fatalf("index %d: %s = %+v at %d, but the other replica has %+v at %d", next.Index, q.name, got, index, want, wantIndex)
			}
			missed := !reflect.DeepEqual(got, results[i]) && (index <= v.ClientIndex() || !waiters[i].Fired())
			if missed || index < indexes[i] || index > next.ClientIndex() {
				t.Fatalf("index %d: %s went from %+v at %d to %+v at %d; woken: %v",
					next.Index, q.name, results[i], indexes[i], got, index, waiters[i].Fired())
			}
			waiters[i].Stop()
		}
	}
}

// restores returns the number of successful restores between two Views, and how many of
// them replaced the keys.
func (l recordedLog) restores(from, to *View) (all, replacing int) {
	for i := from.Index; i < to.Index; i++ {
		if l.views[i+1].IndexOffset != l.views[i].IndexOffset {
			all, replacing = all+1, replacing+1
		} else if l.views[i].Upload != nil && l.views[i+1].Upload == nil {
			all++
		}
	}
	return all, replacing
}

// checkEffects checks the effects that m has accumulated since the View before, and resets them.
func (l recordedLog) checkEffects(t *testing.T, m *Machine, before *View) {
	t.Helper()
	for _, timer := range m.View.KV.Timers() {
		if !before.KV.Running(timer) && !slices.Contains(m.StartedTimers, timer) {
			t.Fatalf("index %d: the new timer %+v is not among the started timers %+v", m.View.Index, timer, m.StartedTimers)
		}
	}
	if all, replacing := l.restores(before, m.View); m.Restored != (all > 0) || len(m.ReplacedKV) != replacing {
		t.Fatalf("index %d: after %d restores, Restored is %v with %d replaced states", m.View.Index, all, m.Restored, len(m.ReplacedKV))
	}
	if m.View.Backup == nil && m.LoadedBackup.View != nil || m.batch.loadedBackup.View != nil || m.batch.replacedKV != nil {
		t.Fatalf("index %d: the machine retains the state of a finished restore", m.View.Index)
	}
	for _, txn := range m.batch.committed[len(m.batch.committed):cap(m.batch.committed)] {
		if txn != nil {
			t.Fatalf("index %d: the machine retains a transaction of an earlier batch", m.View.Index)
		}
	}
	m.StartedTimers, m.ReplacedKV, m.Restored = nil, nil, false
}

// A replica that applies the log in batches, and restarts from snapshots, has the same
// results as one that applies each entry by itself. It starts every timer, and wakes every
// query whose result changes.
func TestBatchHasEffectsOfItsEntries(t *testing.T) {
	tight := history.Limits{Records: 4, StreamBytes: 900, TotalBytes: 3500, Age: 40 * time.Second}
	for seed := range testdepth.Pick[uint64](4, 8, 16) {
		r, limits := rand.New(rand.NewPCG(seed, 1)), HistoryLimits{tight, tight}
		if seed%4 == 0 {
			limits.Health.TotalBytes, limits.Keys.TotalBytes = 1<<20, 1<<20
		}
		l, m := recordRandomLog(t, r, limits), NewMachine()
		for done, consumed := 0, m.View; done < len(l.entries); {
			end, check := min(len(l.entries), done+1+r.IntN(1+9*int(seed%2))), watchReads(t, m.View)
			if got := applyAndWake(t, &m, l.entries[done:end]); !reflect.DeepEqual(got, l.results[done:end]) {
				t.Fatalf("seed %d, index %d: results = %+v, want %+v", seed, end, got, l.results[done:end])
			}
			done = end
			if check(m.View, l.views[done]); r.IntN(3) > 0 {
				continue
			}
			if want := l.views[done]; m.View.Hash() != want.Hash() || m.View.Level != want.Level {
				t.Fatalf("seed %d: the replicas differ at index %d", seed, done)
			}
			if l.checkEffects(t, &m, consumed); m.View.Backup == nil && r.IntN(3) == 0 {
				m.View = reloadView(t, m.View)
			}
			consumed = m.View
		}
	}
}

// reloadView replaces v with a View that is loaded from its snapshot, and checks that
// WakeAll then wakes every query on v.
func reloadView(t *testing.T, v *View) *View {
	t.Helper()
	var saved bytes.Buffer
	if err := SaveView(&saved, v); err != nil {
		t.Fatal(err)
	}
	loaded, err := LoadView(&saved)
	if err != nil {
		t.Fatal(err)
	}
	watchReads(t, v)(loaded, v)
	asleep := map[string]bool{}
	for _, q := range blockingReads() {
		asleep[q.name] = true
		q.run(v, radix.NewWaiter(func() { delete(asleep, q.name) }))
	}
	if v.WakeAll(); len(asleep) > 0 {
		t.Fatalf("index %d: WakeAll did not wake %v", v.Index, asleep)
	}
	return loaded
}

// A restore takes effect at its own entry, however much it shares a batch with the
// commands around it.
func TestRestoreInBatchHasEffectsOfItsEntries(t *testing.T) {
	node := func(id string) []byte {
		return RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "n1", ID: id, Address: "10.0.0.1"}})
	}
	session := func(id string) []byte {
		sess := &kv.Session{ID: id, Node: "n1", Behavior: kv.BehaviorRelease, TTL: time.Minute, LockDelay: time.Second}
		return KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: sess})
	}
	lock := func(key string) []byte { return KVCommand(kv.Command{Op: kv.OpAcquire, Key: key, Session: "s"}) }
	for _, savedID := range []string{"same", "other"} {
		saved := saveState(t, mustApply(t, NewMachine().View, node(savedID), session("saved")))
		backup := backupCommands(7, saved, len(saved))
		merge := append(slices.Clone(backup[:2]), MergeBackupCommand(7, RestoreTarget{}))
		for _, restore := range [][][]byte{backup, merge, restoreCommands(7, saved, len(saved))} {
			writes := [][]byte{
				node("same"), session("ended"), DeregisterCommand(catalog.Deregistration{Node: "n1"}),
				Stamp(node("same"), time.Unix(1, 0), ""), // starts the history while transactions are open
				session("s"), lock("a/1"), lock("a/3"), TrackCommand("a/"), putCommand("a/2", "x"), RegisterCommand(nodeReg("n2")),
			}
			cmds := slices.Concat(restore[:2], writes, restore[2:], [][]byte{RegisterCommand(nodeReg("n3")), putCommand("a/2", "y")})
			l, m := recordedLog{views: []*View{NewMachine().View}}, NewMachine()
			for i, cmd := range cmds {
				l.entries = append(l.entries, Entry{Index: uint64(i + 1), Command: cmd})
				l.views = append(l.views, mustApply(t, l.views[i], cmd))
			}
			applyAndWake(t, &m, l.entries[:2])
			before, check := m.View, watchReads(t, m.View)
			if b := m.View.Backup; b != nil { // so that Apply does not stop at the restore
				loaded, err := b.Load(b.NewReader())
				m.LoadedBackup = LoadedBackup{b, loaded, err}
			}
			applyAndWake(t, &m, l.entries[2:])
			check(m.View, l.views[len(cmds)])
			l.checkEffects(t, &m, before)
			if m.View.KV.Held("s") != nil { // only a merge keeps the locked keys
				wantEqual(t, "keys that differ from the backup", keysWithVersions(m.View, 0), []string{"a/1", "a/2", "a/3"})
			}
			wantEqual(t, "hash", m.View.Hash(), l.views[len(cmds)].Hash())
		}
	}
}

func TestWaitersOnEveryLargeDeletionAreWoken(t *testing.T) {
	const keys = 4096 // enough to be woken in steps
	m, woken := NewMachine(), 0
	txn := m.View.KV.Txn()
	for i := range 2 * keys {
		txn.Apply(1, kv.Command{Op: kv.OpSet, Key: fmt.Sprint(i%2, "/", i)})
	}
	m.View.Index, m.View.KV, m.WakeBatch = 1, txn.Commit(), 1000
	for i := range 2 * keys {
		m.View.KV.Get(fmt.Sprint(i%2, "/", i), radix.NewWaiter(func() { woken++ }))
	}
	for _, prefix := range []string{"0/", "1/"} {
		_, notify, _ := m.Apply([]Entry{{Index: m.View.Index + 1, Command: KVCommand(kv.Command{Op: kv.OpDeleteTree, Key: prefix})}})
		notify()
	}
	if len(m.PendingWakeups) != 2 {
		t.Fatalf("%d deletions have pending wakeups, want 2", len(m.PendingWakeups))
	}
	for len(m.PendingWakeups) > 0 {
		m.WakeSome()
	}
	published, steps := m.View, 0
	for ; m.View.KV.NeedsCompaction() && steps < keys; steps++ {
		m.FreeDeleted()
	}
	if woken != 2*keys || steps != 2*keys/freeBatchSize || !published.KV.NeedsCompaction() || published.Hash() != m.View.Hash() {
		t.Errorf("woke %d of %d waiters and freed the entries in %d steps, or changed a published View", woken, 2*keys, steps)
	}
}
