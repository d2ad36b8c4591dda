package radix

// Without returns a copy of the tree without the entries for which remove returns true.
// It visits each entry once, which is much faster than many individual deletions. It
// does not notify or move waiters, so use it only on a tree that has none.
func (t Tree[V]) Without(remove func(key string, value V) bool) Tree[V] {
	leaf, children, _ := t.root.without(remove)
	return Tree[V]{root: &node[V]{leaf: leaf, children: children, owner: t.root.owner}}
}

// without returns n's remaining leaf and children, and reports whether they are
// unchanged.
func (n *node[V]) without(remove func(key string, value V) bool) (l *leaf[V], kept []edge[V], unchanged bool) {
	l, kept, unchanged = n.leaf, n.children, true
	for i, e := range n.children {
		remaining := e.node.withoutNode(remove)
		if unchanged && remaining == e.node {
			continue
		}
		if unchanged { // first change; copy the earlier children
			kept, unchanged = append([]edge[V](nil), n.children[:i]...), false
		}
		if remaining != nil {
			kept = append(kept, edgeTo(remaining))
		}
	}
	if l != nil && remove(l.key, l.value) {
		l, unchanged = nil, false
	}
	return l, kept, unchanged
}

// withoutNode returns the node that replaces n after the removals: n itself if nothing
// under it was removed, or nil if everything was. A new node keeps n's timestamp,
// because nothing was written.
func (n *node[V]) withoutNode(remove func(key string, value V) bool) *node[V] {
	l, children, unchanged := n.without(remove)
	switch {
	case unchanged:
		return n
	case l == nil && len(children) == 0:
		return nil
	case l == nil && len(children) == 1:
		c := children[0].node
		return &node[V]{prefix: n.prefix + c.prefix, leaf: c.leaf, children: c.children, owner: n.owner}
	}
	return &node[V]{prefix: n.prefix, leaf: l, children: children, owner: n.owner}
}
