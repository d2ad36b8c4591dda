package story

import (
	"bytes"
	_ "embed"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
	"time"
)

//go:embed picture.css
var pictureStyle string

// Diagram dimensions, in pixels.
const (
	leftMargin    = 58.0 // left of the axis, for host names
	rightMargin   = 60.0
	stepRowHeight = 16.0
	barRowHeight  = 21.0
	boxPadding    = 7.0 // width of an index box in addition to its text

	figureLanesHeight = 480.0
	playerLanesHeight = 340.0 // leaves room for the logs below
)

// A canvas draws a picture as SVG. Each event is drawn in its own group, tagged with
// the event's ID for the page's script.
type canvas struct {
	bytes.Buffer
	*picture
	laneY       []float64
	barTop      float64
	lockTop     float64
	axisY       float64
	width       float64
	stepRows    int
	stepRowOf   []int // the row of each step, or -1 if there is no room
	datacenters []datacenterBox
	sheet       sheet
	arrows      []arrow   // arrows whose labels are not yet drawn
	captions    []caption // captions not yet drawn
}

type point struct{ x, y float64 }

// SVG draws a window of a run as a space-time diagram, with a line for each host, time
// running left to right, and an arrow for each message. The result is self-contained,
// and the same run and window always give the same bytes. Given an explanation and an
// empty window, it draws the events in the explanation.
func SVG(r *Record, x *Explanation, w Window) []byte {
	c := newCanvas(newFigure(r, x, w), figureLanesHeight)
	return c.draw(true)
}

// newCanvas returns a canvas whose lanes share about the given height.
func newCanvas(p *picture, lanesHeight float64) *canvas {
	c := &canvas{picture: p}
	c.width = leftMargin + p.axis.width() + rightMargin
	c.layoutSteps()
	spacing := min(112, max(56, lanesHeight/float64(max(len(p.lanes), 1))))
	y := 26 + float64(c.stepRows)*stepRowHeight + 34
	c.datacenters = p.datacenterBoxes()
	if len(c.datacenters) > 0 {
		spacing = 36
	}
	for lane := range p.lanes {
		if slices.ContainsFunc(c.datacenters, func(s datacenterBox) bool { return s.first == lane && lane > 0 }) {
			y += 24
		}
		c.laneY = append(c.laneY, y)
		y += spacing
	}
	c.barTop = y - spacing + 50
	if slices.ContainsFunc(p.record.Events, func(e Event) bool { return e.Kind == Broken && p.shown[e.ID] }) {
		c.barTop += barRowHeight // room for the invariant's name
	}
	rows := 0
	for _, b := range p.bars {
		rows = max(rows, b.row+1)
	}
	c.lockTop = c.barTop + float64(rows)*barRowHeight + 4
	c.axisY = c.lockTop + float64(len(p.locks))*barRowHeight + 14
	return c
}

// layoutSteps assigns each scenario step a row in which its label overlaps no other
// label.
func (c *canvas) layoutSteps() {
	var ends [3]float64
	for _, e := range c.steps {
		x := c.clampLabel(c.x(e.At)+4, stepLabel(e))
		row := slices.IndexFunc(ends[:], func(end float64) bool { return end <= x })
		c.stepRowOf = append(c.stepRowOf, row)
		if row >= 0 {
			ends[row] = x + textWidth(stepLabel(e)) + 14
			c.stepRows = max(c.stepRows, row+1)
		}
	}
}

func stepLabel(e *Event) string { return truncate(strings.Join(e.words(), " "), 48) }

func (c *canvas) x(t time.Duration) float64 { return leftMargin + c.axis.x(t) }

// endX returns the position of the end of a period. A period that lasts to the end of
// the diagram extends slightly past the last event.
func (c *canvas) endX(t time.Duration) float64 {
	if t >= c.to {
		return c.width - rightMargin + 20
	}
	return c.x(t)
}

func (c *canvas) printf(format string, args ...any) { fmt.Fprintf(c, format, args...) }

// draw returns the SVG. If standalone is set, it includes the style sheet.
func (c *canvas) draw(standalone bool) []byte {
	height := c.axisY + 40
	c.sheet = newSheet(c.width, height)
	class := "story"
	if c.gossipOnly {
		class += " gossips"
	}
	c.printf(`<svg xmlns="http://www.w3.org/2000/svg" class="%s" viewBox="0 0 %.0f %.0f" width="%.0f" height="%.0f" role="img">`+"\n",
		class, c.width, height, c.width, height)
	if standalone {
		c.printf("<style>\n%s</style>\n", c.record.style())
	}
	c.printf(`<rect class="ground" width="%.0f" height="%.0f"/>`+"\n", c.width, height)
	c.drawDatacenters()
	c.drawBands()
	c.drawAxis()
	c.drawSteps()
	c.drawHostStates()
	c.drawLocks()
	c.drawLifelines()
	c.drawBars()
	c.drawMessages()
	c.drawHostEvents()
	c.drawCaptions()
	c.labelArrows()
	c.printf("</svg>\n")
	return c.Bytes()
}

// openGroup opens the SVG group for an event, including its tooltip.
func (c *canvas) openGroup(e *Event, class string) {
	c.printf(`<g class="ev %s" data-id="%d"><title>%s</title>`, class, e.ID, html.EscapeString(c.title(e)))
}

