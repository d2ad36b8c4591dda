package check

import (
	"bytes"

	"praetor/kv"
)

var ruleAdvisory = NewRule("a locked key accepts writes", "Consul, sessions",
	"Locks are advisory: a put, a successful check-and-set, and the holder's acquire and release all store their value and flags.")

// checkValueStored checks that a command that should succeed on a lock's key has stored
// its value and flags.
func (s *lockStep) checkValueStored() {
	old, _ := s.prev.KV.Get(s.cmd.Key, nil)
	if old == nil {
		old = &kv.Entry{}
	}
	e, _ := s.next.KV.Get(s.cmd.Key, nil)
	if e == nil || e.LockIndex == 0 {
		return
	}
	succeeds := false
	switch s.cmd.Op {
	case kv.OpSet:
		succeeds = true
	case kv.OpCAS:
		succeeds = s.cmd.CAS == old.ModifyIndex
	case kv.OpAcquire:
		succeeds = e.Session == s.cmd.Session
	case kv.OpRelease:
		succeeds = old.Session == s.cmd.Session
	}
	if succeeds && (e.Flags != s.cmd.Flags || !bytes.Equal(e.Value, s.cmd.Value)) {
		s.Fail(ruleAdvisory, nil, "index %d writes %q with flags %d, but %s has %q with flags %d",
			s.index(), s.cmd.Value, s.cmd.Flags, e.Key, e.Value, e.Flags)
	}
}
