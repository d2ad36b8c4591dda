package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/diagnosis"
	"praetor/internal/lib/slowlock"
	"praetor/swim"
)

// These durations control how often a server that is not in a cluster logs what it is
// waiting for.
const (
	waitLogDelay    = 5 * time.Second // before the first message
	waitLogInterval = time.Minute     // between later messages
)

// soloBootstrapDelay is how long a server with -bootstrap-expect=1 waits for its join
// targets. If none has responded by then, it bootstraps a new cluster. The delay is
// long enough for machines that lost power together to come back up.
const soloBootstrapDelay = 10 * time.Minute

// reportWaiting periodically logs what this server is waiting for while it has no
// cluster. It runs until ctx is canceled. Without it, an isolated server would log
// nothing, and the operator would not learn which setting or server is missing.
func (a *serverAgent) reportWaiting(ctx context.Context) {
	start := time.Now()
	for wait := waitLogDelay; slowlock.Sleep(ctx, wait); wait = waitLogInterval {
		expect, members := a.cfg.Server.BootstrapExpect, a.lan.Members()
		if len(a.driver.core.Status().Config.Voters) > 0 {
			continue
		}
		if expect == 1 && time.Since(start) > soloBootstrapDelay && isAlone(a.nodeID, members) {
			a.log.Error("agent: no join target has responded, so this server is bootstrapping a new, empty cluster; if other servers have the data, stop this server, wipe its data directory and start it without -bootstrap-expect")
			a.allowBootstrap()
			continue
		}
		a.log.Warn("agent: this server is not in a cluster yet: " +
			cmp.Or(a.driver.core.Status().BlockedReason, waitingReason(expect, a.nodeID, members)))
	}
}

// isAlone reports whether no other server is alive.
func isAlone(selfID string, members []swim.Member) bool {
	return !slices.ContainsFunc(members, func(m swim.Member) bool {
		return m.ID != selfID && m.State == swim.Alive && agenttags.ParseAgent(m).Server
	})
}

// waitingReason explains what a server that knows the given members is waiting for.
// expect is the value of -bootstrap-expect, or 0 if that flag is not set.
func waitingReason(expect int, selfID string, members []swim.Member) string {
	servers, mismatched := 0, 0
	for _, m := range members {
		tags := agenttags.ParseAgent(m)
		if m.State != swim.Alive || !tags.Server {
			continue
		}
		if tags.Cluster != 0 && m.ID != selfID {
			return fmt.Sprintf("waiting for the leader of %s's cluster to add it; if that cluster has permanently lost its quorum, read %s",
				m.Name, diagnosis.RecoveryDocs)
		}
		servers++
		if tags.Expect != expect && tags.Expect != 0 {
			mismatched++
		}
	}
	switch {
	case expect == 0:
		return "join one with -retry-join=ADDRESS, or bootstrap one with -bootstrap-expect=N"
	case expect == 1:
		return fmt.Sprintf("some of its join targets or former servers do not respond, and they may hold the cluster's data; start them, or if this is the first server, restart it without join targets; otherwise it will bootstrap a new, empty cluster %v after startup",
			soloBootstrapDelay)
	case mismatched > 0:
		return fmt.Sprintf("%d of the %d known servers have a -bootstrap-expect value other than %d",
			mismatched, servers, expect)
	}
	return fmt.Sprintf("found %d of the %d servers that -bootstrap-expect requires; start the others with -retry-join pointing at each other",
		servers, expect)
}
