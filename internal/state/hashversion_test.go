package state

import (
	"testing"

	"praetor/catalog"
	"praetor/kv"
)

// Servers of different releases compare hashes if their HashVersion is equal.
func TestHashIsStableWithinItsVersion(t *testing.T) {
	v := NewMachine().View
	for _, cmd := range [][]byte{
		KVCommand(kv.Command{Op: kv.OpSet, Key: "a", Value: []byte("1")}),
		KVCommand(kv.Command{Op: kv.OpSet, Key: "b"}),
		KVCommand(kv.Command{Op: kv.OpDelete, Key: "b"}),
		CatalogCommand(catalog.Command{Op: catalog.OpRegister, Registration: catalog.Registration{
			Node:    catalog.Node{Node: "n1", Address: "10.0.0.1"},
			Service: &catalog.Service{ID: "web", Service: "web"},
		}}),
	} {
		next, res, _, err := v.Apply(cmd)
		if err != nil || !res.OK {
			t.Fatal(res, err)
		}
		v = next
	}
	if got, want := v.Hash(), map[int]uint64{1: 0x25a363b1e06a170e}[HashVersion]; got != want {
		t.Errorf("Hash() = %#x, want %#x; if the change is intended, raise HashVersion", got, want)
	}
}
