package agent

import (
	"context"
	"slices"

	"praetor/internal/agent/loop"
	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/security"
	"praetor/internal/serverlist"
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
	a.servers = transport.NewServers(ctx, a.dialer(a.trust.HandshakeLAN),
		a.cfg.Node.Datacenter, a.cfg.Raft.LeaderWait, a.log)
	a.cluster = a.servers
	if err := a.servers.PersistCluster(a.data); err != nil {
		return err
	}
	g := a.gossipConfig()
	g.Name, g.ID, g.Rand = a.cfg.Node.Name, a.nodeID, a.opts.Rand.NewRand()
	cluster, _ := a.servers.Servers()
	g.Tags = a.clientTags(cluster)
	a.servers.OnUpdate = func(members []swim.Member, old, next *serverlist.List) {
		a.followServers(ctx, members, old, next)
	}
	core, err := swim.New(c.Now(), g)
	if err != nil {
		return err
	}
	a.lan = a.newLAN(c, core, ls.gossip)
	a.servers.SetMembers(a.lan.Members())
	return nil
}

// followServers reacts to a change in the gossip pool, after which the server list is next.
func (a *clientAgent) followServers(ctx context.Context, members []swim.Member, old, next *serverlist.List) {
	own, dc := next.OwnCluster.Identity, a.cfg.Node.Datacenter
	previous := a.enforcer.current.Load().Mode
	if mode := serverlist.FollowMode(previous, members, dc, own); mode != previous {
		a.enforce(security.Record{Mode: mode})
	}
	if own.Epoch != old.OwnCluster.Epoch {
		_ = a.lan.SetTags(ctx, a.clientTags(own)) // fails only during shutdown
	}
	// A rebuilt or recovered cluster lacks this agent's services, and so may one that was down.
	returned := len(old.Addrs()) == 0 && len(next.Addrs()) > 0
	if old.OwnCluster.Cluster != 0 && (own != old.OwnCluster.Identity || returned) {
		a.services.Resync()
	}
	// After a restart, only this agent may remember the servers that it waits for. Telling the
	// other cluster about them lets 'praetor force-leave' release all such agents at once.
	if s := next.Strangers(); s.Foreign != nil {
		a.lan.AddFailed(ctx, next.OwnCluster.AsMembers(s.Awaited, dc, a.gossipConfig().Addr))
		for _, server := range s.Foreign {
			if !slices.Contains(old.Strangers().Foreign, server) {
				a.spawn(func() { _ = a.lan.JoinOne(ctx, server.String()) }) // otherwise a later push-pull tells it
			}
		}
	}
}

// clientTags returns a client agent's gossip tags. After a quorum recovery, the tags
// include the cluster's new epoch, which holds back a server that starts with the old history.
func (a *clientAgent) clientTags(cluster agenttags.Identity) map[string]string {
	tags := a.withTLSTag(agenttags.ClientTags(a.cfg.Node.Datacenter, a.opts.Version))
	if cluster.Epoch != 0 {
		cluster.SetTags(tags)
	}
	return tags
}
