package server

import (
	"maps"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// The rate at which a server writes the coordinates of nodes. There are many,
// and none is worth a log entry of its own, so they are written in batches.
const (
	coordinateWriteInterval = 5 * time.Second
	coordinateBatchSize     = 128                     // coordinates in one command
	maxPendingCoordinates   = 5 * coordinateBatchSize // that may wait; further nodes are ignored until the next batch is written
)

// coordinates are the coordinates that wait to be written.
type coordinates struct {
	waiting map[string]coordinate.Coordinate // by the name of the node
	due     time.Duration                    // when the next batch may be written
}

// Locate takes in the coordinate of a node, which must be Valid. The catalog
// has it some seconds later, or never: the node's agent soon reports the next
// one.
func (s *Server) Locate(now time.Duration, node string, c coordinate.Coordinate) {
	p := &s.coordinates
	if _, known := p.waiting[node]; known || len(p.waiting) < maxPendingCoordinates {
		p.waiting[node] = c
	}
	s.writeCoordinates(now)
}

// writeCoordinates writes the coordinates that have gathered, if it is time.
func (s *Server) writeCoordinates(now time.Duration) {
	p := &s.coordinates
	if len(p.waiting) == 0 || p.due > now {
		return
	}
	p.due = now + coordinateWriteInterval
	var all []catalog.Coordinate
	for _, node := range slices.Sorted(maps.Keys(p.waiting)) {
		all = append(all, catalog.Coordinate{Node: node, Coord: p.waiting[node]})
	}
	clear(p.waiting)
	for batch := range slices.Chunk(all, coordinateBatchSize) {
		if s.writes.pending >= s.cfg.MaxRequests {
			return
		}
		s.addWrite(now, &write{
			internal: new(Response), deadline: now + s.cfg.HoldTimeout,
			cmd: state.CatalogCommand(catalog.Command{Op: catalog.OpLocate, Coordinates: batch}),
		})
	}
}

// deadline returns when writeCoordinates has something to do.
func (p *coordinates) deadline() (time.Duration, bool) { return p.due, len(p.waiting) > 0 }
