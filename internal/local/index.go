package local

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
// An item's key, called its row, has two parts. The first is the service ID, or "" for
// the node. The second is the check ID, or "" for the service or node itself.
type indexes struct {
	byOwner  radix.Tree[*check]   // all checks
	unsynced radix.Tree[struct{}] // the items that are not synced
	aliases  radix.Tree[*check]   // alias checks, keyed by target service, or "" for the node
	touched  map[string]bool      // services ("" for the node) whose aliases need updating
	timers   timerHeap
}

func newIndexes() indexes {
	return indexes{
		byOwner: radix.New[*check](), unsynced: radix.New[struct{}](), aliases: radix.New[*check](),
		touched: map[string]bool{},
	}
}

// position records a check's location in the indexes.
type position struct {
	row       string        // key in byOwner
	alias     string        // key in aliases, or "" if absent
	due       time.Duration // earliest timer, or never if the check is not in the heap
	heapIndex int           // index in the timer heap
}

// indexCheck updates the indexes for a check that is new or has changed.
func (s *State) indexCheck(c *check) {
	x := &s.indexes
	if row := radix.Key(c.def.ServiceID, c.def.ID); c.position.row != row {
		s.unindex(c)
		c.position = position{row: row, due: never}
		insert(&x.byOwner, row, c)
	}
	alias := ""
	if c.def.Probe.Kind == KindAlias && !c.gone {
		alias = radix.Key(c.def.Probe.Target, c.def.ID)
	}
	if alias != c.position.alias {
		remove(&x.aliases, c.position.alias)
		if c.position.alias = alias; alias != "" {
			insert(&x.aliases, alias, c)
		}
	}
	x.indexSync(c.position.row, c.synced)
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
	s.indexes.indexSync(radix.Key(svc.spec.ID, ""), true)
}

// unindex removes a check from the indexes.
func (s *State) unindex(c *check) {
	if c.position.row == "" {
		return
	}
	x := &s.indexes
	remove(&x.byOwner, c.position.row)
	remove(&x.aliases, c.position.alias)
	remove(&x.unsynced, c.position.row)
	x.timers.set(c, never)
	c.position.row, c.position.alias = "", ""
}

func (s *State) indexService(svc *service) {
	s.indexes.indexSync(radix.Key(svc.spec.ID, ""), svc.synced)
}

func (s *State) indexNode() { s.indexes.indexSync(radix.Key("", ""), s.node.synced) }

func (x *indexes) indexSync(row string, synced bool) {
	if _, ok := x.unsynced.Get(row, nil); ok != synced {
		return
	}
	if synced {
		remove(&x.unsynced, row)
	} else {
		insert(&x.unsynced, row, struct{}{})
	}
}

// invalidateAliases records that c has changed, so that the next updateAliases updates
// the aliases that depend on c, or c itself if it is an alias.
func (s *State) invalidateAliases(c *check) {
	if c.def.Probe.Kind == KindAlias {
		s.indexes.touched[c.def.Probe.Target] = true
	} else {
		s.indexes.touched[c.def.ServiceID] = true
	}
}

// staleAliases returns the aliases that must be updated, ordered by ID.
func (x *indexes) staleAliases() (all []*check) {
	collect := func(prefix string) {
		for _, c := range x.aliases.All(prefix, nil) {
			all = append(all, c)
		}
	}
	if x.touched[""] {
		collect("") // node checks affect every service
	} else {
		for id := range x.touched { // unordered: the result is sorted below
			collect(radix.Key(id, ""))
		}
	}
	clear(x.touched)
	slices.SortFunc(all, byID)
	return all
}

// nextGroup returns the first group at or after the row from that has an unsynced item,
// wrapping around to the beginning if necessary.
func (x *indexes) nextGroup(from string) (group string, ok bool) {
	for _, from := range []string{from, ""} {
		for row := range x.unsynced.Range(from, "") {
			group, _, _ = strings.Cut(row, radix.Separator)
			return group, true
		}
	}
	return "", false
}

// unsyncedChecks yields the IDs of a group's unsynced checks in order. It does not
// reflect changes made after the call.
func (x *indexes) unsyncedChecks(group string) iter.Seq[string] {
	prefix := radix.Key(group, "")
	rows := x.unsynced.All(prefix, nil)
	return func(yield func(string) bool) {
		for row := range rows {
			if id := row[len(prefix):]; id != "" && !yield(id) {
				return
			}
		}
	}
}

// checksOf returns the checks of a service, or of the node if serviceID is "",
// ordered by ID. It includes checks that are gone.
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
func (h *timerHeap) set(c *check, due time.Duration) {
	prev := c.position.due
	if c.position.due = due; prev == due {
		return
	}
	switch {
	case prev == never:
		heap.Push(h, c)
	case due == never:
		heap.Remove(h, c.position.heapIndex)
	default:
		heap.Fix(h, c.position.heapIndex)
	}
}

// next returns when the first timer is due.
func (h timerHeap) next() time.Duration {
	if len(h) == 0 {
		return never
	}
	return h[0].position.due
}

// dueBy returns the checks with a timer that is due by now, ordered by ID.
func (h timerHeap) dueBy(now time.Duration) (due []*check) {
	for stack := []int{0}; len(stack) > 0; {
		i := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if i < len(h) && h[i].position.due <= now {
			due = append(due, h[i])
			stack = append(stack, 2*i+1, 2*i+2)
		}
	}
	slices.SortFunc(due, byID)
	return due
}

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].position.due < h[j].position.due }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position.heapIndex, h[j].position.heapIndex = i, j
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	c := x.(*check)
	c.position.heapIndex = len(*h)
	*h = append(*h, c)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return c
}
