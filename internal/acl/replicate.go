package acl

import (
	"encoding/json"
	"errors"

	"praetor/internal/lib/radix"
)

// Copy describes a secondary datacenter's copy of the primary's ACL data.
type Copy struct {
	Index  uint64 // the primary's index; 0 if the copy is incomplete and must not be used
	Tokens bool   // global tokens are replicated too
}

// An Export holds the rows that the primary datacenter replicates.
type Export struct {
	Copy
	Rows []Object
}

// Export returns the policies and roles, plus the global tokens if tokens is true.
func (s *State) Export(tokens bool, w *radix.Waiter) Export {
	// The index is at least 1, because 0 marks an incomplete copy.
	e := Export{Copy: Copy{max(s.Index, 1), tokens}}
	for _, r := range s.rows.All(rowPrefix, w) {
		if scope := scopeOf(r); scope == policyScope || scope == globalScope && tokens {
			e.Rows = append(e.Rows, Object{r})
		}
	}
	return e
}

// NextCopyCommand returns the next command for bringing s up to date with an export, and
// whether it is the last one. It compares row contents rather than indexes, so it also
// works after the primary has been restored.
//
// A partially applied change may grant more than either the old or the new state. All
// commands but the last therefore mark the copy as incomplete.
func (s *State) NextCopyCommand(e Export) (c Command, last bool) {
	c = Command{Op: OpCopy, After: s.Copied}
	size, exported := 0, map[string]bool{} // by key, because an update may change the ID's case
	for _, o := range e.Rows {
		exported[RefOf(o.Row).key()] = true
		if s.has(o.Row) {
			continue
		}
		data, _ := json.Marshal(o) // cannot fail, because o was decoded from JSON
		if c.Put, size = append(c.Put, o), size+len(data); size > MaxRowSize {
			return c, false
		}
	}
	for _, o := range s.Export(true, nil).Rows {
		if ref := RefOf(o.Row); !exported[ref.key()] && !isBuiltIn(ref.ID) {
			// The 32 extra bytes allow for the kind and the JSON syntax.
			if c.Delete, size = append(c.Delete, ref), size+len(ref.ID)+32; size > MaxRowSize {
				return c, false
			}
		}
	}
	c.Copy = e.Copy
	return c, true
}

// A ReplicationLoss counts the rows, other than built-in ones, that replicating an
// export would delete and retain.
type ReplicationLoss struct {
	Deleted, Remaining int
	// Unrelated means that the export does not continue the history replicated so far.
	// The primary was rebuilt, so this may be the only remaining copy of the rows.
	Unrelated bool
}

// LossFromReplicating returns the rows that replicating e would delete and retain. It
// detects a rebuilt primary by two signs. First, the primary's index has decreased,
// which does not happen even after a restore. Second, s and e have no row in common,
// although both should contain at least the replication token.
func (s *State) LossFromReplicating(e Export) (l ReplicationLoss) {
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

// copy applies an OpCopy, unless another one was applied after c was computed. A
// delayed command from a former leader would resurrect deleted tokens.
func (t *txn) copy(c Command) error {
	if c.After != t.Copied {
		return errors.New("tokens or policies changed while they were being compared")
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
