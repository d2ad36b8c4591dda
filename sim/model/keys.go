package model

import (
	"maps"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/kv"
)

// changeKeys runs a command on keys, locks or sessions.
func (s *State) changeKeys(c kv.Command) Status {
	if c.Validate() != nil {
		return Refused
	}
	var e kv.Entry // the key as it is; the zero Entry if it is absent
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
		return s.withoutValue(c, e)
	}
	e.Key, e.Flags, e.Value = c.Key, c.Flags, append([]byte(nil), c.Value...)
	put(s, s.keys, c.Key, &e, &e.CreateIndex, &e.ModifyIndex)
	return Done
}

// withoutValue runs a command that stores no value. e is its key as it is.
func (s *State) withoutValue(c kv.Command, e kv.Entry) Status {
	switch c.Op {
	case kv.OpDelete, kv.OpDeleteCAS:
		if c.Op == kv.OpDeleteCAS && e.Key != "" && c.CAS != e.ModifyIndex {
			return Unmet
		}
		delete(s.keys, c.Key)
	case kv.OpDeleteTree:
		maps.DeleteFunc(s.keys, func(key string, _ *kv.Entry) bool { return strings.HasPrefix(key, c.Key) })
	case kv.OpSessionCreate:
		x := *c.Create
		if s.sessions[x.ID] != nil || !s.supports(&x) {
			return Refused
		}
		x.Node, x.CreateIndex, x.ModifyIndex = s.nodes[fold(x.Node)].Node, s.index, s.index
		s.sessions[x.ID] = &x
	case kv.OpSessionDestroy:
		s.end(s.sessions[c.Session])
	case kv.OpDelayOver:
		if d, delayed := s.delays[c.Key]; !delayed || d.Index != c.CAS {
			return Unmet
		}
		delete(s.delays, c.Key)
	}
	return Done
}

// supports reports whether the catalog has the node and the checks of a session, and
// none of the checks is critical.
func (s *State) supports(x *kv.Session) bool {
	ids := slices.Clone(x.NodeChecks)
	for _, c := range x.ServiceChecks {
		ids = append(ids, c.ID)
	}
	return s.nodes[fold(x.Node)] != nil && !slices.ContainsFunc(ids, func(id string) bool {
		c := s.checks[refTo(x.Node, id)]
		return c == nil || c.Status == catalog.Critical
	})
}

// endUnsupported ends the sessions that the catalog no longer supports.
func (s *State) endUnsupported() {
	for _, x := range where(s.sessions, func(_ string, x *kv.Session) bool { return !s.supports(x) }) {
		s.end(x)
	}
}

// end ends a session, which may be nil, with its locks and its queries.
func (s *State) end(x *kv.Session) {
	if x == nil {
		return
	}
	delete(s.sessions, x.ID)
	maps.DeleteFunc(s.queries, func(_ string, q *catalog.Query) bool { return q.Session == x.ID })
	for _, e := range s.heldBy(x.ID) {
		free := *e
		free.Session, free.ModifyIndex = "", s.index
		if s.keys[e.Key] = &free; x.Behavior == kv.BehaviorDelete {
			delete(s.keys, e.Key)
		}
		s.holdBack(e.Key, x)
	}
}

// holdBack begins the lock-delay of a key that a session has lost.
func (s *State) holdBack(key string, x *kv.Session) {
	if x.LockDelay > 0 {
		s.delays[key] = kv.Delay{Key: key, For: x.LockDelay, Index: s.index}
	}
}

func (s *State) heldBy(session string) []*kv.Entry {
	return where(s.keys, func(_ string, e *kv.Entry) bool { return e.Session == session })
}

func (s *State) under(prefix string) []*kv.Entry {
	return where(s.keys, func(key string, _ *kv.Entry) bool { return strings.HasPrefix(key, prefix) })
}

// timers returns the TTLs and lock-delays that a leader must measure.
func (s *State) timers() (all []kv.Timer) {
	for _, x := range where(s.sessions, func(_ string, x *kv.Session) bool { return x.TTL > 0 }) {
		all = append(all, kv.Timer{Session: x.ID, Index: x.CreateIndex, After: x.TTL})
	}
	for _, d := range where(s.delays, nil) {
		all = append(all, kv.Timer{Key: d.Key, Index: d.Index, After: d.For})
	}
	return all
}

// restoreKeys replaces the keys by those of a backup. Locked keys stay as they are, and
// so do the holder lists of their semaphores. A lock of the backup does not come back.
func (s *State) restoreKeys(saved *State) {
	now := s.keys
	s.keys = map[string]*kv.Entry{}
	for _, then := range where(saved.keys, nil) {
		if x := saved.sessions[then.Session]; x == nil || x.Behavior != kv.BehaviorDelete {
			e := *then
			e.Session, e.ModifyIndex = "", s.index
			s.keys[e.Key] = &e
		}
	}
	for _, e := range where(now, func(_ string, e *kv.Entry) bool { return e.Session != "" }) {
		s.keys[e.Key] = e
		if prefix, ok := strings.CutSuffix(e.Key, e.Session); ok && now[prefix+".lock"] != nil {
			s.keys[prefix+".lock"] = now[prefix+".lock"]
		}
	}
}
