package localcatalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// checkInvariants returns an error for the first violated invariant. Tests call it
// after every step.
func (s *State) checkInvariants() error {
	for _, id := range sortedKeys(s.services) {
		svc := s.services[id]
		switch {
		case svc.spec.ID != id:
			return fmt.Errorf("service %s is stored under key %s", svc.spec.ID, id)
		case svc.removed && svc.synced:
			return fmt.Errorf("service %s was removed from the catalog but is still tracked", id)
		}
	}
	for _, id := range sortedKeys(s.checks) {
		c := s.checks[id]
		switch {
		case c.def.ID != id:
			return fmt.Errorf("check %s is stored under key %s", c.def.ID, id)
		case c.removed && c.synced:
			return fmt.Errorf("check %s was removed from the catalog but is still tracked", id)
		case c.removed && c.timers != timers{never, never, never}:
			return fmt.Errorf("check %s was removed but has running timers", id)
		case !c.removed && c.def.ServiceID != "" && s.liveService(c.def.ServiceID) == nil:
			return fmt.Errorf("check %s exists without its service %s", id, c.def.ServiceID)
		case !c.removed && !validStatus(c.status):
			return fmt.Errorf("check %s has status %q", id, c.status)
		}
	}
	for i, p := range s.sync.pending {
		if len(s.sync.pending) > 1 && (p.kind != Register || p.serviceGen == 0 && len(p.checkGens) == 0 || p.group == "" || p.nodeGen > 0) {
			return fmt.Errorf("call %d, %+v, must not run concurrently with other calls", p.id, p)
		}
		if i > 0 && p.id <= s.sync.pending[i-1].id || p.id > s.sync.lastID {
			return fmt.Errorf("pending call %d is out of order; the last ID is %d", p.id, s.sync.lastID)
		}
	}
	return s.checkIndexes()
}

// checkIndexes compares the indexes with the items that they are derived from.
func (s *State) checkIndexes() error {
	var owned, aliases, unsynced []string
	wantTimers := map[string]time.Duration{}
	if !s.node.synced {
		unsynced = append(unsynced, radix.Key("", ""))
	}
	for id, svc := range s.services {
		if !svc.synced {
			unsynced = append(unsynced, radix.Key(id, ""))
		}
	}
	for id, c := range s.checks {
		owned = append(owned, radix.Key(c.def.ServiceID, id))
		if !c.synced {
			unsynced = append(unsynced, radix.Key(c.def.ServiceID, id))
		}
		if t := min(c.timers.expire, c.timers.reap, c.timers.flush); t != never {
			wantTimers[id] = t
		}
		if !c.removed && c.def.Probe.Kind == KindAlias {
			aliases = append(aliases, radix.Key(c.def.Probe.Target, id))
			if status, _ := s.aliasStatus(c.def.Probe.Target); c.status != status {
				return fmt.Errorf("alias %s is %s, but its target is %s", id, c.status, status)
			}
		}
	}
	timers, next := map[string]time.Duration{}, never
	for i, c := range s.indexes.timers {
		timers[c.def.ID], next = c.indexPosition.deadline, min(next, c.indexPosition.deadline)
		if s.checks[c.def.ID] != c || c.indexPosition.heapIndex != i {
			return fmt.Errorf("the timer of check %s is at heap index %d with recorded index %d, or belongs to a replaced check",
				c.def.ID, i, c.indexPosition.heapIndex)
		}
	}
	if !maps.Equal(timers, wantTimers) || next != s.indexes.timers.next() {
		return fmt.Errorf("checks have timers %v, but the heap has root %v and entries %v", wantTimers, s.indexes.timers.next(), timers)
	}
	return cmp.Or(checkKeys("byOwner", s.indexes.byOwner, owned), checkKeys("aliases", s.indexes.aliases, aliases),
		checkKeys("unsynced", s.indexes.unsynced, unsynced))
}

// checkKeys returns an error unless the index has exactly the keys in want.
func checkKeys[V any](name string, index radix.Tree[V], want []string) error {
	var got []string
	for key := range index.All("", nil) {
		got = append(got, key)
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		return fmt.Errorf("%s has %q, want %q", name, strings.Join(got, " "), strings.Join(want, " "))
	}
	return nil
}
