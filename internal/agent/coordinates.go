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
	coordinateInterval = 15 * time.Second // the shortest interval
	coordinateRate     = 64               // coordinates per second from all agents together
	coordinateFirst    = time.Second      // the interval until the agent has sent its first coordinate
)

// coordinateEvery returns the interval in a cluster of n agents.
func coordinateEvery(n int) time.Duration {
	return max(coordinateInterval, time.Duration(n)*time.Second/coordinateRate)
}

// sendCoordinates sends this agent's network coordinate to the servers at
// intervals until ctx ends. If one is lost, the next replaces it.
func (a *Agent) sendCoordinates(ctx context.Context) {
	told := coordinate.Origin() // the coordinate of an agent that has measured nothing yet
	wait := coordinateFirst
	for {
		select {
		case <-time.After(wait + a.opts.Rand.Duration(wait)):
		case <-ctx.Done():
			return
		}
		place, _, err := a.lan.Coordinate(ctx)
		if err != nil {
			return
		}
		if place == told {
			continue
		}
		if err := a.sendCoordinate(ctx, place); err != nil {
			a.log.Debug("agent: cannot tell the servers this node's coordinate", "error", err)
			continue
		}
		told, wait = place, coordinateEvery(len(a.lan.Members()))
	}
}

func (a *Agent) sendCoordinate(ctx context.Context, place coordinate.Coordinate) error {
	ctx, cancel := context.WithTimeout(ctx, services.CallTimeout)
	defer cancel()
	a.cluster.Await(ctx)
	return a.cluster.Locate(a.agentToken().In(ctx), a.cfg.Node.Name, place)
}
