package state

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

var sampleOperations = []Operation{
	keyOp(VerbSet, "a", "1", 0), keyOp(VerbDeleteCAS, "a", "", 7), keyOp(VerbGetTree, "", "", 0),
	rowOp(VerbSet, nodeReg("n"), 0), rowOp(VerbCAS, serviceReg("n", "web"), 9), rowOp(VerbDelete, checkReg("n", "c", "web", ""), 0),
}

func FuzzDecodeTxn(f *testing.F) {
	f.Add(TxnCommand(nil)[CommandHeaderSize:])
	f.Add(TxnCommand(sampleOperations)[CommandHeaderSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		ops, err := DecodeTxn(b)
		if err != nil {
			return
		}
		decoded, err := DecodeTxn(TxnCommand(ops)[CommandHeaderSize:])
		if err != nil {
			t.Fatalf("round trip: %v", err)
		}
		if d := cmp.Diff(ops, decoded); d != "" {
			t.Fatal(d)
		}
		m := NewMachine()
		m.Apply([]Entry{{Index: 1, Term: 1, Command: TxnCommand(ops)}})
	})
}

func FuzzDecodeOutcome(f *testing.F) {
	m := NewMachine()
	s := stores{kvState: m.View.KV, catalogState: m.View.Catalog}
	f.Add(AppendOutcome(nil, s.applyTxn(1, sampleOperations)))
	f.Add(AppendOutcome(nil, s.applyTxn(2, sampleOperations[:1])))
	f.Add(AppendOutcome(nil, s.applyTxn(3, sampleOperations[3:4])))
	f.Fuzz(func(t *testing.T, b []byte) {
		out, err := DecodeOutcome(b)
		if err != nil {
			return
		}
		decoded, err := DecodeOutcome(AppendOutcome(nil, out))
		if err != nil {
			t.Fatalf("round trip: %v", err)
		}
		if d := cmp.Diff(out, decoded); d != "" {
			t.Fatal(d)
		}
	})
}
