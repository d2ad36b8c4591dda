package radix

// WakeAll fires all waiters of the tree. Call it when another tree replaces
// this one as a whole, for example when a snapshot is installed, and publish
// the other tree first.
func (t Tree[V]) WakeAll() { t.root.wakeAll() }

func (n *node[V]) wakeAll() {
	if n.leaf != nil {
		fireAll(n.leaf.watch.Swap(replacedList))
	}
	if w := n.watch.Swap(replacedWatch); w != nil && w != replacedWatch {
		fireAll(&w.under)
		fireAll(w.gap.Swap(replacedList))
	}
	for _, e := range n.children {
		e.node.wakeAll()
	}
}

// fireAll closes a list, which may be nil, and fires the waiters in it.
func fireAll(l *waitList) {
	if l == nil {
		return
	}
	for _, r := range l.close() {
		r.waiter.fire()
	}
}
