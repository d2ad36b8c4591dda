package check

import (
	"time"

	"praetor/internal/local"
)

// The bounds within which what is promised must come true once what stands in its way
// is gone. They begin when the faults end, and each allows for the one before it. They
// are wide: a run that needs them all is no failure, one that would never get there is.
const (
	// BoundFound: servers that start ask those that they knew for the members, for
	// up to 10 s each, and a host that has moved is found by its name maxJoinBackoff
	// after that. Where every server knows an address of every other that works,
	// this time is not given.
	BoundFound = 60 * time.Second

	// BoundLeader: connections that a cut broke are known to be after
	// sendTimeout, and are made again within 2 s; after that an election timeout
	// is at most a few seconds, and a vote may be split some times over.
	BoundLeader = 30 * time.Second

	// BoundProgress: a write may wait for all of its server's HoldTimeout before
	// it ends in vain, at each server that is asked in turn.
	BoundProgress = 60 * time.Second

	// BoundGossip: a member that all took for dead is looked for every 30 s, by one
	// of them; a server that starts asks those that it knew one after the other,
	// for 10 s each, and waits for up to maxJoinBackoff between two rounds. Where several
	// are taken for dead it is one of them, drawn at random, so that it takes so
	// many times as long.
	BoundGossip = 240 * time.Second

	// BoundCatalog: the leader writes down what gossip says at once, and goes
	// over all of it every minute.
	BoundCatalog = 90 * time.Second

	// BoundCalm: an agent knows that a call to the servers went wrong after
	// callTimeout, and tries again 15 s later at the most; a call that came late and
	// undid a newer one is found out by the next comparison of the agent with the
	// catalog, which comes within a minute and a half.
	BoundCalm = 150 * time.Second

	// boundRejoin: who was taken for dead is looked for every 30 s.
	boundRejoin = 60 * time.Second

	// boundRetry: an agent waits for 15 s at the most before it repeats a call.
	boundRetry = 20 * time.Second

	// boundCall: an agent writes a change at once, behind the few that are under
	// way, and every server applies it a heartbeat after that.
	boundCall = 3 * time.Second

	// boundReconcile: a leader that leads on writes into the catalog what it has
	// heard in gossip with a commit, behind the one before it.
	boundReconcile = 5 * time.Second
)

// boundStatus is how long a health check may take to find the truth: its TTL, or as
// many runs as its thresholds ask for.
func boundStatus(c *local.Check) time.Duration {
	runs := max(1, c.Policy.SuccessBeforePassing, c.Policy.FailuresBeforeCritical)
	return FirstRun + c.Probe.TTL + time.Duration(runs)*c.Probe.Interval
}
