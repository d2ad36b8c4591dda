package radix

// Abandon fires all waiters of the tree. Call it when another tree replaces
// this one as a whole, for example when a snapshot is installed, and publish
// the other tree first.
func (t Tree[V]) Abandon() { t.root.abandon() }

func (n *node[V]) abandon() {
	if n.leaf != nil {
		fireAll(n.leaf.watch.Swap(replacedList))
	}
	if w := n.watch.Swap(replacedWatch); w != nil && w != replacedWatch {
		fireAll(&w.under)
		fireAll(w.gap.Swap(replacedList))
	}
	for _, e := range n.children {
		e.node.abandon()
	}
}

// fireAll closes a list, which may be nil, and fires the waiters in it.
func fireAll(l *list) {
	if l == nil {
		return
	}
	for _, r := range l.close() {
		r.waiter.fire()
	}
}
