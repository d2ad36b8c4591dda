package story

import (
	"html"
	"math"
)

// This file finds a place for each label: on no other label, and on as few lines as can be.

const (
	textHigh = 12.0 // of every label, as in picture.css
	cellSize = 2.0  // of the squares into which a sheet is divided
)

// A sheet remembers what is drawn in each square of a picture.
type sheet struct {
	columns int
	cells   []cell
}

type cell uint8

const (
	blank cell = iota
	lined      // a line goes through it; a label may hide that
	taken      // by a label or a mark
)

// spot is a place for a label: the start of its base line, and its direction.
type spot struct {
	point
	angle float64
}

func level(x, y float64) spot { return spot{point: point{x, y}} }

func newSheet(wide, high float64) sheet {
	columns := int(wide / cellSize)
	return sheet{columns, make([]cell, columns*int(high/cellSize))}
}

// cell returns the square at a point, or nil outside of the picture.
func (s *sheet) cell(p point) *cell {
	column, row := int(p.x/cellSize), int(p.y/cellSize)
	if p.x < 0 || p.y < 0 || column >= s.columns || row*s.columns >= len(s.cells) {
		return nil
	}
	return &s.cells[row*s.columns+column]
}

// line notes a line.
func (s *sheet) line(from, to point) {
	long := math.Hypot(to.x-from.x, to.y-from.y)
	for d := 0.0; d < long; d += cellSize {
		if c := s.cell(between(from, to, d/long)); c != nil {
			*c = max(*c, lined)
		}
	}
}

// under yields the squares below a label, and nil for those outside of the picture.
func (s *sheet) under(at spot, wide float64) func(yield func(*cell) bool) {
	sin, cos := math.Sincos(at.angle)
	return func(yield func(*cell) bool) {
		for along := -1.0; along <= wide+1; along += cellSize {
			for up := -2.0; up < textHigh-1; up += cellSize {
				if !yield(s.cell(point{at.x + along*cos + up*sin, at.y + along*sin - up*cos})) {
					return
				}
			}
		}
	}
}

// take keeps labels away from a place.
func (s *sheet) take(at spot, wide float64) {
	for c := range s.under(at, wide) {
		if c != nil {
			*c = taken
		}
	}
}

// hides returns how many squares of lines a label would hide, and whether it has room.
func (s *sheet) hides(at spot, wide float64) (n int, fits bool) {
	for c := range s.under(at, wide) {
		switch {
		case c == nil || *c == taken:
			return 0, false
		case *c == lined:
			n++
		}
	}
	return n, true
}

// choose takes the first of the spots that hide least. There is none if each is taken,
// or hides more than most.
func (s *sheet) choose(spots []spot, wide float64, most int) (best spot, found bool) {
	for _, at := range spots {
		if n, fits := s.hides(at, wide); fits && n <= most {
			best, found, most = at, true, n-1
		}
		if most < 0 {
			break
		}
	}
	if found {
		s.take(best, wide)
	}
	return best, found
}

// write writes a level label at the best of the spots, unless all are taken.
func (c *canvas) write(label string, spots ...spot) bool {
	at, found := c.sheet.choose(spots, textWidth(label), math.MaxInt)
	if found {
		c.put(`<text x="%.1f" y="%.1f">%s</text>`, at.x, at.y, html.EscapeString(label))
	}
	return found
}

// A caption names something long, such as a cut. It may stand anywhere along it.
type caption struct {
	class, label string
	from, to, y  float64
}

// drawCaptions writes each caption near the beginning of what it names. A picture that
// is wider than a screen repeats it.
func (c *canvas) drawCaptions() {
	for _, t := range c.captions {
		c.put(`<g class="%s">`, t.class)
		for from := t.from; from < t.to; from += figureWidth {
			spots := []spot{level(c.inside(from+5, t.label), t.y)}
			for x := from + 15; x+textWidth(t.label) < min(t.to, from+figureWidth/2); x += 10 {
				spots = append(spots, level(x, t.y))
			}
			if from == t.from || len(spots) > 1 {
				c.write(t.label, spots...)
			}
		}
		c.put("</g>\n")
	}
}
