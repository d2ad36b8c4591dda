package story

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// drawMessages draws an arrow for each message. A lost message ends in a cross, and a
// stalled one ends in a bar.
func (c *canvas) drawMessages() {
	for id, arrivals := range c.arrivals {
		if len(arrivals) == 0 {
			continue
		}
		sent := c.record.Event(id)
		if c.laneOf[sent.Host] < 0 || c.laneOf[sent.Peer] < 0 {
			continue
		}
		copies := 0
		for _, a := range arrivals {
			e := c.record.Event(a)
			if e.Kind == Receive {
				copies++
			}
			c.drawMessage(sent, e, copies > 1)
		}
	}
}

func (c *canvas) drawMessage(sent, arrival *Event, duplicate bool) {
	from, to := c.arrowEnds(sent, arrival)
	class := "msg " + sent.About.Topic + " " + termClass(sent.About.Term) + gossipClass(sent)
	if duplicate {
		class += " again"
	}
	if sent.About.Topic != "raft" && sent.About.Topic != "heartbeat" {
		class = strings.Replace(class, termClass(sent.About.Term), "tx", 1)
	}
	a := arrow{
		from: from, to: to, sent: sent, group: fmt.Sprintf(`<g class="ev %s" data-id="%d" data-from="%d">`,
			class, arrival.ID, sent.ID),
	}
	c.printf(`%s<title>%s</title>`, a.group, html.EscapeString(c.messageTitle(sent, arrival, duplicate)))
	crossesBreak := arrival.Kind == Receive && c.axis.hasBreak(sent.At, arrival.At) && !c.delayedByPause(arrival)
	switch arrival.Kind {
	case Receive:
		if crossesBreak { // draw only the two ends
			c.printf(`<path class="wire" d="M%.1f %.1fL%.1f %.1f"/>`,
				from.x, from.y, from.x+stubLength, from.y+stubLength*sign(to.y-from.y))
			a.from = point{to.x - stubLength, to.y - stubLength*sign(to.y-from.y)}
		}
		c.drawArrowhead(a.from, to)
	case Drop:
		a.to = interpolate(from, to, 0.7)
		c.printf(`<path class="lost" d="M%.1f %.1fl8 8m0 -8l-8 8"/>`, a.to.x-4, a.to.y-4)
	case Stall:
		a.to = interpolate(from, to, 0.5)
		c.printf(`<path class="lost" d="M%.1f %.1fh12"/>`, a.to.x-6, a.to.y)
	}
	c.printf(`<path class="wire" d="M%.1f %.1fL%.1f %.1f"/></g>`+"\n", a.from.x, a.from.y, a.to.x, a.to.y)
	if !c.hidden(sent) {
		c.sheet.addLine(a.from, a.to)
		c.sheet.reserve(horizontal(a.to.x-4, a.to.y+4), 8)
	}
	if !duplicate && !crossesBreak {
		c.arrows = append(c.arrows, a)
	}
}

// An arrow is a message that has been drawn.
type arrow struct {
	from, to point
	sent     *Event
	group    string // the tag that opens its group
}

// hidden reports whether a message is displayed only when the reader turns on gossip.
func (p *picture) hidden(e *Event) bool { return e.isGossip() && !p.gossipOnly }

// stubLength is the horizontal and vertical length of each end of an arrow that crosses
// a break.
const stubLength = 18.0

func sign(f float64) float64 { return math.Copysign(1, f) }

// arrowEnds returns the start of an arrow and the point where it would end if the
// message were delivered.
func (c *canvas) arrowEnds(sent, arrival *Event) (from, to point) {
	direction := 1.0
	if c.laneOf[sent.Peer] < c.laneOf[sent.Host] {
		direction = -1
	}
	from = point{c.x(sent.At), c.laneY[c.laneOf[sent.Host]] + 4*direction}
	to = point{c.x(arrival.At), c.laneY[c.laneOf[sent.Peer]] - 5*direction}
	lost := arrival.Kind != Receive
	lacksEnd := lost && (to.x-from.x < latencyWidth/2 || c.axis.hasBreak(sent.At, arrival.At) || !c.shown[arrival.ID])
	if lacksEnd || c.delayedByPause(arrival) {
		to.x = from.x + latencyWidth/2
	}
	return from, to
}

func interpolate(a, b point, fraction float64) point {
	return point{a.x + (b.x-a.x)*fraction, a.y + (b.y-a.y)*fraction}
}