func (c *canvas) title(e *Event) string {
	host := c.record.HostName(e.Host)
	if host != "" {
		host = " " + host
	}
	return fmt.Sprintf("%.6f s%s: %s", e.At.Seconds(), host, eventText(c.record, e))
}

// drawBands shades the periods during which adjacent hosts are partitioned.
func (c *canvas) drawBands() {
	for _, b := range c.bands {
		x0, x1 := c.x(b.from), c.endX(b.to)
		y0, y1 := c.laneY[b.lane]+20, c.laneY[b.lane+1]-20
		class, label := "cut", "partition"
		if b.oneWay {
			class, label = "cut one", "one-way partition"
		}
		c.printf(`<g class="%s"><rect x="%.1f" y="%.1f" width="%.1f" height="%.1f"/></g>`+"\n",
			class, x0, y0, x1-x0, y1-y0)
		c.captions = append(c.captions, caption{"caption", label, x0, x1, (y0+y1)/2 + 4})
	}
}

// drawAxis draws the time axis, with its breaks.
func (c *canvas) drawAxis() {
	for _, b := range c.axis.breaks {
		x, top := leftMargin+b.x, c.laneY[0]-30
		c.printf(`<g class="break"><rect x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`,
			x-12, top, 24.0, c.axisY-top-8)
		c.printf(`<path d="M%.1f %.1fl4 -5l4 10l4 -10l4 5"/>`, x-8, c.axisY)
		label := formatDuration(b.to - b.from)
		x -= textWidth(label) / 2
		c.drawLabel(label, horizontal(x, c.axisY+32), horizontal(x, c.axisY-9))
		c.printf("</g>\n")
	}
	x := leftMargin + axisMargin
	for _, b := range c.axis.breaks {
		c.printf(`<path class="axis" d="M%.1f %.1fH%.1f"/>`, x, c.axisY, leftMargin+b.x-8)
		x = leftMargin + b.x + 8
	}
	c.printf(`<path class="axis" d="M%.1f %.1fH%.1f"/>`+"\n", x, c.axisY, c.width-rightMargin)
	c.drawTicks()
}

// drawTicks labels the time at the start of each range, and after that at intervals
// wide enough that labels do not overlap.
func (c *canvas) drawTicks() {
	last := math.Inf(-1)
	for i, t := range c.axis.times {
		x := leftMargin + c.axis.xs[i]
		startsRange := i == 0 || slices.ContainsFunc(c.axis.breaks, func(b axisGap) bool { return b.to == t })
		if x-last < textWidth(formatTime(t))+10 || !startsRange && x-last < 110 {
			continue
		}
		last = x
		c.printf(`<path class="tick" d="M%.1f %.1fv4"/><text class="tick" x="%.1f" y="%.1f">%s</text>`+"\n",
			x, c.axisY, c.clampLabel(x-4, formatTime(t)), c.axisY+17, formatTime(t))
	}
}

// formatTime formats a time in seconds, with four decimal places.
func formatTime(t time.Duration) string {
	return fmt.Sprintf("%.4f s", t.Seconds())
}

// formatDuration formats a duration with about two significant digits.
func formatDuration(d time.Duration) string {
	switch {
	case d >= 10*time.Second:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d >= time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d >= 10*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f ms", float64(d.Microseconds())/1000)
}

// drawSteps draws the scenario steps above the lanes.
func (c *canvas) drawSteps() {
	end := c.barTop - 34
	for i, e := range c.steps {
		x := c.x(e.At)
		c.openGroup(e, "step")
		c.printf(`<path d="M%.1f %.1fV%.1f"/>`, x, 18+float64(max(c.stepRowOf[i], 0))*stepRowHeight, end)
		if row := c.stepRowOf[i]; row >= 0 {
			c.printf(`<text x="%.1f" y="%.1f">%s</text>`,
				c.clampLabel(x+4, stepLabel(e)), 22+float64(row)*stepRowHeight, html.EscapeString(stepLabel(e)))
		}
		c.printf("</g>\n")
	}
}

// drawLifelines draws each host's line. Its color shows the term and its width shows
// the role.
func (c *canvas) drawLifelines() {
	for lane, h := range c.lanes {
		y := c.laneY[lane]
		c.printf(`<path class="down" d="M%.1f %.1fH%.1f"/>`, leftMargin, y, c.endX(c.to))
		c.sheet.addLine(point{leftMargin, y}, point{c.width, y})
		c.sheet.reserve(horizontal(0, y+5), leftMargin-14)
		c.printf(`<text class="name" x="%.1f" y="%.1f">%s</text>`+"\n",
			leftMargin-14, y+5, html.EscapeString(c.laneName(h)))
	}
	for _, s := range c.segments {
		c.printf(`<path class="life %s %s" d="M%.1f %.1fH%.1f"><title>%s in term %d</title></path>`+"\n",
			s.state.Role, termClass(s.state.Term), c.x(s.from), c.laneY[s.lane],
			c.endX(s.to), s.state.Role, s.state.Term)
	}
}

// termClass returns the CSS class for a term's color. The colors repeat every seven
// terms.
func termClass(term uint64) string {
	if term == 0 {
		return "t0"
	}
	return fmt.Sprintf("t%d", 1+(term-1)%7)
}
