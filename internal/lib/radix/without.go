package radix

// Without returns the tree without the entries for which gone returns true. It
// visits every entry once, which is much faster than many single deletions. It
// does not notify or move waiters, so use it only on a tree that nobody waits
// on.
func (t Tree[V]) Without(gone func(key string, value V) bool) Tree[V] {
	leaf, children, _ := t.root.without(gone)
	return Tree[V]{root: &node[V]{leaf: leaf, children: children, owner: t.root.owner}}
}

// without returns what is left of n's leaf and children, and whether nothing was
// removed.
func (n *node[V]) without(gone func(key string, value V) bool) (l *leaf[V], kept []edge[V], same bool) {
	l, kept, same = n.leaf, n.children, true
	for i, e := range n.children {
		left := e.node.remainder(gone)
		if same && left == e.node {
			continue
		}
		if same { // so far
			kept, same = append([]edge[V](nil), n.children[:i]...), false
		}
		if left != nil {
			kept = append(kept, edgeTo(left))
		}
	}
	if l != nil && gone(l.key, l.value) {
		l, same = nil, false
	}
	return l, kept, same
}

// remainder returns the node that takes n's place: n itself if nothing below it
// was removed, and nil if everything was. The new node has n's date, because
// nothing was written.
func (n *node[V]) remainder(gone func(key string, value V) bool) *node[V] {
	l, children, same := n.without(gone)
	switch {
	case same:
		return n
	case l == nil && len(children) == 0:
		return nil
	case l == nil && len(children) == 1:
		c := children[0].node
		return &node[V]{prefix: n.prefix + c.prefix, leaf: c.leaf, children: c.children, owner: n.owner}
	}
	return &node[V]{prefix: n.prefix, leaf: l, children: children, owner: n.owner}
}
