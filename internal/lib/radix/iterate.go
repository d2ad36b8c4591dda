package radix

import (
	"iter"
	"strings"
)

// All iterates over the entries whose keys begin with prefix, in key order. w,
// which may be nil, fires when one of them is written, deleted or created. The
// call registers w, however far the caller iterates.
func (t Tree[V]) All(prefix string, w *Waiter) iter.Seq2[string, V] {
	n := t.watchPrefix(prefix, w)
	return func(yield func(string, V) bool) { n.walk(yield) }
}

// Since iterates like All, but skips what no transaction wrote after the date
// (Txn.Date). Some older entries may still be among the results, so a caller
// that needs to be exact must look at the values. The time that it takes is
// proportional to the number of changes since the date, not to the size of the
// tree.
func (t Tree[V]) Since(timestamp uint64, prefix string, w *Waiter) iter.Seq2[string, V] {
	n := t.watchPrefix(prefix, w)
	return func(yield func(string, V) bool) { n.walkSince(timestamp, yield) }
}

// Range iterates over the entries with from <= key < to, in key order. If to is
// empty, there is no upper bound.
func (t Tree[V]) Range(from, to string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		t.root.walkFrom(from, func(key string, v V) bool {
			return (to == "" || key < to) && yield(key, v)
		})
	}
}

// watchPrefix registers w for prefix and returns the top node of its entries, or nil.
func (t Tree[V]) watchPrefix(prefix string, w *Waiter) *node[V] {
	if w != nil {
		w.register(prefix, anyWithPrefix, listFor(t.root, prefix, anyWithPrefix))
	}
	return t.root.subtree(prefix)
}

// walk yields all entries under n in order, and returns whether to go on.
func (n *node[V]) walk(yield func(string, V) bool) bool {
	if n == nil {
		return true
	}
	if n.leaf != nil && !yield(n.leaf.key, n.leaf.value) {
		return false
	}
	for _, c := range n.children {
		if !c.node.walk(yield) {
			return false
		}
	}
	return true
}

// walkSince is walk without the nodes that are not newer than the date. Nothing
// below them is newer either, because a write copies all nodes on its path.
func (n *node[V]) walkSince(timestamp uint64, yield func(string, V) bool) bool {
	if n == nil || n.owner.timestamp <= timestamp {
		return true
	}
	if n.leaf != nil && !yield(n.leaf.key, n.leaf.value) {
		return false
	}
	for _, c := range n.children {
		if !c.node.walkSince(timestamp, yield) {
			return false
		}
	}
	return true
}

// walkFrom yields in order the entries under n whose keys are at least from.
// Both the keys and from are relative to n.
func (n *node[V]) walkFrom(from string, yield func(string, V) bool) bool {
	if from == "" {
		return n.walk(yield)
	}
	for _, e := range n.children {
		c := e.node
		switch {
		case strings.HasPrefix(from, c.prefix):
			if !c.walkFrom(from[len(c.prefix):], yield) {
				return false
			}
		case c.prefix > from:
			if !c.walk(yield) {
				return false
			}
		}
	}
	return true
}
