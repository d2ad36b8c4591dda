package story

import (
	"slices"
	"strings"
	"time"
)

// This file prepares a picture that stands alone on a page. Its reader can neither zoom
// nor point at an event, so it is narrower than the player's and has more words.

const (
	figureWidth = 860.0 // of a column of text
	minScale    = 0.45  // below this the arrows are too close to tell apart
	maxScale    = 2
)

// newFigure is newPicture at the width of a page. A picture that would have to shrink
// below minScale keeps its width.
func newFigure(r *Record, x *Explanation, w Window) *picture {
	if r.Detailed {
		r = r.withJoinLabels()
	}
	p := newPicture(r, x, w)
	const room = figureWidth - gutter - axisStart - rightPad
	if need := p.axis.width() - axisStart; need > 0 && room/need >= minScale {
		p.axis.scale(min(room/need, maxScale))
		p.bars = nil
		p.layoutBars() // the rows of the bars depend on the axis
	}
	return p
}

// withJoinLabels returns the record with labels for the joins of gossip, if it has no servers.
func (r *Record) withJoinLabels() *Record {
	if slices.ContainsFunc(r.Events, func(e Event) bool { return e.State.Term > 0 }) {
		return r
	}
	l := *r
	l.Events = slices.Clone(r.Events)
	for i := range l.Events {
		e := &l.Events[i]
		if member, _, joined := strings.Cut(strings.TrimPrefix(e.Text, "swim: "), " joined at "); joined && e.Kind == Say {
			e.About.Label = "knows " + member
		}
	}
	return &l
}

// gossipLatency is the scale of a run in which no servers talk: the time that its first
// gossip packet took, and at least that of a local network.
func (r *Record) gossipLatency() time.Duration {
	const local = 500 * time.Microsecond
	for i := range r.Events {
		if e := &r.Events[i]; e.Kind == Receive && e.About.Topic == "gossip" {
			return max(local, e.At-r.Event(e.Cause).At)
		}
	}
	return local
}

// gossipClass returns the class that colours a gossip packet by the worst news in it.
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

// clampLabel moves a label that begins at x to the left until it ends within the picture.
func (c *canvas) clampLabel(x float64, label string) float64 {
	return max(0, min(x, c.width-textWidth(label)-6))
}
