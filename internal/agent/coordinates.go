package agent

import (
	"context"
	"time"

	"praetor/internal/agent/services"
	"praetor/internal/lib/slowlock"
	"praetor/swim/coordinate"
)

// How often an agent sends its network coordinate to the servers. The interval grows
// with the cluster, so that the servers receive at most coordinateRate coordinates per
// second. Each agent adds jitter so that they do not all send at the same time. The
// values match Consul's.
const (
	coordinateInterval   = 15 * time.Second // minimum interval
	coordinateRate       = 64               // coordinates per second, across all agents
	coordinateFirstDelay = time.Second      // initial interval; doubles while sending fails
)

// scaledCoordinateInterval returns the send interval for a cluster of n agents.
func scaledCoordinateInterval(n int) time.Duration {
	return max(coordinateInterval, time.Duration(n)*time.Second/coordinateRate)
}

// sendCoordinates periodically sends this agent's network coordinate to the servers
// until ctx is canceled. A lost update is superseded by the next one.
func (a *Agent) sendCoordinates(ctx context.Context) {
	lastSent := coordinate.Origin() // the coordinate before any measurement
	wait := coordinateFirstDelay
	for slowlock.Sleep(ctx, wait+a.opts.Rand.Duration(wait)) {
		coord, _, err := a.lan.Coordinate(ctx)
		if err != nil {
			return
		}
		if coord == lastSent {
			continue
		}
		interval := scaledCoordinateInterval(len(a.lan.Members()))
		if err := a.sendCoordinate(ctx, coord); err != nil {
			a.log.Debug("agent: cannot send this node's coordinate to the servers", "error", err)
			wait = min(2*wait, interval)
			continue
		}
		lastSent, wait = coord, interval
	}
}

func (a *Agent) sendCoordinate(ctx context.Context, coord coordinate.Coordinate) error {
	ctx, cancel := context.WithTimeout(ctx, services.CallTimeout)
	defer cancel()
	a.cluster.Await(ctx)
	return a.cluster.UpdateCoordinate(a.agentToken().NewContext(ctx), a.cfg.Node.Name, coord)
}
