package story

import (
	"slices"
	"strings"
	"time"
)

// A picture holds the content and layout of a diagram.
type picture struct {
	record     *Record
	axis       *axis
	shown      []bool  // indexed by event ID
	lanes      []int   // hosts, from top to bottom
	laneOf     []int   // by host: its index in lanes, or -1
	arrivals   [][]int // by ID of a shown Send: its Receive, Drop, and Stall events
	omitted    int     // number of drawable events outside the selected time ranges
	gossipOnly bool    // gossip is the only traffic, so it gets space on the axis
	steps      []*Event
	bars       []bar
	segments   []segment
	bands      []band
	pauses     []intervals // by host
	locks      []intervals
	from, to   time.Duration
}

// A segment is a part of a lifeline during which the host's role and term do not
// change.
type segment struct {
	lane     int
	from, to time.Duration
	state    State
}

// A bar shows a client request from its arrival to its response.
type bar struct {
	request, response *Event // response is nil if there was none
	row               int
}

// A band shows a period during which two adjacent lanes are partitioned.
type band struct {
	lane     int // the upper lane
	from, to time.Duration
	oneWay   bool // only one direction is cut
}

// newPicture selects the events to show and lays them out.
func newPicture(r *Record, x *Explanation, w Window) *picture {
	if r.multiDatacenter() {
		r = r.crossDatacenter()
	}
	p := &picture{record: r, shown: make([]bool, len(r.Events)+1), arrivals: make([][]int, len(r.Events)+1)}
	p.pauses = r.pauses()
	ranges := r.timeRanges(x, w)
	p.selectEvents(ranges)
	if x != nil {
		p.shown[x.Breach.Event] = true
	}
	p.addEarlierVotes()
	p.addCounterparts()
	p.layoutAxis()
	p.layoutSegments()
	p.layoutBars()
	p.layoutBands()
	p.locks = p.lockRows()
	return p
}

// selectEvents marks the events in the time ranges as shown.
func (p *picture) selectEvents(ranges []timeRange) {
	total := 0
	for i := range p.record.Events {
		if p.record.Events[i].drawable() && !p.record.Events[i].isGossip() {
			total++
		}
	}
	p.omitted = total - p.record.countDrawable(ranges)
	gossipEvents := 0
	for _, s := range ranges {
		for i := p.record.firstIndexAt(s.from); i < len(p.record.Events) && p.record.Events[i].At <= s.to; i++ {
			e := &p.record.Events[i]
			if e.isGossip() {
				gossipEvents++
			}
			p.shown[e.ID] = e.drawable() && (!e.isGossip() || gossipEvents <= maxGossipEvents)
		}
	}
}

// maxGossipEvents is the maximum number of gossip events in a diagram. They are
// displayed only when the reader turns on gossip.
const maxGossipEvents = 1000

// addEarlierVotes completes each round of votes or pre-votes in which a response is
// shown. It adds the round's requests and earlier responses, so that the reader can see
// what the response answers and count the votes.
func (p *picture) addEarlierVotes() {
	type round struct {
		candidate int
		began     time.Duration
	}
	sends := map[round][]int{}
	asked := map[link]round{}  // the latest request that arrived over each link
	roundOf := map[int]round{} // by ID of a response's Send
	for i := range p.record.Events {
		e := &p.record.Events[i]
		if e.About.Topic != "raft" {
			continue
		}
		word, _, _ := strings.Cut(raftMessage(e), " ")
		request, response := strings.HasSuffix(word, "vote?"), strings.HasSuffix(word, "vote")
		var r round
		switch {
		case request && e.Kind == Send:
			sends[round{e.Host, e.At}] = append(sends[round{e.Host, e.At}], e.ID)
		case request && e.Kind == Receive:
			asked[link{e.Peer, e.Host}] = round{e.Peer, p.record.Event(e.Cause).At}
		case response && e.Kind == Send:
			r = asked[link{e.Peer, e.Host}]
			roundOf[e.ID], sends[r] = r, append(sends[r], e.ID)
		case response && e.Kind == Receive:
			r = roundOf[e.Cause]
		}
		if response && p.shown[e.ID] {
			for _, id := range sends[r] {
				p.shown[id] = true
			}
		}
	}
}

