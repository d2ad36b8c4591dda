package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"praetor/internal/agent/federation"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/loop"
	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/iopolicy/join"
	"praetor/raft"
	"praetor/swim"
)

// joinConfig returns the settings for discovering and joining a pool's members.
func (a *Agent) joinConfig(file datadir.File, port int, targets []string) gossip.Join {
	return gossip.Join{
		Targets: targets, Port: port, Dir: a.data, File: file, RequiredPeers: join.RequiredJoins(a.cfg.Server.Enabled),
		MaxInterval: a.cfg.Join.Interval, MaxAttempts: a.cfg.Join.MaxAttempts,
		Rejoin: a.cfg.Join.Rejoin, Rand: a.opts.Rand,
	}
}

// newLAN creates the agent's LAN gossip pool.
func (a *Agent) newLAN(c loop.Clock, core *swim.Pool, port *gossip.Port) *gossip.Pool {
	events := gossip.Events{OnChange: a.onMembersChanged, OnReturn: a.onRejoined, OnUserEvent: a.onUserEvent}
	return gossip.NewPool(c, core, port,
		a.joinConfig(datadir.MembersLAN, a.cfg.Ports.SerfLAN, a.cfg.Join.LAN), events, a.log)
}

// newFederation connects the server to other datacenters. port is nil if the WAN port is
// disabled.
func (a *serverAgent) newFederation(
	ctx context.Context, c loop.Clock, port *gossip.Port,
) (*federation.Federation, error) {
	d := a.driver
	return federation.New(ctx, federation.Options{
		Config: a.cfg, NodeID: a.nodeID, Data: a.data, Clock: c, Log: a.log,
		Port: port, Join: a.joinConfig(datadir.MembersWAN, a.cfg.Ports.SerfWAN, a.cfg.Join.WAN),
		Tags: a.wanTags, Refuse: cidrFilter("serf_wan_allowed_cidrs", a.cfg.Join.AllowedWAN),
		DialLAN: a.dialer(a.trust.HandshakeLAN), DialWAN: a.dialer(a.trust.HandshakeWAN),
		LAN: a.lan, Status: d.core.Status,
		Announce: func(ctx context.Context, generation uint64) {
			d.Post(ctx, func(now time.Duration) { d.core.SetTags(now, a.neighborTags(generation)) })
		},
		SetRemoteEpoch: func(e raft.Epoch) { d.TryPost(func(time.Duration) { d.core.SetRemoteEpoch(e) }) },
	})
}

// neighborTags returns the gossip tags that the other servers of this datacenter need.
func (a *serverAgent) neighborTags(generation uint64) map[string]string {
	tags := a.withTLSTag(map[string]string{})
	agenttags.SetSecurityTags(tags, a.securitySettings())
	if a.cfg.Ports.SerfWAN <= 0 {
		return tags
	}
	tags[agenttags.TagPortWAN] = strconv.Itoa(a.cfg.Ports.SerfWAN)
	if generation > 0 {
		tags[agenttags.TagWANToggles] = strconv.FormatUint(generation, 10)
	}
	return tags
}

// wanTags returns the tags that the servers of all datacenters need.
func (a *serverAgent) wanTags() map[string]string {
	tags := agenttags.ServerTags(a.cfg.Node.Datacenter, a.opts.Version, a.cfg.Ports.Server)
	a.driver.core.Status().Identity.SetTags(tags)
	return a.withTLSTag(tags)
}

func (a *Agent) gossipConfig() swim.Config {
	cfg := swim.DefaultLAN()
	a.cfg.GossipLAN.Apply(&cfg)
	cfg.TCPTimeout = gossip.MaxExchangeTime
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
		Label: label, Key: a.cfg.Encrypt.Key, Dir: a.data, File: datadir.KeyringLAN,
		RemovalsFile: datadir.RemovedKeysLAN, Rand: a.opts.Rand,
		SendPlaintext: !a.cfg.Encrypt.VerifyOutgoing, AcceptPlaintext: !a.cfg.Encrypt.VerifyIncoming,
	}
	if label == federation.Label {
		e.File, e.RemovalsFile = datadir.KeyringWAN, datadir.RemovedKeysWAN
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
		a.server.federation.NotifyChanged()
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
		// ignore the error: most members are not in this pool
		_ = a.server.federation.Pool.ForceLeave(ctx, name+"."+a.cfg.Node.Datacenter, prune)
	case errors.Is(err, swim.ErrNoMember):
		if err = a.server.federation.Pool.ForceLeave(ctx, name, prune); a.server.federation.Forget(name) {
			return nil
		}
	}
	return err
}
