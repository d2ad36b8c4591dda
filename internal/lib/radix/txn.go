package radix

import (
	"iter"
	"math"
	"slices"
)

// A Txn builds the next version of a tree. Use it from one goroutine, in this order:
// make any number of changes, call Commit, publish the new version, and call Notify. To
// abort, discard the Txn without committing. A Txn allocates nothing until its first
// change. It must not be copied after first use.
type Txn[V any] struct {
	_ noCopy

	next        Tree[V]
	*changes[V] // nil until the first change
	timestamp   uint64
	committed   bool
}

// changes records what a transaction has modified so far.
type changes[V any] struct {
	base  Tree[V] // the version that the transaction started from
	owner *owner

	// Parts of the old version that are absent from the next version.
	replacedNodes   []*node[V]
	replacedLeaves  []*leaf[V]
	removedSubtrees []*node[V] // roots of removed subtrees

	transient []string // keys created and then deleted; sorted by Commit
}

// noCopy makes go vet report copies: it treats any type with these methods as a
// lock.
type noCopy struct{}

func (*noCopy) Lock()   {}
func (*noCopy) Unlock() {}

// initChanges allocates t.changes before the first change.
func (t *Txn[V]) initChanges() {
	if t.changes == nil {
		t.changes = &changes[V]{
			base: t.next, owner: &owner{timestamp: noTimestamp}, replacedNodes: make([]*node[V], 0, typicalDepth),
		}
	}
}

// typicalDepth is the number of nodes that a single-key change replaces in most trees.
const typicalDepth = 4

// owner identifies a transaction by its address and holds its timestamp. Every node
// points to the owner of the transaction that created it.
type owner struct{ timestamp uint64 }

// noTimestamp is the timestamp of a transaction that never called SetTimestamp. It is
// later than any other.
const noTimestamp = math.MaxUint64

// Txn starts a transaction on t.
func (t Tree[V]) Txn() Txn[V] { return Txn[V]{next: t} }

// Len returns the number of keys, including the changes so far.
func (t *Txn[V]) Len() int { return t.next.Len() }

// Get returns the value of key, including the changes so far.
func (t *Txn[V]) Get(key string) (V, bool) { return t.next.Get(key, nil) }

// Has reports whether key exists, including the changes so far.
func (t *Txn[V]) Has(key string) bool {
	_, ok := t.Get(key)
	return ok
}

// All iterates over the entries whose keys begin with prefix, in key order,
// including the changes so far. Do not change the transaction during the
// iteration.
func (t *Txn[V]) All(prefix string) iter.Seq2[string, V] { return t.next.All(prefix, nil) }

// Tree returns the tree with the changes so far. It is valid only until the next
// change.
func (t *Txn[V]) Tree() Tree[V] { return t.next }

// Insert sets key to value and returns the previous value, if any. The tree retains
// key, so a key that is a substring keeps the entire original string in memory.
func (t *Txn[V]) Insert(key string, value V) (old V, existed bool) {
	t.mustBeOpen()
	t.initChanges()
	l := &leaf[V]{key: key, value: value}
	root, prev := t.insert(t.next.root, key, l)
	t.next.root = root
	if prev == nil {
		return old, false
	}
	return prev.value, true
}

// Delete removes key and returns its value, if key existed.
func (t *Txn[V]) Delete(key string) (old V, existed bool) {
	t.mustBeOpen()
	root, prev := t.remove(t.next.root, key)
	if prev == nil {
		return old, false
	}
	t.next.root = root
	return prev.value, true
}

// DeletePrefix removes every key that starts with prefix and returns a tree of the
// removed entries. Its cost does not depend on the number of entries that predate the
// transaction.
func (t *Txn[V]) DeletePrefix(prefix string) (removed Tree[V]) {
	t.mustBeOpen()
	removed = t.next.filterPrefix(prefix)
	if removed.Len() > 0 {
		t.initChanges()
		t.next.root = t.removeAll(t.next.root, prefix)
	}
	return removed
}

// SetTimestamp sets the logical timestamp of the transaction's changes, for use by
// [Tree.Since]. The caller chooses the unit, such as a log index, and timestamps must
// never decrease. 0 is earlier than everything. If SetTimestamp is called more than
// once, the latest timestamp wins.
func (t *Txn[V]) SetTimestamp(timestamp uint64) { t.timestamp = max(t.timestamp, timestamp) }

// Commit ends the transaction and returns the next version of the tree.
func (t *Txn[V]) Commit() Tree[V] {
	t.mustBeOpen()
	t.committed = true
	if t.changes != nil {
		if t.timestamp > 0 {
			t.owner.timestamp = t.timestamp
		}
		slices.Sort(t.transient)
	}
	return t.next
}

// mustBeOpen panics after Commit, when a change would modify a tree that is visible to
// readers.
func (t *Txn[V]) mustBeOpen() {
	if t.committed {
		panic("radix: transaction used after Commit")
	}
}

