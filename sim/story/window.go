package story

import (
	"cmp"
	"slices"
	"time"
)

// A Window selects the part of a run to draw.
type Window struct {
	From, To time.Duration // in virtual time; if both are 0, the most interesting parts are drawn
}

// maxDrawnEvents is the maximum number of non-gossip events in a diagram. Further
// events are omitted, and the diagram says so.
const maxDrawnEvents = 600

// A timeRange is a period to draw, including both ends.
type timeRange struct{ from, to time.Duration }

// latency returns the median latency of messages between servers.
func (r *Record) latency() time.Duration {
	var latencies []time.Duration
	for i := range r.Events {
		e := &r.Events[i]
		crossesWAN := e.Kind == Receive && r.multiDatacenter() && r.Datacenters[e.Host] != r.Datacenters[e.Peer]
		isRaft := e.Kind == Receive && (e.About.Topic == "raft" || e.About.Topic == "heartbeat")
		if isRaft || crossesWAN {
			latencies = append(latencies, e.At-r.Event(e.Cause).At)
		}
		if len(latencies) == 5000 {
			break
		}
	}
	if len(latencies) == 0 {
		return r.gossipLatency()
	}
	slices.Sort(latencies)
	return max(latencies[len(latencies)/2], 10*time.Microsecond)
}

// timeRanges returns the periods to draw, in order. It returns the window if one is
// set. Otherwise it returns the periods around the explanation's lines or, without an
// explanation, around as many of the most interesting events as fit.
func (r *Record) timeRanges(x *Explanation, w Window) []timeRange {
	if w.To > 0 {
		return []timeRange{r.limitRange(timeRange{w.From, w.To})}
	}
	type moment struct {
		at     time.Duration
		weight int
	}
	var all []moment
	if x != nil {
		for _, line := range x.Lines {
			all = append(all, moment{line.At, 1})
		}
	} else {
		hasElections := slices.ContainsFunc(r.Events, func(e Event) bool { return e.Kind == Campaign })
		for _, at := range r.catchUpTimes() {
			// Score a catch-up like a restart; see interestScore.
			all = append(all, moment{at, 8})
		}
		for i := range r.Events {
			if n := max(r.interestScore(&r.Events[i]), r.detailInterestScore(&r.Events[i], hasElections)); n > 0 {
				all = append(all, moment{r.Events[i].At, n})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Compare(b.weight, a.weight) })
	latency := r.latency()
	var list []timeRange
	for _, m := range all {
		extended := union(list, timeRange{m.at - 2*latency, m.at + 3*latency})
		if r.countDrawable(extended) > maxDrawnEvents || r.Detailed && len(extended) > maxTimeRanges {
			break
		}
		list = extended
	}
	return list
}

// catchUpTimes returns the times at which restarted servers first advanced their commit
// index.
func (r *Record) catchUpTimes() (times []time.Duration) {
	behind := make([]bool, len(r.Hosts))
	for i := range r.Events {
		switch e := &r.Events[i]; {
		case e.Kind == Crash, e.Kind == Stop:
			behind[e.Host] = true
		case e.Kind == Commit && behind[e.Host]:
			behind[e.Host], times = false, append(times, e.At)
		}
	}
	return times
}

// interestScore rates how interesting an event is in a run without a failure. Events
// with higher scores are drawn first; 0 means not interesting.
func (r *Record) interestScore(e *Event) int {
	switch e.Kind {
	case Crash, Stop, Wipe, Lead:
		return 9
	case Start:
		// A start after the first second is a restart or a late join, not the initial
		// startup.
		if e.At > time.Second {
			return 8
		}
	case Campaign, Truncate, StepDown:
		return 7
	case Step:
		if e.actsOnServers() {
			return 6
		}
	case Snapshot:
		return 6
	case Vote, Request, Response, Cut, Heal, Follow:
		return 5
	}
	return 0
}

// union adds s to list, merging ranges that overlap.
func union(list []timeRange, s timeRange) []timeRange {
	s.from = max(s.from, 0)
	out := make([]timeRange, 0, len(list)+1)
	for _, o := range list {
		if o.to < s.from || s.to < o.from {
			out = append(out, o)
			continue
		}
		s = timeRange{min(s.from, o.from), max(s.to, o.to)}
	}
	out = append(out, s)
	slices.SortFunc(out, func(a, b timeRange) int { return cmp.Compare(a.from, b.from) })
	return out
}

// firstIndexAt returns the index of the first event at or after the given time.
func (r *Record) firstIndexAt(at time.Duration) int {
	i, _ := slices.BinarySearchFunc(r.Events, at, func(e Event, t time.Duration) int { return cmp.Compare(e.At, t) })
	return i
}

// countDrawable returns the number of drawable non-gossip events in the ranges.
func (r *Record) countDrawable(ranges []timeRange) (n int) {
	for _, s := range ranges {
		for i := r.firstIndexAt(s.from); i < len(r.Events) && r.Events[i].At <= s.to; i++ {
			if r.Events[i].drawable() && !r.Events[i].isGossip() {
				n++
			}
		}
	}
	return n
}

// limitRange shortens a range so that it has at most maxDrawnEvents events.
func (r *Record) limitRange(s timeRange) timeRange {
	n := 0
	for i := r.firstIndexAt(s.from); i < len(r.Events) && r.Events[i].At <= s.to; i++ {
		if e := &r.Events[i]; e.drawable() && !e.isGossip() {
			if n++; n > maxDrawnEvents {
				return timeRange{s.from, e.At - 1}
			}
		}
	}
	return s
}

// drawable reports whether a diagram can show the event.
func (e *Event) drawable() bool {
	switch e.Kind {
	case Apply, Tick, Follow, Other:
		return false
	case Logged:
		return e.About.Label != ""
	}
	return true
}

// isGossip reports whether the event concerns a gossip message. There are so many of
// these that a diagram shows them only when the reader turns on gossip.
func (e *Event) isGossip() bool { return e.About.Topic == "gossip" || e.About.Topic == "exchange" }
