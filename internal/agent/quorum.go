package agent

import (
	"context"
	"time"

	"praetor/internal/apitypes"
	"praetor/internal/diagnosis"
	"praetor/internal/lib/slowlock"
)

// clusterView returns what this agent knows about the servers.
func (a *Agent) clusterView() diagnosis.Cluster {
	c := diagnosis.Cluster{Self: a.cfg.Node.Name, Members: a.lan.Members()}
	if a.client != nil {
		identity, _ := a.client.servers.Servers()
		c.IsClient, c.ID, c.Refusal = true, identity.Cluster, a.client.servers.Refusal()
		return c
	}
	st := a.server.driver.core.Status()
	c.Config, c.Leader, c.Refusal = st.Config, st.Leader, st.BlockedReason
	if len(st.Config.Voters) == 0 {
		c.Waiting = waitingReason(a.cfg.Server.BootstrapExpect, a.nodeID, c.Members)
	}
	return c
}

// How long a server must be without a leader before it logs a warning. If enough servers
// seem reachable, it waits longer: either they elect a leader, or gossip finds out which
// ones have failed.
const (
	quorumLostDelay = 5 * time.Second
	leaderlessDelay = time.Minute
)

// reportQuorum logs a warning when this server's cluster has lost its quorum, another
// whenever the diagnosis changes, and one line when there is a leader again. It also
// logs the refusals of a server that has a leader. It runs until ctx is canceled.
func (a *serverAgent) reportQuorum(ctx context.Context) {
	lastLed, logged, refusal := time.Now(), "", ""
	for slowlock.Sleep(ctx, time.Second) {
		st, outage := a.driver.core.Status(), time.Since(lastLed)
		if st.Leader != "" && st.BlockedReason != "" && st.BlockedReason != refusal {
			a.log.Error("cluster: " + st.BlockedReason)
		}
		if refusal = st.BlockedReason; st.Leader != "" || len(st.Config.Voters) == 0 {
			// reportWaiting covers the latter
			if logged != "" {
				q := a.quorum()
				a.log.Info("cluster: quorum restored: "+q.Summary, "leader", q.Leader,
					"after", outage.Round(time.Second))
			}
			lastLed, logged = time.Now(), ""
			continue
		}
		q := a.quorum()
		delay := leaderlessDelay
		if q.Reachable < q.Needed || st.BlockedReason != "" {
			delay = quorumLostDelay
		}
		// While servers return one by one, there are briefly enough of them but no leader.
		returning := logged != "" && delay == leaderlessDelay
		if text := q.Summary + q.Advice; !q.OK && outage >= delay && text != logged && !returning {
			a.log.Warn("cluster: quorum lost, so this server has no leader: "+q.Summary, "advice", q.Advice)
			logged = text
		}
	}
}

func (a *serverAgent) quorum() apitypes.Quorum {
	// The catalog has the names of servers that gossip has not seen since the start.
	in := diagnosis.Input{Cluster: a.clusterView(), Catalog: a.driver.View().Catalog}
	return in.Quorum()
}
