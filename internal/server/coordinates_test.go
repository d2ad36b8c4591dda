package server

import (
	"fmt"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

func coordinateAt(x float64) coordinate.Coordinate {
	c := coordinate.Origin()
	c.Vec[0] = x
	return c
}

// coordinateStats returns how many nodes have a coordinate in n's catalog, and the
// first component of the named node's coordinate.
func (n *node) coordinateStats(name string) (count int, x float64) {
	list, _ := n.View().Catalog.Coordinates(nil)
	if c, _ := n.View().Catalog.Coordinate(name, nil); c != nil {
		x = c.Coord.Vec[0]
	}
	return len(list), x
}

// The first coordinate is written immediately, and later ones in batches of 128 per
// entry. Coordinates sent to a follower reach all servers.
func TestCoordinatesAreWrittenInBatches(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	follower := g.follower()
	const nodes = 300
	for i := range nodes {
		g.nextID++
		follower.Submit(g.now, g.nextID,
			state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: fmt.Sprint("web-", i), Address: "10.1.0.1"}}))
		g.wait(g.nextID)
	}
	before := follower.View().Index
	for round := range 2 {
		for i := range nodes {
			follower.UpdateCoordinate(g.now, fmt.Sprint("web-", i), coordinateAt(float64(round+1)))
			g.drain()
		}
	}
	if count, _ := follower.coordinateStats(""); count != 1 {
		t.Errorf("%d coordinates were written immediately, want 1", count)
	}
	g.advance(coordinateWriteInterval)
	for _, n := range g.nodes {
		if count, x := n.coordinateStats("WEB-7"); count != nodes || x != 2 {
			t.Errorf("%s: got %d coordinates with web-7 at %v, want %d with web-7 at 2", n.cfg.Name, count, x, nodes)
		}
	}
	if entries := follower.View().Index - before; entries < 4 || entries > 8 { // 1 + 3 batches, plus unrelated entries
		t.Errorf("got %d log entries for %d coordinates, want 4 to 8", entries, 2*nodes)
	}
}

// A server buffers a limited number of coordinates, even if it cannot write or receives
// more than it may write.
func TestPendingCoordinatesAreLimited(t *testing.T) {
	g := newGroup(t, 1, nil) // no cluster, no leader
	n := g.nodes[0]
	n.UpdateCoordinate(g.now, "first", coordinateAt(1))
	for i := range 3 * maxPendingCoordinates {
		n.UpdateCoordinate(g.now, fmt.Sprint(i), coordinateAt(1))
	}
	if len(n.coordinates.pending) != maxPendingCoordinates {
		t.Errorf("%d coordinates are pending, want the buffer to be exactly full", len(n.coordinates.pending))
	}
	for range 10 {
		g.advance(coordinateWriteInterval + time.Second)
	}
	if n.writes.numPending != 0 || len(g.responses) != 0 {
		t.Errorf("after a minute: %d pending writes and %d responses, want none", n.writes.numPending, len(g.responses))
	}
}