// A link is one direction of the connection between two hosts.
type link struct{ from, to int }

// addCounterparts adds the other end of each message and request that is shown.
func (p *picture) addCounterparts() {
	for i := range p.record.Events {
		e := &p.record.Events[i]
		switch e.Kind {
		case Receive, Drop, Stall:
			p.addMessageEnd(e)
		case Response:
			if a := e.About.Asked; a > 0 && (p.shown[e.ID] || p.shown[a]) {
				p.shown[e.ID], p.shown[a] = true, true
			}
		case Step:
			if p.shown[e.ID] && e.actsOnServers() && !p.record.isRequestStep(e) {
				p.steps = append(p.steps, e)
			}
		}
	}
}

// addMessageEnd adds the event that ends a message: a Receive, Drop, or Stall. If that
// event is outside the diagram's time range, it extends the axis only if the message
// was not gossip and was not dropped.
func (p *picture) addMessageEnd(e *Event) {
	switch {
	case p.shown[e.ID]:
		p.shown[e.Cause] = true
	case !p.shown[e.Cause]:
		return
	case p.delayedByPause(e), e.Kind == Drop && len(p.arrivals[e.Cause]) == 0:
	case e.isGossip(), e.Kind == Drop:
		return
	default:
		p.shown[e.ID] = true
	}
	p.arrivals[e.Cause] = append(p.arrivals[e.Cause], e.ID)
}

// delayedByPause reports whether a packet was received late because its receiver was
// paused.
func (p *picture) delayedByPause(e *Event) bool {
	return e.Kind == Receive && e.About.Topic == "gossip" && p.pauses[e.Host].at(p.record.Event(e.Cause).At).label != ""
}

// isRequestStep reports whether a step is a client request, which is drawn as a bar
// instead.
func (r *Record) isRequestStep(step *Event) bool {
	return step.ID < len(r.Events) && r.Event(step.ID+1).Kind == Request && r.Event(step.ID+1).Cause == step.ID
}

// hasNonGossip reports whether the diagram shows any requests or non-gossip messages.
func (p *picture) hasNonGossip() bool {
	return slices.ContainsFunc(p.record.Events, func(e Event) bool {
		return p.shown[e.ID] && (e.Kind == Request || e.Kind == Send && !e.isGossip())
	})
}

// maxLanes is the maximum number of hosts in a diagram.
const maxLanes = 16

// layoutAxis lays out the axis and the lanes. If there are too many hosts, only those
// with events get a lane.
func (p *picture) layoutAxis() {
	var times []time.Duration
	eventCount := make([]int, len(p.record.Hosts))
	p.gossipOnly = !p.hasNonGossip() // gossip would crowd out any other traffic
	for i := range p.record.Events {
		e := &p.record.Events[i]
		if !p.shown[e.ID] || p.hidden(e) {
			continue
		}
		times = append(times, e.At)
		if e.Host != World {
			eventCount[e.Host]++
		}
	}
	p.axis = newAxis(times, p.record.latency())
	if n := len(p.axis.times); n > 0 {
		p.from, p.to = p.axis.times[0], p.axis.times[n-1]
	}
	p.laneOf = make([]int, len(p.record.Hosts))
	for h := range p.record.Hosts {
		p.laneOf[h] = -1
		if len(p.lanes) < maxLanes && (len(eventCount) <= maxLanes || eventCount[h] > 0) {
			p.laneOf[h] = len(p.lanes)
			p.lanes = append(p.lanes, h)
		}
	}
}

