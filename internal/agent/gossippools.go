package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/agent/gossip"
	"praetor/internal/agent/loop"
	"praetor/internal/driver/join"
	"praetor/swim"
)

// The files in the data directory that keep the members of each pool.
const (
	fileLAN = "gossip.json"
	fileWAN = "gossip-wan.json"
)

// joinConfig says how the agent finds the members of a pool.
func (a *Agent) joinConfig(file string, port int, targets []string) gossip.Join {
	return gossip.Join{
		Targets: targets, Port: port, File: a.data.file(file), Enough: join.RequiredJoins(a.cfg.Server.Enabled),
		Every: a.cfg.Join.Interval, Attempts: a.cfg.Join.Max, Rejoin: a.cfg.Join.Rejoin, Rand: a.opts.Rand,
	}
}

// newLAN makes the agent a member of its datacenter's pool.
func (a *Agent) newLAN(c loop.Clock, core *swim.Pool, port *gossip.Port) *gossip.Pool {
	events := gossip.Events{Changed: a.onMembersChanged, Returned: a.onRejoined, UserEvent: a.onUserEvent}
	return gossip.NewPool(c, core, port, a.joinConfig(fileLAN, a.cfg.Ports.SerfLAN, a.cfg.Join.LAN), events, a.log)
}

// buildWAN makes the agent a member of the pool of all datacenters, if it has a
// port for that.
func (a *serverAgent) buildWAN(c loop.Clock, port *gossip.Port) error {
	if port == nil {
		return nil
	}
	generation := a.readGeneration()
	core, err := a.newWANCore(c.Now(), hasLeftWAN(generation), port.Guard)
	if err != nil {
		return err
	}
	if hasLeftWAN(generation) {
		a.log.Info("agent: this datacenter has left the WAN pool; 'praetor join -wan ADDRESS' brings it back", "pool", "wan")
	}
	j := a.joinConfig(fileWAN, a.cfg.Ports.SerfWAN, a.cfg.Join.WAN)
	j.Every = a.cfg.Join.IntervalWAN
	j.Attempts = 0 // a datacenter works without the others
	f := &federation{serverAgent: a, changed: make(chan struct{}, 1), generation: generation}
	f.left.Store(hasLeftWAN(generation))
	if a.datacenters.binder, err = a.newBinder(hasLeftWAN(generation)); err != nil {
		return err
	}
	events := gossip.Events{
		Changed: func(ms []swim.Member) {
			a.datacenters.onMembersChanged(ms)
			a.datacenters.binder.requestRound()
			f.notifyChanged()
		},
		Conflict: a.datacenters.binder.onConflict,
	}
	a.wan = gossip.NewPool(c, core, port, j, events, a.log.With("pool", "wan"))
	a.datacenters.pool, a.federation = a.wan, f
	return nil
}

// The gossip labels of the pools between servers: that of all datacenters, and the
// prefix of that of a datacenter which has left it. The label of a datacenter's own pool
// is the datacenter's name.
const (
	labelWAN  = "*wan*"
	labelLeft = "*"
)

// newWANCore returns this server's membership in the pool of all datacenters. If out is
// true, that pool is for the servers of this datacenter alone.
func (a *serverAgent) newWANCore(now time.Duration, left bool, guard *gossip.Guard) (*swim.Pool, error) {
	g := swim.DefaultWAN()
	a.cfg.GossipWAN.Apply(&g)
	g.Name, g.ID, g.Rand = a.cfg.Node.Name+"."+a.cfg.Node.Datacenter, a.id, a.opts.Rand.NewRand()
	g.Label = labelWAN
	if left {
		g.Label = labelLeft + a.cfg.Node.Datacenter
	}
	g.Addr = netip.AddrPortFrom(a.cfg.Addresses.AdvertiseWAN, uint16(a.cfg.Ports.SerfWAN))
	g.PacketSize = guard.MaxPlaintext(g.PacketSize)
	g.Tags = a.wanTags()
	g.ReapAfter = a.cfg.Join.ForgetWAN
	g.Refuse = func(joining, members []swim.Member) error {
		return a.datacenters.binder.checkAdmission(joining, members)
	}
	if checkCIDRs := cidrFilter("serf_wan_allowed_cidrs", a.cfg.Join.AllowedWAN); checkCIDRs != nil {
		g.Refuse = func(joining, members []swim.Member) error {
			if err := checkCIDRs(joining, members); err != nil {
				return err
			}
			return a.datacenters.binder.checkAdmission(joining, members)
		}
	}
	return swim.New(now, g)
}

