package kv

import (
	"bytes"
	"iter"
	"math"

	"praetor/internal/lib/radix"
)

// A Txn builds the next State from any number of commands. It is not safe for
// concurrent use. After Commit, make the new State visible to readers and then call
// Notify. To abort a transaction, discard the Txn without calling Commit.
type Txn struct {
	base           *State
	entries        radix.Txn[record]
	deleted        tombstonesTxn
	sessionChanges *sessionsTxn // nil until a command touches sessions
	observer       Observer     // may be nil
}

// An Observer is told about each change that a Txn makes to a key. It may read from the
// Txn, but must not change it.
type Observer interface {
	// KeyChanged reports a write or the deletion of one key. An absent entry is the zero
	// Entry. The values may be retained, but must not be modified.
	KeyChanged(before, after Entry)
	// DeletingTree reports that all keys under prefix are about to be deleted.
	// KeyChanged is not called for them.
	DeletingTree(prefix string)
}

// Observe makes the transaction report its later changes to o.
func (t *Txn) Observe(o Observer) { t.observer = o }

// Txn starts a transaction on s. Transactions must be sequential: if two start from the
// same State, only one of them may be committed and notified.
func (s *State) Txn() *Txn {
	return &Txn{base: s, entries: s.entries.Txn(), deleted: s.deleted.txn()}
}

// sessions returns the transaction on the sessions, starting it if necessary.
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

// Notify wakes the waiters affected by the transaction. Call it once, after the new
// State is visible to readers.
func (t *Txn) Notify() {
	t.NotifySome(math.MaxInt)
}

// NotifySome is an incremental version of Notify: each call visits at most limit keys
// from bulk deletions. Call it until it returns true. Other transactions may run
// between calls. Waiters on the deleted keys may not wake until the last call.
func (t *Txn) NotifySome(limit int) (done bool) {
	if t.sessionChanges != nil {
		t.sessionChanges.byID.Notify()
		t.sessionChanges.byNode.Notify()
	}
	return t.entries.NotifySome(limit)
}

// Apply executes c as the log entry at index, which must not be lower than any
// previously applied index. ok is false if the command's condition did not hold. An
// error either comes from Validate or wraps ErrSession. If ok is false or err is not
// nil, the state is unchanged.
func (t *Txn) Apply(index uint64, c Command) (ok bool, err error) {
	if err := c.Validate(); err != nil {
		return false, err
	}
	switch c.Op {
	case OpSet:
		t.set(index, c)
	case OpCAS:
		return t.setCAS(index, c), nil
	case OpDelete:
		t.remove(index, c.Key)
	case OpDeleteCAS:
		return t.removeCAS(index, c), nil
	case OpDeleteTree:
		t.removeTree(index, c.Key)
	case OpReap:
		t.setTimestamp(index)
		t.deleted.reap(c.CAS)
		t.sessions().ended.reap(c.CAS)
		t.sessions().endedByNode.reap(c.CAS)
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

// Get returns the entry for key, or nil if it is absent. It sees uncommitted changes.
func (t *Txn) Get(key string) *Entry {
	if e, ok := t.lookup(key); ok {
		return new(e)
	}
	return nil
}

// lookup is like Get, but does not allocate the entry.
func (t *Txn) lookup(key string) (e Entry, ok bool) {
	if r, ok := t.entries.Get(key); ok {
		return r.entry(key), true
	}
	return Entry{}, false
}

// All iterates over the entries whose keys begin with prefix, in key order. It sees
// uncommitted changes. The transaction must not be modified during the iteration.
func (t *Txn) All(prefix string) iter.Seq2[string, *Entry] {
	return func(yield func(string, *Entry) bool) {
		for key, r := range t.entries.All(prefix) {
			if !yield(key, new(r.entry(key))) {
				return
			}
		}
	}
}

// set writes the key. The key's lock does not change: locks are advisory.
func (t *Txn) set(index uint64, c Command) {
	e := &Entry{Key: c.Key, Flags: c.Flags, Value: c.Value, CreateIndex: index}
	if old, ok := t.lookup(c.Key); ok {
		e.CreateIndex, e.LockIndex, e.Session = old.CreateIndex, old.LockIndex, old.Session
	}
	t.put(index, e)
}

// put stores e unless the existing entry has the same content. Every command that
// writes an entry goes through put.
func (t *Txn) put(index uint64, e *Entry) {
	old, ok := t.lookup(e.Key)
	if ok && sameContent(&old, e) {
		skipsUnchangedWrite.Hit()
		return
	}
	e.ModifyIndex = index
	t.setTimestamp(index)
	t.entries.Insert(e.Key, newRecord(e))
	t.deleted.remove(e.Key) // the entry's ModifyIndex supersedes the tombstone
	t.moveLock(e.Key, old.Session, e.Session)
	if t.observer != nil {
		stored, _ := t.lookup(e.Key) // unlike e, it shares no memory with the command
		t.observer.KeyChanged(old, stored)
	}
}

// setTimestamp stamps subsequent changes to the trees with index, so that Changes can
// find them.
func (t *Txn) setTimestamp(index uint64) {
	t.entries.SetTimestamp(index)
	t.deleted.tombs.SetTimestamp(index)
}

// sameContent reports whether a and b are equal in all client-controlled fields.
func sameContent(a, b *Entry) bool {
	return a.Flags == b.Flags && a.LockIndex == b.LockIndex && a.Session == b.Session &&
		bytes.Equal(a.Value, b.Value)
}

// setCAS writes the key if its ModifyIndex equals c.CAS, or if the key is absent and
// c.CAS is 0.
func (t *Txn) setCAS(index uint64, c Command) bool {
	var current uint64
	if old, ok := t.lookup(c.Key); ok {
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
		t.setTimestamp(index)
		t.deleted.tombs.Insert(key, index)
		t.moveLock(key, old.entry(key).Session, "")
		if t.observer != nil {
			t.observer.KeyChanged(old.entry(key), Entry{})
		}
	}
}

// removeCAS deletes the key if its ModifyIndex equals c.CAS. Deleting an absent key
// succeeds, as in Consul.
func (t *Txn) removeCAS(index uint64, c Command) bool {
	if old, ok := t.lookup(c.Key); ok && old.ModifyIndex != c.CAS {
		rejectsDeleteCAS.Hit()
		return false
	}
	t.remove(index, c.Key)
	return true
}

// removeTree deletes every key that begins with prefix. Each key leaves its own
// tombstone, so that a deletion advances the index only of those prefixes that lost a
// key. A large deletion leaves an equivalent prefixTombstone instead.
func (t *Txn) removeTree(index uint64, prefix string) {
	if t.observer != nil {
		t.observer.DeletingTree(prefix)
	}
	t.setTimestamp(index)
	removed := t.entries.DeletePrefix(prefix)
	if t.deleted.addPrefixTombstone(index, removed) {
		t.releaseUnder(prefix)
		return
	}
	for key, old := range removed.All("", nil) {
		deletesTree.Hit()
		t.deleted.tombs.Insert(key, index)
		t.moveLock(key, old.entry(key).Session, "")
	}
}

// WakeAll wakes all waiters on s. Call it after s has been replaced wholesale by
// another State, such as one loaded from a snapshot.
func (s *State) WakeAll() {
	s.entries.WakeAll()
	s.sessions.byID.WakeAll()
	s.sessions.byNode.WakeAll()
}
