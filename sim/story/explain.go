package story

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A Violation describes an invariant violation.
type Violation struct {
	Rule    string // name of the invariant
	Section string // where the invariant is specified
	Says    string // the invariant, in one sentence
	Detail  string // what the checker found
	Where   string // the file and line of the checker
	Replay  string // the command that reproduces the run
	At      time.Duration

	Event   int      // ID of the violation in the record
	Hosts   []int    // hosts involved
	Terms   []uint64 // terms involved
	Indexes []uint64 // log indexes involved
	Keys    []string // keys of the requests involved
	Asked   []int    // IDs of the Request events of the requests involved
}

// A Line is one step of an explanation: what a host did while handling one event.
type Line struct {
	At      time.Duration
	Host    string // "" if the events did not happen on a host
	Text    string
	Follows []int // zero-based indexes of the lines that caused this one
	Events  []int // event IDs in order; the first may be the Receive that caused the others
}

// An Explanation is the part of a run that led to a violation: the events in its causal
// past that are relevant to the invariant.
type Explanation struct {
	Breach Violation
	Hosts  []string // hosts involved
	Lines  []Line   // in chronological order; the last one is the violation
	Past   int      // number of events in the violation's causal past
}

// maxLines is the maximum length of an explanation.
const maxLines = 30

// Explain returns an explanation of how the violation b came about.
func Explain(r *Record, b Violation) *Explanation {
	ex := &explainer{record: r, violation: b, past: causalPast(r, b)}
	x := &Explanation{Breach: b, Lines: ex.lines(ex.selectEvents(maxLines)), Past: ex.past.size}
	for _, h := range b.Hosts {
		x.Hosts = append(x.Hosts, r.HostName(h))
	}
	return x
}

// An eventSet is a set of events.
type eventSet struct {
	has  []bool // indexed by event ID
	size int
}

func (s *eventSet) add(id int) {
	if id > 0 && !s.has[id] {
		s.has[id] = true
		s.size++
	}
}

// causalPast returns the causal past of a violation. It starts from the last event of
// each host involved and from the client responses that the violation concerns. For
// each event in the set, it adds that event's cause and the previous event on the same
// host ("happened before", Lamport 1978).
func causalPast(r *Record, b Violation) *eventSet {
	past := &eventSet{has: make([]bool, len(r.Events)+1)}
	past.add(b.Event)
	order := newHostOrder(r, b.Event)
	for _, h := range b.Hosts {
		past.add(order.last[h])
	}
	for id := b.Event; id > 0; id-- {
		if b.concernsResponse(r.Event(id)) {
			past.add(id)
		}
		if past.has[id] {
			past.add(r.Event(id).Cause)
			past.add(order.prev[id])
		}
	}
	return past
}

// hostOrder records the order of events on each host.
type hostOrder struct {
	prev []int       // by event ID: the previous event on the same host, or 0
	last map[int]int // by host: its last event
}

func newHostOrder(r *Record, end int) hostOrder {
	o := hostOrder{prev: make([]int, end+1), last: map[int]int{}}
	for id := 1; id <= end; id++ {
		h := r.Event(id).Host
		o.prev[id] = o.last[h]
		o.last[h] = id
	}
	return o
}

// An explainer builds an Explanation.
type explainer struct {
	record    *Record
	violation Violation
	past      *eventSet
}

// root returns the event that the host was handling when event id occurred: a message
// arrival, a tick, a sync, or a request. If there is none, it returns id.
func (ex *explainer) root(id int) int {
	for {
		e := ex.record.Event(id)
		switch e.Kind {
		case Receive, Drop, Stall, Tick, Sync, Request, Step, Crash, Start, Stop, Broken:
			return id
		}
		if e.Cause == 0 || ex.record.Event(e.Cause).Host != e.Host {
			return id
		}
		id = e.Cause
	}
}

// selectEvents returns the IDs of the events to show, in order. It picks events by
// descending weight, preferring later events on a tie, until they fill lineLimit lines.
func (ex *explainer) selectEvents(lineLimit int) []int {
	type weighted struct{ id, weight int }
	var all []weighted
	for id := 1; id <= ex.violation.Event; id++ {
		if w := ex.weight(ex.record.Event(id)); w > 0 {
			all = append(all, weighted{id, w})
		}
	}
	slices.SortStableFunc(all, func(a, b weighted) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(b.id, a.id))
	})
	shown := map[int]bool{}
	var chosen []int
	for _, c := range all {
		root := ex.root(c.id)
		if !shown[root] && (len(shown) == lineLimit || c.weight <= weightFiller && len(shown) >= lineLimit/2) {
			continue
		}
		shown[root] = true
		chosen = append(chosen, c.id)
	}
	slices.Sort(chosen)
	return chosen
}

// lines groups events that have the same root into one line each.
func (ex *explainer) lines(chosen []int) []Line {
	var lines []Line
	lineOf := map[int]int{} // root event ID to line index
	for _, id := range chosen {
		root := ex.root(id)
		n, ok := lineOf[root]
		if !ok {
			n = len(lines)
			lineOf[root] = n
			e := ex.record.Event(id)
			lines = append(lines, Line{
				At: e.At, Host: ex.record.HostName(e.Host), Follows: ex.causeLines(root, lineOf),
			})
			if ex.record.Event(root).Kind == Receive && root != id {
				lines[n].Events = append(lines[n].Events, root)
			}
		}
		if e := ex.record.Event(id); e.Kind == Lead {
			lines[n].Follows = ex.addVoteLines(lines[n].Follows, e, chosen, lineOf)
		}
		lines[n].Events = append(lines[n].Events, id)
	}
	for i := range lines {
		lines[i].Text = ex.text(lines[i].Events)
	}
	return lines
}

// causeLines returns the nearest line in the causal chain of a root event, as a slice
// of at most one index. A message blocked by a cut link is attributed to the event that
// cut the link.
func (ex *explainer) causeLines(root int, lineOf map[int]int) []int {
	e := ex.record.Event(root)
	if e.Kind == Drop || e.Kind == Stall {
		if cut := ex.findCut(e); cut != nil {
			e = cut
		}
	}
	for e.Cause != 0 {
		r := ex.root(e.Cause)
		if n, ok := lineOf[r]; ok {
			return []int{n}
		}
		e = ex.record.Event(r)
	}
	return nil
}

// findCut returns the event that cut the link of an undelivered message, or nil if the
// link is not cut.
func (ex *explainer) findCut(lost *Event) *Event {
	for id := lost.ID; id > 0; id-- {
		switch e := ex.record.Event(id); {
		case e.Host != lost.Host || e.Peer != lost.Peer:
		case e.Kind == Cut:
			return e
		case e.Kind == Heal:
			return nil
		}
	}
	return nil
}

// addVoteLines finds the votes that elected a leader and adds their line indexes to
// lines.
func (ex *explainer) addVoteLines(lines []int, lead *Event, chosen []int, lineOf map[int]int) []int {
	name := " " + ex.record.HostName(lead.Host) + " "
	for _, id := range chosen {
		e := ex.record.Event(id)
		if id < lead.ID && e.Kind == Vote && e.About.Term == lead.About.Term && strings.Contains(e.Text, name) {
			if n := lineOf[ex.root(id)]; !slices.Contains(lines, n) {
				lines = append(lines, n)
			}
		}
	}
	slices.Sort(lines)
	return lines
}
