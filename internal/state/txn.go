package state

import (
	"cmp"
	"errors"
	"fmt"

	"praetor/catalog"
	"praetor/kv"
)

// A transaction is a list of operations on keys, nodes, services and checks. It is a
// single log entry and is applied atomically. If an operation fails, the stores roll
// back the others (stores.rollback): no reader sees their effects, and no watcher
// wakes.
//
//	index  transaction                        a        outcome
//	  7    set a=1, get a                     1 at 7   a at 7 without its value; a=1
//	  8    set a=2, check-not-exists a        1 at 7   error in operation 1: key "a" exists
//	  9    cas a=3 at index 7, delete b       3 at 9   a at 9 without its value
//
// The operations run in order, and each sees the effects of the earlier ones. All of
// them run even after one has failed, so that the outcome lists every failure,
// including those caused only by an earlier failure.

// Verb identifies what an operation does.
type Verb byte

// The verbs up to VerbDeleteCAS apply to keys, nodes, services and checks; the others
// apply only to keys.
const (
	VerbGet Verb = iota + 1 // fails if the key or row does not exist
	VerbSet
	VerbCAS    // set if ModifyIndex equals Index, or if absent and Index is 0
	VerbDelete // succeeds even if it does not exist
	VerbDeleteCAS

	VerbLock           // set, and take the lock for Session
	VerbUnlock         // set, and release the lock that Session holds
	VerbGetOrEmpty     // get, or return an entry with only the key if it is absent
	VerbGetTree        // get every key that begins with Key
	VerbDeleteTree     // delete every key that begins with Key
	VerbCheckIndex     // fails unless the key's ModifyIndex is Index
	VerbCheckSession   // fails unless Session holds the key's lock
	VerbCheckNotExists // fails if the key exists

	verbEnd // one past the last
)

var verbNames = [verbEnd]string{
	VerbGet: "get", VerbSet: "set", VerbCAS: "cas", VerbDelete: "delete", VerbDeleteCAS: "delete-cas",
	VerbLock: "lock", VerbUnlock: "unlock", VerbGetOrEmpty: "get-or-empty", VerbGetTree: "get-tree",
	VerbDeleteTree: "delete-tree", VerbCheckIndex: "check-index", VerbCheckSession: "check-session",
	VerbCheckNotExists: "check-not-exists",
}

// String returns the verb as it appears in requests, such as "delete-cas".
func (v Verb) String() string {
	if v == 0 || v >= verbEnd {
		return fmt.Sprintf("verb %d", byte(v))
	}
	return verbNames[v]
}

// ParseVerb is the inverse of String. forKey specifies whether the operation is on a
// key, which allows additional verbs.
func ParseVerb(name string, forKey bool) (Verb, bool) {
	for v := VerbGet; v < verbEnd && (forKey || v <= VerbDeleteCAS); v++ {
		if verbNames[v] == name {
			return v, true
		}
	}
	return 0, false
}

// IsWrite reports whether operations with the verb can change the state.
func (v Verb) IsWrite() bool {
	switch v {
	case VerbGet, VerbGetOrEmpty, VerbGetTree, VerbCheckIndex, VerbCheckSession, VerbCheckNotExists:
		return false
	}
	return true
}

// Operation is one step of a transaction. It applies to a key if Entry is set.
// Otherwise it applies to Row's service, check or node, whichever is present first in
// that order. A node is looked up by ID if one is set, and by name otherwise. A service
// or check is looked up by its node's name and its own ID.
type Operation struct {
	Verb  Verb
	Index uint64 // compared by VerbCAS, VerbDeleteCAS and VerbCheckIndex
	Entry *kv.Entry
	Row   *catalog.Registration
	// Visible, if set, limits a VerbGetTree in a read-only transaction; see kv.Listing.
	Visible func(key string) (visible bool, until string)
}

// Limits on a transaction.
const (
	MaxOperations = 128
	// maxReadTxnBytes limits the size of a read-only transaction's results.
	maxReadTxnBytes = 64 << 20
)

// Outcome is the result of a transaction. If Errors is not empty, nothing changed.
type Outcome struct {
	Results []OpResult // in operation order; VerbDelete yields none, VerbGetTree any number
	Errors  []OpError
}

// OpResult is an entry or row as of the end of its operation. An entry's Value is nil
// unless the verb is one that gets values.
type OpResult struct {
	Entry *kv.Entry
	catalog.Row
}

// OpError describes why an operation failed. Op is the operation's zero-based position.
type OpError struct {
	Op   int
	What string
}

