package catalog

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/lib/radix"
)

// txnWithNodes returns a transaction in which these nodes are registered, with
// the IDs that they are given by.
func txnWithNodes(t *testing.T, ids map[string]string) *Txn {
	t.Helper()
	txn := New().Txn()
	for _, id := range sortedKeys(ids) {
		if err := txn.Apply(1, Command{Op: OpRegister, Registration: Registration{Node: Node{ID: id, Node: ids[id], Address: "10.0.0.1"}}}); err != nil {
			t.Fatal(err)
		}
	}
	return txn
}

// The beginning of an ID stands for a node if it is that of no other, and long
// enough not to be a guess.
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
			t.Errorf("%q stands for %q, want %q", prefix, got, want)
		}
	}
}

// An ID names a machine, so the name beside it does not matter.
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
			t.Errorf("name %q and ID %q stand for %q, want %q", tc.name, tc.id, got, tc.want)
		}
	}
}

// What depends on a node, or on a check, is told when it goes or fails.
func TestLossesAreRemovedNodesAndRemovedOrCriticalChecks(t *testing.T) {
	txn := txnWithNodes(t, map[string]string{"ab1": "n1", "ab2": "N2"})
	check := func(status string) Command {
		return Command{Op: OpRegister, Registration: Registration{Node: Node{Node: "n2", Address: "10.0.0.1"}, Checks: []Check{{CheckID: "c", Status: status}}}}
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

// A State that another one takes the place of, without a transaction between
// them, wakes whoever waits on it.
func TestAbandonWakesAllWaiters(t *testing.T) {
	s := txnWithNodes(t, map[string]string{"ab1": "n1"}).Commit()
	present, absent := radix.NewWaiter(nil), radix.NewWaiter(nil)
	s.Node("n1", present)
	s.Instances("web", absent)
	s.Abandon()
	if !present.Fired() || !absent.Fired() {
		t.Errorf("woken: who waits for a node %v, for a service that is not there %v", present.Fired(), absent.Fired())
	}
}
