package state

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"praetor/catalog"
	"praetor/kv"
)

// BenchmarkSnapshot saves and loads a state of a million keys with 128-byte values.
// Saving does not block a server, because the View is immutable and is written by a
// separate goroutine.
func BenchmarkSnapshot(b *testing.B) {
	const million = 1_000_000
	txn := kv.New().Txn()
	value := bytes.Repeat([]byte("v"), 128)
	for i := range uint64(million) {
		set := kv.Command{Op: kv.OpSet, Key: fmt.Sprintf("app/%03d/%06d", i%1000, i), Value: value}
		if _, err := txn.Apply(i+1, set); err != nil {
			b.Fatal(err)
		}
	}
	v := &View{Index: million, Term: 1, KV: txn.Commit(), Catalog: catalog.New()}
	var saved bytes.Buffer
	if err := SaveView(&saved, v); err != nil {
		b.Fatal(err)
	}
	b.Run("save", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(saved.Len()))
		for b.Loop() {
			if err := SaveView(io.Discard, v); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("load", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(saved.Len()))
		for b.Loop() {
			if _, err := LoadView(bytes.NewReader(saved.Bytes())); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkTransaction applies 128 writes to a store of 100,000 keys: as one
// transaction, as a transaction that is rolled back, and as separate commands.
func BenchmarkTransaction(b *testing.B) {
	txn := kv.New().Txn()
	for i := range uint64(100_000) {
		if _, err := txn.Apply(i+1, kv.Command{Op: kv.OpSet, Key: fmt.Sprintf("app/%03d/%06d", i%1000, i)}); err != nil {
			b.Fatal(err)
		}
	}
	v := &View{Index: 100_000, Term: 1, KV: txn.Commit(), Catalog: catalog.New()}
	var ops []Operation
	var singles []Entry
	for i := range MaxOperations {
		op := keyOp(VerbSet, fmt.Sprintf("app/%03d/%06d", i*7, i*7), "value", 0)
		ops = append(ops, op)
		singles = append(singles, Entry{
			Index: v.Index + 1 + uint64(i), Term: 1, Command: KVCommand(kv.Command{Op: kv.OpSet, Key: op.Entry.Key, Value: op.Entry.Value}),
		})
	}
	committed := []Entry{{Index: v.Index + 1, Term: 1, Command: TxnCommand(ops)}}
	rolledBack := []Entry{{Index: v.Index + 1, Term: 1, Command: TxnCommand(append(ops[1:], keyOp(VerbGet, "nothing", "", 0)))}}
	for name, entries := range map[string][]Entry{"transaction": committed, "rolled back": rolledBack, "commands": singles} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				m := Machine{View: v, Level: NewestLevel}
				if _, _, err := m.Apply(entries); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
