package local

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// checkInvariants returns an error for the first broken invariant. Tests call it after
// every step.
func (s *State) checkInvariants() error {
	for _, id := range sortedKeys(s.services) {
		svc := s.services[id]
		switch {
		case svc.spec.ID != id:
			return fmt.Errorf("service %s stands under %s", svc.spec.ID, id)
		case svc.gone && svc.synced:
			return fmt.Errorf("service %s is gone from the catalog and still kept", id)
		}
	}
	for _, id := range sortedKeys(s.checks) {
		c := s.checks[id]
		switch {
		case c.def.ID != id:
			return fmt.Errorf("check %s stands under %s", c.def.ID, id)
		case c.gone && c.synced:
			return fmt.Errorf("check %s is gone from the catalog and still kept", id)
		case c.gone && c.timers != timers{never, never, never}:
			return fmt.Errorf("check %s is gone and its timers run", id)
		case !c.gone && c.def.ServiceID != "" && s.liveService(c.def.ServiceID) == nil:
			return fmt.Errorf("check %s is there without its service %s", id, c.def.ServiceID)
		case !c.gone && !validStatus(c.status):
			return fmt.Errorf("check %s has status %q", id, c.status)
		}
	}
	for i, p := range s.sync.pending {
		if len(s.sync.pending) > 1 && (p.kind != Register || p.service == 0 && len(p.checks) == 0 || p.group == "" || p.node > 0) {
			return fmt.Errorf("call %d, %+v, is not alone", p.id, p)
		}
		if i > 0 && p.id <= s.sync.pending[i-1].id || p.id > s.sync.lastID {
			return fmt.Errorf("call %d is under way, the last was %d", p.id, s.sync.lastID)
		}
	}
	return s.checkIndexes()
}

// checkIndexes compares the indexes with the items that they are derived from.
func (s *State) checkIndexes() error {
	var owned, aliases, unsynced []string
	due := map[string]time.Duration{}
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
			due[id] = t
		}
		if !c.gone && c.def.Probe.Kind == KindAlias {
			aliases = append(aliases, radix.Key(c.def.Probe.Target, id))
			if status, _ := s.aliasStatus(c.def.Probe.Target); c.status != status {
				return fmt.Errorf("alias %s is %s, what it follows is %s", id, c.status, status)
			}
		}
	}
	timers, next := map[string]time.Duration{}, never
	for i, c := range s.indexes.timers {
		timers[c.def.ID], next = c.position.due, min(next, c.position.due)
		if s.checks[c.def.ID] != c || c.position.heapIndex != i {
			return fmt.Errorf("the timer of check %s is at %d, not %d, or of another life", c.def.ID, i, c.position.heapIndex)
		}
	}
	if !maps.Equal(timers, due) || next != s.indexes.timers.next() {
		return fmt.Errorf("timers are due at %v, the first at %v; indexed is %v", due, s.indexes.timers.next(), timers)
	}
	return cmp.Or(checkRows("owned", s.indexes.byOwner, owned), checkRows("aliases", s.indexes.aliases, aliases),
		checkRows("unsynced", s.indexes.unsynced, unsynced))
}

// checkRows returns an error unless the index has exactly these keys.
func checkRows[V any](name string, index radix.Tree[V], want []string) error {
	var got []string
	for row := range index.All("", nil) {
		got = append(got, row)
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		return fmt.Errorf("%s has %q, want %q", name, strings.Join(got, " "), strings.Join(want, " "))
	}
	return nil
}
