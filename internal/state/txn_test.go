package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/kv"
)

func keyOp(v Verb, key, value string, index uint64) Operation {
	return Operation{Verb: v, Index: index, Entry: &kv.Entry{Key: key, Value: []byte(value)}}
}

func rowOp(v Verb, reg catalog.Registration, index uint64) Operation {
	return Operation{Verb: v, Index: index, Row: &reg}
}

func nodeReg(name string) catalog.Registration {
	return catalog.Registration{Node: catalog.Node{Node: name, Address: "10.0.0.1"}}
}

func serviceReg(node, id string) catalog.Registration {
	return catalog.Registration{Node: catalog.Node{Node: node}, Service: &catalog.Service{ID: id, Service: "web"}}
}

func checkReg(node, id, service, status string) catalog.Registration {
	return catalog.Registration{Node: catalog.Node{Node: node}, Checks: []catalog.Check{{CheckID: id, ServiceID: service, Status: status}}}
}

// A testLog applies commands to a Machine, one log entry per command.
type testLog struct {
	t *testing.T
	Machine
	cmds    [][]byte // all commands applied so far
	results []Result // their results
}

func newTestLog(t *testing.T) *testLog { return &testLog{t: t, Machine: NewMachine()} }

// apply applies the commands as one batch and returns their results.
func (l *testLog) apply(cmds ...[]byte) (out []Result) {
	var entries []Entry
	for i, cmd := range cmds {
		entries = append(entries, Entry{Index: l.View.Index + uint64(i) + 1, Term: 1, Command: cmd})
	}
	results, notify, err := l.Machine.Apply(entries)
	if err != nil {
		l.t.Fatal(err)
	}
	notify()
	out = append(out, results...)
	l.cmds, l.results = append(l.cmds, cmds...), append(l.results, out...)
	return out
}

// txn applies one transaction.
func (l *testLog) txn(ops ...Operation) Outcome {
	res := l.apply(TxnCommand(ops))[0]
	out, err := DecodeOutcome(res.Data)
	if err != nil || res.Err != "" || res.OK != (len(out.Errors) == 0) {
		l.t.Fatalf("inconsistent result %+v: outcome %v, error %v", res, out, err)
	}
	return out
}

// stateHash returns the hash of the state, ignoring the index of the last entry.
func (l *testLog) stateHash() uint64 {
	v := *l.View
	v.Index = 0
	return v.Hash()
}

func TestFailedTransactionHasNoEffect(t *testing.T) {
	l := newTestLog(t)
	l.txn(keyOp(VerbSet, "a", "1", 0), rowOp(VerbSet, nodeReg("n"), 0), rowOp(VerbSet, serviceReg("n", "web"), 0),
		rowOp(VerbSet, checkReg("n", "c", "web", catalog.Passing), 0))
	before := l.stateHash()
	woken := 0
	w := radix.NewWaiter(func() { woken++ })
	defer w.Stop()
	l.View.KV.List("", w)
	l.View.KV.Get("b", w)
	l.View.Catalog.Nodes(w)
	l.View.Catalog.Services(w)
	l.View.Catalog.Instances("web", w)
	l.View.Catalog.ChecksInState(catalog.AnyState, w)
	out := l.txn(
		keyOp(VerbSet, "a", "2", 0), keyOp(VerbSet, "b", "2", 0), keyOp(VerbDeleteTree, "", "", 0),
		rowOp(VerbSet, checkReg("n", "c", "web", catalog.Critical), 0),
		rowOp(VerbSet, serviceReg("n", "web2"), 0),
		rowOp(VerbDelete, nodeReg("n"), 0),
		keyOp(VerbGet, "nothing", "", 0),
	)
	if want := []OpError{{6, `key "nothing" doesn't exist`}}; !slices.Equal(out.Errors, want) || out.Results != nil {
		t.Fatalf("got %+v, want only an error for operation 6", out)
	}
	if l.stateHash() != before {
		t.Error("the state has changed")
	}
	if woken > 0 {
		t.Error("a watcher was woken")
	}
	l.txn(keyOp(VerbSet, "b", "2", 0))
	if woken != 1 {
		t.Errorf("a successful transaction woke the watcher %d times, want 1", woken)
	}
}

