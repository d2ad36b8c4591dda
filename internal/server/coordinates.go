package server

import (
	"cmp"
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

// A coordinateBuffer holds the coordinates that have not been written yet.
type coordinateBuffer struct {
	pending   map[string]coordinate.Coordinate // by node name
	nextWrite time.Duration                    // earliest time of the next write
}

// UpdateCoordinate queues an update of a node's coordinate, which must be Valid. The
// update reaches the catalog within a few seconds or is dropped. Dropping it is
// harmless, because the node's agent soon sends another.
func (s *Server) UpdateCoordinate(now time.Duration, node string, c coordinate.Coordinate) {
	buf := &s.coordinates
	if _, known := buf.pending[node]; known || len(buf.pending) < maxPendingCoordinates {
		buf.pending[node] = c
	}
	s.writeCoordinates(now)
}

// writeCoordinates writes the buffered coordinates if a write is due.
func (s *Server) writeCoordinates(now time.Duration) {
	buf := &s.coordinates
	if len(buf.pending) == 0 || buf.nextWrite > now {
		return
	}
	buf.nextWrite = now + coordinateWriteInterval
	var all []catalog.Coordinate
	for _, node := range slices.Sorted(maps.Keys(buf.pending)) {
		all = append(all, catalog.Coordinate{Node: node, Coord: buf.pending[node]})
	}
	clear(buf.pending)
	for batch := range slices.Chunk(all, cmp.Or(s.cfg.Sizes.CoordinateBatch, coordinateBatchSize)) {
		if s.writes.numPending >= s.cfg.MaxRequests {
			return
		}
		s.addWrite(now, &write{
			localResponse: new(Response), deadline: now + s.cfg.HoldTimeout,
			cmd: state.CatalogCommand(catalog.Command{Op: catalog.OpUpdateCoordinates, Coordinates: batch}),
		})
	}
}
