package catalog

import (
	"fmt"
	"slices"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
	"praetor/swim/coordinate"
)

// Coordinate is a node's network coordinate, as its agent last reported it. A
// Coordinate stored in a State is never modified.
type Coordinate struct {
	Node  string // name as registered
	Coord coordinate.Coordinate
}

// MaxCoordinates limits the number of coordinates in one Command.
const MaxCoordinates = 1024

// Coordinates returns the coordinates of all nodes that have one, sorted by
// node name.
func (s *State) Coordinates(w *radix.Waiter) ([]*Coordinate, uint64) {
	index := s.marks.index(topicCoordinates, "", w)
	return values(s.coordinates, ""), index
}

// Coordinate returns the coordinate of a node, or nil if it has none. The node name is
// case-insensitive.
func (s *State) Coordinate(node string, w *radix.Waiter) (*Coordinate, uint64) {
	index := s.marks.index(topicCoordinate, foldName(node), w)
	c, _ := s.coordinates.Get(foldName(node), nil)
	return c, index
}

// updateCoordinates stores a batch of coordinates. It skips nodes that have been
// removed since the batch was collected, and returns an error if it skips all of them.
// If a node appears more than once, its last coordinate wins.
func (t *Txn) updateCoordinates(list []Coordinate) error {
	for _, c := range list {
		if !c.Coord.Valid() {
			return fmt.Errorf("%w: the coordinate of %q is not finite or is out of range",
				ErrInvalid, abbreviate(c.Node))
		}
	}
	seen := map[string]bool{} // never iterated, so map order cannot affect the state
	for _, c := range slices.Backward(list) {
		node := foldName(c.Node)
		n, ok := t.nodes.Get(node)
		if !ok || seen[node] {
			continue
		}
		seen[node] = true
		if old, ok := t.coordinates.Get(node); !ok || *old != (Coordinate{n.Node, c.Coord}) {
			t.putCoordinate(node, &Coordinate{n.Node, c.Coord})
		}
	}
	if len(seen) == 0 {
		return fmt.Errorf("update coordinates of %d nodes: %w: none of them is registered", len(list), ErrUnknown)
	}
	return nil
}

func (t *Txn) putCoordinate(node string, c *Coordinate) {
	t.coordinates.Insert(node, c)
	t.markCoordinate(node)
}

func (t *Txn) removeCoordinate(node string) {
	if _, ok := t.coordinates.Delete(node); ok {
		t.markCoordinate(node)
	}
}

func (t *Txn) markCoordinate(node string) {
	t.marks.mark(topicCoordinates, "")
	t.marks.mark(topicCoordinate, node)
}

func appendCoordinate(dst []byte, c *Coordinate) []byte {
	return coordinate.Append(wire.AppendString(dst, c.Node), c.Coord)
}

func decodeCoordinate(r *wire.Reader) Coordinate {
	return Coordinate{Node: r.String(MaxName), Coord: coordinate.Decode(r)}
}
