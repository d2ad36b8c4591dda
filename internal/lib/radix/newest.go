package radix

// Newest returns the latest timestamp among the values whose keys start with prefix, or
// floor if none is later. timestampOf returns a value's timestamp, which must not be
// later than that of the transaction that wrote it (Txn.SetTimestamp). Newest visits
// the newest branch first, then skips every node that is not newer than the best result
// so far:
//
//	"" 9 ── "rom" 9 ─┬─ "an" 4 ─┬─ "e" 4
//	                 │          └─ "us" 3
//	                 └─ "ulus" 9             Newest("r", 0) is 9 and does not enter "an"
func (t Tree[V]) Newest(prefix string, floor uint64, timestampOf func(V) uint64) uint64 {
	return t.root.subtree(prefix).newest(floor, timestampOf)
}

// LastTouched estimates the timestamp of the last transaction that changed a key under
// prefix, without a search. It ignores the topmost matching node, because a write to a
// neighboring key also replaces that node.
func (t Tree[V]) LastTouched(prefix string) (timestamp uint64) {
	if n := t.root.subtree(prefix); n != nil {
		for _, c := range n.children {
			timestamp = max(timestamp, c.node.owner.timestamp)
		}
	}
	return timestamp
}

// newest returns the latest timestamp among the values under n, or best if none is
// later. n may be nil.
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

// RebuildTimestamps sets each node's timestamp to that of the newest value under it, as
// if each value had been written by its own transaction. Call it on a tree that was
// bulk-loaded in one transaction, before publishing the tree.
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
