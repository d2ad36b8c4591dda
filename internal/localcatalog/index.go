package localcatalog

import (
	"container/heap"
	"iter"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// indexes locates the services and checks that an event affects. An agent may have
// thousands of items and an event for each, so handling an event must not scan them
// all. The indexes are derived from the items: any function that changes an item
// finishes by calling indexCheck, indexService or indexNode.
//
// An item's index key has two parts. The first is the service ID, or "" for the node.
// The second is the check ID, or "" for the service or node itself. The items that
// share the first part form a group.
type indexes struct {
	byOwner           radix.Tree[*check]   // all checks
	unsynced          radix.Tree[struct{}] // the items that are not synced
	aliases           radix.Tree[*check]   // alias checks, keyed by target service, or "" for the node
	staleAliasTargets map[string]bool      // service IDs, or "" for the node; see invalidateAliases
	timers            timerHeap
}

func newIndexes() indexes {
	return indexes{
		byOwner: radix.New[*check](), unsynced: radix.New[struct{}](), aliases: radix.New[*check](),
		staleAliasTargets: map[string]bool{},
	}
}

// indexPosition records a check's location in the indexes.
type indexPosition struct {
	key       string        // key in byOwner
	aliasKey  string        // key in aliases, or "" if absent
	deadline  time.Duration // earliest timer, or never if the check is not in the heap
	heapIndex int           // index in the timer heap
}

// indexCheck updates the indexes for a check that is new or has changed.
func (s *State) indexCheck(c *check) {
	x := &s.indexes
	if key := radix.Key(c.def.ServiceID, c.def.ID); c.indexPosition.key != key {
		s.unindex(c)
		c.indexPosition = indexPosition{key: key, deadline: never}
		insert(&x.byOwner, key, c)
	}
	alias := ""
	if c.def.Probe.Kind == KindAlias && !c.removed {
		alias = radix.Key(c.def.Probe.Target, c.def.ID)
	}
	if alias != c.indexPosition.aliasKey {
		remove(&x.aliases, c.indexPosition.aliasKey)
		if c.indexPosition.aliasKey = alias; alias != "" {
			insert(&x.aliases, alias, c)
		}
	}
	x.setSynced(c.indexPosition.key, c.synced)
	x.timers.set(c, min(c.timers.expire, c.timers.reap, c.timers.flush))
}

// deleteCheck deletes the record of a check that was removed.
func (s *State) deleteCheck(c *check) {
	delete(s.checks, c.def.ID)
	s.unindex(c)
}

// deleteService deletes the record of a service that was removed.
func (s *State) deleteService(svc *service) {
	delete(s.services, svc.spec.ID)
	s.indexes.setSynced(radix.Key(svc.spec.ID, ""), true)
}

// unindex removes a check from the indexes.
func (s *State) unindex(c *check) {
	if c.indexPosition.key == "" {
		return
	}
	x := &s.indexes
	remove(&x.byOwner, c.indexPosition.key)
	remove(&x.aliases, c.indexPosition.aliasKey)
	remove(&x.unsynced, c.indexPosition.key)
	x.timers.set(c, never)
	c.indexPosition.key, c.indexPosition.aliasKey = "", ""
}

func (s *State) indexService(svc *service) {
	s.indexes.setSynced(radix.Key(svc.spec.ID, ""), svc.synced)
}

func (s *State) indexNode() { s.indexes.setSynced(radix.Key("", ""), s.node.synced) }

func (x *indexes) setSynced(key string, synced bool) {
	// Return early if the index already agrees with synced.
	if _, inUnsynced := x.unsynced.Get(key, nil); inUnsynced != synced {
		return
	}
	if synced {
		remove(&x.unsynced, key)
	} else {
		insert(&x.unsynced, key, struct{}{})
	}
}

// invalidateAliases records that c has changed, so that the next updateAliases updates
// the aliases that depend on c, or c itself if it is an alias.
func (s *State) invalidateAliases(c *check) {
	if c.def.Probe.Kind == KindAlias {
		s.indexes.staleAliasTargets[c.def.Probe.Target] = true
	} else {
		s.indexes.staleAliasTargets[c.def.ServiceID] = true
	}
}

// takeStaleAliases returns the aliases that must be updated, ordered by ID, and clears
// staleAliasTargets.
func (x *indexes) takeStaleAliases() (all []*check) {
	collect := func(prefix string) {
		for _, c := range x.aliases.All(prefix, nil) {
			all = append(all, c)
		}
	}
	if x.staleAliasTargets[""] {
		collect("") // node checks affect every service
	} else {
		for id := range x.staleAliasTargets { // unordered: the result is sorted below
			collect(radix.Key(id, ""))
		}
	}
	clear(x.staleAliasTargets)
	slices.SortFunc(all, byID)
	return all
}

// nextUnsyncedGroup returns the first group with an unsynced item, starting the search
// at the given index key and wrapping around to the beginning if necessary.
func (x *indexes) nextUnsyncedGroup(from string) (group string, ok bool) {
	for _, from := range []string{from, ""} {
		for key := range x.unsynced.Range(from, "") {
			group, _, _ = strings.Cut(key, radix.Separator)
			return group, true
		}
	}
	return "", false
}

// unsyncedChecks yields the IDs of a group's unsynced checks in order. It does not
// reflect changes made after the call.
func (x *indexes) unsyncedChecks(group string) iter.Seq[string] {
	prefix := radix.Key(group, "")
	keys := x.unsynced.All(prefix, nil)
	return func(yield func(string) bool) {
		for key := range keys {
			if id := key[len(prefix):]; id != "" && !yield(id) {
				return
			}
		}
	}
}

// checksOf returns the checks of a service, or of the node if serviceID is "", ordered
// by ID. It includes checks that are marked as removed.
func (s *State) checksOf(serviceID string) (all []*check) {
	for _, c := range s.indexes.byOwner.All(radix.Key(serviceID, ""), nil) {
		all = append(all, c)
	}
	return all
}

// healthChecks returns the checks that determine a service's health, ordered by ID: the
// service's own and the node's. If serviceID is "", it returns only the node's.
func (s *State) healthChecks(serviceID string) []*check {
	all := s.checksOf("")
	if serviceID != "" {
		all = append(all, s.checksOf(serviceID)...)
		slices.SortFunc(all, byID)
	}
	return all
}

func byID(a, b *check) int { return strings.Compare(a.def.ID, b.def.ID) }

func insert[V any](t *radix.Tree[V], key string, v V) {
	txn := t.Txn()
	txn.Insert(key, v)
	*t = txn.Commit()
}

func remove[V any](t *radix.Tree[V], key string) {
	txn := t.Txn()
	txn.Delete(key)
	*t = txn.Commit()
}

// timerHeap is a min-heap of the checks that have a running timer, ordered by deadline.
// It implements heap.Interface.
type timerHeap []*check

// set updates the earliest deadline of c.
func (h *timerHeap) set(c *check, deadline time.Duration) {
	prev := c.indexPosition.deadline
	if c.indexPosition.deadline = deadline; prev == deadline {
		return
	}
	switch {
	case prev == never:
		heap.Push(h, c)
	case deadline == never:
		heap.Remove(h, c.indexPosition.heapIndex)
	default:
		heap.Fix(h, c.indexPosition.heapIndex)
	}
}

// next returns when the first timer is due.
func (h timerHeap) next() time.Duration {
	if len(h) == 0 {
		return never
	}
	return h[0].indexPosition.deadline
}

// dueBy returns the checks with a timer that is due by now, ordered by ID.
func (h timerHeap) dueBy(now time.Duration) (due []*check) {
	for stack := []int{0}; len(stack) > 0; {
		i := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if i < len(h) && h[i].indexPosition.deadline <= now {
			due = append(due, h[i])
			// A heap node is due no earlier than its parent, so visit only the children
			// of due nodes.
			stack = append(stack, 2*i+1, 2*i+2)
		}
	}
	slices.SortFunc(due, byID)
	return due
}

func (h timerHeap) Len() int { return len(h) }
func (h timerHeap) Less(i, j int) bool {
	return h[i].indexPosition.deadline < h[j].indexPosition.deadline
}

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].indexPosition.heapIndex, h[j].indexPosition.heapIndex = i, j
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	c := x.(*check)
	c.indexPosition.heapIndex = len(*h)
	*h = append(*h, c)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return c
}