// ReadTxn runs read-only operations without going through the log.
func (v *View) ReadTxn(ops []Operation) Outcome {
	s := stores{kvState: v.KV, catalogState: v.Catalog}
	return s.runOps(v.ClientIndex(), ops, maxReadTxnBytes)
}

// applyTxn atomically applies ops as the log entry at index.
func (s *stores) applyTxn(index uint64, ops []Operation) Outcome {
	s.commit() // so that a rollback undoes only this transaction
	// Leave 64 bytes for the element counts of the encoded outcome.
	out := s.runOps(index, ops, MaxResultData-64)
	if len(out.Errors) > 0 {
		s.rollback()
	}
	return out
}

// runOps runs ops on the open transactions, limiting the results to maxBytes.
func (s *stores) runOps(index uint64, ops []Operation, maxBytes int) Outcome {
	o := opRunner{stores: s, index: index, remaining: maxBytes}
	for i, op := range ops {
		if err := o.run(op); err != nil {
			o.errors = append(o.errors, OpError{i, TruncateErrText(err.Error())})
		}
	}
	if len(o.errors) > 0 {
		return Outcome{Errors: o.errors}
	}
	return Outcome{Results: o.results}
}

// An opRunner runs operations and collects their results.
type opRunner struct {
	*stores
	index     uint64
	remaining int // bytes left for results
	results   []OpResult
	errors    []OpError
}

func (o *opRunner) run(op Operation) error {
	switch {
	case op.Entry == nil:
		return o.runRow(op)
	case op.Verb.IsWrite():
		return o.writeKey(op)
	case op.Verb == VerbGetTree:
		entries := o.kvTxn().All(op.Entry.Key)
		if op.Visible != nil {
			entries = o.kvState.Scan(kv.Listing{Prefix: op.Entry.Key, Visible: op.Visible})
		}
		for _, e := range entries {
			if err := o.addEntry(e); err != nil {
				return err
			}
		}
		return nil
	}
	return o.readKey(op)
}

// addEntry adds an entry, including its value, to the results.
func (o *opRunner) addEntry(e *kv.Entry) error {
	// 64 bytes cover the entry's integer fields and length prefixes.
	return o.addResult(OpResult{Entry: e}, len(e.Key)+len(e.Value)+len(e.Session)+64)
}

// addEntryMeta adds an entry without its value to the results.
func (o *opRunner) addEntryMeta(e *kv.Entry) error {
	meta := *e
	meta.Value = nil
	return o.addEntry(&meta)
}

// addResult adds r to the results. size must be an upper bound on its encoded size.
func (o *opRunner) addResult(r OpResult, size int) error {
	if o.remaining -= size; o.remaining < 0 {
		return errors.New("the response is too large: read less in one transaction")
	}
	o.results = append(o.results, r)
	return nil
}

// readKey runs an operation that reads one key.
func (o *opRunner) readKey(op Operation) error {
	key := op.Entry.Key
	e := o.kvTxn().Get(key)
	switch op.Verb {
	case VerbGet:
		if e == nil {
			return fmt.Errorf("key %q doesn't exist", key)
		}
		return o.addEntry(e)
	case VerbGetOrEmpty:
		return o.addEntry(cmp.Or(e, &kv.Entry{Key: key}))
	case VerbCheckNotExists:
		if e != nil {
			return fmt.Errorf("key %q exists", key)
		}
		return nil
	case VerbCheckIndex:
		if e == nil {
			return fmt.Errorf("failed to check index, key %q doesn't exist", key)
		}
		if e.ModifyIndex != op.Index {
			return fmt.Errorf("failed index check for key %q, current modify index %d != %d",
				key, e.ModifyIndex, op.Index)
		}
	case VerbCheckSession:
		if e == nil {
			return fmt.Errorf("failed to check session, key %q doesn't exist", key)
		}
		if e.Session != op.Entry.Session {
			return fmt.Errorf("failed session check for key %q, current session %q != %q",
				key, e.Session, op.Entry.Session)
		}
	}
	return o.addEntryMeta(e)
}

// keyWrites maps each verb that writes keys to its KV operation and to the error format
// used when the operation's condition does not hold.
var keyWrites = map[Verb]struct {
	op        kv.Op
	errFormat string
}{
	VerbSet:        {kv.OpSet, ""},
	VerbCAS:        {kv.OpCAS, "failed to set key %q, index is stale"},
	VerbDelete:     {kv.OpDelete, ""},
	VerbDeleteCAS:  {kv.OpDeleteCAS, "failed to delete key %q, index is stale"},
	VerbDeleteTree: {kv.OpDeleteTree, ""},
	VerbLock:       {kv.OpAcquire, "failed to lock key %q, lock is already held"},
	VerbUnlock:     {kv.OpRelease, "failed to unlock key %q, lock isn't held, or is held by another session"},
}

