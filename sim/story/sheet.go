package story

import (
	"html"
	"math"
)

// This file positions labels so that they never overlap each other and cover as few
// lines as possible.

const (
	textHeight = 12.0 // must match picture.css
	cellSize   = 2.0  // size of a sheet's grid cells
)

// A sheet is a grid that tracks what is drawn in each cell of a diagram.
type sheet struct {
	columns int
	cells   []cell
}

type cell uint8

const (
	cellBlank cell = iota
	cellLine       // crossed by a line, which a label may cover
	cellTaken      // occupied by a label or marker
)

// A spot is a candidate position for a label: the start of its baseline, and its angle.
type spot struct {
	point
	angle float64
}

func horizontal(x, y float64) spot { return spot{point: point{x, y}} }

func newSheet(width, height float64) sheet {
	columns := int(width / cellSize)
	return sheet{columns, make([]cell, columns*int(height/cellSize))}
}

// cell returns the cell at a point, or nil if the point is outside the diagram.
func (s *sheet) cell(p point) *cell {
	column, row := int(p.x/cellSize), int(p.y/cellSize)
	if p.x < 0 || p.y < 0 || column >= s.columns || row*s.columns >= len(s.cells) {
		return nil
	}
	return &s.cells[row*s.columns+column]
}

// addLine marks the cells that a line crosses.
func (s *sheet) addLine(from, to point) {
	length := math.Hypot(to.x-from.x, to.y-from.y)
	for d := 0.0; d < length; d += cellSize {
		if c := s.cell(interpolate(from, to, d/length)); c != nil {
			*c = max(*c, cellLine)
		}
	}
}

// cellsUnder yields the cells that a label covers. It yields nil for cells outside the
// diagram.
func (s *sheet) cellsUnder(at spot, width float64) func(yield func(*cell) bool) {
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

// reserve marks an area as unavailable to labels.
func (s *sheet) reserve(at spot, width float64) {
	for c := range s.cellsUnder(at, width) {
		if c != nil {
			*c = cellTaken
		}
	}
}

// countCovered returns how many line cells a label would cover, and whether the label
// fits.
func (s *sheet) countCovered(at spot, width float64) (n int, fits bool) {
	for c := range s.cellsUnder(at, width) {
		switch {
		case c == nil || *c == cellTaken:
			return 0, false
		case *c == cellLine:
			n++
		}
	}
	return n, true
}

// choose picks the spot where a label covers the fewest line cells, preferring earlier
// spots, and reserves it. found is false if every spot is taken or would cover more
// than limit cells.
func (s *sheet) choose(spots []spot, width float64, limit int) (best spot, found bool) {
	for _, at := range spots {
		if n, fits := s.countCovered(at, width); fits && n <= limit {
			// Lower the limit, so that a later spot wins only if it covers fewer cells.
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

// drawLabel draws a horizontal label at the best of the spots, and reports whether any
// spot was free.
func (c *canvas) drawLabel(label string, spots ...spot) bool {
	at, found := c.sheet.choose(spots, textWidth(label), math.MaxInt)
	if found {
		c.printf(`<text x="%.1f" y="%.1f">%s</text>`, at.x, at.y, html.EscapeString(label))
	}
	return found
}

// A caption labels a period, such as a partition. The caption may be placed anywhere
// between the positions from and to.
type caption struct {
	class, label string
	from, to, y  float64
}

// drawCaptions draws each caption near the start of what it labels. In a diagram wider
// than a screen, the caption is repeated.
func (c *canvas) drawCaptions() {
	for _, t := range c.captions {
		c.printf(`<g class="%s">`, t.class)
		for from := t.from; from < t.to; from += figureWidth {
			spots := []spot{horizontal(c.clampLabel(from+5, t.label), t.y)}
			for x := from + 15; x+textWidth(t.label) < min(t.to, from+figureWidth/2); x += 10 {
				spots = append(spots, horizontal(x, t.y))
			}
			if from == t.from || len(spots) > 1 {
				c.drawLabel(t.label, spots...)
			}
		}
		c.printf("</g>\n")
	}
}
