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
	"praetor/internal/datadir"
	"praetor/internal/iopolicy/join"
	"praetor/swim"
)

// joinConfig returns the settings for discovering and joining a pool's members.
func (a *Agent) joinConfig(file datadir.File, port int, targets []string) gossip.Join {
	return gossip.Join{
		Targets: targets, Port: port, Dir: a.data, File: file, RequiredPeers: join.RequiredJoins(a.cfg.Server.Enabled),
		MaxInterval: a.cfg.Join.Interval, MaxAttempts: a.cfg.Join.MaxAttempts, Rejoin: a.cfg.Join.Rejoin, Rand: a.opts.Rand,
	}
}

// newLAN creates the agent's LAN gossip pool.
func (a *Agent) newLAN(c loop.Clock, core *swim.Pool, port *gossip.Port) *gossip.Pool {
	events := gossip.Events{OnChange: a.onMembersChanged, OnReturn: a.onRejoined, OnUserEvent: a.onUserEvent}
	return gossip.NewPool(c, core, port, a.joinConfig(datadir.MembersLAN, a.cfg.Ports.SerfLAN, a.cfg.Join.LAN), events, a.log)
}

// buildWAN creates the server's WAN gossip pool, unless the WAN port is disabled.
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
		a.log.Info("agent: this datacenter has left the WAN pool; run 'praetor join -wan ADDRESS' to rejoin", "pool", "wan")
	}
	joinCfg := a.joinConfig(datadir.MembersWAN, a.cfg.Ports.SerfWAN, a.cfg.Join.WAN)
	joinCfg.MaxInterval = a.cfg.Join.IntervalWAN
	joinCfg.MaxAttempts = 0 // a datacenter works without the others
	f := &federation{serverAgent: a, changed: make(chan struct{}, 1), generation: generation}
	f.left.Store(hasLeftWAN(generation))
	if a.datacenters.binder, err = a.newBinder(hasLeftWAN(generation)); err != nil {
		return err
	}
	events := gossip.Events{
		OnChange: func(ms []swim.Member) {
			a.datacenters.onMembersChanged(ms)
			a.datacenters.binder.requestRound()
			f.notifyChanged()
		},
		OnConflict: a.datacenters.binder.onConflict,
	}
	a.wan = gossip.NewPool(c, core, port, joinCfg, events, a.log.With("pool", "wan"))
	a.datacenters.pool, a.federation = a.wan, f
	return nil
}

// Gossip labels for the server-only pools. labelWAN identifies the WAN pool, and
// labelLeft prefixes the label of the private pool of a datacenter that has left it. A
// LAN pool's label is the datacenter's name.
const (
	labelWAN  = "*wan*"
	labelLeft = "*"
)

// newWANCore creates the SWIM core for the WAN pool or, if left is true, for this
// datacenter's private pool.
func (a *serverAgent) newWANCore(now time.Duration, left bool, guard *gossip.Guard) (*swim.Pool, error) {
	cfg := swim.DefaultWAN()
	a.cfg.GossipWAN.Apply(&cfg)
	cfg.Name, cfg.ID, cfg.Rand = a.cfg.Node.Name+"."+a.cfg.Node.Datacenter, a.nodeID, a.opts.Rand.NewRand()
	cfg.Label = labelWAN
	if left {
		cfg.Label = labelLeft + a.cfg.Node.Datacenter
	}
	cfg.Addr = netip.AddrPortFrom(a.cfg.Addresses.AdvertiseWAN, uint16(a.cfg.Ports.SerfWAN))
	cfg.PacketSize = guard.MaxPlaintext(cfg.PacketSize)
	cfg.Tags = a.wanTags()
	cfg.ReapAfter = a.cfg.Join.ReapAfterWAN
	cfg.Refuse = func(joining, members []swim.Member) error {
		return a.datacenters.binder.checkAdmission(joining, members)
	}
	if checkCIDRs := cidrFilter("serf_wan_allowed_cidrs", a.cfg.Join.AllowedWAN); checkCIDRs != nil {
		cfg.Refuse = func(joining, members []swim.Member) error {
			if err := checkCIDRs(joining, members); err != nil {
				return err
			}
			return a.datacenters.binder.checkAdmission(joining, members)
		}
	}
	return swim.New(now, cfg)
}

