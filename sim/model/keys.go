package model

import (
	"maps"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/kv"
)

// applyKV applies a command on keys, locks or sessions.
func (s *State) applyKV(c kv.Command) Status {
	if c.Validate() != nil {
		return Refused
	}
	var e kv.Entry // the current entry; zero if the key is absent
	if old := s.keys[c.Key]; old != nil {
		e = *old
	}
	_, delayed := s.delays[c.Key]
	switch c.Op {
	case kv.OpCAS:
		if c.CAS != e.ModifyIndex {
			return Unmet
		}
	case kv.OpAcquire:
		switch {
		case s.sessions[c.Session] == nil:
			return Refused
		case delayed || e.Session != "" && e.Session != c.Session:
			return Unmet
		case e.Session == "":
			e.Session, e.LockIndex = c.Session, e.LockIndex+1
		}
	case kv.OpRelease:
		if e.Session != c.Session {
			return Unmet
		}
		e.Session = ""
	case kv.OpSet:
	default:
		return s.applyWithoutValue(c, e)
	}
	e.Key, e.Flags, e.Value = c.Key, c.Flags, append([]byte(nil), c.Value...)
	s.noteKey(c.Key, s.keys[c.Key], &e)
	putRow(s, s.keys, c.Key, &e, &e.CreateIndex, &e.ModifyIndex)
	return Done
}

func (s *State) deleteKey(key string) {
	s.noteKey(key, s.keys[key], nil)
	delete(s.keys, key)
}

// applyWithoutValue applies a command that stores no value. e is the current entry of
// its key.
func (s *State) applyWithoutValue(c kv.Command, e kv.Entry) Status {
	switch c.Op {
	case kv.OpDelete, kv.OpDeleteCAS:
		if c.Op == kv.OpDeleteCAS && e.Key != "" && c.CAS != e.ModifyIndex {
			return Unmet
		}
		s.deleteKey(c.Key)
	case kv.OpDeleteTree:
		for _, e := range s.withPrefix(c.Key) {
			s.deleteKey(e.Key)
		}
	case kv.OpSessionCreate:
		sess := *c.Create
		if s.sessions[sess.ID] != nil || !s.dependenciesHealthy(&sess) {
			return Refused
		}
		sess.Node, sess.CreateIndex, sess.ModifyIndex = s.nodes[foldCase(sess.Node)].Node, s.index, s.index
		s.sessions[sess.ID] = &sess
	case kv.OpSessionDestroy:
		s.invalidate(s.sessions[c.Session])
	case kv.OpDelayOver:
		if d, delayed := s.delays[c.Key]; !delayed || d.Index != c.CAS {
			return Unmet
		}
		delete(s.delays, c.Key)
	}
	return Done
}

// dependenciesHealthy reports whether a session's node and checks exist in the catalog
// and none of the checks is critical.
func (s *State) dependenciesHealthy(sess *kv.Session) bool {
	ids := slices.Clone(sess.NodeChecks)
	for _, c := range sess.ServiceChecks {
		ids = append(ids, c.ID)
	}
	return s.nodes[foldCase(sess.Node)] != nil && !slices.ContainsFunc(ids, func(id string) bool {
		c := s.checks[newRowKey(sess.Node, id)]
		return c == nil || c.Status == catalog.Critical
	})
}

// invalidateUnhealthy invalidates the sessions whose node or checks are missing or
// critical.
func (s *State) invalidateUnhealthy() {
	for _, sess := range selectRows(s.sessions, func(_ string, sess *kv.Session) bool {
		return !s.dependenciesHealthy(sess)
	}) {
		s.invalidate(sess)
	}
}

// invalidate removes a session, frees its locks and deletes its queries. It does
// nothing if sess is nil.
func (s *State) invalidate(sess *kv.Session) {
	if sess == nil {
		return
	}
	delete(s.sessions, sess.ID)
	maps.DeleteFunc(s.queries, func(_ string, q *catalog.Query) bool { return q.Session == sess.ID })
	for _, e := range s.heldBy(sess.ID) {
		released := *e
		released.Session, released.ModifyIndex = "", s.index
		if sess.Behavior == kv.BehaviorDelete {
			s.deleteKey(e.Key)
		} else {
			s.keys[e.Key] = &released
		}
		s.startLockDelay(e.Key, sess)
	}
}

// startLockDelay starts the lock-delay on a key that a session has lost.
func (s *State) startLockDelay(key string, sess *kv.Session) {
	if sess.LockDelay > 0 {
		s.delays[key] = kv.Delay{Key: key, For: sess.LockDelay, Index: s.index}
	}
}

func (s *State) heldBy(session string) []*kv.Entry {
	return selectRows(s.keys, func(_ string, e *kv.Entry) bool { return e.Session == session })
}

func (s *State) withPrefix(prefix string) []*kv.Entry {
	return selectRows(s.keys, func(key string, _ *kv.Entry) bool { return strings.HasPrefix(key, prefix) })
}

// timers returns the TTLs and lock-delays that the leader must track.
func (s *State) timers() (all []kv.Timer) {
	for _, sess := range selectRows(s.sessions, func(_ string, sess *kv.Session) bool { return sess.TTL > 0 }) {
		all = append(all, kv.Timer{Session: sess.ID, Index: sess.CreateIndex, After: sess.TTL})
	}
	for _, d := range selectRows(s.delays, nil) {
		all = append(all, kv.Timer{Key: d.Key, Index: d.Index, After: d.For})
	}
	return all
}

// restoreKeys replaces the keys with those of a backup. Locked keys and the holder
// lists of their semaphores are preserved. Locks in the backup are not restored.
func (s *State) restoreKeys(saved *State) {
	current := s.keys
	s.keys = map[string]*kv.Entry{}
	for _, savedEntry := range selectRows(saved.keys, nil) {
		if sess := saved.sessions[savedEntry.Session]; sess == nil || sess.Behavior != kv.BehaviorDelete {
			e := *savedEntry
			e.Session, e.ModifyIndex = "", s.index
			s.keys[e.Key] = &e
		}
	}
	for _, e := range selectRows(current, func(_ string, e *kv.Entry) bool { return e.Session != "" }) {
		s.keys[e.Key] = e
		// A semaphore's contender key is its prefix followed by the session ID, and its
		// holder list is in the key prefix+".lock".
		if prefix, ok := strings.CutSuffix(e.Key, e.Session); ok && current[prefix+".lock"] != nil {
			s.keys[prefix+".lock"] = current[prefix+".lock"]
		}
	}
}
