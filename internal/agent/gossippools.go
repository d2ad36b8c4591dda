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

// joining says how the agent finds the members of a pool.
func (a *Agent) joining(file string, port int, targets []string) gossip.Join {
	return gossip.Join{
		Targets: targets, Port: port, File: a.data.file(file), Enough: join.Enough(a.cfg.Server.Enabled),
		Every: a.cfg.Join.Interval, Attempts: a.cfg.Join.Max, Rejoin: a.cfg.Join.Rejoin, Rand: a.opts.Rand,
	}
}

// newLAN makes the agent a member of its datacenter's pool.
func (a *Agent) newLAN(c loop.Clock, core *swim.Pool, port *gossip.Port) *gossip.Pool {
	events := gossip.Events{Changed: a.membersChanged, Returned: a.returned, Heard: a.heardEvent}
	return gossip.NewPool(c, core, port, a.joining(fileLAN, a.cfg.Ports.SerfLAN, a.cfg.Join.LAN), events, a.log)
}

// buildWAN makes the agent a member of the pool of all datacenters, if it has a
// port for that.
func (a *serverAgent) buildWAN(c loop.Clock, port *gossip.Port) error {
	if port == nil {
		return nil
	}
	turn := a.readTurn()
	core, err := a.newWANCore(c.Now(), isOut(turn), port.Guard)
	if err != nil {
		return err
	}
	if isOut(turn) {
		a.log.Info("agent: this datacenter has left the WAN pool; 'praetor join -wan ADDRESS' brings it back", "pool", "wan")
	}
	j := a.joining(fileWAN, a.cfg.Ports.SerfWAN, a.cfg.Join.WAN)
	j.Every = a.cfg.Join.IntervalWAN
	j.Attempts = 0 // a datacenter works without the others
	f := &federation{serverAgent: a, changed: make(chan struct{}, 1), turn: turn}
	f.out.Store(isOut(turn))
	if a.others.binder, err = a.newBinder(isOut(turn)); err != nil {
		return err
	}
	events := gossip.Events{
		Changed:  func(ms []swim.Member) { a.others.changed(ms); a.others.binder.look(); f.look() },
		Conflict: a.others.binder.conflict,
	}
	a.wan = gossip.NewPool(c, core, port, j, events, a.log.With("pool", "wan"))
	a.others.pool, a.federation = a.wan, f
	return nil
}

// The gossip labels of the pools between servers: that of all datacenters, and the
// prefix of that of a datacenter which has left it. The label of a datacenter's own pool
// is the datacenter's name.
const (
	labelWAN = "*wan*"
	labelOut = "*"
)

// newWANCore returns this server's membership in the pool of all datacenters. If out is
// true, that pool is for the servers of this datacenter alone.
func (a *serverAgent) newWANCore(now time.Duration, out bool, guard *gossip.Guard) (*swim.Pool, error) {
	g := swim.DefaultWAN()
	a.cfg.GossipWAN.Apply(&g)
	g.Name, g.ID, g.Rand = a.cfg.Node.Name+"."+a.cfg.Node.Datacenter, a.id, a.opts.Rand.NewRand()
	g.Label = labelWAN
	if out {
		g.Label = labelOut + a.cfg.Node.Datacenter
	}
	g.Addr = netip.AddrPortFrom(a.cfg.Addresses.AdvertiseWAN, uint16(a.cfg.Ports.SerfWAN))
	g.PacketSize = guard.Fitting(g.PacketSize)
	g.Tags = a.wanTags()
	g.ReapAfter = a.cfg.Join.ForgetWAN
	g.Refuse = func(newcomers, members []swim.Member) error { return a.others.binder.refuse(newcomers, members) }
	if only := onlyFrom("serf_wan_allowed_cidrs", a.cfg.Join.AllowedWAN); only != nil {
		g.Refuse = func(newcomers, members []swim.Member) error {
			if err := only(newcomers, members); err != nil {
				return err
			}
			return a.others.binder.refuse(newcomers, members)
		}
	}
	return swim.New(now, g)
}

// serveWAN runs the agent's membership in the pool of all datacenters until ctx
// ends.
func (a *serverAgent) serveWAN(ctx context.Context) {
	a.goRun(func() { a.wan.Loop.Run(ctx) })
	a.goRun(func() { a.wan.Run(ctx) })
	a.goRun(func() { a.federation.run(ctx) })
	a.goRun(func() { a.others.binder.run(ctx) })
}

func (a *Agent) gossipConfig() swim.Config {
	g := swim.DefaultLAN()
	a.cfg.GossipLAN.Apply(&g)
	g.Label = a.cfg.Node.Datacenter // keeps out agents of other datacenters
	g.Addr = netip.AddrPortFrom(a.cfg.Addresses.Advertise, uint16(a.cfg.Ports.SerfLAN))
	g.PacketSize = a.guard.Fitting(g.PacketSize)
	g.Disable.Coordinates = a.cfg.Node.NoCoordinates
	g.ReapAfter = a.cfg.Join.ForgetLAN
	g.Refuse = onlyFrom("serf_lan_allowed_cidrs", a.cfg.Join.AllowedLAN)
	return g
}

// onlyFrom returns a swim.Config Refuse that keeps out members at addresses outside of
// the networks. key is the setting. Without networks, it returns nil.
func onlyFrom(key string, networks []netip.Prefix) func(newcomers, members []swim.Member) error {
	if len(networks) == 0 {
		return nil
	}
	return func(newcomers, _ []swim.Member) error {
		for _, m := range newcomers {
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
		SendClear: !a.cfg.Encrypt.Outgoing, TakeClear: !a.cfg.Encrypt.Incoming, ReadOnly: !a.data.writable(),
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
		if m, ok := a.driver.server.Pool.MemberByID(id); ok {
			return m.Name
		}
	}
	return id
}

// membersChanged is called on the pool's loop when the members have changed.
func (a *Agent) membersChanged(ms []swim.Member) {
	a.notePeers(ms)
	if a.client != nil {
		a.client.remote.SetMembers(ms)
	}
	if a.inWAN() {
		a.server.federation.look()
	}
	if a.services != nil {
		a.services.SetClusterSize(len(a.lan.Members()))
	}
}

// returned is called on the pool's loop when the others had believed that this
// agent was gone. Its services may have been removed from the catalog together
// with its node.
func (a *Agent) returned() {
	if a.services != nil {
		a.services.SyncSoon()
	}
}

// hasTargets reports whether there is any member that JoinGroup can ask.
func (a *Agent) hasTargets() bool {
	return len(a.cfg.Join.LAN) > 0 || gossip.Knows(a.data.file(fileLAN))
}

// releaseBootstrap allows a server to make a new cluster, if it is configured
// to.
func (a *Agent) releaseBootstrap() {
	if a.server != nil {
		a.server.driver.Post(context.Background(), a.server.driver.server.ReleaseBootstrap)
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
		if err = a.server.wan.ForceLeave(ctx, name, prune); a.server.others.binder.forget(name) {
			return nil
		}
	}
	return err
}
