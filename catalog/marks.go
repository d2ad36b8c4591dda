package catalog

import (
	"slices"

	"praetor/internal/lib/radix"
)

// A topic is a kind of catalog read, such as "the instances of a service". A topic and
// a name together identify a mark, which is the index at which the read's result last
// changed. A blocking query waits on the mark.
type topic byte

// The topics. Each comment names the State method that performs the read, and the name
// that identifies its mark. A folded name is in lower case; see foldName.
const (
	topicNodes         topic = 'N' // Nodes
	topicNode          topic = 'n' // Node, by folded name
	topicNodeID        topic = 'i' // NodeByID, by folded ID
	topicAddress       topic = 'a' // NodesByAddress, by address
	topicNodeServices  topic = 's' // NodeServices, by folded node name
	topicServices      topic = 'S' // Services
	topicInstances     topic = 'h' // Instances, by folded service name
	topicNodeChecks    topic = 'c' // NodeChecks, by folded node name
	topicServiceChecks topic = 'k' // ServiceChecks, by folded service name
	topicStatus        topic = 't' // ChecksInState, by status or AnyState
	topicCoordinates   topic = 'C' // Coordinates
	topicCoordinate    topic = 'o' // Coordinate, by folded node name
	topicQueries       topic = 'Q' // Queries and Resolve
	topicQuery         topic = 'q' // Query, by folded ID
)

// key returns the key of the mark for name within the topic.
func (t topic) key(name string) string { return string(t) + name }

// marks holds the index of every read result. The mark of a nonempty result is in live,
// the tree that waiters watch. When the result becomes empty, its mark moves to tombs.
// No waiter watches tombs, so reaping a mark wakes no waiters.
type marks struct {
	live  radix.Tree[uint64]
	tombs radix.Tree[uint64]
	floor uint64 // newest mark ever reaped
}

// index returns the index of a read's result and registers w to fire when the result
// next changes.
func (m *marks) index(kind topic, name string, w *radix.Waiter) uint64 {
	if mark, ok := m.live.Get(kind.key(name), w); ok {
		return mark
	}
	mark, _ := m.tombs.Get(kind.key(name), nil)
	return max(mark, m.floor)
}

// Tombstones returns the number of marks of empty results that have not yet been
// reaped.
func (s *State) Tombstones() int { return s.marks.tombs.Len() }

// indexUnder returns the newest index among all names with the given prefix, including
// names that no longer exist. If w is not nil, it fires when the mark of such a name
// changes.
func (m *marks) indexUnder(kind topic, prefix string, w *radix.Waiter) uint64 {
	index := m.newestLive(kind.key(prefix), m.floor, w)
	for _, mark := range m.tombs.All(kind.key(prefix), nil) {
		index = max(index, mark)
	}
	return index
}

// newestLive returns the newest live mark whose key starts with prefix, or floor if none
// is newer. If w is not nil, it fires when such a mark changes.
func (m *marks) newestLive(prefix string, floor uint64, w *radix.Waiter) uint64 {
	m.live.All(prefix, w) // registers w
	return m.live.Newest(prefix, floor, markTimestamp)
}

func markTimestamp(mark uint64) uint64 { return mark }

// marksTxn builds the next version of marks.
type marksTxn struct {
	live    radix.Txn[uint64]
	tombs   radix.Txn[uint64]
	floor   uint64
	changed []string // keys of the marks to set when the command finishes
}

// mark records that the current command changes the result of a read.
func (m *marksTxn) mark(kind topic, name string) { m.changed = append(m.changed, kind.key(name)) }

// flushMarks sets the marks recorded during the command. It runs at the end of the
// command, once it is known which results are empty.
func (t *Txn) flushMarks() {
	t.marks.live.SetTimestamp(t.index)
	slices.Sort(t.marks.changed)
	for _, key := range slices.Compact(t.marks.changed) {
		if t.resultIsEmpty(topic(key[0]), key[1:]) {
			t.marks.live.Delete(key)
			t.marks.tombs.Insert(key, t.index)
		} else {
			t.marks.live.Insert(key, t.index)
			t.marks.tombs.Delete(key)
		}
	}
	t.marks.changed = t.marks.changed[:0]
}

// resultIsEmpty reports whether the result of a read is empty. topicStatus and the
// topics that take no name always count as nonempty: they have only a few marks, which
// never need to be reaped.
func (t *Txn) resultIsEmpty(kind topic, name string) bool {
	switch kind {
	case topicNode, topicNodeServices:
		return !t.nodes.Has(name)
	case topicCoordinate:
		return !t.coordinates.Has(name)
	case topicQuery:
		return !t.queries.Has(name)
	case topicNodeID:
		return !t.ids.Has(name)
	case topicAddress:
		return t.addresses.Tree().Count(radix.KeyPrefix(name)) == 0
	case topicNodeChecks:
		return t.checks.Tree().Count(radix.KeyPrefix(name)) == 0
	case topicInstances:
		return t.instanceTrees().count(name) == 0
	case topicServiceChecks:
		return !t.counts.Has(checksCounts + name)
	}
	return false
}

// reap discards the marks of empty results up to index upTo. It raises the floor to the
// newest of them, so that no result's index decreases.
func (m *marksTxn) reap(upTo uint64) {
	m.tombs = m.tombs.Commit().Without(func(_ string, mark uint64) bool {
		if mark <= upTo {
			m.floor = max(m.floor, mark)
		}
		return mark <= upTo
	}).Txn()
}