func (c *canvas) messageTitle(sent, arrival *Event, duplicate bool) string {
	t := fmt.Sprintf("%s to %s: %s\nsent %.6f s",
		c.record.HostName(sent.Host), c.record.HostName(sent.Peer), messageSummary(c.record, sent), sent.At.Seconds())
	switch {
	case arrival.Kind == Drop:
		return t + fmt.Sprintf(", lost %.6f s: %s", arrival.At.Seconds(), arrival.Text)
	case arrival.Kind == Stall:
		return t + fmt.Sprintf(", stalled at %.6f s: %s", arrival.At.Seconds(), arrival.Text)
	case duplicate:
		return t + fmt.Sprintf(", arrives again %.6f s", arrival.At.Seconds())
	}
	return t + fmt.Sprintf(", arrives %.6f s", arrival.At.Seconds())
}

// drawArrowhead draws the head of an arrow.
func (c *canvas) drawArrowhead(from, to point) {
	a := math.Atan2(to.y-from.y, to.x-from.x)
	const length, spread = 7.0, 0.42
	l := point{to.x - length*math.Cos(a-spread), to.y - length*math.Sin(a-spread)}
	r := point{to.x - length*math.Cos(a+spread), to.y - length*math.Sin(a+spread)}
	c.printf(`<path class="head" d="M%.1f %.1fL%.1f %.1fL%.1f %.1fz"/>`, to.x, to.y, l.x, l.y, r.x, r.y)
}

// labelArrows draws the message labels on top of all arrows. If there is not enough
// room for all of them, the most informative ones take priority.
func (c *canvas) labelArrows() {
	rank := func(a arrow) int {
		switch word, _, _ := strings.Cut(messageLabel(a.sent), " "); {
		case c.hidden(a.sent):
			return 2
		case word == "match", word == "commit":
			return 1
		}
		return 0
	}
	slices.SortStableFunc(c.arrows, func(a, b arrow) int { return rank(a) - rank(b) })
	for _, a := range c.arrows {
		label := messageLabel(a.sent)
		if label == "" {
			continue
		}
		width := textWidth(label)
		if at, found := c.sheet.choose(a.spots(width), width, maxCoveredCells); found {
			c.printf(`%s<text transform="translate(%.1f %.1f)rotate(%.1f)">%s</text></g>`+"\n",
				a.group, at.x, at.y, at.angle*180/math.Pi, html.EscapeString(label))
		}
	}
}

// maxCoveredCells is the number of line cells that a message label may cover, which is
// about three crossing lines. With more, it would be unclear which line the label
// belongs to.
const maxCoveredCells = 26

// spots returns candidate positions for a label along an arrow, from the middle
// outward, first above the arrow and then below it.
func (a arrow) spots(width float64) (list []spot) {
	length := math.Hypot(a.to.x-a.from.x, a.to.y-a.from.y)
	if length < 0.8*width {
		return nil
	}
	angle := math.Atan2(a.to.y-a.from.y, a.to.x-a.from.x)
	sin, cos := math.Sincos(angle)
	for _, up := range []float64{5, -textHeight - 1} {
		for _, fraction := range []float64{0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8, 0.1, 0.9, 0, 1} {
			along := (length - width) * fraction
			list = append(list, spot{point{a.from.x + along*cos + up*sin, a.from.y + along*sin - up*cos}, angle})
		}
	}
	return list
}

// drawHostEvents draws the events on the hosts. Boxes are placed before other labels
// because they have the fewest possible positions.
func (c *canvas) drawHostEvents() {
	var boxes, markers []*Event
	for id, shown := range c.shown {
		if !shown {
			continue
		}
		switch e := c.record.Event(id); {
		case e.Kind == Broken:
			c.drawViolation(e)
		case e.Host == World || c.laneOf[e.Host] < 0:
		case e.Kind == Append, e.Kind == Commit:
			boxes = append(boxes, e)
		default:
			markers = append(markers, e)
		}
	}
	for _, e := range boxes {
		c.drawBox(e, c.laneOf[e.Host])
	}
	for _, e := range markers {
		c.drawMarker(e, c.laneOf[e.Host])
	}
}

