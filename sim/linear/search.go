package linear

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// search processes the history of one key event by event. After each event, configs
// holds every configuration that is consistent with the events so far.
type search struct {
	history
	configs  []config
	inFlight []int // in-flight operations by slot; -1 marks a free slot
	slotOf   []int // slot of each in-flight operation

	spares          spareCounts     // spare operations called so far
	spareCASIndexes map[uint64]bool // indexes expected by spare compare-and-sets
	maxConfigs      int             // peak number of configurations

	seen    map[config]bool // visited by the current extension
	scratch []config        // buffer reused by the next extension
}

func newSearch(h history) *search {
	return &search{
		history: h, configs: []config{{version: versionAbsent}},
		slotOf: make([]int, len(h.ops)), spareCASIndexes: map[uint64]bool{}, seen: map[config]bool{},
	}
}

// event is the call or the return of an operation.
type event struct {
	at    time.Duration
	op    int
	phase phase
}

type phase uint8

// At equal times calls sort first, so operations that share an endpoint overlap.
const (
	phaseCall phase = iota
	phaseReturn
)

// events returns the calls and returns in time order.
func (s *search) events() []event {
	es := make([]event, 0, 2*len(s.ops))
	for i, op := range s.ops {
		es = append(es, event{op.Call, i, phaseCall})
		if !s.spare[i] {
			es = append(es, event{op.Return, i, phaseReturn})
		}
	}
	slices.SortFunc(es, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.phase, b.phase), cmp.Compare(a.op, b.op))
	})
	return es
}

// run reports whether the history is linearizable. If not, at is the return time of the
// first operation that cannot be linearized.
func (s *search) run() (ok bool, at time.Duration) {
	for _, e := range s.events() {
		switch {
		case e.phase == phaseReturn:
			s.onReturn(e.op)
		case s.spare[e.op]:
			s.addSpare(&s.ops[e.op])
		default:
			s.onCall(e.op)
		}
		if len(s.configs) == 0 {
			return false, e.at
		}
		s.maxConfigs = max(s.maxConfigs, len(s.configs))
	}
	return true, 0
}

// addSpare handles the call of an operation that may or may not take effect.
func (s *search) addSpare(op *Op) {
	switch {
	case op.Kind == Put:
		s.spares.puts++
	case op.Kind == Delete:
		s.spares.deletes++
	case op.Want == 0:
		s.spares.creates++
	default:
		s.spareCASIndexes[op.Want] = true
	}
}

// onCall handles the call of an operation that will return.
func (s *search) onCall(i int) {
	slot := slices.Index(s.inFlight, -1)
	if slot < 0 {
		slot = len(s.inFlight)
		s.inFlight = append(s.inFlight, -1)
	}
	s.inFlight[slot], s.slotOf[i] = i, slot
	if s.ops[i].modifies() {
		return
	}
	// Linearize the operation immediately in every configuration whose state matches
	// its result; see markDone.
	for n, c := range s.configs {
		if _, ok := s.apply(c, i); ok {
			s.configs[n].done = c.done.with(slot)
		}
	}
}

// onReturn handles the return of an operation, which must be linearized at this point
// or earlier.
func (s *search) onReturn(i int) {
	e := extension{search: s, slot: s.slotOf[i], found: s.scratch[:0]}
	clear(s.seen)
	for _, c := range s.configs {
		e.explore(c)
	}
	s.inFlight[e.slot] = -1
	s.configs, s.scratch = pruneDominated(e.found), s.configs
}

// extension finds the configurations in which the operation in slot is the last one
// linearized.
type extension struct {
	*search
	slot  int
	found []config
}

// explore tries every order of the in-flight operations, starting from c.
func (e *extension) explore(c config) {
	if c.done.has(e.slot) {
		c.done = c.done.without(e.slot)
		e.found = append(e.found, c)
		return
	}
	if e.seen[c] {
		return
	}
	e.seen[c] = true
	for slot, i := range e.inFlight {
		if i < 0 || c.done.has(slot) {
			continue
		}
		if after, ok := e.apply(c, i); ok {
			e.explore(e.markDone(after, slot))
			continue
		}
		for _, withSpare := range e.withSpares(c, i) {
			if after, ok := e.apply(withSpare, i); ok {
				e.explore(e.markDone(after, slot))
			}
		}
	}
}

// markDone marks the operation in slot as linearized, along with every in-flight
// operation that modifies nothing and whose result matches the state in c. Linearizing
// such operations immediately cannot rule out any later order.
func (s *search) markDone(c config, slot int) config {
	c.done = c.done.with(slot)
	for other, i := range s.inFlight {
		if i < 0 || c.done.has(other) || s.ops[i].modifies() {
			continue
		}
		if _, ok := s.apply(c, i); ok {
			c.done = c.done.with(other)
		}
	}
	return c
}

// pruneDominated drops each configuration that equals another one except for having
// used more spares or having a higher floor. Such a configuration can explain nothing
// that the other cannot.
func pruneDominated(cs []config) []config {
	slices.SortFunc(cs, func(a, b config) int {
		return cmp.Or(cmp.Compare(a.done, b.done), cmp.Compare(a.version, b.version), cmp.Compare(a.floor, b.floor),
			cmp.Compare(a.used.puts, b.used.puts), cmp.Compare(a.used.deletes, b.used.deletes),
			cmp.Compare(a.used.creates, b.used.creates))
	})
	kept := cs[:0]
	groupStart := 0 // start of the group with the same done set and version
	for _, c := range cs {
		if len(kept) > 0 && (kept[groupStart].done != c.done || kept[groupStart].version != c.version) {
			groupStart = len(kept)
		}
		if !slices.ContainsFunc(kept[groupStart:], c.dominatedBy) {
			kept = append(kept, c)
		}
	}
	return kept
}

// dominatedBy reports whether c is no better than d. Both must have the same done set
// and version.
func (c config) dominatedBy(d config) bool {
	return c.floor >= d.floor && c.used.puts >= d.used.puts &&
		c.used.deletes >= d.used.deletes && c.used.creates >= d.used.creates
}

// bitSet is a set of small integers, eight per byte. It has no trailing zero bytes, so
// equal sets are equal strings.
type bitSet string

func (b bitSet) has(n int) bool { return n/8 < len(b) && b[n/8]&(1<<(n%8)) != 0 }

func (b bitSet) with(n int) bitSet {
	c := make([]byte, max(len(b), n/8+1))
	copy(c, b)
	c[n/8] |= 1 << (n % 8)
	return bitSet(c)
}

func (b bitSet) without(n int) bitSet {
	c := []byte(b)
	c[n/8] &^= 1 << (n % 8)
	return bitSet(strings.TrimRight(string(c), "\x00"))
}
