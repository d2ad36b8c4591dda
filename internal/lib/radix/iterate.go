package radix

import (
	"iter"
	"strings"
)

// All iterates in key order over the entries whose keys start with prefix. If w is not
// nil, it fires when such an entry is written, deleted or created. The call itself
// registers w, regardless of how far the caller iterates.
func (t Tree[V]) All(prefix string, w *Waiter) iter.Seq2[string, V] {
	n := t.watchPrefix(prefix, w)
	return func(yield func(string, V) bool) { n.walk(yield) }
}

// Since is like All but skips subtrees that no transaction has written after timestamp
// (see Txn.SetTimestamp). The results may still include some older entries, so callers
// that need an exact answer must check the values. Its cost is proportional to the
// number of changes since timestamp, not to the size of the tree.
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

// watchPrefix registers w, if not nil, for prefix and returns the root of the matching
// subtree, or nil.
func (t Tree[V]) watchPrefix(prefix string, w *Waiter) *node[V] {
	if w != nil {
		w.register(prefix, anyWithPrefix, listFor(t.root, prefix, anyWithPrefix))
	}
	return t.root.subtree(prefix)
}

// walk yields all entries under n in order and reports whether to continue.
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

// walkSince is like walk but skips nodes that are not newer than timestamp. Their
// descendants cannot be newer either, because a write copies every node on its path.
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
