package radix

// WakeAll fires every waiter on the tree. Call it after publishing a tree that replaces
// this one entirely, for example when installing a snapshot.
func (t Tree[V]) WakeAll() { t.root.wakeAll() }

func (n *node[V]) wakeAll() {
	if n.leaf != nil {
		n.leaf.markReplaced()
	}
	if w := n.watch.Swap(replacedWatch); w != nil && w != replacedWatch {
		fireAll(&w.under)
		fireAll(w.gap.Swap(replacedList))
	}
	for _, e := range n.children {
		e.node.wakeAll()
	}
}

// fireAll closes l, which may be nil, and fires its waiters.
func fireAll(l *waitList) {
	if l == nil {
		return
	}
	for _, r := range l.close() {
		r.waiter.fire()
	}
}
