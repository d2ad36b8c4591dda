package kv

import (
	"errors"
	"fmt"
	"strings"

	"praetor/internal/lib/radix"
)

// ErrSession indicates that a session does not exist or cannot be created. The text
// matches Consul's.
var ErrSession = errors.New("invalid session")

// sessionsTxn builds the next version of sessions.
type sessionsTxn struct {
	byID        radix.Txn[*Session]
	byNode      radix.Txn[*Session]
	byCheck     radix.Txn[*Session]
	countByNode radix.Txn[int]
	locks       radix.Txn[struct{}]
	delays      radix.Txn[Delay]
	ended       tombstonesTxn
	endedByNode tombstonesTxn

	startedTimers []Timer
	endedIDs      []string // sessions that ended since the last TakeEnded
}

func (s *sessions) txn() *sessionsTxn {
	return &sessionsTxn{
		byID: s.byID.Txn(), byNode: s.byNode.Txn(), byCheck: s.byCheck.Txn(), countByNode: s.countByNode.Txn(),
		locks: s.locks.Txn(), delays: s.delays.Txn(), ended: s.ended.txn(), endedByNode: s.endedByNode.txn(),
	}
}

func (t *sessionsTxn) commit() *sessions {
	return &sessions{
		byID: t.byID.Commit(), byNode: t.byNode.Commit(), byCheck: t.byCheck.Commit(),
		countByNode: t.countByNode.Commit(),
		locks:       t.locks.Commit(), delays: t.delays.Commit(), ended: t.ended.commit(),
		endedByNode: t.endedByNode.commit(),
	}
}

// acquire writes the key and takes its lock for an existing session. It returns
// false while another session holds the lock, or during the key's lock-delay.
// If the session already holds the lock, acquire only writes.
func (t *Txn) acquire(index uint64, c Command) (bool, error) {
	if _, ok := t.sessions().byID.Get(c.Session); !ok {
		rejectsUnknownSession.Hit()
		return false, fmt.Errorf("kv: acquire key %q: %w %q", abbreviate(c.Key), ErrSession, c.Session)
	}
	if _, ok := t.sessions().delays.Get(c.Key); ok {
		rejectsDuringLockDelay.Hit()
		return false, nil
	}
	e := &Entry{Key: c.Key, Value: c.Value, Flags: c.Flags, Session: c.Session, LockIndex: 1, CreateIndex: index}
	if old, ok := t.lookup(c.Key); ok {
		switch old.Session {
		case "":
			e.LockIndex = old.LockIndex + 1
		case c.Session:
			e.LockIndex = old.LockIndex
		default:
			rejectsHeldLock.Hit()
			return false, nil
		}
		e.CreateIndex = old.CreateIndex
	}
	t.put(index, e)
	return true, nil
}

// release writes the key and releases its lock, if the session holds it.
func (t *Txn) release(index uint64, c Command) bool {
	old, ok := t.lookup(c.Key)
	if !ok || old.Session != c.Session {
		rejectsRelease.Hit()
		return false
	}
	e := &Entry{Key: c.Key, Value: c.Value, Flags: c.Flags, LockIndex: old.LockIndex, CreateIndex: old.CreateIndex}
	t.put(index, e)
	return true
}

// createSession creates a session. The caller must check that its node and
// checks exist and are not critical, because only the catalog knows that.
func (t *Txn) createSession(index uint64, sess Session) error {
	if _, ok := t.sessions().byID.Get(sess.ID); ok {
		return fmt.Errorf("kv: create session: %w: ID %s is already in use", ErrSession, sess.ID)
	}
	if n, _ := t.sessions().countByNode.Get(foldName(sess.Node)); n >= MaxNodeSessions {
		return fmt.Errorf("kv: create session %s: %w: node %q already has %d sessions, which is the limit",
			sess.ID, ErrSession, sess.Node, n)
	}
	sess.CreateIndex, sess.ModifyIndex = index, index
	t.sessions().add(&sess)
	return nil
}

// add stores a new session.
func (t *sessionsTxn) add(sess *Session) {
	node := foldName(sess.Node)
	n, _ := t.countByNode.Get(node)
	t.countByNode.Insert(node, n+1)
	t.byID.Insert(sess.ID, sess)
	t.byNode.Insert(radix.Key(node, sess.ID), sess)
	for _, check := range sess.Checks() {
		t.byCheck.Insert(radix.Key(node, check, sess.ID), sess)
	}
	t.ended.tombs.Delete(sess.ID) // the session's ModifyIndex supersedes the tombstone
	if sess.TTL > 0 {
		t.startedTimers = append(t.startedTimers, sess.timer())
	}
}

