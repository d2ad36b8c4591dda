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

// When a server that is in no cluster logs what it waits for.
const (
	waitLogDelay    = 5 * time.Second // after the start
	waitLogInterval = time.Minute     // from then on
)

// bootstrapAfter is how long a server with -bootstrap-expect=1 waits for the
// servers that it was told to join. If none has answered by then, it makes a
// new cluster. Machines that lost their power together are up again by that
// time.
const bootstrapAfter = 10 * time.Minute

// recoveryDocs is what an operator must read if waiting does not help.
const recoveryDocs = "docs/manual/recover.md, and 'praetor operator raft recover -h'"

// reportWaiting logs what this server waits for while it is in no cluster, or
// in one without a leader. It ends with ctx. Without it, a server that is alone
// would be silent, and nobody would learn what was forgotten or lost.
func (a *serverAgent) reportWaiting(ctx context.Context) {
	start, leaderless := time.Now(), false
	for wait := waitLogDelay; ; wait = waitLogInterval {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		expect, members := a.cfg.Server.Expect, a.lan.Members()
		if st := a.driver.core.Status(); len(st.Config.Voters) > 0 {
			if (leaderless || st.BlockedReason != "") && st.Leader == "" {
				a.log.Warn("agent: " + cmp.Or(st.BlockedReason, leaderlessReason(st.Config, members)))
			}
			leaderless = st.Leader == ""
			continue
		}
		if expect == 1 && time.Since(start) > bootstrapAfter && isAlone(a.id, members) {
			a.log.Error("agent: nobody that this server is to join has answered, so it makes a new cluster, which is empty; if others have the data, stop this server, wipe its data directory and start it without -bootstrap-expect")
			a.releaseBootstrap()
			continue
		}
		a.log.Warn("agent: this server is in no cluster yet: " + waitingReason(expect, a.id, members))
	}
}

// leaderlessReason says why a cluster has had no leader for a while.
func leaderlessReason(c raft.Configuration, members []swim.Member) string {
	reachable, needed := 0, len(c.Voters)/2+1
	var wiped []string
	for _, m := range members {
		a := roster.AgentOf(m)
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
		text += "; these have lost their logs and cannot vote: " + strings.Join(wiped, ", ")
	}
	if len(c.Voters)-len(wiped) < needed {
		return text + ". Put their raft directories back, or read " + recoveryDocs
	}
	return text + "; start the others again. If they are gone for good, read " + recoveryDocs
}

// isAlone reports whether no other server is alive.
func isAlone(self string, members []swim.Member) bool {
	return !slices.ContainsFunc(members, func(m swim.Member) bool {
		return m.ID != self && m.State == swim.Alive && roster.AgentOf(m).Server
	})
}

// waitingReason says what a server waits for that knows these members. expect is
// the value of -bootstrap-expect, or 0 without that flag.
func waitingReason(expect int, self string, members []swim.Member) string {
	servers, mismatched := 0, 0
	for _, m := range members {
		tags := roster.AgentOf(m)
		if m.State != swim.Alive || !tags.Server {
			continue
		}
		if tags.Cluster != 0 && m.ID != self {
			return fmt.Sprintf("the leader of %s's cluster is to take it in; if that lost most of its servers for good, read %s", m.Name, recoveryDocs)
		}
		servers++
		if tags.Expect != expect && tags.Expect != 0 {
			mismatched++
		}
	}
	switch {
	case expect == 0:
		return "join one with -retry-join=ADDRESS, or make one with -bootstrap-expect=N"
	case expect == 1:
		return fmt.Sprintf("nobody that it is to join answers, and they may have the data of its cluster; start one of them, or this server with nobody to join if it is the first of all; %v after its start it makes a new cluster, which is empty", bootstrapAfter)
	case mismatched > 0:
		return fmt.Sprintf("%d of the %d servers that it knows have another -bootstrap-expect than %d", mismatched, servers, expect)
	}
	return fmt.Sprintf("it knows %d of the %d servers of -bootstrap-expect; start the others, and let them -retry-join each other", servers, expect)
}
