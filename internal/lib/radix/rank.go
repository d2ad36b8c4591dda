package radix

// Count returns the number of keys that start with prefix, without visiting them.
func (t Tree[V]) Count(prefix string) int {
	if n := t.root.subtree(prefix); n != nil {
		return int(n.size())
	}
	return 0
}

// At returns the entry at position i, in key order, among those whose keys start with
// prefix. It follows one path from the root, using the sizes stored in the edges. It
// panics unless 0 <= i < t.Count(prefix).
func (t Tree[V]) At(prefix string, i int) (key string, value V) {
	for n := t.root.subtree(prefix); ; {
		if n.leaf != nil {
			if i == 0 {
				return n.leaf.key, n.leaf.value
			}
			i--
		}
		pos := 0
		for ; i >= int(n.children[pos].size); pos++ {
			i -= int(n.children[pos].size)
		}
		n = n.children[pos].node
	}
}
