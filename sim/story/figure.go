package story

import (
	"slices"
	"strings"
	"time"
)

// This file prepares a static diagram for a document. Its reader cannot zoom or hover,
// so it is narrower than the interactive diagram and has more labels.

const (
	figureWidth = 860.0 // width of a text column
	minScale    = 0.45  // below this the arrows are too close to tell apart
	maxScale    = 2
)

// newFigure is like newPicture, but scales the diagram to the width of a page. A
// diagram that would have to shrink below minScale keeps its width.
func newFigure(r *Record, x *Explanation, w Window) *picture {
	if r.Detailed {
		r = r.withJoinLabels()
	}
	p := newPicture(r, x, w)
	const room = figureWidth - leftMargin - axisMargin - rightMargin
	if need := p.axis.width() - axisMargin; need > 0 && room/need >= minScale {
		p.axis.scale(min(room/need, maxScale))
		p.bars = nil
		p.layoutBars() // the rows of the bars depend on the axis
	}
	return p
}

// withJoinLabels returns the record with labels added to gossip joins, if the run has
// no servers.
func (r *Record) withJoinLabels() *Record {
	if slices.ContainsFunc(r.Events, func(e Event) bool { return e.State.Term > 0 }) {
		return r
	}
	labeled := *r
	labeled.Events = slices.Clone(r.Events)
	for i := range labeled.Events {
		e := &labeled.Events[i]
		if member, _, joined := strings.Cut(strings.TrimPrefix(e.Text, "swim: "),
			" joined at "); joined && e.Kind == Logged {
			e.About.Label = "knows " + member
		}
	}
	return &labeled
}

// gossipLatency returns the time scale for a run without messages between servers: the
// latency of its first gossip packet, but at least that of a local network.
func (r *Record) gossipLatency() time.Duration {
	const lanLatency = 500 * time.Microsecond
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind == Receive && e.About.Topic == "gossip" {
			return max(lanLatency, e.At-r.Event(e.Cause).At)
		}
	}
	return lanLatency
}

// gossipClass returns the CSS class that colors a gossip packet by the most severe
// update in it.
func gossipClass(sent *Event) string {
	switch {
	case sent.About.Topic != "gossip":
		return ""
	case strings.Contains(sent.Text, "suspect "), strings.Contains(sent.Text, "dead "):
		return " accuses"
	case strings.Contains(sent.Text, "alive "):
		return " alive"
	}
	return ""
}

// clampLabel returns x, moved left if necessary so that the label ends inside the
// diagram.
func (c *canvas) clampLabel(x float64, label string) float64 {
	return max(0, min(x, c.width-textWidth(label)-6))
}