// writable returns n if this transaction created it, and otherwise a copy that the
// transaction may modify.
func (t *Txn[V]) writable(n *node[V]) *node[V] {
	if n.owner == t.owner {
		return n
	}
	t.replacedNodes = append(t.replacedNodes, n)
	return &node[V]{prefix: n.prefix, leaf: n.leaf, children: slices.Clone(n.children), owner: t.owner}
}

// insert adds l under n, where rest is the part of the key after n's path. It returns
// the node that replaces n and the leaf that l replaces, if any.
func (t *Txn[V]) insert(n *node[V], rest string, l *leaf[V]) (*node[V], *leaf[V]) {
	if rest == "" {
		n = t.writable(n)
		prev := n.leaf
		if prev != nil {
			l.key = prev.key // reuse the string that the node prefixes already share
			t.replacedLeaves = append(t.replacedLeaves, prev)
		}
		n.leaf = l
		return n, prev
	}
	pos, c := n.child(rest)
	if c == nil {
		n = t.writable(n)
		n.children = slices.Insert(n.children, pos, edgeTo(&node[V]{prefix: rest, leaf: l, owner: t.owner}))
		return n, nil
	}
	shared := commonPrefixLen(rest, c.prefix)
	if shared < len(c.prefix) {
		c = t.split(c, shared)
	}
	c, prev := t.insert(c, rest[shared:], l)
	n = t.writable(n)
	n.children[pos] = edgeTo(c)
	return n, prev
}

// split divides c's prefix after size bytes. It returns a new node with the first part,
// whose only child is c with the second part. The caller must add a leaf or a second
// child.
func (t *Txn[V]) split(c *node[V], size int) *node[V] {
	lower := t.writable(c)
	shared := lower.prefix[:size]
	lower.prefix = lower.prefix[size:]
	return &node[V]{prefix: shared, children: []edge[V]{edgeTo(lower)}, owner: t.owner}
}

// remove deletes a key under n, where rest is the part of the key after n's path. It
// returns the node that replaces n and the removed leaf, or n and nil if the key does
// not exist.
func (t *Txn[V]) remove(n *node[V], rest string) (*node[V], *leaf[V]) {
	if rest == "" {
		prev := n.leaf
		if prev != nil {
			t.initChanges()
			n = t.writable(n)
			n.leaf = nil
			t.recordRemovedLeaf(prev)
		}
		return n, prev
	}
	pos, c := n.child(rest)
	if c == nil || commonPrefixLen(rest, c.prefix) < len(c.prefix) {
		return n, nil
	}
	c, prev := t.remove(c, rest[len(c.prefix):])
	if prev == nil {
		return n, nil
	}
	return t.replaceChild(n, pos, c), prev
}

// removeAll deletes all keys under n that start with rest and returns the node that
// replaces n. At least one such key must exist.
func (t *Txn[V]) removeAll(n *node[V], rest string) *node[V] {
	if rest == "" {
		t.recordRemovedSubtree(n)
		return &node[V]{prefix: n.prefix, owner: t.owner}
	}
	pos, c := n.child(rest)
	return t.replaceChild(n, pos, t.removeAll(c, rest[min(len(rest), len(c.prefix)):]))
}

// recordRemovedSubtree records the removal of n and its descendants. If this
// transaction did not create n, it created none of the descendants either, so recording
// n is enough.
func (t *Txn[V]) recordRemovedSubtree(n *node[V]) {
	if n.owner != t.owner {
		t.removedSubtrees = append(t.removedSubtrees, n)
		return
	}
	if n.leaf != nil {
		t.recordRemovedLeaf(n.leaf)
	}
	for _, c := range n.children {
		t.recordRemovedSubtree(c.node)
	}
}

// recordRemovedLeaf records the removal of a leaf, and whether its key existed only
// within this transaction.
func (t *Txn[V]) recordRemovedLeaf(l *leaf[V]) {
	t.replacedLeaves = append(t.replacedLeaves, l)
	if _, ok := t.base.Get(l.key, nil); !ok {
		t.transient = append(t.transient, l.key)
	}
}

// replaceChild sets n's child at pos to c after a removal from c, and returns the node
// that replaces n. To restore the invariants, it drops c if it is empty, and merges it
// with its only child if it has no leaf.
func (t *Txn[V]) replaceChild(n *node[V], pos int, c *node[V]) *node[V] {
	n = t.writable(n)
	switch {
	case c.leaf != nil || len(c.children) > 1:
		n.children[pos] = edgeTo(c)
	case len(c.children) == 1:
		merged := t.writable(c.children[0].node)
		merged.prefix = c.prefix + merged.prefix
		n.children[pos] = edgeTo(merged)
	default:
		n.children = slices.Delete(n.children, pos, pos+1)
	}
	return n
}

// commonPrefixLen returns the length of the longest common prefix of a and b.
func commonPrefixLen(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