// remove removes a session that ended at index.
func (t *sessionsTxn) remove(index uint64, sess *Session) {
	node := foldName(sess.Node)
	if n, _ := t.countByNode.Get(node); n > 1 {
		t.countByNode.Insert(node, n-1)
	} else {
		t.countByNode.Delete(node)
	}
	t.byID.Delete(sess.ID)
	t.byNode.Delete(radix.Key(node, sess.ID))
	for _, check := range sess.Checks() {
		t.byCheck.Delete(radix.Key(node, check, sess.ID))
	}
	t.endedByNode.tombs.SetTimestamp(index)
	t.ended.tombs.Insert(sess.ID, index)
	t.endedByNode.tombs.Insert(node, index)
}

// moveLock records that a key's lock passes from one session to another. An empty ID
// means no session.
func (t *Txn) moveLock(key, from, to string) {
	if from == to {
		return
	}
	if from != "" {
		t.sessions().locks.Delete(radix.Key(from, key))
	}
	if to != "" {
		t.sessions().locks.Insert(radix.Key(to, key), struct{}{})
	}
}

// Destroy ends a session if it exists. Its keys are released or deleted according to
// its Behavior, and cannot be locked during its LockDelay. As in Consul, the delay
// applies regardless of why the session ended. To avoid the delay, the holder must
// release the lock or delete the key before the session ends.
func (t *Txn) Destroy(index uint64, id string) {
	sess, ok := t.sessions().byID.Get(id)
	if !ok {
		return
	}
	prefix := radix.KeyPrefix(id)
	for row := range t.sessions().locks.DeletePrefix(prefix).All("", nil) { // one bulk delete, as there may be many
		key := row[len(prefix):]
		if sess.Behavior == BehaviorDelete {
			deletesWithSession.Hit()
			t.remove(index, key)
		} else {
			unlocked, _ := t.lookup(key)
			unlocked.Session = ""
			t.put(index, &unlocked)
		}
		if sess.LockDelay > 0 {
			t.sessions().startLockDelay(Delay{Key: key, For: sess.LockDelay, Index: index})
		}
	}
	t.sessions().remove(index, sess)
	t.sessions().endedIDs = append(t.sessions().endedIDs, id)
}

// TakeEnded returns the IDs of the sessions that ended since the last call, in the
// order in which they ended.
func (t *Txn) TakeEnded() []string {
	if t.sessionChanges == nil {
		return nil
	}
	ids := t.sessionChanges.endedIDs
	t.sessionChanges.endedIDs = nil
	return ids
}

// HasSession reports whether a session exists, taking uncommitted changes into account.
func (t *Txn) HasSession(id string) bool { return t.sessions().byID.Has(id) }

// Invalidate ends all sessions of a node that depend on a check, because the
// check is critical or was removed. If check is "", it ends all sessions of the
// node, because the node was removed.
func (t *Txn) Invalidate(index uint64, node, check string) {
	rows, prefix := &t.sessions().byNode, radix.KeyPrefix(foldName(node))
	if check != "" {
		rows, prefix = &t.sessions().byCheck, prefix+radix.KeyPrefix(check)
	}
	var ids []string
	for _, sess := range rows.All(prefix) {
		ids = append(ids, sess.ID)
	}
	for _, id := range ids {
		invalidatesSession.Hit()
		t.Destroy(index, id)
	}
}

// Delayed reports whether the key is in a lock-delay, taking uncommitted changes into
// account.
func (t *Txn) Delayed(key string) bool { return t.sessions().delays.Has(key) }

// startLockDelay stores d and records its timer.
func (t *sessionsTxn) startLockDelay(d Delay) {
	t.delays.Insert(d.Key, d)
	t.startedTimers = append(t.startedTimers, d.timer())
}

// endLockDelay ends the key's lock-delay if it started at index c.CAS. A later
// lock-delay is unaffected.
func (t *Txn) endLockDelay(c Command) bool {
	if d, ok := t.sessions().delays.Get(c.Key); !ok || d.Index != c.CAS {
		return false
	}
	t.sessions().delays.Delete(c.Key)
	return true
}

// StartedTimers returns the timers that this transaction started, in order. Some may already
// have ended within the same transaction; see State.Running.
func (t *Txn) StartedTimers() []Timer {
	if t.sessionChanges == nil {
		return nil
	}
	return t.sessionChanges.startedTimers
}

// foldName converts a node name to lower case. Node names are case-insensitive.
func foldName(name string) string { return strings.ToLower(name) }
