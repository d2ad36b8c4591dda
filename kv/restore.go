package kv

import (
	"bytes"
	"strings"

	"praetor/internal/lib/radix"
)

// Merge returns a copy of s whose keys are replaced by those of saved, except for keys
// in use by live sessions. saved must have been read by LoadKeys with the same index,
// which must be higher than every index in s. Merge takes time proportional to the
// number of locks, not keys.
//
// A lock's value usually identifies its holder, so a locked key keeps its current
// value, flags and indexes. The same goes for the holder list of a semaphore that is in
// use. Saved locks are not restored. In this example, "by s" means locked by session s,
// and "-" means absent:
//
//	key        now       saved                         merged
//	a          -         1                             1
//	b          2         -                             -
//	lock       3, by s   0                             3, by s
//	sem/s      4, by s   -                             4, by s
//	sem/.lock  [s]       [t]                           [s]
//	old        -         5, by t                       5
//	member     -         6, by t, with BehaviorDelete  -
//
// Merge calls report for each key whose merged state differs from its saved state. The
// new State has no record of which keys were deleted, so Changes returns a full listing
// to any client with an older index. Merge wakes no waiters: make the new State visible
// to readers, then call WakeKeyWaiters on s.
func (s *State) Merge(index uint64, saved *State, report func(key, reason string)) *State {
	t := s.beginRestore(index, saved, report)
	keep := func(e *Entry, reason string) {
		old := t.Get(e.Key)
		if old != nil && old.ModifyIndex == e.ModifyIndex { // already kept; the saved keys are newer
			return
		}
		t.entries.Insert(e.Key, newRecord(e))
		if old == nil || old.Flags != e.Flags || !bytes.Equal(old.Value, e.Value) || saved.holder(e.Key) != e.Session {
			report(e.Key, reason)
		}
	}
	for row := range s.sessions.locks.All("", nil) {
		id, key, _ := strings.Cut(row, radix.Separator)
		locked, _ := s.Get(key, nil)
		keep(locked, "key kept: a live session holds its lock")
		// A key that ends in its holder's session ID belongs to a semaphore contender.
		if prefix, isContender := strings.CutSuffix(key, id); isContender {
			if holders, _ := s.Get(prefix+semaphoreKey, nil); holders != nil {
				keep(holders, "key kept: it lists the holders of a semaphore that is in use")
			}
		}
	}
	return t.Commit()
}

// semaphoreKey is where a semaphore lists its holders. In Consul's recipe, each
// contender locks PREFIX/SESSION, and the list is the unlocked key PREFIX/.lock.
const semaphoreKey = ".lock"

// beginRestore returns a transaction that combines the sessions of s with the keys of
// saved, all unlocked.
func (s *State) beginRestore(index uint64, saved *State, report func(key, reason string)) *Txn {
	next := &State{
		entries: saved.entries, deleted: tombstones{tombs: radix.New[uint64](), floor: index}, sessions: s.sessions,
	}
	t := next.Txn()
	t.setTimestamp(index)
	for row := range saved.sessions.locks.All("", nil) {
		id, key, _ := strings.Cut(row, radix.Separator)
		if s.holder(key) == "" {
			if sess, _ := saved.Session(id, nil); sess.Behavior == BehaviorDelete {
				t.entries.Delete(key)
				report(key, "key left out: it is deleted with a session that no longer holds it")
				continue
			}
			report(key, "key restored unlocked: its session no longer holds it")
		}
		unlocked := *t.Get(key)
		unlocked.Session = ""
		t.entries.Insert(key, newRecord(&unlocked))
	}
	return t
}

// Restore is the predecessor of [State.Merge]; it applies log entries written by older
// releases. A locked key either gets the saved value or is deleted:
//
//	key     now       saved   restored
//	lock    3, by s   0       0, by s
//	other   4, by s   -       -, in the lock-delay of s
//
// Restore also returns the timers that it starts.
func (s *State) Restore(index uint64, saved *State) (*State, []Timer) {
	t := s.beginRestore(index, saved, func(string, string) {})
	for row := range s.sessions.locks.All("", nil) {
		id, key, _ := strings.Cut(row, radix.Separator)
		if e := t.Get(key); e != nil {
			current, _ := s.Get(key, nil)
			held := *e
			held.Session, held.LockIndex = id, max(e.LockIndex, current.LockIndex)
			t.entries.Insert(key, newRecord(&held))
			continue
		}
		t.moveLock(key, id, "")
		if sess, _ := s.Session(id, nil); sess.LockDelay > 0 {
			t.sessions().startLockDelay(Delay{Key: key, For: sess.LockDelay, Index: index})
		}
	}
	return t.Commit(), t.StartedTimers()
}

// holder returns the session that holds the key's lock, or "".
func (s *State) holder(key string) string {
	if e, _ := s.Get(key, nil); e != nil {
		return e.Session
	}
	return ""
}

// WakeKeyWaiters wakes all waiters on keys of s. It is safe to call from any goroutine.
func (s *State) WakeKeyWaiters() { s.entries.WakeAll() }
