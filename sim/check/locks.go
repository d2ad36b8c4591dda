package check

import (
	"reflect"
	"slices"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/sim/model"
)

var (
	ruleSessionDependencies = NewRule("no session outlives what it depends on", "Consul, sessions",
		"The entry of the log that takes a session's node away, or one of its checks, or makes a check critical, ends the session.")
	ruleInvalidationCause = NewRule("a session ends for a reason", "Consul, sessions",
		"A session ends when it is destroyed, when its TTL is over, or with what it depends on, and for no other reason.")
	ruleOneHolder = NewRule("a lock has one holder", "Consul, sessions",
		"A lock passes from nobody to a session that lives and asks for it, and back when the session releases it or ends.")
	ruleFreeLock = NewRule("a free lock can be taken", "Consul, sessions",
		"A session that lives gets the lock of a key that nobody holds and that is not held back.")
	ruleLockIndex = NewRule("LockIndex counts who has held a lock", "Consul, KV store, LockIndex; Chubby 2.4",
		"A key's LockIndex grows by one when its lock passes from nobody to a session, and at no other time.")
	ruleBehavior = NewRule("what a session held goes with it", "Consul, sessions, behavior",
		"The entry that ends a session releases the locks that it held, or deletes their keys.")
	ruleDelayStarts = NewRule("a lost lock is held back", "Consul, sessions, lock-delay; Chubby 2.4",
		"When a session ends, nobody gets its locks before its lock-delay has been declared over.")
)

// locks compares sessions and locks with the committed log: what each entry may do to
// them, and what it must. The states before and after an entry come from the same
// code as the servers'; what they may be is decided here. The type sessions adds what
// depends on time.
type locks struct {
	World
	sessions *sessions
}

// checkEntry judges what an entry of a cluster's log did.
func (c *locks) checkEntry(id raft.ClusterID, command []byte, prev, next *state.View) {
	s := lockStep{locks: c, prev: prev, next: next, cmd: keyCommand(command), tenure: c.sessions.tenures.of(id)}
	s.checkSessions()
	if next.IndexOffset == prev.IndexOffset {
		s.checkHolders()
		s.checkValueStored()
	} else {
		s.checkRestore()
	}
	s.checkDelays()
}

// sessionsOf returns the sessions that these rules judge. Random users also change
// theirs in transactions, which only the model can follow.
func sessionsOf(v *state.View) []*kv.Session {
	all, _ := v.KV.Sessions(nil)
	return slices.DeleteFunc(all, func(sess *kv.Session) bool { return model.Owns(sess.ID) })
}

// keysOf returns the keys that these rules judge.
func keysOf(v *state.View) []*kv.Entry {
	all, _ := v.KV.List("", nil)
	return slices.DeleteFunc(all, func(e *kv.Entry) bool { return model.Owns(e.Key) })
}

// keyCommand returns the command about keys in an entry. If the entry is about
// something else, that is the zero Command, which sets the key "".
func keyCommand(data []byte) kv.Command {
	const kvStore = 1 // package server's
	if len(data) < commandHeader || data[1] != kvStore {
		return kv.Command{}
	}
	c, _ := kv.DecodeCommand(data[commandHeader:])
	return c
}

// lockStep is what one entry of the log did.
type lockStep struct {
	*locks
	prev, next *state.View
	cmd        kv.Command
	tenure     *tenure
}

// index returns the index of the entry.
func (s *lockStep) index() raft.Index { return raft.Index(s.next.Index) }

// checkSessions judges which sessions live, and which have ended.
func (s *lockStep) checkSessions() {
	for _, sess := range sessionsOf(s.next) {
		if reason := failedDependency(s.next, sess); reason != "" {
			s.Fail(ruleSessionDependencies, nil, "session %s lives at index %d, but %s", sess.ID, s.index(), reason)
		}
	}
	for _, sess := range sessionsOf(s.prev) {
		if remaining, _ := s.next.KV.Session(sess.ID, nil); remaining != nil {
			continue
		}
		if destroyed := s.cmd.Op == kv.OpSessionDestroy && s.cmd.Session == sess.ID; !destroyed && failedDependency(s.next, sess) == "" {
			s.Fail(ruleInvalidationCause, nil, "session %s ended at index %d, but nobody destroyed it, and its node and checks are well", sess.ID, s.index())
		}
		if failedDependency(s.next, sess) != "" {
			s.sessions.invalidated[sess.ID] = true
		}
		s.sessions.checkExpiry(s.tenure, sess, s.cmd, s.index())
		for _, key := range s.prev.KV.Held(sess.ID) {
			s.checkLostLock(sess, key)
		}
	}
}

// checkLostLock judges what became of a key whose holder has ended.
func (s *lockStep) checkLostLock(sess *kv.Session, key string) {
	e, _ := s.next.KV.Get(key, nil)
	wrong := sess.Behavior == kv.BehaviorDelete && e != nil || sess.Behavior == kv.BehaviorRelease && (e == nil || e.Session != "")
	if wrong {
		s.Fail(ruleBehavior, nil, "session %s, which said %s, ended at index %d, and %s is %+v", sess.ID, sess.Behavior, s.index(), key, e)
	}
	d, delayed := s.next.KV.Delay(key)
	if delayed != (sess.LockDelay > 0) || delayed && (d.For != sess.LockDelay || d.Index != s.next.ClientIndex()) {
		s.Fail(ruleDelayStarts, nil, "session %s with a lock-delay of %v ended at index %d, and %s has the delay %+v", sess.ID, sess.LockDelay, s.index(), key, d)
	}
	s.sessions.delays[key] = s.Now()
	s.sessions.lostBy[key] = sess
}

