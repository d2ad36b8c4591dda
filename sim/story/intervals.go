package story

import (
	"math"
	"slices"
	"strings"
	"time"
)

// This file draws the lasting states that only a detailed record has: whether a host is
// paused, and whether other hosts suspect it or consider it dead.

// An interval is a labeled period during which some state holds.
type interval struct {
	timeRange
	class, label string
}

// intervals is a chronological sequence of intervals. The last one may be open.
type intervals []interval

const endOfTime = time.Duration(math.MaxInt64)

// end ends the last interval no later than the given time.
func (list *intervals) end(at time.Duration) {
	if n := len(*list); n > 0 {
		(*list)[n-1].to = min((*list)[n-1].to, at)
	}
}

// begin starts an interval, unless the current one has the same label.
func (list *intervals) begin(at time.Duration, class, label string) {
	if list.at(at).label != label {
		list.end(at)
		*list = append(*list, interval{timeRange{at, endOfTime}, class, label})
	}
}

// at returns the interval that contains t, or the zero interval.
func (list intervals) at(t time.Duration) interval {
	if i := slices.IndexFunc(list, func(s interval) bool { return s.from <= t && t < s.to }); i >= 0 {
		return list[i]
	}
	return interval{}
}

// pauses returns the intervals during which each host was paused.
func (r *Record) pauses() []intervals {
	all := make([]intervals, len(r.Hosts))
	for i := range r.Events {
		switch e := &r.Events[i]; {
		case e.Kind == Logged && e.About.Label == "pauses":
			all[e.Host].begin(e.At, "paused", "paused")
		case e.Kind == Logged && e.About.Label == "resumes", e.Kind == Crash, e.Kind == Stop:
			all[e.Host].end(e.At)
		}
	}
	return all
}

// gossipStates returns the intervals during which each host was suspected or considered
// dead, according to the most recent membership change that any other host reported.
func (r *Record) gossipStates() []intervals {
	all := make([]intervals, len(r.Hosts))
	for i := range r.Events {
		e := &r.Events[i]
		if e.Kind != Logged || e.About.Label == "" {
			continue
		}
		name, status, _ := strings.Cut(e.About.Label, " ")
		if name == "suspects" {
			name, status = status, "is suspected"
		}
		switch h := slices.Index(r.Hosts, name); {
		case h < 0:
		case status == "is suspected" && all[h].at(e.At).class != "dead":
			all[h].begin(e.At, "suspected", "suspected")
		case status == "is dead":
			all[h].begin(e.At, "dead", "declared dead")
		case status == "is alive", status == "left":
			all[h].end(e.At)
		}
	}
	return all
}

// drawHostStates draws pauses as strips above the lifelines, and gossip states as
// strips below them.
func (c *canvas) drawHostStates() {
	states := c.record.gossipStates()
	for lane, h := range c.lanes {
		c.drawIntervals(c.pauses[h], c.laneY[lane]-intervalHeight-2)
		c.drawIntervals(states[h], c.laneY[lane]+2)
	}
}

const intervalHeight = 17.0

// visible returns the intervals that overlap the diagram's time range.
func (p *picture) visible(list intervals) intervals {
	return slices.DeleteFunc(slices.Clone(list), func(s interval) bool { return s.to <= p.from || s.from > p.to })
}

func (c *canvas) drawIntervals(list intervals, top float64) {
	for _, s := range c.visible(list) {
		from, to := c.x(s.from), c.endX(s.to)
		c.printf(`<rect class="spell %s" x="%.1f" y="%.1f" width="%.1f" height="%.0f"/>`+"\n",
			s.class, from, top, to-from, intervalHeight)
		c.captions = append(c.captions, caption{"caption", s.label, from, to, top + 13})
	}
}
