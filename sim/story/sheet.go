package story

import (
	"html"
	"math"
)

// This file finds a place for each label: on no other label, and on as few lines as can be.

const (
	textHeight = 12.0 // of every label, as in picture.css
	cellSize   = 2.0  // of the squares into which a sheet is divided
)

// A sheet remembers what is drawn in each square of a picture.
type sheet struct {
	columns int
	cells   []cell
}

type cell uint8

const (
	cellBlank cell = iota
	cellLine       // a line goes through it; a label may hide that
	cellTaken      // by a label or a mark
)

// spot is a place for a label: the start of its base line, and its direction.
type spot struct {
	point
	angle float64
}

func horizontal(x, y float64) spot { return spot{point: point{x, y}} }

func newSheet(width, height float64) sheet {
	columns := int(width / cellSize)
	return sheet{columns, make([]cell, columns*int(height/cellSize))}
}

// cell returns the square at a point, or nil outside of the picture.
func (s *sheet) cell(p point) *cell {
	column, row := int(p.x/cellSize), int(p.y/cellSize)
	if p.x < 0 || p.y < 0 || column >= s.columns || row*s.columns >= len(s.cells) {
		return nil
	}
	return &s.cells[row*s.columns+column]
}

// addLine notes a line.
func (s *sheet) addLine(from, to point) {
	length := math.Hypot(to.x-from.x, to.y-from.y)
	for d := 0.0; d < length; d += cellSize {
		if c := s.cell(interpolate(from, to, d/length)); c != nil {
			*c = max(*c, cellLine)
		}
	}
}

// under yields the squares below a label, and nil for those outside of the picture.
func (s *sheet) under(at spot, width float64) func(yield func(*cell) bool) {
	sin, cos := math.Sincos(at.angle)
	return func(yield func(*cell) bool) {
		for along := -1.0; along <= width+1; along += cellSize {
			for up := -2.0; up < textHeight-1; up += cellSize {
				if !yield(s.cell(point{at.x + along*cos + up*sin, at.y + along*sin - up*cos})) {
					return
				}
			}
		}
	}
}

// reserve keeps labels away from a place.
func (s *sheet) reserve(at spot, width float64) {
	for c := range s.under(at, width) {
		if c != nil {
			*c = cellTaken
		}
	}
}

// covered returns how many squares of lines a label would hide, and whether it has room.
func (s *sheet) covered(at spot, width float64) (n int, fits bool) {
	for c := range s.under(at, width) {
		switch {
		case c == nil || *c == cellTaken:
			return 0, false
		case *c == cellLine:
			n++
		}
	}
	return n, true
}

// choose takes the first of the spots that hide least. There is none if each is taken,
// or hides more than most.
func (s *sheet) choose(spots []spot, width float64, limit int) (best spot, found bool) {
	for _, at := range spots {
		if n, fits := s.covered(at, width); fits && n <= limit {
			best, found, limit = at, true, n-1
		}
		if limit < 0 {
			break
		}
	}
	if found {
		s.reserve(best, width)
	}
	return best, found
}

// write writes a level label at the best of the spots, unless all are taken.
func (c *canvas) write(label string, spots ...spot) bool {
	at, found := c.sheet.choose(spots, textWidth(label), math.MaxInt)
	if found {
		c.printf(`<text x="%.1f" y="%.1f">%s</text>`, at.x, at.y, html.EscapeString(label))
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
		c.printf(`<g class="%s">`, t.class)
		for from := t.from; from < t.to; from += figureWidth {
			spots := []spot{horizontal(c.clampLabel(from+5, t.label), t.y)}
			for x := from + 15; x+textWidth(t.label) < min(t.to, from+figureWidth/2); x += 10 {
				spots = append(spots, horizontal(x, t.y))
			}
			if from == t.from || len(spots) > 1 {
				c.write(t.label, spots...)
			}
		}
		c.printf("</g>\n")
	}
}
