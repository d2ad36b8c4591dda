package kv

import "fmt"

// Import returns a state with these entries, as another program kept them. None is
// locked: sessions do not move from one cluster to another.
func Import(entries []*Entry) (*State, error) {
	t := New().Txn()
	for _, e := range entries {
		if err := (Command{Key: e.Key, Value: e.Value}).Validate(); err != nil {
			return nil, err
		}
		if e.Session != "" {
			return nil, fmt.Errorf("kv: %w: key %q is locked", ErrInvalid, abbreviate(e.Key))
		}
		t.setDate(e.ModifyIndex)
		t.entries.Insert(e.Key, e)
	}
	return t.Commit(), nil
}
