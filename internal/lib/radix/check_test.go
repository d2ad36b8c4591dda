package radix

import (
	"fmt"
	"strings"
	"testing"
)

// check fails the test if the tree violates an invariant listed in the package comment.
func (t Tree[V]) check(tb testing.TB) {
	tb.Helper()
	var visit func(n *node[V], path string) (size int)
	visit = func(n *node[V], path string) (size int) {
		path += n.prefix
		if n != t.root && n.prefix == "" {
			tb.Fatalf("node at %q has an empty prefix", path)
		}
		if n != t.root && n.leaf == nil && len(n.children) < 2 {
			tb.Fatalf("node at %q has no leaf and %d children", path, len(n.children))
		}
		if n.leaf != nil {
			size++
			if n.leaf.key != path {
				tb.Fatalf("leaf at %q has key %q", path, n.leaf.key)
			}
		}
		for i, c := range n.children {
			if c.label != c.node.prefix[0] || i > 0 && n.children[i-1].label >= c.label {
				tb.Fatalf("children of %q are out of order at %q", path, c.node.prefix)
			}
			childSize := visit(c.node, path)
			if childSize != int(c.size) {
				tb.Fatalf("found %d entries under %q, but the edge records %d", childSize, path+c.node.prefix, c.size)
			}
			size += childSize
		}
		return size
	}
	if size := visit(t.root, ""); size != t.Len() {
		tb.Fatalf("Len() = %d, but the tree has %d leaves", t.Len(), size)
	}
	if t.root.prefix != "" {
		tb.Fatalf("the root has prefix %q", t.root.prefix)
	}
}

// numRegistrations returns the total number of registrations in the tree.
func (t Tree[V]) numRegistrations() int {
	total := 0
	var visit func(n *node[V])
	visit = func(n *node[V]) {
		if w := n.watch.Load(); w != nil {
			total += len(w.under.regs)
			if gap := w.gap.Load(); gap != nil {
				total += len(gap.regs)
			}
		}
		if n.leaf != nil {
			if l := n.leaf.watch.Load(); l != nil {
				total += len(l.regs)
			}
		}
		for _, c := range n.children {
			visit(c.node)
		}
	}
	visit(t.root)
	return total
}

// draw renders the tree with one line per node: its prefix, indented by depth, its
// value if it has one, and a star if the node is not shared with old.
func (t Tree[V]) draw(old Tree[V]) string {
	shared := map[*node[V]]bool{}
	var markShared func(n *node[V])
	markShared = func(n *node[V]) {
		shared[n] = true
		for _, c := range n.children {
			markShared(c.node)
		}
	}
	markShared(old.root)
	var b strings.Builder
	var visit func(n *node[V], depth int)
	visit = func(n *node[V], depth int) {
		fmt.Fprintf(&b, "%s%q", strings.Repeat("  ", depth), n.prefix)
		if n.leaf != nil {
			fmt.Fprintf(&b, " = %v", n.leaf.value)
		}
		if !shared[n] {
			b.WriteString(" *")
		}
		b.WriteString("\n")
		for _, c := range n.children {
			visit(c.node, depth+1)
		}
	}
	visit(t.root, 0)
	return b.String()
}
