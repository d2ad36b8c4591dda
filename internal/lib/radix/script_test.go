package radix

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/script"
)

func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		s := &scriptRunner{t: t, tree: New[int]()}
		return s.run
	})
}

// scriptRunner runs a script's commands on a tree.
type scriptRunner struct {
	t       *testing.T
	tree    Tree[int]
	waiters []namedWaiter
}

// namedWaiter is a pending waiter and the command that registered it.
type namedWaiter struct {
	name string
	w    *Waiter
}

func (s *scriptRunner) run(c script.Command) string {
	switch c.Verb {
	case "txn":
		return s.txn(c.Args)
	case "get", "all":
		w := NewWaiter(nil)
		s.waiters = append(s.waiters, namedWaiter{c.Verb + " " + c.Arg(0), w})
		if c.Verb == "get" {
			s.tree.Get(c.Arg(0), w)
		} else {
			s.tree.All(c.Arg(0), w)
		}
		return ""
	case "where":
		return s.describeWaiters()
	}
	return "unknown verb " + c.Verb
}

// txn applies changes ("+key", "-key" or "*prefix") in one transaction. It returns a
// drawing of the next version, with a star after each node not shared with the previous
// version, followed by the waiters that fired.
func (s *scriptRunner) txn(changes []string) string {
	old := s.tree
	s.tree = commit(old, changes...)
	s.tree.check(s.t)
	out := s.tree.draw(old)
	s.waiters = slices.DeleteFunc(s.waiters, func(n namedWaiter) bool {
		if n.w.Fired() {
			out += "wakes " + n.name + "\n"
			n.w.Stop()
		}
		return n.w.Fired()
	})
	return out
}

// describeWaiters returns one line for each nonempty wait list, with the node's path,
// the list's name and the keys being waited on.
func (s *scriptRunner) describeWaiters() string {
	var b strings.Builder
	show := func(path, listName string, l *waitList) {
		if l != nil && len(l.regs) > 0 {
			fmt.Fprintf(&b, "%q %s:", path, listName)
			for _, r := range l.regs {
				fmt.Fprintf(&b, " %q", r.key)
			}
			b.WriteString("\n")
		}
	}
	var visit func(n *node[int], path string)
	visit = func(n *node[int], path string) {
		path += n.prefix
		if n.leaf != nil {
			show(path, "leaf", n.leaf.watch.Load())
		}
		if w := n.watch.Load(); w != nil {
			show(path, "under", &w.under)
			show(path, "gap", w.gap.Load())
		}
		for _, e := range n.children {
			visit(e.node, path)
		}
	}
	visit(s.tree.root, "")
	return b.String()
}
