package radix

import (
	"iter"
	"math"
	"slices"
)

// A Txn builds the next version of a tree. Use it in one goroutine, in this
// order: make any number of changes, Commit, publish the new version, Notify.
// To abort a transaction, drop the Txn before Commit. A Txn without changes
// takes no memory. It must not be copied after its first use.
type Txn[V any] struct {
	_ noCopy

	next        Tree[V]
	*changes[V] // nil if there are none
	date        uint64
	committed   bool
}

// changes are what a transaction has changed so far.
type changes[V any] struct {
	base  Tree[V] // the version that the transaction started from
	owner *owner

	// Parts of the old version that the next version no longer has.
	nodes  []*node[V]
	leaves []*leaf[V]
	cuts   []*node[V] // removed with everything below them

	transient []string // keys that were created and deleted again; sorted by Commit
}

// noCopy makes go vet report copies: it treats any type with these methods as a
// lock.
type noCopy struct{}

func (*noCopy) Lock()   {}
func (*noCopy) Unlock() {}

// begin allocates changes before the first change.
func (t *Txn[V]) begin() {
	if t.changes == nil {
		t.changes = &changes[V]{base: t.next, owner: &owner{date: undated}, nodes: make([]*node[V], 0, usualDepth)}
	}
}

// usualDepth is the number of nodes that a change of one key replaces in most
// trees.
const usualDepth = 4

// owner identifies a transaction by its address, and says when it happened. The
// nodes that a transaction makes point to its owner.
type owner struct{ date uint64 }

// undated is the date of a transaction without a date. It is newer than any
// other.
const undated = math.MaxUint64

// Txn starts a transaction on t.
func (t Tree[V]) Txn() Txn[V] { return Txn[V]{next: t} }

// Len returns the number of keys, including the changes so far.
func (t *Txn[V]) Len() int { return t.next.Len() }

// Get returns the value of key, including the changes so far.
func (t *Txn[V]) Get(key string) (V, bool) { return t.next.Get(key, nil) }

// All iterates over the entries whose keys begin with prefix, in key order,
// including the changes so far. Do not change the transaction during the
// iteration.
func (t *Txn[V]) All(prefix string) iter.Seq2[string, V] { return t.next.All(prefix, nil) }

// Tree returns the tree with the changes so far. It is valid only until the next
// change.
func (t *Txn[V]) Tree() Tree[V] { return t.next }

// Insert sets key to value and returns the old value, if key existed. The tree
// keeps the string: a key that is a part of a larger string keeps all of that
// string in memory.
func (t *Txn[V]) Insert(key string, value V) (old V, existed bool) {
	t.mustBeOpen()
	t.begin()
	l := &leaf[V]{key: key, value: value}
	root, was := t.insert(t.next.root, key, l)
	t.next.root = root
	if was == nil {
		return old, false
	}
	return was.value, true
}

// Delete removes key and returns its value, if key existed.
func (t *Txn[V]) Delete(key string) (old V, existed bool) {
	t.mustBeOpen()
	root, was := t.remove(t.next.root, key)
	if was == nil {
		return old, false
	}
	t.next.root = root
	return was.value, true
}

// DeletePrefix removes every key that begins with prefix and returns a tree of
// the removed entries. It takes no time for entries that are older than the
// transaction, however many they are.
func (t *Txn[V]) DeletePrefix(prefix string) (removed Tree[V]) {
	t.mustBeOpen()
	removed = t.next.part(prefix)
	if removed.Len() > 0 {
		t.begin()
		t.next.root = t.removeAll(t.next.root, prefix)
	}
	return removed
}

// Date sets the date of the transaction's changes, for [Tree.Since]. The caller
// chooses the unit, for example the index in a log; it must never run
// backwards. 0 is before everything. If Date is called several times, the
// newest date counts.
func (t *Txn[V]) Date(date uint64) { t.date = max(t.date, date) }

// Commit ends the transaction and returns the next version of the tree.
func (t *Txn[V]) Commit() Tree[V] {
	t.mustBeOpen()
	t.committed = true
	if t.changes != nil {
		if t.date > 0 {
			t.owner.date = t.date
		}
		slices.Sort(t.transient)
	}
	return t.next
}

// mustBeOpen panics after Commit, because a change would then write to a tree
// that others already read.
func (t *Txn[V]) mustBeOpen() {
	if t.committed {
		panic("radix: transaction is used after Commit")
	}
}

