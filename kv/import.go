package kv

import "fmt"

// Import returns a state that contains entries exported from another store, such as
// Consul. The entries must not be locked, because sessions do not carry over between
// clusters.
func Import(entries []*Entry) (*State, error) {
	t := New().Txn()
	for _, e := range entries {
		// The zero Op is OpSet, so this validates the key and the size of the value.
		if err := (Command{Key: e.Key, Value: e.Value}).Validate(); err != nil {
			return nil, err
		}
		if e.Session != "" {
			return nil, fmt.Errorf("kv: %w: key %q is locked", ErrInvalid, abbreviate(e.Key))
		}
		t.setTimestamp(e.ModifyIndex)
		t.entries.Insert(e.Key, newRecord(e))
	}
	return t.Commit(), nil
}