// layoutSegments splits each lane into segments.
func (p *picture) layoutSegments() {
	type laneState struct {
		State
		since time.Duration
	}
	current := make([]laneState, len(p.lanes))
	end := func(lane int, at time.Duration) {
		if l := current[lane]; l.Up && at > p.from && l.since < p.to {
			p.segments = append(p.segments, segment{lane, max(l.since, p.from), min(at, p.to), l.State})
		}
	}
	for i := range p.record.Events {
		e := &p.record.Events[i]
		if e.Host == World || p.laneOf[e.Host] < 0 || e.Kind == Drop || e.Kind == Stall {
			continue
		}
		lane := p.laneOf[e.Host]
		prev, next := current[lane].State, e.State
		if prev.Up != next.Up || prev.Role != next.Role || prev.Term != next.Term {
			end(lane, e.At)
			current[lane] = laneState{next, e.At}
		}
	}
	for lane := range current {
		end(lane, p.to+1)
	}
}

// layoutBars creates a bar for each client request and assigns it a row in which it
// overlaps no other bar.
func (p *picture) layoutBars() {
	responses := map[int]*Event{}
	for i := range p.record.Events {
		if e := &p.record.Events[i]; e.Kind == Response && p.shown[e.ID] && responses[e.About.Asked] == nil {
			responses[e.About.Asked] = e
		}
	}
	var ends [maxBarRows]float64
	for i := range p.record.Events {
		e := &p.record.Events[i]
		if e.Kind != Request || !p.shown[e.ID] || p.laneOf[e.Host] < 0 {
			continue
		}
		b := bar{request: e, response: responses[e.ID]}
		from, to := p.barEnds(b)
		b.row = slices.IndexFunc(ends[:], func(end float64) bool { return end < from })
		if b.row < 0 {
			continue
		}
		ends[b.row] = to + 8
		p.bars = append(p.bars, b)
	}
}

// maxBarRows is the maximum number of concurrent requests in a diagram.
const maxBarRows = 4

// barEnds returns the horizontal extent of a bar, including its label.
func (p *picture) barEnds(b bar) (from, to float64) {
	to = p.axis.width()
	if b.response != nil {
		to = p.axis.x(b.response.At)
	}
	label := p.barLabelX(b)
	return min(p.axis.x(b.request.At), label), max(to, label+textWidth(barLabel(b)))
}

// barLabelX returns the position of a bar's label: inside the bar, or before it if the
// label would run past the edge of the diagram.
func (p *picture) barLabelX(b bar) float64 {
	from, width := p.axis.x(b.request.At), textWidth(barLabel(b))
	if from+width+12 > p.axis.width()+rightMargin {
		return max(-leftMargin, from-width-5)
	}
	return from + 7
}

// layoutBands finds the bands that show partitions.
func (p *picture) layoutBands() {
	if len(p.lanes) < 2 || p.record.multiDatacenter() {
		return
	}
	cut := map[link]bool{}
	openBands := make([]band, len(p.lanes)-1) // by lane; the field to is 1 while the link is cut, and 0 otherwise
	flush := func(lane int, at time.Duration) {
		if b := openBands[lane]; b.to > 0 && at > p.from && b.from < p.to && at > b.from {
			p.bands = append(p.bands, band{lane, max(b.from, p.from), min(at, p.to), b.oneWay})
		}
	}
	for i := range p.record.Events {
		e := &p.record.Events[i]
		if e.Kind != Cut && e.Kind != Heal {
			continue
		}
		cut[link{e.Host, e.Peer}] = e.Kind == Cut
		for lane := range openBands {
			cutDownward := cut[link{p.lanes[lane], p.lanes[lane+1]}]
			cutUpward := cut[link{p.lanes[lane+1], p.lanes[lane]}]
			next, prev := band{lane: lane, from: e.At, oneWay: cutDownward != cutUpward}, openBands[lane]
			if cutDownward || cutUpward {
				next.to = 1
			}
			if next.to != prev.to || next.oneWay != prev.oneWay {
				flush(lane, e.At)
				openBands[lane] = next
			}
		}
	}
	for lane := range openBands {
		flush(lane, p.to+1)
	}
}
