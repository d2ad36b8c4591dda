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
	remote *transport.Servers
}

func (a *clientAgent) serveRole(ctx context.Context, _ *listeners) {
	a.spawn(func() { a.remote.Run(ctx, a.id) })
}

func (a *clientAgent) buildRole(ctx context.Context, c loop.Clock, ls *listeners) error {
	a.remote = transport.NewServers(ctx, a.dialer(a.trust.HandshakeLAN), a.cfg.Node.Datacenter, a.cfg.Raft.LeaderWait, a.log)
	a.cluster = a.remote
	if err := a.remote.PersistCluster(a.data.file(transport.FileCluster)); err != nil {
		return err
	}
	g := a.gossipConfig()
	g.Name, g.ID, g.Rand = a.cfg.Node.Name, a.id, a.opts.Rand.NewRand()
	cluster, _ := a.remote.Servers()
	g.Tags = a.clientTags(cluster)
	a.remote.Recovered = func(cluster roster.Identity) { _ = a.lan.SetTags(ctx, a.clientTags(cluster)) } // fails only during shutdown
	core, err := swim.New(c.Now(), g)
	if err != nil {
		return err
	}
	a.lan = a.newLAN(c, core, ls.gossip)
	a.remote.SetMembers(a.lan.Members())
	return nil
}

// clientTags returns a client agent's gossip tags. After a recovery they include the
// cluster's epoch, which prevents servers that come back with the old history from
// serving requests.
func (a *clientAgent) clientTags(cluster roster.Identity) map[string]string {
	tags := a.withTLSTag(roster.ClientTags(a.cfg.Node.Datacenter, a.opts.Version))
	if cluster.Epoch != 0 {
		cluster.SetTags(tags)
	}
	return tags
}
