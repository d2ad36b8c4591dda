package api

import (
	"bytes"
	"strings"
	"testing"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// Every accepted body must produce a command that fits in the log and that the state
// machine can decode.
func FuzzTxnBody(f *testing.F) {
	for _, body := range []string{
		`[]`, `null`, `[{}]`, `[null]`, `{}`, `[`, strings.Repeat(`[`, 100),
		`[{"KV":{"Verb":"set","Key":"a","Value":"MQ==","Flags":7}},{"KV":{"Verb":"get-tree","Key":""}}]`,
		`[{"Node":{"Verb":"cas","Node":{"Node":"n","Address":"10.0.0.1","ModifyIndex":3}}}]`,
		`[{"Service":{"Verb":"set","Node":"n","Service":{"Service":"web","Tags":["a"],"Weights":null}}}]`,
		`[{"Check":{"Verb":"delete-cas","Check":{"Node":"n","CheckID":"c","ModifyIndex":1}}}]`,
	} {
		f.Add([]byte(body))
	}
	a := New(Config{Datacenter: "dc1"})
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > defaultMaxTxnBytes {
			return
		}
		list, err := decodeTxn(b)
		if err != nil {
			return
		}
		var ops []state.Operation
		for i := range list {
			op, err := a.parseOperation(&list[i], func(...string) {})
			if err != nil {
				return
			}
			ops = append(ops, op)
		}
		cmd := state.TxnCommand(ops)
		if len(cmd) > state.MaxCommandSize {
			t.Fatalf("a body of %d bytes produced a command of %d bytes, want at most state.MaxCommandSize", len(b), len(cmd))
		}
		v := &state.View{KV: kv.New(), Catalog: catalog.New()}
		_, res, _, err := v.Apply(cmd)
		if err != nil || res.Err != "" {
			t.Fatalf("%v, %q", err, res.Err)
		}
	})
}

// The value size limit of PUT /v1/kv also applies inside a transaction.
func TestMaxValueAppliesInTransaction(t *testing.T) {
	a := New(Config{Datacenter: "dc1", MaxValue: 3})
	for value, accepted := range map[string]bool{"123": true, "1234": false} {
		_, err := a.parseOperation(&txnOp{KV: &txnKV{Verb: "set", Key: "k", Value: []byte(value)}}, nil)
		if (err == nil) != accepted || !accepted && !strings.Contains(err.Error(), "too large (4 > 3 bytes)") {
			t.Errorf("value of %d bytes with MaxValue 3: unexpected result %v", len(value), err)
		}
	}
}

func TestTransactionWithTooManyOperationsIsRejected(t *testing.T) {
	op := []byte(`{"KV":{"Verb":"get","Key":"a"}},`)
	list := func(n int) []byte {
		return append(append([]byte("["), bytes.TrimSuffix(bytes.Repeat(op, n), []byte(","))...), ']')
	}
	if ops, err := decodeTxn(list(128)); err != nil || len(ops) != 128 {
		t.Errorf("128 operations: %d, %v", len(ops), err)
	}
	if _, err := decodeTxn(list(129)); statusOf(err) != 413 || !strings.Contains(err.Error(), "(129 > 128)") {
		t.Errorf("129 operations: %v", err)
	}
}
