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
	ruleSessionDependencies = NewRule("no session outlives its node or checks", "Consul, sessions",
		"A log entry that removes a session's node or one of its checks, or makes one of its checks critical, invalidates the session.")
	ruleInvalidationCause = NewRule("sessions are not invalidated without cause", "Consul, sessions",
		"A session is invalidated only when it is destroyed, when its TTL expires, or when its node or one of its checks fails.")
	ruleOneHolder = NewRule("a lock has one holder", "Consul, sessions",
		"A free lock passes only to a live session that acquires it, and becomes free only when that session releases it or is invalidated.")
	ruleFreeLock = NewRule("a free lock can be acquired", "Consul, sessions",
		"A live session can acquire a lock that is not held and has no lock-delay in effect.")
	ruleLockIndex = NewRule("LockIndex counts acquisitions", "Consul, KV store, LockIndex; Chubby 2.4",
		"A key's LockIndex increases by one when a session acquires the free lock, and at no other time.")
	ruleBehavior = NewRule("invalidating a session frees its locks", "Consul, sessions, behavior",
		"The entry that invalidates a session releases its locks or deletes their keys.")
	ruleDelayStarts = NewRule("a lost lock starts a lock-delay", "Consul, sessions, lock-delay; Chubby 2.4",
		"After a session is invalidated, no session acquires its locks until a log entry ends the lock-delay.")
)

// lockChecker checks the effect of each committed log entry on sessions and locks. The
// states before and after an entry are computed by the servers' own code; this checker
// decides whether the transition is valid. The invariants that depend on time are
// checked by sessionChecker.
type lockChecker struct {
	World
	sessions *sessionChecker
}

// checkEntry checks the effect of one entry in a cluster's log.
func (c *lockChecker) checkEntry(id raft.ClusterID, command []byte, prev, next *state.View) {
	s := lockStep{
		lockChecker: c, prev: prev, next: next, cmd: decodeKVCommand(command), tenure: c.sessions.tenures.of(id),
	}
	s.checkSessions()
	if next.IndexOffset == prev.IndexOffset {
		s.checkHolders()
		s.checkValueStored()
	} else {
		s.checkRestore()
	}
	s.checkDelays()
}

// sessionsOf returns the sessions that these invariants cover. It excludes the sessions
// of the randomized workload, which also changes them in transactions that only package
// model can track.
func sessionsOf(v *state.View) []*kv.Session {
	all, _ := v.KV.Sessions(nil)
	return slices.DeleteFunc(all, func(sess *kv.Session) bool { return model.Owns(sess.ID) })
}

// keysOf returns the keys that these invariants cover, which excludes the keys of the
// randomized workload.
func keysOf(v *state.View) []*kv.Entry {
	all, _ := v.KV.List("", nil)
	return slices.DeleteFunc(all, func(e *kv.Entry) bool { return model.Owns(e.Key) })
}

// decodeKVCommand decodes the KV command in a log entry. For any other entry it returns the
// zero Command, which sets the key "".
func decodeKVCommand(data []byte) kv.Command {
	const kvStore = 1 // as defined in package server
	if len(data) < commandHeader || data[1] != kvStore {
		return kv.Command{}
	}
	c, _ := kv.DecodeCommand(data[commandHeader:])
	return c
}

// lockStep is the state transition caused by one log entry.
type lockStep struct {
	*lockChecker
	prev, next *state.View
	cmd        kv.Command
	tenure     *leaderTenure
}

// index returns the index of the entry.
func (s *lockStep) index() raft.Index { return raft.Index(s.next.Index) }

