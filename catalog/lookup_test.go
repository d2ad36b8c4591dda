package catalog

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/lib/radix"
)

// txnWithNodes returns a transaction in which the given nodes are registered. ids maps
// each node ID to its name.
func txnWithNodes(t *testing.T, ids map[string]string) *Txn {
	t.Helper()
	txn := New().Txn()
	for _, id := range sortedKeys(ids) {
		if err := txn.Apply(1, Command{
			Op: OpRegister, Registration: Registration{Node: Node{ID: id, Node: ids[id], Address: "10.0.0.1"}},
		}); err != nil {
			t.Fatal(err)
		}
	}
	return txn
}

// An ID prefix identifies a node only if it is unique and at least minIDPrefix bytes
// long.
func TestNodeByIDPrefixNeedsUniquePrefix(t *testing.T) {
	s := txnWithNodes(t, map[string]string{"ab1": "n1", "ab2": "n2", "cd3": "n3", "e": "n4"}).Commit()
	for prefix, want := range map[string]string{
		"ab1": "n1", "AB2": "n2", "cd": "n3", "cd3": "n3",
		"ab": "", "c": "", "e": "", "": "", "cd34": "", "x1": "",
	} {
		got := ""
		if n, _ := s.NodeByIDPrefix(prefix, nil); n != nil {
			got = n.Node
		}
		if got != want {
			t.Errorf("NodeByIDPrefix(%q) = %q, want %q", prefix, got, want)
		}
	}
}

// An ID identifies a machine, so the name is ignored when an ID is given.
func TestTxnNodePrefersIDToName(t *testing.T) {
	txn := txnWithNodes(t, map[string]string{"ab1": "n1", "ab2": "n2"})
	for _, tc := range []struct{ name, id, want string }{
		{"n1", "", "n1"}, {"N1", "", "n1"}, {"", "AB2", "n2"}, {"n1", "ab2", "n2"}, {"n1", "cd3", ""}, {"n3", "", ""},
	} {
		got := ""
		if n := txn.Node(tc.name, tc.id); n != nil {
			got = n.Node
		}
		if got != tc.want {
			t.Errorf("Node(%q, %q) = %q, want %q", tc.name, tc.id, got, tc.want)
		}
	}
}

// TakeLosses reports removed nodes and removed or critical checks, so that dependent
// sessions can be invalidated.
func TestTakeLossesReportsRemovalsAndCriticalChecks(t *testing.T) {
	txn := txnWithNodes(t, map[string]string{"ab1": "n1", "ab2": "N2"})
	check := func(status string) Command {
		return Command{
			Op: OpRegister, Registration: Registration{
				Node: Node{Node: "n2", Address: "10.0.0.1"}, Checks: []Check{{CheckID: "c", Status: status}},
			},
		}
	}
	for _, step := range []struct {
		cmd  Command
		want []Loss
	}{
		{check(Passing), nil},
		{check(Warning), nil},
		{check(Critical), []Loss{{"n2", "c"}}},
		{check(Passing), nil},
		{Command{Op: OpDeregister, Deregistration: Deregistration{Node: "N1"}}, []Loss{{Node: "n1"}}},
		{Command{Op: OpDeregister, Deregistration: Deregistration{Node: "n1"}}, nil},
		{Command{Op: OpDeregister, Deregistration: Deregistration{Node: "n2"}}, []Loss{{"n2", "c"}, {Node: "n2"}}},
	} {
		if err := txn.Apply(2, step.cmd); err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(step.want, txn.TakeLosses()); d != "" {
			t.Errorf("after %+v: -want +got\n%s", step.cmd, d)
		}
	}
}

// When a State is replaced without a transaction, WakeAll wakes all of its waiters.
func TestAbandonWakesAllWaiters(t *testing.T) {
	s := txnWithNodes(t, map[string]string{"ab1": "n1"}).Commit()
	present, absent := radix.NewWaiter(nil), radix.NewWaiter(nil)
	s.Node("n1", present)
	s.Instances("web", absent)
	s.WakeAll()
	if !present.Fired() || !absent.Fired() {
		t.Errorf("Fired() = %v for an existing node and %v for an absent service, want true for both", present.Fired(), absent.Fired())
	}
}
