package acl

import (
	"bytes"
	"encoding/json"
	"errors"

	"praetor/internal/lib/radix"
)

// Copy says what a secondary datacenter has copied from the primary one.
type Copy struct {
	Index  uint64 // of the primary's state; 0: the copy is not complete, and must not decide
	Tokens bool   // it has the global tokens too
}

// An Export is the rows that the primary datacenter shares.
type Export struct {
	Copy
	Rows []Object
}

// Export returns the policies and roles, and the global tokens if asked for.
func (s *State) Export(tokens bool, w *radix.Waiter) Export {
	e := Export{Copy: Copy{max(s.Index, 1), tokens}}
	for _, r := range s.rows.All(rowPrefix, w) {
		switch r := r.(type) {
		case *Policy, *Role:
			e.Rows = append(e.Rows, Object{r})
		case *Token:
			if tokens && !r.Local {
				e.Rows = append(e.Rows, Object{r})
			}
		}
	}
	return e
}

// NextCopy returns a command that brings s nearer to an export, and whether it
// is the last one. It compares contents, so it does not matter if the primary
// has been restored.
//
// Half of a change may grant more than the old and the new state both do. So
// all commands but the last mark the copy as not complete.
func (s *State) NextCopy(e Export) (c Command, last bool) {
	c = Command{Op: OpCopy, After: s.Copied}
	size, exported := 0, map[string]bool{} // by key: an update may spell the ID in another case
	for _, o := range e.Rows {
		exported[RefOf(o.Row).key()] = true
		if old := find[Row](s, RefOf(o.Row).key(), nil); old != nil && bytes.Equal(old.stamp().Hash, o.Row.stamp().Hash) {
			continue
		}
		data, _ := json.Marshal(o) // it came as JSON
		if c.Put, size = append(c.Put, o), size+len(data); size > MaxRow {
			return c, false
		}
	}
	for _, o := range s.Export(true, nil).Rows {
		if ref := RefOf(o.Row); !exported[ref.key()] && !isBuiltIn(ref.ID) {
			if c.Delete, size = append(c.Delete, ref), size+len(ref.ID)+32; size > MaxRow {
				return c, false
			}
		}
	}
	c.Copy = e.Copy
	return c, true
}

// A Loss is what copying an export would do to the rows that are not built in.
type Loss struct {
	Deleted, Remaining int
	// Unrelated means that the export does not continue the history that was copied so
	// far: the primary was rebuilt, and the copy may be the only one left.
	Unrelated bool
}

// LossBy compares s with an export. Within one history the index never decreases, not
// even by a restore, and at least the replication token is in both sets of tokens.
func (s *State) LossBy(e Export) (l Loss) {
	exported := map[string]bool{}
	for _, o := range e.Rows {
		exported[RefOf(o.Row).key()] = true
	}
	for _, o := range s.Export(e.Tokens, nil).Rows {
		switch ref := RefOf(o.Row); {
		case isBuiltIn(ref.ID):
		case exported[ref.key()]:
			l.Remaining++
		default:
			l.Deleted++
		}
	}
	disjoint, rewound := l.Remaining == 0 && e.Tokens && s.Copy.Tokens, e.Index < s.Copy.Index
	l.Unrelated = l.Deleted > l.Remaining && (disjoint || rewound)
	return l
}

// copy applies an OpCopy, unless another one came in between: a late
// command of a former leader would bring deleted tokens back.
func (t *txn) copy(c Command) error {
	if c.After != t.Copied {
		return errors.New("tokens or policies have changed while they were compared")
	}
	for _, o := range c.Put {
		primaryHash := o.Row.stamp().Hash
		if err := t.store(o.Row); err != nil {
			return err
		}
		if primaryHash != nil { // a newer primary may hash more fields
			o.Row.stamp().Hash = primaryHash
		}
	}
	for _, ref := range c.Delete {
		t.remove(ref)
	}
	t.Copy, t.Copied = c.Copy, t.Index
	return nil
}