// checkSessions checks which sessions the entry invalidated and which it kept.
func (s *lockStep) checkSessions() {
	for _, sess := range sessionsOf(s.next) {
		if reason := failedDependency(s.next, sess); reason != "" {
			s.Fail(ruleSessionDependencies, nil, "session %s still exists at index %d, but %s",
				sess.ID, s.index(), reason)
		}
	}
	for _, sess := range sessionsOf(s.prev) {
		if remaining, _ := s.next.KV.Session(sess.ID, nil); remaining != nil {
			continue
		}
		if destroyed := s.cmd.Op == kv.OpSessionDestroy && s.cmd.Session == sess.ID; !destroyed &&
			failedDependency(s.next, sess) == "" {
			s.Fail(ruleInvalidationCause, nil,
				"session %s was invalidated at index %d, but it was not destroyed and its node and checks are healthy", sess.ID, s.index())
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

// checkLostLock checks the state of a key whose holder was invalidated.
func (s *lockStep) checkLostLock(sess *kv.Session, key string) {
	e, _ := s.next.KV.Get(key, nil)
	notDeleted := sess.Behavior == kv.BehaviorDelete && e != nil
	notReleased := sess.Behavior == kv.BehaviorRelease && (e == nil || e.Session != "")
	if notDeleted || notReleased {
		s.Fail(ruleBehavior, nil, "session %s with behavior %s was invalidated at index %d, but %s is %+v",
			sess.ID, sess.Behavior, s.index(), key, e)
	}
	d, delayed := s.next.KV.Delay(key)
	if delayed != (sess.LockDelay > 0) || delayed && (d.For != sess.LockDelay || d.Index != s.next.ClientIndex()) {
		s.Fail(ruleDelayStarts, nil, "session %s with a lock-delay of %v was invalidated at index %d, but %s has the delay %+v",
			sess.ID, sess.LockDelay, s.index(), key, d)
	}
	s.sessions.delayStartedAt[key] = s.Now()
	s.sessions.lastHolder[key] = sess
}

// checkRestore checks that a restore leaves every locked key unchanged.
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

// recordDelete records the deletion of a key that may have been locked.
func (s *lockStep) recordDelete(key string) { s.sessions.deletedIndex[key] = s.next.ClientIndex() }

// checkHolders checks the lock holder of every key.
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

// checkHolderChange checks how a key's lock holder changed.
func (s *lockStep) checkHolderChange(old, e *kv.Entry) {
	wantLockIndex := old.LockIndex
	switch {
	case old.Session == e.Session:
	case e.Session == "":
		holder, _ := s.next.KV.Session(old.Session, nil)
		if released := s.cmd.Op == kv.OpRelease && s.cmd.Key == e.Key &&
			s.cmd.Session == old.Session; !released && holder != nil {
			s.Fail(ruleOneHolder, nil, "%s was held by session %s, which still exists and did not release it, but is free at index %d",
				e.Key, old.Session, s.index())
		}
	case old.Session != "" || s.cmd.Op != kv.OpAcquire || s.cmd.Key != e.Key || s.cmd.Session != e.Session:
		s.Fail(ruleOneHolder, nil, "the lock on %s passes from session %q to %q at index %d",
			e.Key, old.Session, e.Session, s.index())
	default:
		wantLockIndex++
		s.sessions.checkNewHolder(e)
		if sess, _ := s.prev.KV.Session(e.Session, nil); sess == nil {
			s.Fail(ruleOneHolder, nil, "session %s does not exist, but acquires the lock on %s at index %d",
				e.Session, e.Key, s.index())
		}
		if d, ok := s.prev.KV.Delay(e.Key); ok {
			s.Fail(ruleDelayStarts, nil,
				"session %s acquires the lock on %s at index %d, during the lock-delay that started at index %d",
				e.Session, e.Key, s.index(), raft.Index(d.Index))
		}
	}
	if e.LockIndex != wantLockIndex {
		s.Fail(ruleLockIndex, nil, "the LockIndex of %s changes from %d to %d at index %d, while its holder changes from %q to %q",
			e.Key, old.LockIndex, e.LockIndex, s.index(), old.Session, e.Session)
	}
}

// checkAcquire checks that a live session succeeds in acquiring a free lock.
func (s *lockStep) checkAcquire() {
	sess, _ := s.prev.KV.Session(s.cmd.Session, nil)
	_, delayed := s.prev.KV.Delay(s.cmd.Key)
	old, _ := s.prev.KV.Get(s.cmd.Key, nil)
	if sess == nil || delayed || old != nil && old.Session != "" {
		return
	}
	if e, _ := s.next.KV.Get(s.cmd.Key, nil); e == nil || e.Session != sess.ID {
		s.Fail(ruleFreeLock, nil, "session %s fails to acquire the free lock on %s at index %d",
			sess.ID, s.cmd.Key, s.index())
	}
}

// checkDelays checks the lock-delays that the entry ended.
func (s *lockStep) checkDelays() {
	for _, t := range s.prev.KV.Timers() {
		if t.Key == "" || model.Owns(t.Key) || s.next.KV.Running(t) {
			continue
		}
		d, _ := s.prev.KV.Delay(t.Key)
		if s.cmd.Op != kv.OpDelayOver || s.cmd.Key != t.Key || s.cmd.CAS != t.Index {
			s.Fail(ruleDelayStarts, nil,
				"the lock-delay on %s from index %d is gone at index %d, but no command ended it",
				t.Key, raft.Index(t.Index), s.index())
		}
		s.sessions.checkDelayLength(d, s.index())
	}
}

// failedDependency describes the session's missing node or its missing or critical
// check. It returns "" if there is none.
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
