package story

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Breach is a rule that was broken in a run, and what it was about.
type Breach struct {
	Rule    string
	Section string // where the rule is promised
	Says    string // the promise, in a sentence
	Detail  string // what was found
	Where   string // the file and line of the checker
	Replay  string // the command that gives the run again
	At      time.Duration

	Event   int      // its number in the record
	Hosts   []int    // that were involved
	Terms   []uint64 // that it is about
	Indexes []uint64 // of the log, that it is about
	Keys    []string // of the requests that it is about
	Asked   []int    // those requests: the numbers of their Ask events
}

// Line is one step of an explanation: what happened on a host in one go.
type Line struct {
	At      time.Duration
	Host    string // "" for what happened on none
	Text    string
	Follows []int // the lines, from 0, that led to this one
	Events  []int // in order; the first may be the Receive that brought the others about
}

// Explanation is the part of a run that led to a breach: of all the events from
// which a chain of causes leads to it, those that matter to its rule.
type Explanation struct {
	Breach Breach
	Hosts  []string // that were involved
	Lines  []Line   // in the order of time; the last one is the breach
	Past   int      // how many events are in the breach's causal past
}

// maxLines is how long an explanation may be.
const maxLines = 30

// Explain finds out how a breach came about.
func Explain(r *Record, b Breach) *Explanation {
	s := &explainer{record: r, breach: b, past: causalPast(r, b)}
	x := &Explanation{Breach: b, Lines: s.lines(s.choose(maxLines)), Past: s.past.size}
	for _, h := range b.Hosts {
		x.Hosts = append(x.Hosts, r.HostName(h))
	}
	return x
}

// eventSet is a set of events.
type eventSet struct {
	has  []bool // by number
	size int
}

func (c *eventSet) add(id int) {
	if id > 0 && !c.has[id] {
		c.has[id] = true
		c.size++
	}
}

// causalPast returns the causal past of a breach: the smallest set that has the last
// events of the hosts involved and, with each event, its cause and the event
// before it on its host ("happened before", Lamport 1978), and the same for
// what clients were told that the breach is about.
func causalPast(r *Record, b Breach) *eventSet {
	c := &eventSet{has: make([]bool, len(r.Events)+1)}
	c.add(b.Event)
	order := newHostOrder(r, b.Event)
	for _, h := range b.Hosts {
		c.add(order.last[h])
	}
	for id := b.Event; id > 0; id-- {
		if b.concernsResponse(r.Event(id)) {
			c.add(id)
		}
		if c.has[id] {
			c.add(r.Event(id).Cause)
			c.add(order.prev[id])
		}
	}
	return c
}

// hostOrder is the order of the events of each host.
type hostOrder struct {
	prev []int       // by number: the event before it on its host, or 0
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

// explainer is an explanation in the making.
type explainer struct {
	record *Record
	breach Breach
	past   *eventSet
}

// root returns the event that began what a host did in one go: the arrival of a
// message, a tick, a sync, a request; or the event itself.
func (s *explainer) root(id int) int {
	for {
		e := s.record.Event(id)
		switch e.Kind {
		case Receive, Drop, Stall, Tick, Sync, Ask, Step, Crash, Start, Stop, Broken:
			return id
		}
		if e.Cause == 0 || s.record.Event(e.Cause).Host != e.Host {
			return id
		}
		id = e.Cause
	}
}

// choose returns the events to tell, in order: those that weigh most, of the
// same weight the later ones, as long as they fit on so many lines.
func (s *explainer) choose(lines int) []int {
	type weighted struct{ id, weight int }
	var all []weighted
	for id := 1; id <= s.breach.Event; id++ {
		if w := s.weight(s.record.Event(id)); w > 0 {
			all = append(all, weighted{id, w})
		}
	}
	slices.SortStableFunc(all, func(a, b weighted) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(b.id, a.id))
	})
	shown := map[int]bool{}
	var chosen []int
	for _, c := range all {
		root := s.root(c.id)
		if !shown[root] && (len(shown) == lines || c.weight <= weightFaint && len(shown) >= lines/2) {
			continue
		}
		shown[root] = true
		chosen = append(chosen, c.id)
	}
	slices.Sort(chosen)
	return chosen
}

// lines puts events that a host did in one go on one line each.
func (s *explainer) lines(chosen []int) []Line {
	var lines []Line
	lineOf := map[int]int{} // the line of a root
	for _, id := range chosen {
		root := s.root(id)
		n, ok := lineOf[root]
		if !ok {
			n = len(lines)
			lineOf[root] = n
			e := s.record.Event(id)
			lines = append(lines, Line{At: e.At, Host: s.record.HostName(e.Host), Follows: s.causeLines(root, lineOf)})
			if s.record.Event(root).Kind == Receive && root != id {
				lines[n].Events = append(lines[n].Events, root)
			}
		}
		if e := s.record.Event(id); e.Kind == Lead {
			lines[n].Follows = s.addVoteLines(lines[n].Follows, e, chosen, lineOf)
		}
		lines[n].Events = append(lines[n].Events, id)
	}
	for i := range lines {
		lines[i].Text = s.text(lines[i].Events)
	}
	return lines
}

// causeLines returns the nearest line from which causes lead to a root. What does
// not arrive because a link is cut follows from what cut it.
func (s *explainer) causeLines(root int, lineOf map[int]int) []int {
	e := s.record.Event(root)
	if e.Kind == Drop || e.Kind == Stall {
		if cut := s.findCut(e); cut != nil {
			e = cut
		}
	}
	for e.Cause != 0 {
		r := s.root(e.Cause)
		if n, ok := lineOf[r]; ok {
			return []int{n}
		}
		e = s.record.Event(r)
	}
	return nil
}

// findCut returns the event that cut the link of a message that did not arrive, or
// nil if it is whole.
func (s *explainer) findCut(lost *Event) *Event {
	for id := lost.ID; id > 0; id-- {
		switch e := s.record.Event(id); {
		case e.Host != lost.Host || e.Peer != lost.Peer:
		case e.Kind == Cut:
			return e
		case e.Kind == Heal:
			return nil
		}
	}
	return nil
}

// addVoteLines adds the lines of the votes by which a leader was elected.
func (s *explainer) addVoteLines(lines []int, lead *Event, chosen []int, lineOf map[int]int) []int {
	name := " " + s.record.HostName(lead.Host) + " "
	for _, id := range chosen {
		e := s.record.Event(id)
		if id < lead.ID && e.Kind == Vote && e.About.Term == lead.About.Term && strings.Contains(e.Text, name) {
			if n := lineOf[s.root(id)]; !slices.Contains(lines, n) {
				lines = append(lines, n)
			}
		}
	}
	slices.Sort(lines)
	return lines
}