// Other commands in the same batch are not rolled back with a failed transaction.
func TestRollbackKeepsOtherCommandsInBatch(t *testing.T) {
	l := newTestLog(t)
	set := func(key string) []byte { return KVCommand(kv.Command{Op: kv.OpSet, Key: key}) }
	failing := TxnCommand([]Operation{
		keyOp(VerbDelete, "before", "", 0), rowOp(VerbSet, nodeReg("n2"), 0), keyOp(VerbGet, "nothing", "", 0),
	})
	succeeding := TxnCommand([]Operation{keyOp(VerbSet, "txn", "", 0)})
	woken := 0
	w := radix.NewWaiter(func() { woken++ })
	defer w.Stop()
	l.View.KV.Get("before", w)
	results := l.apply(set("before"), RegisterCommand(nodeReg("n")), failing, set("between"), succeeding, failing, set("after"))
	for i, want := range []bool{true, true, false, true, true, false, true} {
		if results[i].OK != want || results[i].Err != "" {
			t.Errorf("entry %d: unexpected result %+v", i+1, results[i])
		}
	}
	if keys, _ := l.View.KV.Keys("", "", nil); !slices.Equal(keys, []string{"after", "before", "between", "txn"}) {
		t.Errorf("keys = %q, want after, before, between and txn", keys)
	}
	if nodes, _ := l.View.Catalog.Nodes(nil); len(nodes) != 1 {
		t.Errorf("nodes = %v, want only n", nodes)
	}
	if woken != 1 {
		t.Errorf("waiter on a key set earlier in the batch woke %d times, want 1", woken)
	}
}

// A deletion in a transaction leaves the same marks and tombstones as a standalone
// command.
func TestTransactionDeletesLikeStandaloneCommand(t *testing.T) {
	viaTxn, viaCommand := newTestLog(t), newTestLog(t)
	for _, l := range []*testLog{viaTxn, viaCommand} {
		l.txn(rowOp(VerbSet, nodeReg("n"), 0), rowOp(VerbSet, serviceReg("n", "web"), 0),
			rowOp(VerbSet, checkReg("n", "c", "web", catalog.Passing), 0), keyOp(VerbSet, "a/b", "", 0))
	}
	d := catalog.Deregistration{Node: "n", CheckID: "c"}
	for _, id := range []string{"c", "web", ""} {
		reg := nodeReg("n")
		switch id {
		case "c":
			reg = checkReg("n", "c", "", "")
		case "web":
			d = catalog.Deregistration{Node: "n", ServiceID: "web"}
			reg = serviceReg("n", "web")
		default:
			d = catalog.Deregistration{Node: "n"}
		}
		viaTxn.txn(rowOp(VerbDelete, reg, 0))
		viaCommand.apply(DeregisterCommand(d))
		if viaTxn.View.Hash() != viaCommand.View.Hash() {
			t.Errorf("states differ after deleting %+v", d)
		}
	}
	viaTxn.txn(keyOp(VerbDeleteTree, "a/", "", 0))
	viaCommand.apply(KVCommand(kv.Command{Op: kv.OpDeleteTree, Key: "a/"}))
	if viaTxn.View.Hash() != viaCommand.View.Hash() {
		t.Error("states differ after deleting a tree")
	}
}

func TestOversizedOutcomeRollsBack(t *testing.T) {
	l := newTestLog(t)
	for i := range 3 {
		l.apply(KVCommand(kv.Command{Op: kv.OpSet, Key: fmt.Sprint("k", i), Value: make([]byte, kv.MaxValue)}))
	}
	if out := l.txn(keyOp(VerbSet, "a", "", 0), keyOp(VerbGetTree, "k", "", 0)); len(out.Errors) != 1 || out.Errors[0].Op != 1 {
		t.Errorf("got %+v, want only an error for operation 1", out)
	}
	if e, _ := l.View.KV.Get("a", nil); e != nil {
		t.Error("key a exists after the rollback")
	}
	if out := l.View.ReadTxn([]Operation{keyOp(VerbGetTree, "k", "", 0)}); len(out.Errors) > 0 || len(out.Results) != 3 {
		t.Errorf("read-only transaction: want 3 results, got errors %+v", out.Errors)
	}
	var many []Operation
	for range MaxOperations {
		many = append(many, keyOp(VerbGetTree, "k", "", 0))
	}
	if out := l.View.ReadTxn(many); len(out.Errors) == 0 {
		t.Error("a transaction that reads far more than maxReadTxnBytes succeeded")
	}
}

