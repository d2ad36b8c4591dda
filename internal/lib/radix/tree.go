package radix

import (
	"sort"
	"strings"
	"sync/atomic"
)

// A Tree is one version of an ordered map from strings to V. It is immutable and one
// word in size, so pass it by value. The zero Tree is not usable; start with New.
type Tree[V any] struct{ root *node[V] }

// node is a tree node; see the package comment for the invariants. Once a node is part
// of a committed tree, only its watch field changes.
type node[V any] struct {
	prefix   string
	leaf     *leaf[V] // the entry whose key is the node's path, or nil
	children []edge[V]
	owner    *owner                // the transaction that created the node
	watch    atomic.Pointer[watch] // nil until a waiter registers
}

// edge points to a child. It duplicates the first byte of the child's prefix so that
// searching the children does not have to dereference them. The size field takes no
// extra memory, because it fits in the padding after label.
type edge[V any] struct {
	label byte
	size  uint32 // number of entries under node, including its own
	node  *node[V]
}

// edgeTo returns the edge to n. Every change below n needs a new edge, because
// the edge counts the entries.
func edgeTo[V any](n *node[V]) edge[V] { return edge[V]{n.prefix[0], n.size(), n} }

// size returns the number of entries under n, including its own.
func (n *node[V]) size() (size uint32) {
	if n.leaf != nil {
		size = 1
	}
	for i := range n.children {
		size += n.children[i].size
	}
	return size
}

// leaf holds one entry. Writing its key replaces the leaf; splitting or merging nodes
// does not.
type leaf[V any] struct {
	key   string
	value V
	watch atomic.Pointer[waitList] // nil until a waiter registers for this key
}

// New returns an empty tree.
func New[V any]() Tree[V] { return Tree[V]{root: &node[V]{owner: new(owner)}} }

// Len returns the number of keys in the tree.
func (t Tree[V]) Len() int { return int(t.root.size()) }

// filterPrefix returns a tree of the entries whose keys start with prefix. The result
// shares nodes with t.
func (t Tree[V]) filterPrefix(prefix string) Tree[V] {
	n, rest := t.root.descend(prefix)
	path := prefix
	if rest != "" {
		if _, n = n.child(rest); n == nil || !strings.HasPrefix(n.prefix, rest) {
			return New[V]()
		}
		path += n.prefix[len(rest):]
	}
	top := &node[V]{prefix: path, leaf: n.leaf, children: n.children, owner: n.owner}
	if path == "" || top.size() == 0 {
		return Tree[V]{root: top}
	}
	return Tree[V]{root: &node[V]{children: []edge[V]{edgeTo(top)}, owner: n.owner}}
}

// Get returns the value for key and reports whether the key exists. If w is not nil, it
// fires when the key is written, deleted or created.
func (t Tree[V]) Get(key string, w *Waiter) (value V, ok bool) {
	if w != nil {
		w.register(key, wholeKey, listFor(t.root, key, wholeKey))
	}
	n, rest := t.root.descend(key)
	if rest != "" || n.leaf == nil {
		return value, false
	}
	return n.leaf.value, true
}

// LongestPrefix returns the longest key that is a prefix of s, and its value.
func (t Tree[V]) LongestPrefix(s string) (key string, value V, ok bool) {
	var best *leaf[V]
	for n := t.root; ; {
		if n.leaf != nil {
			best = n.leaf
		}
		_, c := n.child(s)
		if c == nil || !strings.HasPrefix(s, c.prefix) {
			break
		}
		n, s = c, s[len(c.prefix):]
	}
	if best == nil {
		return "", value, false
	}
	return best.key, best.value, true
}

// child returns the child whose prefix starts with the first byte of rest, and its
// position. If there is no such child, c is nil and pos is the insertion point.
func (n *node[V]) child(rest string) (pos int, c *node[V]) {
	if rest == "" {
		return 0, nil
	}
	pos = sort.Search(len(n.children), func(i int) bool { return n.children[i].label >= rest[0] })
	if pos < len(n.children) && n.children[pos].label == rest[0] {
		return pos, n.children[pos].node
	}
	return pos, nil
}

// descend returns the deepest node under n whose path is a prefix of key, and
// the rest of key after that path. Paths and key are relative to n.
func (n *node[V]) descend(key string) (deepest *node[V], rest string) {
	for {
		_, c := n.child(key)
		if c == nil || !strings.HasPrefix(key, c.prefix) {
			return n, key
		}
		n, key = c, key[len(c.prefix):]
	}
}

// subtree returns the topmost node under n whose path starts with prefix; every key
// with that prefix is under this node. It returns nil if there is no such key, except
// that an empty prefix always returns n.
func (n *node[V]) subtree(prefix string) *node[V] {
	n, rest := n.descend(prefix)
	if rest == "" {
		return n
	}
	if _, c := n.child(rest); c != nil && strings.HasPrefix(c.prefix, rest) {
		return c
	}
	return nil
}
