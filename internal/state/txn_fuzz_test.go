package state

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

var someOperations = []Operation{
	keyOp(VerbSet, "a", "1", 0), keyOp(VerbDeleteCAS, "a", "", 7), keyOp(VerbGetTree, "", "", 0),
	rowOp(VerbSet, aNode("n"), 0), rowOp(VerbCAS, aService("n", "web"), 9), rowOp(VerbDelete, aCheck("n", "c", "web", ""), 0),
}

func FuzzDecodeTxn(f *testing.F) {
	f.Add(TxnCommand(nil)[CommandHeader:])
	f.Add(TxnCommand(someOperations)[CommandHeader:])
	f.Fuzz(func(t *testing.T, b []byte) {
		ops, err := DecodeTxn(b)
		if err != nil {
			return
		}
		again, err := DecodeTxn(TxnCommand(ops)[CommandHeader:])
		if err != nil {
			t.Fatalf("decode what was encoded: %v", err)
		}
		if d := cmp.Diff(ops, again); d != "" {
			t.Fatal(d)
		}
		m := NewMachine()
		m.Apply([]Entry{{Index: 1, Term: 1, Command: TxnCommand(ops)}})
	})
}

func FuzzDecodeOutcome(f *testing.F) {
	l := NewMachine()
	s := stores{keys: l.View.KV, nodes: l.View.Catalog}
	f.Add(AppendOutcome(nil, s.transact(1, someOperations)))
	f.Add(AppendOutcome(nil, s.transact(2, someOperations[:1])))
	f.Add(AppendOutcome(nil, s.transact(3, someOperations[3:4])))
	f.Fuzz(func(t *testing.T, b []byte) {
		out, err := DecodeOutcome(b)
		if err != nil {
			return
		}
		again, err := DecodeOutcome(AppendOutcome(nil, out))
		if err != nil {
			t.Fatalf("decode what was encoded: %v", err)
		}
		if d := cmp.Diff(out, again); d != "" {
			t.Fatal(d)
		}
	})
}
