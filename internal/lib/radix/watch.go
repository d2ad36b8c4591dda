package radix

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// scope specifies whether a registration's string is a key or a prefix.
type scope bool

const (
	wholeKey      scope = false // the entry with that key
	anyWithPrefix scope = true  // all entries whose keys start with the string
)

// watch holds the waiters registered on a node. under lists the waiters for any entry
// in the node's subtree. gap lists the waiters for an absent key or prefix that would
// be created below the node.
type watch struct {
	under waitList
	gap   atomic.Pointer[waitList]
}

// waitList holds registrations. It is closed when they fire or are moved to other
// lists.
type waitList struct {
	path string // the node's path; set only in gap lists

	mu     sync.Mutex
	closed bool
	regs   []*registration
}

// registration is one key or prefix that a Waiter is waiting on.
type registration struct {
	waiter *Waiter
	key    string
	scope  scope

	list *waitList // the list that holds it; guarded by waiter.mu
	pos  int       // its position in list.regs; guarded by list.mu
}

// These sentinels are stored in a node or leaf once it has been replaced. A waiter that
// tries to register on them has read an outdated version and fires immediately.
var (
	replacedList  = &waitList{closed: true}
	replacedWatch = func() *watch {
		w := &watch{under: waitList{closed: true}}
		w.gap.Store(replacedList)
		return w
	}()
)

// add appends r to l and returns true, or returns false if l is closed.
func (l *waitList) add(r *registration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	r.list, r.pos = l, len(l.regs)
	l.regs = append(l.regs, r)
	return true
}

// remove removes r from l by moving the last registration into its slot.
func (l *waitList) remove(r *registration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return // close has removed r already
	}
	last := len(l.regs) - 1
	l.regs[r.pos] = l.regs[last]
	l.regs[r.pos].pos = r.pos
	l.regs[last] = nil
	l.regs = l.regs[:last]
	if last == 0 {
		l.regs = nil
	}
}

// close closes the list and returns its registrations.
func (l *waitList) close() []*registration {
	l.mu.Lock()
	defer l.mu.Unlock()
	regs := l.regs
	l.closed, l.regs = true, nil
	return regs
}

// listFor returns the list under root on which a waiter for key should register.
func listFor[V any](root *node[V], key string, s scope) *waitList {
	n, rest := root.descend(key)
	if s == wholeKey && rest == "" && n.leaf != nil {
		return loadOrStore(&n.leaf.watch, func() *waitList { return new(waitList) })
	}
	if s == anyWithPrefix {
		if top := n.subtree(rest); top != nil {
			return &top.ensureWatch().under
		}
	}
	path := key[:len(key)-len(rest)]
	return loadOrStore(&n.ensureWatch().gap, func() *waitList { return &waitList{path: path} })
}

// ensureWatch returns n's watch, creating it if necessary.
func (n *node[V]) ensureWatch() *watch {
	return loadOrStore(&n.watch, func() *watch { return new(watch) })
}

// loadOrStore returns the value of p, first initializing it with create if it is nil.
// Concurrent callers all get the same value.
func loadOrStore[T any](p *atomic.Pointer[T], create func() *T) *T {
	if v := p.Load(); v != nil {
		return v
	}
	p.CompareAndSwap(nil, create())
	return p.Load()
}

// Notify fires the waiters on everything that the transaction changed. Call it once,
// after committing and publishing the new version, so that woken readers see that
// version.
func (t *Txn[V]) Notify() { t.NotifySome(math.MaxInt) }