// serveWAN starts the WAN pool's goroutines, which run until ctx is canceled.
func (a *serverAgent) serveWAN(ctx context.Context) {
	a.spawn(func() { a.wan.Loop.Run(ctx) })
	a.spawn(func() { a.wan.Run(ctx) })
	a.spawn(func() { a.federation.run(ctx) })
	a.spawn(func() { a.datacenters.binder.run(ctx) })
}

func (a *Agent) gossipConfig() swim.Config {
	cfg := swim.DefaultLAN()
	a.cfg.GossipLAN.Apply(&cfg)
	cfg.Label = a.cfg.Node.Datacenter // excludes agents from other datacenters
	cfg.Addr = netip.AddrPortFrom(a.cfg.Addresses.Advertise, uint16(a.cfg.Ports.SerfLAN))
	cfg.PacketSize = a.gossipGuard.MaxPlaintext(cfg.PacketSize)
	cfg.Disable.Coordinates = a.cfg.Node.NoCoordinates
	cfg.ReapAfter = a.cfg.Join.ReapAfterLAN
	cfg.Refuse = cidrFilter("serf_lan_allowed_cidrs", a.cfg.Join.AllowedLAN)
	return cfg
}

// cidrFilter returns a swim.Config.Refuse callback that rejects members whose addresses
// are outside networks, or nil if networks is empty. settingName appears in the error.
func cidrFilter(settingName string, networks []netip.Prefix) func(joining, members []swim.Member) error {
	if len(networks) == 0 {
		return nil
	}
	return func(joining, _ []swim.Member) error {
		for _, m := range joining {
			if !slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(m.Addr.Addr()) }) {
				return fmt.Errorf("%s at %v is outside of %s", m.Name, m.Addr, settingName)
			}
		}
		return nil
	}
}

// encryptionConfig returns the encryption settings for the pool with the given label.
func (a *Agent) encryptionConfig(label string) gossip.Encryption {
	e := gossip.Encryption{
		Label: label, Key: a.cfg.Encrypt.Key, Dir: a.data, File: datadir.KeyringLAN, HistoryFile: datadir.RemovedKeysLAN, Rand: a.opts.Rand,
		SendPlaintext: !a.cfg.Encrypt.VerifyOutgoing, AcceptPlaintext: !a.cfg.Encrypt.VerifyIncoming,
	}
	if label == labelWAN {
		e.File, e.HistoryFile = datadir.KeyringWAN, datadir.RemovedKeysWAN
	}
	if a.cfg.Encrypt.NoKeyringFile {
		e.File = datadir.File{}
	}
	return e
}

// Encrypted reports whether the agent's gossip is encrypted.
func (a *Agent) Encrypted() bool { return a.gossipGuard.Encrypts() }

// memberName returns the name of the member with this ID, or the ID itself if the
// member is unknown. The core calls it on the driver's event loop, and also before the
// driver exists.
func (a *serverAgent) memberName(id string) string {
	if id == a.nodeID {
		return a.cfg.Node.Name
	}
	if a.driver != nil {
		if m, ok := a.driver.core.Pool.MemberByID(id); ok {
			return m.Name
		}
	}
	return id
}

// onMembersChanged is called on the LAN pool's event loop when its membership changes.
func (a *Agent) onMembersChanged(ms []swim.Member) {
	if a.client != nil {
		a.client.servers.SetMembers(ms)
	}
	if a.inWAN() {
		a.server.federation.notifyChanged()
	}
	if a.services != nil {
		a.services.SetClusterSize(len(a.lan.Members()))
	}
}

// onRejoined is called on the LAN pool's event loop when this agent learns that the
// other members had declared it failed or left. It schedules a sync, because the leader
// may have removed the node and its services from the catalog.
func (a *Agent) onRejoined() {
	if a.services != nil {
		a.services.SyncSoon()
	}
}

// hasJoinTargets reports whether the agent has any configured or remembered LAN members
// to join.
func (a *Agent) hasJoinTargets() bool {
	return len(a.cfg.Join.LAN) > 0 || gossip.HasKnownMembers(a.data, datadir.MembersLAN)
}

// allowBootstrap lets a server that is configured to bootstrap a new cluster go ahead.
// Until allowBootstrap is called, the server waits for its join targets, which may
// already have a cluster.
func (a *Agent) allowBootstrap() {
	if a.server != nil {
		a.server.driver.Post(context.Background(), a.server.driver.core.ReleaseBootstrap)
	}
}

// forceLeave marks a failed member as left in every pool that contains it. A server is
// in both pools, as NODE and as NODE.DATACENTER.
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
