package catalog

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// The instances view consists of three trees, one for each worst check status, so that
// a read of the healthy instances never visits the others. An instance is in exactly one
// of them, under the key (folded service name, node, service ID).
const (
	passingTree = iota
	warningTree
	criticalTree
	healthTrees
)

type instanceTrees [healthTrees]radix.Tree[*Instance]

// tree returns the tree of the instances view that i belongs in.
func (i *Instance) tree() int {
	worst := passingTree
	for _, c := range i.Checks {
		switch c.Status {
		case Passing:
		case Warning:
			worst = warningTree
		default:
			return criticalTree
		}
	}
	return worst
}

// get returns the instance with the given key, or nil.
func (trees *instanceTrees) get(key string) *Instance {
	for _, tree := range trees {
		if i, ok := tree.Get(key, nil); ok {
			return i
		}
	}
	return nil
}

// count returns the number of instances of a service, given its folded name.
func (trees *instanceTrees) count(service string) (n int) {
	prefix := radix.KeyPrefix(service)
	for _, tree := range trees {
		n += tree.Count(prefix)
	}
	return n
}

func (t *Txn) instanceTrees() *instanceTrees {
	return &instanceTrees{
		t.instances[passingTree].Tree(), t.instances[warningTree].Tree(), t.instances[criticalTree].Tree(),
	}
}

// setInstance stores i under key, or removes the instance with that key if i is nil. It
// updates the traits and counts views only where the old and new instances differ, so a
// check update leaves them alone.
func (t *Txn) setInstance(key string, i *Instance) {
	old := t.instanceTrees().get(key)
	if old != nil && (i == nil || old.tree() != i.tree()) {
		t.instances[old.tree()].Delete(key)
	}
	if i != nil {
		t.instances[i.tree()].Insert(key, i)
	}
	if old == nil || i == nil || old.Service != i.Service || old.Node != i.Node {
		removed, added := setDifferences(old.traits(), i.traits())
		for _, trait := range removed {
			t.traits.Delete(radix.Key(trait, key))
		}
		for _, trait := range added {
			t.traits.Insert(radix.Key(trait, key), struct{}{})
		}
	}
	t.moveCount(old.kindCounter(), i.kindCounter())
	t.moveCount(old.checksCounter(), i.checksCounter())
}

// setDifferences returns the strings that are only in a and those that are only in b.
// It reorders both.
func setDifferences(a, b []string) (onlyA, onlyB []string) {
	if len(a) == 0 || len(b) == 0 {
		return a, b
	}
	slices.Sort(a)
	slices.Sort(b)
	missing := func(from, in []string) []string {
		return slices.DeleteFunc(slices.Clone(from), func(s string) bool {
			_, found := slices.BinarySearch(in, s)
			return found
		})
	}
	return missing(a, b), missing(b, a)
}

// ipv6Trait marks the instances for which mayHaveIPv6 is true. It cannot collide with a
// tag, because tags contain no control characters.
const ipv6Trait = "\x01ipv6"

// traits returns the names under which the traits view lists i, which may be nil.
func (i *Instance) traits() (traits []string) {
	if i == nil {
		return nil
	}
	for _, tag := range i.Service.Tags {
		traits = append(traits, foldTag(tag))
	}
	if i.mayHaveIPv6() {
		traits = append(traits, ipv6Trait)
	}
	return traits
}

// mayHaveIPv6 reports whether any address of the instance or its node contains a colon.
func (i *Instance) mayHaveIPv6() bool {
	found := strings.Contains(i.Service.Address, ":") || strings.Contains(i.Node.Address, ":")
	// unordered: any address is enough.
	for _, a := range i.Service.TaggedAddresses {
		found = found || strings.Contains(a.Address, ":")
	}
	// unordered: any address is enough.
	for _, a := range i.Node.TaggedAddresses {
		found = found || strings.Contains(a, ":")
	}
	return found
}

// foldTag returns the same string for all tags that are equal under strings.EqualFold.
// strings.ToLower does not: it distinguishes the two lowercase forms of sigma.
func foldTag(tag string) string {
	return strings.Map(func(r rune) rune {
		least := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			least = min(least, other)
		}
		return least
	}, tag)
}

// A counter identifies a row of the counts view. The zero counter counts nothing.
type counter struct{ prefix, name string }

const (
	kindCounts   = "k" // by kind: instances, except those of typical services
	checksCounts = "c" // by folded service name: instances that have a check of their own
)

func (i *Instance) kindCounter() counter {
	if i == nil || i.Service.Kind == "" {
		return counter{}
	}
	return counter{kindCounts, i.Service.Kind}
}

func (i *Instance) checksCounter() counter {
	if i == nil || len(i.Checks) == 0 || i.Checks[len(i.Checks)-1].ServiceID == "" { // node checks come first
		return counter{}
	}
	return counter{checksCounts, foldName(i.Service.Service)}
}

// moveCount moves one instance from one counter to another.
func (t *Txn) moveCount(from, to counter) {
	if from != to {
		t.addCount(from, -1)
		t.addCount(to, +1)
	}
}

func (t *Txn) addCount(c counter, delta int) {
	if c == (counter{}) {
		return
	}
	key := c.prefix + c.name
	if n, _ := t.counts.Get(key); n+delta > 0 {
		t.counts.Insert(key, n+delta)
	} else {
		t.counts.Delete(key)
	}
}

// maxIndexedMeta is the number of bytes of a metadata value that the nodeMeta view
// holds. Reads compare the rest.
const maxIndexedMeta = 64

// metaPrefix returns the prefix of the nodeMeta view's rows for a key and value. Both
// are prefixed with their length, because a value may contain any byte.
func metaPrefix(key, value string) string {
	return string(wire.AppendString(wire.AppendString(nil, key), value[:min(len(value), maxIndexedMeta)]))
}

// compareInstances orders instances by service, node and ID, as their keys do.
func compareInstances(a, b Instance) int {
	if a.Service.Service != b.Service.Service {
		if c := strings.Compare(foldName(a.Service.Service), foldName(b.Service.Service)); c != 0 {
			return c
		}
	}
	return cmp.Or(strings.Compare(foldName(a.Node.Node), foldName(b.Node.Node)),
		strings.Compare(a.Service.ID, b.Service.ID))
}
