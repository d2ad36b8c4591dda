package server

import (
	"maps"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// These constants limit the rate at which a server writes node coordinates. Updates are
// frequent and not worth a log entry each, so they are written in batches.
const (
	coordinateWriteInterval = 5 * time.Second
	coordinateBatchSize     = 128                     // coordinates per command
	maxPendingCoordinates   = 5 * coordinateBatchSize // further nodes are ignored until the next write
)

// coordinates buffers the coordinates that have not been written yet.
type coordinates struct {
	waiting map[string]coordinate.Coordinate // by node name
	due     time.Duration                    // earliest time of the next write
}

// Locate queues an update of a node's coordinate, which must be Valid. The update
// reaches the catalog within a few seconds or is dropped. Dropping it is harmless,
// because the node's agent soon sends another.
func (s *Server) Locate(now time.Duration, node string, c coordinate.Coordinate) {
	p := &s.coordinates
	if _, known := p.waiting[node]; known || len(p.waiting) < maxPendingCoordinates {
		p.waiting[node] = c
	}
	s.writeCoordinates(now)
}

// writeCoordinates writes the buffered coordinates if a write is due.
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

// deadline returns when writeCoordinates is next due, and whether any coordinates are
// buffered.
func (p *coordinates) deadline() (time.Duration, bool) { return p.due, len(p.waiting) > 0 }