// Even the largest possible outcomes fit in a message between servers.
func TestLargestOutcomesFitInResultData(t *testing.T) {
	l := newTestLog(t)
	long := strings.Repeat("\u2028", kv.MaxKey/3) // quoting doubles its size in an error
	var failing, succeeding []Operation
	for i := range MaxOperations {
		failing = append(failing, keyOp(VerbGet, long, "", 0))
		succeeding = append(succeeding, keyOp(VerbSet, fmt.Sprint(long[:2000], i), "", 0))
	}
	for _, ops := range [][]Operation{failing, succeeding} {
		res := l.apply(TxnCommand(ops))[0]
		if len(res.Data) > MaxResultData {
			t.Errorf("outcome has %d bytes, want at most %d", len(res.Data), MaxResultData)
		}
	}
}

func TestTransactionReadsItsOwnWrites(t *testing.T) {
	l := newTestLog(t)
	out := l.txn(keyOp(VerbSet, "a", "1", 0), keyOp(VerbGet, "a", "", 0), keyOp(VerbCAS, "a", "2", 1), keyOp(VerbGet, "a", "", 0),
		rowOp(VerbSet, nodeReg("n"), 0), rowOp(VerbGet, nodeReg("N"), 0))
	if len(out.Errors) > 0 || len(out.Results) != 6 {
		t.Fatalf("got %+v, want 6 results and no errors", out)
	}
	if a, b := out.Results[1].Entry, out.Results[3].Entry; string(a.Value) != "1" || string(b.Value) != "2" {
		t.Errorf("got %q and then %q, want 1 and then 2", a.Value, b.Value)
	}
	if d := cmp.Diff(out.Results[4].Node, out.Results[5].Node); d != "" {
		t.Error(d)
	}
}

// sessionCommand returns a command that creates a session on node n that depends on
// check c.
func sessionCommand(id string, delay time.Duration) []byte {
	return KVCommand(kv.Command{Op: kv.OpSessionCreate, Create: &kv.Session{
		ID: id, Node: "n", Behavior: kv.BehaviorRelease, LockDelay: delay, NodeChecks: []string{"c"}, TTL: time.Minute,
	}})
}

func lockOp(v Verb, key, session string) Operation {
	op := keyOp(v, key, "held", 0)
	op.Entry.Session = session
	return op
}

func TestTransactionsAcquireAndReleaseLocks(t *testing.T) {
	l := newTestLog(t)
	l.txn(rowOp(VerbSet, nodeReg("n"), 0), rowOp(VerbSet, checkReg("n", "c", "", catalog.Passing), 0))
	l.apply(sessionCommand("s1", time.Second), sessionCommand("s2", 0))
	expectError := func(want string, op Operation) {
		t.Helper()
		if out := l.txn(op); len(out.Errors) != 1 || out.Errors[0].What != want {
			t.Errorf("got %+v, want %q", out, want)
		}
	}
	expectError(`kv: acquire key "a": invalid session "s9"`, lockOp(VerbLock, "a", "s9"))
	expectError(`failed to unlock key "a", lock isn't held, or is held by another session`, lockOp(VerbUnlock, "a", "s1"))
	out := l.txn(lockOp(VerbLock, "a", "s1"), lockOp(VerbCheckSession, "a", "s1"), lockOp(VerbLock, "b", "s1"))
	if len(out.Errors) > 0 || out.Results[0].Entry.Session != "s1" || out.Results[0].Entry.LockIndex != 1 {
		t.Fatalf("got %+v, want a locked by s1 with LockIndex 1", out)
	}
	expectError(`failed to lock key "a", lock is already held`, lockOp(VerbLock, "a", "s2"))
	expectError(`failed to unlock key "a", lock isn't held, or is held by another session`, lockOp(VerbUnlock, "a", "s2"))
	expectError(`failed session check for key "a", current session "s1" != "s2"`, lockOp(VerbCheckSession, "a", "s2"))
	out = l.txn(lockOp(VerbUnlock, "a", "s1"), lockOp(VerbLock, "a", "s2")) // hand over the lock atomically
	if len(out.Errors) > 0 || out.Results[0].Entry.Session != "" || out.Results[1].Entry.LockIndex != 2 {
		t.Fatalf("got %+v, want a unlocked and then relocked with LockIndex 2", out)
	}
	l.apply(KVCommand(kv.Command{Op: kv.OpSessionDestroy, Session: "s1"}))
	expectError(`failed to lock key "b", it is in a lock-delay`, lockOp(VerbLock, "b", "s2"))
}