// writeKey runs an operation that writes keys.
func (o *opRunner) writeKey(op Operation) error {
	write, ok := keyWrites[op.Verb]
	if !ok {
		return fmt.Errorf("verb %q cannot write a key", op.Verb)
	}
	key := op.Entry.Key
	ok, err := o.applyKV(o.index, kv.Command{
		Op: write.op, Key: key, Value: op.Entry.Value, Flags: op.Entry.Flags, CAS: op.Index,
		Session: op.Entry.Session,
	})
	switch {
	case err != nil:
		return err
	case !ok && op.Verb == VerbLock && o.kvTxn().Delayed(key):
		return fmt.Errorf("failed to lock key %q, it is in a lock-delay", key)
	case !ok:
		return fmt.Errorf(write.errFormat, key)
	}
	if e := o.kvTxn().Get(key); e != nil && op.Verb != VerbDeleteTree {
		return o.addEntryMeta(e)
	}
	return nil
}

// runRow runs an operation on a catalog row.
func (o *opRunner) runRow(op Operation) error {
	reg := op.Row.Normalize()
	row, exists := o.findRow(reg)
	name := rowName(reg)
	stale := exists && row.ModifyIndex() != op.Index
	switch op.Verb {
	case VerbGet:
		if !exists {
			return fmt.Errorf("%s doesn't exist", name)
		}
		return o.addRow(row)
	case VerbSet:
		return o.register(reg)
	case VerbCAS:
		if stale || !exists && op.Index != 0 {
			return fmt.Errorf("failed to set %s, index is stale", name)
		}
		return o.register(reg)
	case VerbDeleteCAS:
		if stale || !exists {
			return fmt.Errorf("failed to delete %s, index is stale", name)
		}
		return o.deregister(reg, row)
	case VerbDelete:
		if !exists {
			return nil
		}
		return o.deregister(reg, row)
	}
	return fmt.Errorf("verb %q applies only to keys", op.Verb)
}

// addRow adds a row to the results.
func (o *opRunner) addRow(row catalog.Row) error {
	return o.addResult(OpResult{Row: row}, 1+len(catalog.AppendRow(nil, row)))
}

// findRow returns the row that an operation refers to.
func (o *opRunner) findRow(reg catalog.Registration) (row catalog.Row, exists bool) {
	t, node := o.catalogTxn(), reg.Node
	switch {
	case reg.Service != nil:
		row.Service = t.Service(node.Node, reg.Service.ID)
	case len(reg.Checks) > 0:
		row.Check = t.Check(node.Node, reg.Checks[0].CheckID)
	default:
		row.Node = t.Node(node.Node, node.ID)
	}
	return row, row != catalog.Row{}
}

// rowName describes the row for use in error messages.
func rowName(reg catalog.Registration) string {
	switch {
	case reg.Service != nil:
		return fmt.Sprintf("service %q on node %q", reg.Service.ID, reg.Node.Node)
	case len(reg.Checks) > 0:
		return fmt.Sprintf("check %q on node %q", reg.Checks[0].CheckID, reg.Node.Node)
	}
	return fmt.Sprintf("node %q", cmp.Or(reg.Node.Node, reg.Node.ID))
}

// register creates or updates a row.
func (o *opRunner) register(reg catalog.Registration) error {
	if onNode := reg.Service != nil || len(reg.Checks) > 0; onNode {
		reg.SkipNodeUpdate = true
		if o.catalogTxn().Node(reg.Node.Node, "") == nil {
			return fmt.Errorf("failed to set %s, the node doesn't exist", rowName(reg))
		}
	}
	if err := o.applyCatalog(o.index, catalog.Command{Op: catalog.OpRegister, Registration: reg}); err != nil {
		return err
	}
	row, _ := o.findRow(reg)
	return o.addRow(row)
}

// deregister removes an existing row.
func (o *opRunner) deregister(reg catalog.Registration, row catalog.Row) error {
	d := catalog.Deregistration{Node: reg.Node.Node}
	switch {
	case row.Service != nil:
		d.ServiceID = row.Service.ID
	case row.Check != nil:
		d.CheckID = row.Check.CheckID
	default:
		d.Node = row.Node.Node
	}
	return o.applyCatalog(o.index, catalog.Command{Op: catalog.OpDeregister, Deregistration: d})
}
