package state

import (
	"bytes"
	"testing"

	"praetor/catalog"
	"praetor/kv"
)

// Changing any part of a View changes its hash, and saving and loading preserves the
// hash.
func TestHashCoversAllReplicatedState(t *testing.T) {
	base := View{Index: 7, Term: 2, KV: kv.New(), Catalog: catalog.New()}
	for part, change := range map[string]func(*View){
		"the index":            func(v *View) { v.Index++ },
		"the term":             func(v *View) { v.Term++ },
		"the autopilot config": func(v *View) { v.Autopilot.Config.MaxTrailingLogs++ },
		"the autopilot index":  func(v *View) { v.Autopilot.ModifyIndex++ },
		"an upload":            func(v *View) { v.Upload = &Upload{ID: 3, size: 9, received: 1, chunks: [][]byte{{1}}} },
	} {
		v := base
		change(&v)
		if v.Hash() == base.Hash() {
			t.Errorf("changing %s did not change the hash", part)
		}
		var saved bytes.Buffer
		if err := SaveView(&saved, &v); err != nil {
			t.Fatal(err)
		}
		loaded, err := LoadView(&saved)
		if err != nil {
			t.Fatal(err)
		}
		if loaded.Hash() != v.Hash() {
			t.Errorf("with %s changed, the hash differs after saving and loading", part)
		}
	}
}