// checkRestore judges what a restore does to the locks: each session keeps its keys, with
// their values.
func (s *lockStep) checkRestore() {
	for _, sess := range sessionsOf(s.prev) {
		for _, key := range s.prev.KV.Held(sess.ID) {
			old, _ := s.prev.KV.Get(key, nil)
			if e, _ := s.next.KV.Get(key, nil); !reflect.DeepEqual(e, old) {
				s.Fail(ruleOneHolder, nil, "a restore changes the locked key %s from %+v to %+v", key, old, e)
			}
		}
	}
}

// recordDelete notes that a key has gone while somebody may have held its lock.
func (s *lockStep) recordDelete(key string) { s.sessions.deleted[key] = s.next.ClientIndex() }

// checkHolders judges who holds which lock.
func (s *lockStep) checkHolders() {
	for _, e := range keysOf(s.next) {
		old, _ := s.prev.KV.Get(e.Key, nil)
		if old == nil {
			old = &kv.Entry{}
		}
		s.checkHolderChange(old, e)
	}
	if s.cmd.Op == kv.OpAcquire {
		s.checkAcquire()
	}
	for _, e := range keysOf(s.prev) {
		if remaining, _ := s.next.KV.Get(e.Key, nil); remaining == nil {
			s.recordDelete(e.Key)
		}
	}
}

// checkHolderChange judges how a lock passes from one holder to the next.
func (s *lockStep) checkHolderChange(old, e *kv.Entry) {
	wantLockIndex := old.LockIndex
	switch {
	case old.Session == e.Session:
	case e.Session == "":
		holder, _ := s.next.KV.Session(old.Session, nil)
		if released := s.cmd.Op == kv.OpRelease && s.cmd.Key == e.Key && s.cmd.Session == old.Session; !released && holder != nil {
			s.Fail(ruleOneHolder, nil, "%s was held by session %s, which neither released it nor ended, and is free at index %d", e.Key, old.Session, s.index())
		}
	case old.Session != "" || s.cmd.Op != kv.OpAcquire || s.cmd.Key != e.Key || s.cmd.Session != e.Session:
		s.Fail(ruleOneHolder, nil, "the lock of %s passes from session %q to %q at index %d", e.Key, old.Session, e.Session, s.index())
	default:
		wantLockIndex++
		s.sessions.checkNewHolder(e)
		if sess, _ := s.prev.KV.Session(e.Session, nil); sess == nil {
			s.Fail(ruleOneHolder, nil, "session %s, which does not live, takes the lock of %s at index %d", e.Session, e.Key, s.index())
		}
		if d, ok := s.prev.KV.Delay(e.Key); ok {
			s.Fail(ruleDelayStarts, nil, "session %s takes the lock of %s at index %d, which is held back since %d", e.Session, e.Key, s.index(), raft.Index(d.Index))
		}
	}
	if e.LockIndex != wantLockIndex {
		s.Fail(ruleLockIndex, nil, "the LockIndex of %s goes from %d to %d at index %d, as its holder goes from %q to %q", e.Key, old.LockIndex, e.LockIndex, s.index(), old.Session, e.Session)
	}
}

// checkAcquire checks that a session that lives gets a lock that is free.
func (s *lockStep) checkAcquire() {
	sess, _ := s.prev.KV.Session(s.cmd.Session, nil)
	_, delayed := s.prev.KV.Delay(s.cmd.Key)
	old, _ := s.prev.KV.Get(s.cmd.Key, nil)
	if sess == nil || delayed || old != nil && old.Session != "" {
		return
	}
	if e, _ := s.next.KV.Get(s.cmd.Key, nil); e == nil || e.Session != sess.ID {
		s.Fail(ruleFreeLock, nil, "session %s does not get the lock of %s at index %d", sess.ID, s.cmd.Key, s.index())
	}
}

// checkDelays judges what is not held back any more.
func (s *lockStep) checkDelays() {
	for _, t := range s.prev.KV.Timers() {
		if t.Key == "" || model.Owns(t.Key) || s.next.KV.Running(t) {
			continue
		}
		d, _ := s.prev.KV.Delay(t.Key)
		if s.cmd.Op != kv.OpDelayOver || s.cmd.Key != t.Key || s.cmd.CAS != t.Index {
			s.Fail(ruleDelayStarts, nil, "%s is held back since index %d, and no longer at %d, though nobody said so", t.Key, raft.Index(t.Index), s.index())
		}
		s.sessions.checkDelayLength(d, s.index())
	}
}

// failedDependency says what a session depends on and does not have, or "".
func failedDependency(v *state.View, sess *kv.Session) string {
	if n, _ := v.Catalog.Node(sess.Node, nil); n == nil {
		return "its node " + sess.Node + " is gone"
	}
	checks, _ := v.Catalog.NodeChecks(sess.Node, nil)
	for _, id := range sess.Checks() {
		status := "gone"
		for _, k := range checks {
			if k.CheckID == id {
				status = k.Status
			}
		}
		if status == "gone" || status == "critical" {
			return "its check " + id + " is " + status
		}
	}
	return ""
}
