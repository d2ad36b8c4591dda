package agent

import (
	"context"
	"time"

	"praetor/internal/agent/services"
	"praetor/swim/coordinate"
)

// How often an agent sends its network coordinate to the servers. The interval
// grows with the cluster, so that the servers get at most coordinateRate
// coordinates per second. Each agent adds a random time, so that they do not
// all send at once. The figures are Consul's.
const (
	coordinateInterval   = 15 * time.Second // the shortest interval
	coordinateRate       = 64               // coordinates per second from all agents together
	coordinateFirstDelay = time.Second      // the interval until the agent has sent its first coordinate
)

// scaledCoordinateInterval returns the interval in a cluster of n agents.
func scaledCoordinateInterval(n int) time.Duration {
	return max(coordinateInterval, time.Duration(n)*time.Second/coordinateRate)
}

// sendCoordinates sends this agent's network coordinate to the servers at
// intervals until ctx ends. If one is lost, the next replaces it.
func (a *Agent) sendCoordinates(ctx context.Context) {
	lastSent := coordinate.Origin() // the coordinate of an agent that has measured nothing yet
	wait := coordinateFirstDelay
	for {
		select {
		case <-time.After(wait + a.opts.Rand.Duration(wait)):
		case <-ctx.Done():
			return
		}
		coord, _, err := a.lan.Coordinate(ctx)
		if err != nil {
			return
		}
		if coord == lastSent {
			continue
		}
		if err := a.sendCoordinate(ctx, coord); err != nil {
			a.log.Debug("agent: cannot tell the servers this node's coordinate", "error", err)
			continue
		}
		lastSent, wait = coord, scaledCoordinateInterval(len(a.lan.Members()))
	}
}

func (a *Agent) sendCoordinate(ctx context.Context, coord coordinate.Coordinate) error {
	ctx, cancel := context.WithTimeout(ctx, services.CallTimeout)
	defer cancel()
	a.cluster.Await(ctx)
	return a.cluster.Locate(a.agentToken().NewContext(ctx), a.cfg.Node.Name, coord)
}