// serveWAN runs the agent's membership in the pool of all datacenters until ctx
// ends.
func (a *serverAgent) serveWAN(ctx context.Context) {
	a.spawn(func() { a.wan.Loop.Run(ctx) })
	a.spawn(func() { a.wan.Run(ctx) })
	a.spawn(func() { a.federation.run(ctx) })
	a.spawn(func() { a.datacenters.binder.run(ctx) })
}

func (a *Agent) gossipConfig() swim.Config {
	g := swim.DefaultLAN()
	a.cfg.GossipLAN.Apply(&g)
	g.Label = a.cfg.Node.Datacenter // keeps out agents of other datacenters
	g.Addr = netip.AddrPortFrom(a.cfg.Addresses.Advertise, uint16(a.cfg.Ports.SerfLAN))
	g.PacketSize = a.guard.MaxPlaintext(g.PacketSize)
	g.Disable.Coordinates = a.cfg.Node.NoCoordinates
	g.ReapAfter = a.cfg.Join.ForgetLAN
	g.Refuse = cidrFilter("serf_lan_allowed_cidrs", a.cfg.Join.AllowedLAN)
	return g
}

// cidrFilter returns a swim.Config Refuse that keeps out members at addresses outside of
// the networks. key is the setting. Without networks, it returns nil.
func cidrFilter(key string, networks []netip.Prefix) func(joining, members []swim.Member) error {
	if len(networks) == 0 {
		return nil
	}
	return func(joining, _ []swim.Member) error {
		for _, m := range joining {
			if !slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(m.Addr.Addr()) }) {
				return fmt.Errorf("%s at %v is outside of %s", m.Name, m.Addr, key)
			}
		}
		return nil
	}
}

// encryption says how the pool with this label is protected. The data directory
// keeps its keys in the given file.
func (a *Agent) encryption(label, file string) gossip.Encryption {
	e := gossip.Encryption{
		Label: label, Key: a.cfg.Encrypt.Key, File: a.data.file(file), HistoryFile: a.data.file(file + gossip.HistorySuffix), Rand: a.opts.Rand,
		SendClear: !a.cfg.Encrypt.Outgoing, AcceptClear: !a.cfg.Encrypt.Incoming, ReadOnly: !a.data.writable(),
	}
	if a.cfg.Encrypt.NoFile {
		e.File = ""
	}
	return e
}

// Encrypted reports whether the agent's gossip is encrypted.
func (a *Agent) Encrypted() bool { return a.guard.Encrypts() }

// nameOf returns the name of the member with this ID, or the ID if it is
// unknown. The core calls it on the driver's loop, and also before there is a
// driver.
func (a *serverAgent) nameOf(id string) string {
	if id == a.id {
		return a.cfg.Node.Name
	}
	if a.driver != nil {
		if m, ok := a.driver.core.Pool.MemberByID(id); ok {
			return m.Name
		}
	}
	return id
}

// onMembersChanged is called on the pool's loop when the members have changed.
func (a *Agent) onMembersChanged(ms []swim.Member) {
	a.updatePeerSettings(ms)
	if a.client != nil {
		a.client.remote.SetMembers(ms)
	}
	if a.inWAN() {
		a.server.federation.notifyChanged()
	}
	if a.services != nil {
		a.services.SetClusterSize(len(a.lan.Members()))
	}
}

// onRejoined is called on the pool's loop when the others had believed that this
// agent was gone. Its services may have been removed from the catalog together
// with its node.
func (a *Agent) onRejoined() {
	if a.services != nil {
		a.services.SyncSoon()
	}
}

// hasJoinTargets reports whether there is any member that JoinCluster can ask.
func (a *Agent) hasJoinTargets() bool {
	return len(a.cfg.Join.LAN) > 0 || gossip.HasKnownMembers(a.data.file(fileLAN))
}

// releaseBootstrap allows a server to make a new cluster, if it is configured
// to.
func (a *Agent) releaseBootstrap() {
	if a.server != nil {
		a.server.driver.Post(context.Background(), a.server.driver.core.ReleaseBootstrap)
	}
}

// forceLeave changes the state of a failed member to left, in every pool that
// has it. A server is in both, as NODE and as NODE.DATACENTER.
func (a *Agent) forceLeave(ctx context.Context, name string, prune bool) error {
	err := a.lan.ForceLeave(ctx, name, prune)
	switch {
	case !a.inWAN():
	case err == nil:
		_ = a.server.wan.ForceLeave(ctx, name+"."+a.cfg.Node.Datacenter, prune) // ignore the error: most members are not in this pool
	case errors.Is(err, swim.ErrNoMember):
		if err = a.server.wan.ForceLeave(ctx, name, prune); a.server.datacenters.binder.forget(name) {
			return nil
		}
	}
	return err
}
