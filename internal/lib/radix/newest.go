package radix

// Newest returns the latest date of all values whose keys begin with prefix, or
// floor if no value is later. at returns the date of a value, which must not be
// later than the date of the transaction that wrote it (Txn.Date). Newest first
// visits the newest branch, and then skips every node that is not newer than the
// date it has found:
//
//	"" 9 ── "rom" 9 ─┬─ "an" 4 ─┬─ "e" 4
//	                 │          └─ "us" 3
//	                 └─ "ulus" 9             Newest("r", 0) is 9 and looks at "an" from outside
func (t Tree[V]) Newest(prefix string, floor uint64, timestampOf func(V) uint64) uint64 {
	return t.root.subtree(prefix).newest(floor, timestampOf)
}

// newest returns the latest date of all values under n, which may be nil, or
// best if none is later.
func (n *node[V]) newest(best uint64, timestampOf func(V) uint64) uint64 {
	if n == nil || n.owner.timestamp <= best {
		return best
	}
	if n.leaf != nil {
		best = max(best, timestampOf(n.leaf.value))
	}
	newestChild := -1
	for i, c := range n.children {
		if newestChild < 0 || c.node.owner.timestamp > n.children[newestChild].node.owner.timestamp {
			newestChild = i
		}
	}
	if newestChild >= 0 {
		best = n.children[newestChild].node.newest(best, timestampOf)
	}
	for i, c := range n.children {
		if i != newestChild {
			best = c.node.newest(best, timestampOf)
		}
	}
	return best
}

// RebuildTimestamps gives every node the date of the newest value under it, as if each
// value had been written by its own transaction. Call it on a tree that one
// transaction has loaded as a whole, before others read the tree.
func (t Tree[V]) RebuildTimestamps(timestampOf func(V) uint64) { t.root.rebuildTimestamps(timestampOf) }

func (n *node[V]) rebuildTimestamps(timestampOf func(V) uint64) {
	o := &owner{}
	if n.leaf != nil {
		o.timestamp = timestampOf(n.leaf.value)
	}
	for _, c := range n.children {
		if c.node.rebuildTimestamps(timestampOf); c.node.owner.timestamp >= o.timestamp {
			o = c.node.owner
		}
	}
	n.owner = o
}