func (c *canvas) drawMarker(e *Event, lane int) {
	x, y := c.x(e.At), c.laneY[lane]
	class := e.Kind.String() + " " + termClass(e.State.Term)
	switch e.Kind {
	case Sync:
		c.openGroup(e, class)
		c.printf(`<path d="M%.1f %.1fl3 5h-6z"/></g>`+"\n", x, y+5)
		return
	case Logged:
		c.openGroup(e, traceLineClass(e))
	case Crash, Stop, Start, Campaign, Vote, Lead, StepDown, Truncate, Snapshot, Wipe:
		c.openGroup(e, class)
	default:
		return
	}
	switch e.Kind {
	case Crash, Wipe:
		c.printf(`<path class="x" d="M%.1f %.1fl12 12m0 -12l-12 12"/>`, x-6, y-6)
	case Stop:
		c.printf(`<path class="x" d="M%.1f %.1fv14"/>`, x, y-7)
	case Start, Campaign:
		c.printf(`<circle class="ring" cx="%.1f" cy="%.1f" r="4.5"/>`, x, y)
	default:
		c.printf(`<circle class="dot" cx="%.1f" cy="%.1f" r="4"/>`, x, y)
	}
	if label := eventLabel(c.record, e); label != "" {
		left, right := x-textWidth(label)-2, c.clampLabel(x+2, label)
		near := []spot{horizontal(right, y-11), horizontal(left, y-11), horizontal(right, y+20), horizontal(left, y+20)}
		if e.Kind == Lead { // may move along the thick line, clear of the first messages
			near = append(near, horizontal(x+34, y+24))
		}
		if !c.drawLabel(label, near...) {
			c.drawLabel(label, horizontal(right, y-27), horizontal(left, y-27))
		}
	}
	c.printf("</g>\n")
}

// drawBox draws a range of log indexes in a box below the lifeline: hollow if they were
// appended, filled if they were committed.
func (c *canvas) drawBox(e *Event, lane int) {
	label := formatIndexRange(e.About.First, e.About.Last)
	width := textWidth(label) + boxPadding
	x, y := c.x(e.At)-2, c.laneY[lane]+24
	for _, spots := range [][]spot{
		{horizontal(x, y)}, {horizontal(x, y+17)}, {horizontal(x+10, y), horizontal(x+10, y+17)},
	} {
		if at, found := c.sheet.choose(spots, width, math.MaxInt); found {
			c.openGroup(e, "box "+e.Kind.String()+" "+termClass(e.State.Term))
			c.printf(`<rect x="%.1f" y="%.1f" width="%.1f" height="15" rx="2"/><text x="%.1f" y="%.1f">%s</text></g>`+"\n",
				at.x, at.y-12, width, at.x+width/2, at.y, label)
			return
		}
	}
}

// drawViolation draws a vertical line where an invariant is violated.
func (c *canvas) drawViolation(e *Event) {
	x, label := c.x(e.At)+4, "violated: "+e.Text
	top, bottom := point{x, c.laneY[0] - 44}, point{x, c.barTop - 24}
	c.sheet.addLine(top, bottom)
	c.openGroup(e, "broken")
	c.printf(`<path d="M%.1f %.1fV%.1f"/><text x="%.1f" y="%.1f">%s</text></g>`+"\n",
		x, top.y, bottom.y, max(x, 1.1*textWidth(label)), c.barTop-9, html.EscapeString(label))
}

// drawBars draws the client requests, each with a connector to the server that received
// it. The lowest row is drawn first so that its connectors pass behind the other bars.
func (c *canvas) drawBars() {
	for _, b := range slices.SortedStableFunc(slices.Values(c.bars), func(a, b bar) int { return b.row - a.row }) {
		from := c.x(b.request.At)
		to, class := c.width-rightMargin, "bar open"
		id := b.request.ID
		if b.response != nil {
			to, class, id = c.x(b.response.At), "bar ok", b.response.ID
			if b.response.About.Failed {
				class = "bar failed"
			}
		}
		y := c.barTop + float64(b.row)*barRowHeight
		c.printf(`<g class="ev %s" data-id="%d" data-from="%d"><title>%s</title>`,
			class, id, b.request.ID, html.EscapeString(c.barTitle(b)))
		c.printf(`<path class="thread" d="M%.1f %.1fV%.1f"/>`, from, c.laneY[c.laneOf[b.request.Host]]+8, y)
		if b.response != nil {
			c.printf(`<path class="thread" d="M%.1f %.1fV%.1f"/>`, to, c.laneY[c.laneOf[b.request.Host]]+8, y)
		}
		c.printf(`<rect x="%.1f" y="%.1f" width="%.1f" height="17" rx="3"/>`, from, y, max(to-from, 4))
		c.printf(`<text x="%.1f" y="%.1f">%s</text></g>`+"\n", leftMargin+c.barLabelX(b),
			y+13, html.EscapeString(barLabel(b)))
	}
}

func (c *canvas) barTitle(b bar) string {
	t := c.title(b.request)
	if b.response != nil {
		t += "\n" + c.title(b.response)
	}
	return t
}