// NotifySome does the work of Notify in batches, for callers that cannot pause for long
// after removing a large subtree. Each call visits at most limit removed nodes. Call it
// until it returns true; other transactions may run between calls. Waiters on keys in
// the removed subtree may not fire until the last call.
func (t *Txn[V]) NotifySome(limit int) (done bool) {
	if !t.committed {
		panic("radix: Notify before Commit")
	}
	if t.changes == nil {
		return true
	}
	for _, l := range t.replacedLeaves {
		l.markReplaced()
	}
	for _, n := range t.replacedNodes {
		t.markReplaced(n)
	}
	t.replacedLeaves, t.replacedNodes = nil, nil
	for ; len(t.removedSubtrees) > 0; limit-- {
		if limit == 0 {
			return false
		}
		n := t.removedSubtrees[len(t.removedSubtrees)-1]
		t.removedSubtrees = t.removedSubtrees[:len(t.removedSubtrees)-1]
		if n.leaf != nil {
			n.leaf.markReplaced()
		}
		t.markReplaced(n)
		for _, c := range n.children {
			t.removedSubtrees = append(t.removedSubtrees, c.node)
		}
	}
	t.changes = nil
	return true
}

// markReplaced marks the leaf as replaced and fires the waiters on its key.
func (l *leaf[V]) markReplaced() {
	fireAll(l.watch.Swap(replacedList))
}

// markReplaced marks n as replaced and fires or moves its waiters.
func (t *Txn[V]) markReplaced(n *node[V]) {
	if w := n.watch.Swap(replacedWatch); w != nil {
		t.notifyPrefixWaiters(n, w.under.close())
		if gap := w.gap.Swap(replacedList); gap != nil {
			t.notifyGapWaiters(n, gap)
		}
	}
}

// notifyPrefixWaiters fires or moves the prefix waiters on the replaced node n. They
// are moved if n's prefix was merely split or merged, because another node then has
// exactly the same entries.
func (t *Txn[V]) notifyPrefixWaiters(n *node[V], regs []*registration) {
	for _, r := range regs {
		m := t.next.root.subtree(r.key)
		if m != nil && m.leaf == n.leaf && slices.Equal(m.children, n.children) && !t.wasTransient(r.key, r.scope) {
			t.move(r)
		} else {
			r.waiter.fire()
		}
	}
}

// notifyGapWaiters fires or moves the waiters for absent keys and prefixes on the
// replaced node n. A waiter fires if its key now exists, or was created and deleted
// within the transaction. If n's replacement has the same edges, no key was created or
// deleted there, and the entire list is moved in one step.
func (t *Txn[V]) notifyGapWaiters(n *node[V], gap *waitList) {
	m, rest := t.next.root.descend(gap.path)
	unchanged := rest == "" && sameShape(n, m) && !t.wasTransient(gap.path, anyWithPrefix)
	if unchanged && m.ensureWatch().gap.CompareAndSwap(nil, gap) {
		return
	}
	for _, r := range gap.close() {
		if t.exists(r.key, r.scope) || t.wasTransient(r.key, r.scope) {
			r.waiter.fire()
		} else {
			t.move(r)
		}
	}
}

// exists reports whether the next version contains key or, if s is anyWithPrefix, any
// key with that prefix.
func (t *Txn[V]) exists(key string, s scope) bool {
	if s == anyWithPrefix {
		return t.next.root.subtree(key) != nil
	}
	n, rest := t.next.root.descend(key)
	return rest == "" && n.leaf != nil
}

// wasTransient reports whether key or, if s is anyWithPrefix, any key with that prefix
// was both created and deleted within the transaction.
func (t *Txn[V]) wasTransient(key string, s scope) bool {
	i, found := slices.BinarySearch(t.transient, key)
	return found || s == anyWithPrefix && i < len(t.transient) && strings.HasPrefix(t.transient[i], key)
}

// sameShape reports whether n and m have a leaf and children at the same paths.
// It does not look below the children.
func sameShape[V any](n, m *node[V]) bool {
	return (n.leaf == nil) == (m.leaf == nil) &&
		slices.EqualFunc(n.children, m.children, func(a, b edge[V]) bool { return a.node.prefix == b.node.prefix })
}

// move registers r, whose list was closed, on the appropriate list in the next version.
func (t *Txn[V]) move(r *registration) {
	r.waiter.reregister(r, listFor(t.next.root, r.key, r.scope))
}
