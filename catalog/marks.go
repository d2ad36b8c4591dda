package catalog

import (
	"iter"
	"slices"

	"praetor/internal/lib/radix"
)

// A topic is a kind of question that the catalog answers, such as "the
// instances of a service". A topic and a name are the key of a mark: the index
// of the last change of the answer. Whoever waits for a change of the answer
// waits on the mark.
type topic byte

const (
	aboutNodes         topic = 'N' // Nodes
	aboutNode          topic = 'n' // Node, by folded name
	aboutNodeID        topic = 'i' // NodeByID, by folded ID
	aboutAddress       topic = 'a' // NodesByAddress, by address
	aboutNodeServices  topic = 's' // NodeServices, by folded node name
	aboutServices      topic = 'S' // Services
	aboutInstances     topic = 'h' // Instances, by folded service name
	aboutNodeChecks    topic = 'c' // NodeChecks, by folded node name
	aboutServiceChecks topic = 'k' // ServiceChecks, by folded service name
	aboutStatus        topic = 't' // ChecksInState, by status or AnyState
	aboutCoordinates   topic = 'C' // Coordinates
	aboutCoordinate    topic = 'o' // Coordinate, by folded node name
	aboutQueries       topic = 'Q' // Queries and Resolve
	aboutQuery         topic = 'q' // Query, by folded ID
)

// of returns the key of the mark for a name.
func (about topic) of(name string) string { return string(about) + name }

// marks are the indexes of all answers. While an answer is not empty, its mark
// is in live, where waiters wait. When the answer becomes empty, the mark moves
// to tombs. Nobody waits there, so forgetting a mark wakes nobody.
type marks struct {
	live  radix.Tree[uint64]
	tombs radix.Tree[uint64]
	floor uint64 // the newest mark that was ever forgotten
}

// index returns the index of the answer to a question, and registers w for the
// next change of the answer.
func (m *marks) index(about topic, name string, w *radix.Waiter) uint64 {
	if mark, ok := m.live.Get(about.of(name), w); ok {
		return mark
	}
	mark, _ := m.tombs.Get(about.of(name), nil)
	return max(mark, m.floor)
}

// Tombstones returns how many marks of empty answers are still remembered.
func (s *State) Tombstones() int { return s.marks.tombs.Len() }

// indexUnder returns the newest index among all names with a prefix, including
// names that no longer exist. w, which may be nil, fires when one of them gets
// a new mark.
func (m *marks) indexUnder(about topic, prefix string, w *radix.Waiter) uint64 {
	index := m.floor
	for _, mark := range m.live.All(about.of(prefix), w) {
		index = max(index, mark)
	}
	for _, mark := range m.tombs.All(about.of(prefix), nil) {
		index = max(index, mark)
	}
	return index
}

// marksTxn builds the next version of marks.
type marksTxn struct {
	live    radix.Txn[uint64]
	tombs   radix.Txn[uint64]
	floor   uint64
	changed []string // the keys of the marks to set at the end of the command
}

// mark notes that the current command changes the answer to a question.
func (m *marksTxn) mark(about topic, name string) { m.changed = append(m.changed, about.of(name)) }

// settleMarks sets the marks that the command has noted. It runs at the end,
// when it is known which answers are now empty.
func (t *Txn) settleMarks() {
	slices.Sort(t.marks.changed)
	for _, key := range slices.Compact(t.marks.changed) {
		if t.unanswered(topic(key[0]), key[1:]) {
			t.marks.live.Delete(key)
			t.marks.tombs.Insert(key, t.index)
		} else {
			t.marks.live.Insert(key, t.index)
			t.marks.tombs.Delete(key)
		}
	}
	t.marks.changed = t.marks.changed[:0]
}

// unanswered reports whether the answer to a question is empty. Questions
// without a name always count as answered: there are only a few, so their marks
// need not be forgotten.
func (t *Txn) unanswered(about topic, name string) bool {
	none := false
	switch about {
	case aboutNode, aboutNodeServices:
		_, ok := t.nodes.Get(name)
		none = !ok
	case aboutCoordinate:
		_, ok := t.coordinates.Get(name)
		none = !ok
	case aboutQuery:
		_, ok := t.queries.Get(name)
		none = !ok
	case aboutNodeID:
		_, ok := t.ids.Get(name)
		none = !ok
	case aboutAddress:
		none = empty(t.addresses.All(radix.Under(name)))
	case aboutNodeChecks:
		none = empty(t.checks.All(radix.Under(name)))
	case aboutInstances:
		none = empty(t.instances.All(radix.Under(name)))
	case aboutServiceChecks:
		none = empty(serviceChecks(t.instances.All(radix.Under(name))))
	}
	return none
}

// empty reports whether seq yields nothing.
func empty[V any](seq iter.Seq2[string, V]) bool {
	for range seq {
		return false
	}
	return true
}

// reap forgets the marks of empty answers up to an index. It raises the floor
// to the newest of them, so that no answer's index decreases.
func (m *marksTxn) reap(upTo uint64) {
	var keys []string
	for key, mark := range m.tombs.All("") {
		if mark <= upTo {
			keys = append(keys, key)
			m.floor = max(m.floor, mark)
		}
	}
	for _, key := range keys {
		m.tombs.Delete(key)
	}
}
