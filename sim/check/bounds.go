package check

import (
	"time"

	"praetor/internal/localcatalog"
)

// Time limits for liveness guarantees. They count from the end of the faults, and each
// allows for the one before it. They are generous: the goal is to catch runs that never
// converge, not runs that are slow. The constants maxJoinBackoff, sendTimeout and
// callTimeout are declared in package world.
const (
	// BoundRediscovery is the time limit for peer discovery. A starting server contacts its
	// previously known peers, for up to 10 s each. After maxJoinBackoff, it finds a
	// peer that has moved by looking up its name. This time is not granted if every
	// server already knows a working address for every other server.
	BoundRediscovery = 60 * time.Second

	// BoundLeader limits leader election. Connections broken by a partition are
	// detected after sendTimeout and reestablished within 2 s. After that, an election
	// timeout is at most a few seconds, and the vote may be split several times.
	BoundLeader = 30 * time.Second

	// BoundProgress limits the time to commit a write. A write may wait for the full
	// HoldTimeout before it fails, on each server that the client tries in turn.
	BoundProgress = 60 * time.Second

	// BoundGossip limits gossip convergence. Every 30 s, some member tries to reconnect
	// to a member that is considered dead. A starting server contacts its previously
	// known peers one at a time, for 10 s each, and waits up to maxJoinBackoff between
	// rounds. If several members are considered dead, each attempt picks one at random,
	// which multiplies the time by their number.
	BoundGossip = 240 * time.Second

	// BoundCatalog limits catalog reconciliation. The leader writes gossip updates to
	// the catalog immediately and reconciles all members every minute.
	BoundCatalog = 90 * time.Second

	// BoundStable is how long after the last fault the cluster counts as settled; see
	// World.Calm. It allows for anti-entropy. An agent detects a failed call to the
	// servers after callTimeout and retries within 15 s. If a delayed call overwrote a
	// newer one, the agent's next full sync, within 90 s, repairs the catalog.
	BoundStable = 150 * time.Second

	// boundRejoin limits reconnecting to a member that is considered dead, which is
	// attempted every 30 s.
	boundRejoin = 60 * time.Second

	// boundRetry limits the wait before an agent retries a call, which is at most 15 s.
	boundRetry = 20 * time.Second

	// boundPropagation limits how long a change to an agent's services or checks takes
	// to reach every server. The agent sends the change as soon as its calls in flight
	// have finished, and every server applies it one heartbeat later.
	boundPropagation = 3 * time.Second

	// boundReconcile limits how long a stable leader takes to write a gossip update to
	// the catalog: one commit, queued behind the previous one.
	boundReconcile = 5 * time.Second
)

// boundStatus returns how long a health check may take to reach the correct status: its
// TTL, or as many runs as its thresholds require.
func boundStatus(c *localcatalog.Check) time.Duration {
	runs := max(1, c.Policy.SuccessBeforePassing, c.Policy.FailuresBeforeCritical)
	return FirstRun + c.Probe.TTL + time.Duration(runs)*c.Probe.Interval
}