func TestTransactionInvalidatesDependentSessions(t *testing.T) {
	for name, op := range map[string]Operation{
		"the check becomes critical": rowOp(VerbSet, checkReg("n", "c", "", catalog.Critical), 0),
		"the check is removed":       rowOp(VerbDelete, checkReg("n", "c", "", ""), 0),
		"the node is removed":        rowOp(VerbDelete, nodeReg("n"), 0),
	} {
		l := newTestLog(t)
		l.txn(rowOp(VerbSet, nodeReg("n"), 0), rowOp(VerbSet, checkReg("n", "c", "", catalog.Passing), 0))
		l.apply(sessionCommand("s1", time.Second))
		l.txn(lockOp(VerbLock, "a", "s1"))
		before, timers := l.stateHash(), len(l.StartedTimers)
		if out := l.txn(op, keyOp(VerbGet, "nothing", "", 0)); len(out.Errors) != 1 {
			t.Fatalf("%s: got %+v, want one error", name, out)
		}
		if l.stateHash() != before || len(l.StartedTimers) != timers {
			t.Errorf("%s: the rolled-back transaction changed the state or the timers", name)
		}
		// Checking for the empty session verifies that key a is no longer locked.
		out := l.txn(op, lockOp(VerbCheckSession, "a", ""))
		if sess, _ := l.View.KV.Session("s1", nil); sess != nil || len(out.Errors) > 0 {
			t.Errorf("%s: session = %+v, errors = %+v; want neither", name, sess, out.Errors)
		}
		if len(l.StartedTimers) != timers+1 {
			t.Errorf("%s: %d timers started, want 1 for the lock-delay", name, len(l.StartedTimers)-timers)
		}
	}
}

func TestVerbsAreParsedAndClassified(t *testing.T) {
	for v := VerbGet; v < verbEnd; v++ {
		forKey, _ := ParseVerb(v.String(), true)
		_, forRow := ParseVerb(v.String(), false)
		reads := strings.HasPrefix(v.String(), "get") || strings.HasPrefix(v.String(), "check")
		if forKey != v || forRow != (v <= VerbDeleteCAS) || v.IsWrite() == reads {
			t.Errorf("%v is parsed as %v; valid for rows: %v, IsWrite: %v", v, forKey, forRow, v.IsWrite())
		}
	}
}

func TestReadTxnOmitsHiddenKeys(t *testing.T) {
	v := mustApply(t, NewMachine().View, putCommand("a/1", "x"), putCommand("a/2", "x"), putCommand("a/3", "x"), putCommand("b", "x"))
	tree := keyOp(VerbGetTree, "a/", "", 0)
	tree.Visible = func(key string) (bool, string) { return key != "a/2", key + "\x00" }
	var keys []string
	for _, r := range v.ReadTxn([]Operation{tree, keyOp(VerbGetTree, "a/", "", 0)}).Results {
		keys = append(keys, r.Entry.Key)
	}
	wantEqual(t, "keys", keys, []string{"a/1", "a/3", "a/1", "a/2", "a/3"})
}

func TestResultsMayFillTheirBudgetExactly(t *testing.T) {
	v := mustApply(t, NewMachine().View, RegisterCommand(nodeReg("n1")), putCommand("a", "x"))
	n, _ := v.Catalog.Node("n1", nil)
	size := len("a"+"x") + 64 + 1 + len(catalog.AppendRow(nil, catalog.Row{Node: n}))
	for over := range 2 {
		s := stores{kvState: v.KV, catalogState: v.Catalog}
		out := s.runOps(v.Index, []Operation{rowOp(VerbGet, nodeReg("n1"), 0), keyOp(VerbGetTree, "", "", 0)}, size-over)
		if len(out.Errors) != over || len(out.Results) != 2-2*over {
			t.Errorf("%d bytes over the budget: got %+v", over, out)
		}
	}
}