// own returns n itself if this transaction made it, and else a copy.
func (t *Txn[V]) own(n *node[V]) *node[V] {
	if n.owner == t.owner {
		return n
	}
	t.nodes = append(t.nodes, n)
	return &node[V]{prefix: n.prefix, leaf: n.leaf, children: slices.Clone(n.children), owner: t.owner}
}

// insert puts l under n. rest is the part of the key after n's path. insert
// returns the node that takes n's place, and the leaf that l replaces, if any.
func (t *Txn[V]) insert(n *node[V], rest string, l *leaf[V]) (*node[V], *leaf[V]) {
	if rest == "" {
		n = t.own(n)
		was := n.leaf
		if was != nil {
			l.key = was.key // an equal string, whose memory the nodes' prefixes share
			t.leaves = append(t.leaves, was)
		}
		n.leaf = l
		return n, was
	}
	at, c := n.child(rest)
	if c == nil {
		n = t.own(n)
		n.children = slices.Insert(n.children, at, edgeTo(&node[V]{prefix: rest, leaf: l, owner: t.owner}))
		return n, nil
	}
	same := common(rest, c.prefix)
	if same < len(c.prefix) {
		c = t.split(c, same)
	}
	c, was := t.insert(c, rest[same:], l)
	n = t.own(n)
	n.children[at] = edgeTo(c)
	return n, was
}

// split cuts c's prefix after size bytes. It returns a new node with the first
// part, whose only child is c with the second part. The caller adds a leaf or a
// second child.
func (t *Txn[V]) split(c *node[V], size int) *node[V] {
	lower := t.own(c)
	shared := lower.prefix[:size]
	lower.prefix = lower.prefix[size:]
	return &node[V]{prefix: shared, children: []edge[V]{edgeTo(lower)}, owner: t.owner}
}

// remove deletes a key under n. rest is the part of the key after n's path.
// remove returns the node that takes n's place and the removed leaf, or n and
// nil if the key does not exist.
func (t *Txn[V]) remove(n *node[V], rest string) (*node[V], *leaf[V]) {
	if rest == "" {
		was := n.leaf
		if was != nil {
			t.begin()
			n = t.own(n)
			n.leaf = nil
			t.removed(was)
		}
		return n, was
	}
	at, c := n.child(rest)
	if c == nil || common(rest, c.prefix) < len(c.prefix) {
		return n, nil
	}
	c, was := t.remove(c, rest[len(c.prefix):])
	if was == nil {
		return n, nil
	}
	return t.replaceChild(n, at, c), was
}

// removeAll deletes all keys under n that begin with rest, and returns the node
// that takes n's place. At least one such key must exist.
func (t *Txn[V]) removeAll(n *node[V], rest string) *node[V] {
	if rest == "" {
		t.drop(n)
		return &node[V]{prefix: n.prefix, owner: t.owner}
	}
	at, c := n.child(rest)
	return t.replaceChild(n, at, t.removeAll(c, rest[min(len(rest), len(c.prefix)):]))
}

// drop notes that n and everything below it were removed. If this transaction
// did not make n, it made nothing below n either, so that one note is enough.
func (t *Txn[V]) drop(n *node[V]) {
	if n.owner != t.owner {
		t.cuts = append(t.cuts, n)
		return
	}
	if n.leaf != nil {
		t.removed(n.leaf)
	}
	for _, c := range n.children {
		t.drop(c.node)
	}
}

// removed notes that a leaf was removed, and whether its key existed only within
// this transaction.
func (t *Txn[V]) removed(l *leaf[V]) {
	t.leaves = append(t.leaves, l)
	if _, ok := t.base.Get(l.key, nil); !ok {
		t.transient = append(t.transient, l.key)
	}
}

// replaceChild makes c the child of n at position at, after something was
// removed from c. It restores the invariants: it leaves out a node that is
// empty, and joins a node without a leaf with its only child. It returns the
// node that takes n's place.
func (t *Txn[V]) replaceChild(n *node[V], at int, c *node[V]) *node[V] {
	n = t.own(n)
	switch {
	case c.leaf != nil || len(c.children) > 1:
		n.children[at] = edgeTo(c)
	case len(c.children) == 1:
		joined := t.own(c.children[0].node)
		joined.prefix = c.prefix + joined.prefix
		n.children[at] = edgeTo(joined)
	default:
		n.children = slices.Delete(n.children, at, at+1)
	}
	return n
}

// common returns the length of the longest common prefix of a and b.
func common(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
