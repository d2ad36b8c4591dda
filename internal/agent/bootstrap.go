package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/roster"
	"praetor/raft"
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

// recoveryDocs points operators to the recovery instructions, for when waiting will not
// help.
const recoveryDocs = "docs/manual/recover.md and 'praetor operator raft recover -h'"

// reportWaiting periodically logs what this server is waiting for while it has no
// cluster or its cluster has no leader. It runs until ctx is canceled. Without it, an
// isolated server would log nothing, and the operator would not learn which setting or
// server is missing.
func (a *serverAgent) reportWaiting(ctx context.Context) {
	start, leaderless := time.Now(), false
	for wait := waitLogDelay; ; wait = waitLogInterval {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		expect, members := a.cfg.Server.BootstrapExpect, a.lan.Members()
		if st := a.driver.core.Status(); len(st.Config.Voters) > 0 {
			// Warn about a missing leader only if the previous check also found none,
			// or if the core knows the reason.
			if (leaderless || st.BlockedReason != "") && st.Leader == "" {
				a.log.Warn("agent: " + cmp.Or(st.BlockedReason, leaderlessReason(st.Config, members)))
			}
			leaderless = st.Leader == ""
			continue
		}
		if expect == 1 && time.Since(start) > soloBootstrapDelay && isAlone(a.nodeID, members) {
			a.log.Error("agent: no join target has responded, so this server is bootstrapping a new, empty cluster; if other servers have the data, stop this server, wipe its data directory and start it without -bootstrap-expect")
			a.allowBootstrap()
			continue
		}
		a.log.Warn("agent: this server is not in a cluster yet: " + waitingReason(expect, a.nodeID, members))
	}
}

// leaderlessReason explains why a cluster has been without a leader for some time.
func leaderlessReason(c raft.Configuration, members []swim.Member) string {
	reachable, needed := 0, len(c.Voters)/2+1
	var wiped []string
	for _, m := range members {
		a := roster.ParseAgent(m)
		switch {
		case m.State != swim.Alive || !c.IsVoter(raft.NodeID(m.ID)):
		case a.HasClusterTag && a.Cluster == 0:
			wiped = append(wiped, m.Name)
		default:
			reachable++
		}
	}
	text := fmt.Sprintf("this server's cluster has no leader: %d of %d voters are reachable with their logs, and %d are needed", reachable, len(c.Voters), needed)
	switch {
	case reachable >= needed:
		return text + "; check that they can reach each other's server port, and read their logs"
	case len(wiped) > 0:
		text += "; these servers have lost their logs and cannot vote: " + strings.Join(wiped, ", ")
	}
	if len(c.Voters)-len(wiped) < needed {
		return text + ". Restore their raft directories, or read " + recoveryDocs
	}
	return text + "; restart the other servers. If they are permanently lost, read " + recoveryDocs
}

// isAlone reports whether no other server is alive.
func isAlone(selfID string, members []swim.Member) bool {
	return !slices.ContainsFunc(members, func(m swim.Member) bool {
		return m.ID != selfID && m.State == swim.Alive && roster.ParseAgent(m).Server
	})
}

// waitingReason explains what a server that knows the given members is waiting for.
// expect is the value of -bootstrap-expect, or 0 if that flag is not set.
func waitingReason(expect int, selfID string, members []swim.Member) string {
	servers, mismatched := 0, 0
	for _, m := range members {
		tags := roster.ParseAgent(m)
		if m.State != swim.Alive || !tags.Server {
			continue
		}
		if tags.Cluster != 0 && m.ID != selfID {
			return fmt.Sprintf("waiting for the leader of %s's cluster to add it; if that cluster has permanently lost its quorum, read %s", m.Name, recoveryDocs)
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
		return fmt.Sprintf("none of its join targets responds, and they may hold the cluster's data; start one of them, or if this is the first server, restart it without join targets; otherwise it will bootstrap a new, empty cluster %v after startup", soloBootstrapDelay)
	case mismatched > 0:
		return fmt.Sprintf("%d of the %d known servers have a -bootstrap-expect value other than %d", mismatched, servers, expect)
	}
	return fmt.Sprintf("found %d of the %d servers that -bootstrap-expect requires; start the others with -retry-join pointing at each other", servers, expect)
}
