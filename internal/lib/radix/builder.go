package radix

import (
	"slices"
	"sort"
)

// A Builder creates a tree from entries in key order, such as those of a snapshot. It
// is faster than a Txn because it creates each node once, in its final shape, and never
// searches from the root. The zero value is an empty Builder.
type Builder[V any] struct{ leaves []*leaf[V] }

// Add adds an entry. It panics unless key sorts after all keys added so far.
func (b *Builder[V]) Add(key string, value V) {
	if n := len(b.leaves); n > 0 && key <= b.leaves[n-1].key {
		panic("radix: keys added to a Builder out of order")
	}
	b.leaves = append(b.leaves, &leaf[V]{key: key, value: value})
}

// Build returns a tree of the entries, as if one transaction with the given timestamp
// had inserted them.
func (b *Builder[V]) Build(timestamp uint64) Tree[V] {
	return Tree[V]{root: build(b.leaves, "", 0, &owner{timestamp: timestamp})}
}

// build returns a node with the given prefix that holds leaves. The first pathLen bytes
// of each key are the node's path.
func build[V any](leaves []*leaf[V], prefix string, pathLen int, o *owner) *node[V] {
	n := &node[V]{prefix: prefix, owner: o}
	if len(leaves) > 0 && len(leaves[0].key) == pathLen {
		n.leaf, leaves = leaves[0], leaves[1:]
	}
	children := make([]edge[V], 0, 16) // usually stays on the stack
	for len(leaves) > 0 {
		// The keys that continue with the same byte belong to one child. They are
		// sorted, so whatever the first and the last have in common, all of them do.
		first := leaves[0].key[pathLen:]
		size := sort.Search(len(leaves), func(i int) bool { return leaves[i].key[pathLen] > first[0] })
		shared := commonPrefixLen(first, leaves[size-1].key[pathLen:])
		children = append(children, edgeTo(build(leaves[:size], first[:shared], pathLen+shared, o)))
		leaves = leaves[size:]
	}
	n.children = slices.Concat(children) // a copy without spare capacity; nil if empty
	return n
}
