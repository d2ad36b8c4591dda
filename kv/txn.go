package kv

import (
	"bytes"
	"iter"
	"math"

	"praetor/internal/lib/radix"
)

// A Txn builds the next State from any number of commands. Use it in one
// goroutine. After Commit, publish the new State and then call Notify. To abort
// a transaction, drop the Txn before Commit.
type Txn struct {
	base           *State
	entries        radix.Txn[*Entry]
	deleted        tombstonesTxn
	sessionChanges *sessionsTxn // nil: no command so far was about sessions
}

// Txn starts a transaction on s. Transactions must follow each other: if two
// start from the same State, only one of them may be committed and notified.
func (s *State) Txn() *Txn {
	return &Txn{base: s, entries: s.entries.Txn(), deleted: s.deleted.txn()}
}

// sessions returns the transaction on the sessions, and starts it if necessary.
func (t *Txn) sessions() *sessionsTxn {
	if t.sessionChanges == nil {
		t.sessionChanges = t.base.sessions.txn()
	}
	return t.sessionChanges
}

// Commit ends the transaction and returns the State with its changes.
func (t *Txn) Commit() *State {
	s := &State{entries: t.entries.Commit(), deleted: t.deleted.commit(), sessions: t.base.sessions}
	if t.sessionChanges != nil {
		s.sessions = t.sessionChanges.commit()
	}
	return s
}

// Notify fires the waiters of what the transaction changed. Publish the new
// State first, and call Notify once.
func (t *Txn) Notify() {
	t.NotifySome(math.MaxInt)
}

// NotifySome does the work of Notify in slices: each call visits at most that
// many keys that were deleted together. Call it until it returns true. Other
// transactions may happen between two calls. Waiters for the deleted keys may
// sleep until the last call.
func (t *Txn) NotifySome(limit int) (done bool) {
	if t.sessionChanges != nil {
		t.sessionChanges.byID.Notify()
		t.sessionChanges.byNode.Notify()
	}
	return t.entries.NotifySome(limit)
}

// Apply executes one command as the log entry with that index, which must not
// be lower than any index before. ok is false if the command's condition did
// not hold. The error is that of Validate, or wraps ErrSession. In both cases
// nothing has changed.
func (t *Txn) Apply(index uint64, c Command) (ok bool, err error) {
	if err := c.Validate(); err != nil {
		return false, err
	}
	switch c.Op {
	case OpSet:
		t.set(index, c)
	case OpCAS:
		return t.cas(index, c), nil
	case OpDelete:
		t.remove(index, c.Key)
	case OpDeleteCAS:
		return t.removeCAS(index, c), nil
	case OpDeleteTree:
		t.removeTree(index, c.Key)
	case OpReap:
		t.setDate(index)
		t.deleted.reap(c.CAS)
		t.sessions().ended.reap(c.CAS)
		t.sessions().endedOn.reap(c.CAS)
	case OpAcquire:
		return t.acquire(index, c)
	case OpRelease:
		return t.release(index, c), nil
	case OpSessionCreate:
		err := t.createSession(index, *c.Create)
		return err == nil, err
	case OpSessionDestroy:
		t.Destroy(index, c.Session)
	case OpDelayOver:
		return t.endLockDelay(c), nil
	}
	return true, nil
}

// Get returns the entry of key, including the changes so far, or nil.
func (t *Txn) Get(key string) *Entry {
	e, _ := t.entries.Get(key)
	return e
}

// All iterates over the entries whose keys begin with prefix, in key order,
// including the changes so far. Do not change the transaction during the
// iteration.
func (t *Txn) All(prefix string) iter.Seq2[string, *Entry] { return t.entries.All(prefix) }

// set writes the key. The key's lock does not change: locks are advisory.
func (t *Txn) set(index uint64, c Command) {
	e := &Entry{Key: c.Key, Flags: c.Flags, Value: c.Value, CreateIndex: index}
	if old, ok := t.entries.Get(c.Key); ok {
		e.CreateIndex, e.LockIndex, e.Session = old.CreateIndex, old.LockIndex, old.Session
	}
	t.put(index, e)
}

// put stores e, unless the store already has the same content. Every entry
// comes into the store by put.
func (t *Txn) put(index uint64, e *Entry) {
	holder := ""
	if old, ok := t.entries.Get(e.Key); ok {
		if sameContent(old, e) {
			skipsUnchangedWrite.Hit()
			return
		}
		holder = old.Session
	}
	e.ModifyIndex = index
	e.Value = cloneValue(e.Value) // the command's value may be part of a large message
	t.setDate(index)
	t.entries.Insert(e.Key, e)
	t.deleted.remove(e.Key) // the entry's ModifyIndex is newer
	t.moveLock(e.Key, holder, e.Session)
}

// setDate sets the date of the changed keys to index, so that Changes finds them.
func (t *Txn) setDate(index uint64) {
	t.entries.SetTimestamp(index)
	t.deleted.tombs.SetTimestamp(index)
}

// cloneValue copies v. An empty value becomes nil, so that JSON shows null, as
// in Consul.
func cloneValue(v []byte) []byte { return append([]byte(nil), v...) }

// sameContent reports whether a and b are equal in all that a client sets.
func sameContent(a, b *Entry) bool {
	return a.Flags == b.Flags && a.LockIndex == b.LockIndex && a.Session == b.Session &&
		bytes.Equal(a.Value, b.Value)
}

// cas writes the key if its ModifyIndex equals the given one, or if the key is
// absent and the given index is 0.
func (t *Txn) cas(index uint64, c Command) bool {
	var current uint64
	if old, ok := t.entries.Get(c.Key); ok {
		current = old.ModifyIndex
	}
	if current != c.CAS {
		rejectsCAS.Hit()
		return false
	}
	t.set(index, c)
	return true
}

// remove deletes the key, if it exists, and leaves a tombstone.
func (t *Txn) remove(index uint64, key string) {
	if old, ok := t.entries.Delete(key); ok {
		t.setDate(index)
		t.deleted.tombs.Insert(key, index)
		t.moveLock(key, old.Session, "")
	}
}

// removeCAS deletes the key if its ModifyIndex equals the given one. An absent
// key counts as deleted, as in Consul.
func (t *Txn) removeCAS(index uint64, c Command) bool {
	if old, ok := t.entries.Get(c.Key); ok && old.ModifyIndex != c.CAS {
		rejectsDeleteCAS.Hit()
		return false
	}
	t.remove(index, c.Key)
	return true
}

// removeTree deletes every key that begins with prefix. Each key leaves its own
// tombstone, so that the index of a deeper prefix moves only if a key under it
// was deleted. Very many keys leave a cut instead.
func (t *Txn) removeTree(index uint64, prefix string) {
	t.setDate(index)
	removed := t.entries.DeletePrefix(prefix)
	if t.deleted.addPrefixTombstone(index, removed) {
		t.releaseUnder(prefix)
		return
	}
	for key, old := range removed.All("", nil) {
		deletesTree.Hit()
		t.deleted.tombs.Insert(key, index)
		t.moveLock(key, old.Session, "")
	}
}

// Abandon wakes all waiters of s. Call it when another State has replaced s as
// a whole, for example from a snapshot.
func (s *State) Abandon() {
	s.entries.WakeAll()
	s.sessions.byID.WakeAll()
	s.sessions.byNode.WakeAll()
}
