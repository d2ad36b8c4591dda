package agent

import (
	"context"

	"praetor/internal/agent/loop"
	"praetor/internal/agent/transport"
	"praetor/internal/roster"
	"praetor/swim"
)

// clientAgent is the part of an agent that only clients have. A client holds no
// replicated state: it finds the servers through gossip and forwards requests to them.
type clientAgent struct {
	*Agent
	servers *transport.Servers
}

func (a *clientAgent) serveRole(ctx context.Context, _ *listeners) {
	a.spawn(func() { a.servers.Run(ctx, a.nodeID) })
}

func (a *clientAgent) buildRole(ctx context.Context, c loop.Clock, ls *listeners) error {
	a.servers = transport.NewServers(ctx, a.dialer(a.trust.HandshakeLAN), a.cfg.Node.Datacenter, a.cfg.Raft.LeaderWait, a.log)
	a.cluster = a.servers
	if err := a.servers.PersistCluster(a.data); err != nil {
		return err
	}
	g := a.gossipConfig()
	g.Name, g.ID, g.Rand = a.cfg.Node.Name, a.nodeID, a.opts.Rand.NewRand()
	cluster, _ := a.servers.Servers()
	g.Tags = a.clientTags(cluster)
	a.servers.OnNewEpoch = func(cluster roster.Identity) { _ = a.lan.SetTags(ctx, a.clientTags(cluster)) } // fails only during shutdown
	core, err := swim.New(c.Now(), g)
	if err != nil {
		return err
	}
	a.lan = a.newLAN(c, core, ls.gossip)
	a.servers.SetMembers(a.lan.Members())
	return nil
}

// clientTags returns a client agent's gossip tags. After a quorum recovery, the tags
// include the cluster's new epoch. A server that returns with the old history learns
// from them that it missed the recovery, and does not serve requests.
func (a *clientAgent) clientTags(cluster roster.Identity) map[string]string {
	tags := a.withTLSTag(roster.ClientTags(a.cfg.Node.Datacenter, a.opts.Version))
	if cluster.Epoch != 0 {
		cluster.SetTags(tags)
	}
	return tags
}
