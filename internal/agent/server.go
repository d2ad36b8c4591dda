package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/federation"
	"praetor/internal/agent/limit"
	"praetor/internal/agent/lookup"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/telemetry"
	"praetor/internal/agent/transport"
	"praetor/internal/datadir"
	"praetor/internal/iopolicy/join"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/raft/wal"
)

// serverAgent is the part of an agent that only servers have: Raft, the replicated
// state and the connections to other datacenters.
type serverAgent struct {
	*Agent
	driver      *driver
	port        *transport.Port
	federation  *federation.Federation
	wal         *wal.WAL // nil if the state is kept only in memory
	lookupStore *lookup.Store
}

func (a *serverAgent) serveRole(ctx context.Context, ls *listeners) {
	a.spawn(func() { a.federation.Run(ctx) })
	a.serveServerPort(ctx, ls.server)
}

// buildRole opens the log and creates the core, the driver and the federation of a server.
func (a *serverAgent) buildRole(ctx context.Context, c loop.Clock, ls *listeners) error {
	core, err := a.newServer(c.Now())
	if err != nil {
		return err
	}
	a.lan = a.newLAN(c, core.Pool, ls.gossip)
	d := newDriver(core, a.lan, func(err error) { a.fail(a.recordDivergence(err)) })
	d.onRecoveryDone, d.onSecurity = a.renamePeersFile, a.enforce
	a.driver = d
	a.cluster = d
	d.links = transport.NewLinks(ctx, a.dialer(a.trust.HandshakeLAN), raft.NodeID(a.nodeID),
		func(m server.PeerMessage) {
			d.TryPost(func(now time.Duration) { d.core.Undelivered(now, m) })
		},
		func(id raft.NodeID) {
			d.Post(ctx, func(now time.Duration) { d.core.PeerLost(now, id) })
		})
	if a.wal != nil {
		d.disk = newDisk(a.wal, diskSpace{a.log, func() (uint64, bool) {
			return telemetry.FreeSpace(a.data.Path(datadir.Raft))
		}}, d.metrics,
			d, func(err error) {
				a.fail(fmt.Errorf("cannot write the Raft log, so this server can no longer guarantee durability: %w",
					err))
			})
	}
	a.federation, err = a.newFederation(ctx, c, ls.wan)
	return err
}

// serveServerPort serves other servers, and agents that forward requests, until ctx is
// canceled.
func (a *serverAgent) serveServerPort(ctx context.Context, l net.Listener) {
	if a.aclGuard != nil {
		a.spawn(func() { a.aclGuard.Run(ctx) })
	}
	a.spawn(func() { a.migrateExternalNodes(ctx) })
	if a.cfg.Autopilot.Configured {
		a.spawn(func() { a.initAutopilot(ctx) })
	}
	conns := limit.SystemFiles().ServerPortConns(transport.MaxAgentConns + transport.ReservedConns)
	a.port = transport.NewPort(l, conns, a.serverPortHandler(), a.driver.receive, a.log)
	a.port.SetGate(a.trust)
	a.federation.Serve(a.port)
	a.spawn(func() { a.port.Run(ctx) })
	a.spawn(func() { a.reportWaiting(ctx) })
	a.spawn(func() { a.reportQuorum(ctx) })
	if a.driver.disk != nil {
		a.spawn(func() { a.driver.disk.run(ctx.Done()) })
		a.spawn(func() { a.storeCommitMarks(ctx) })
	}
}

// newServer opens the log and creates a server's core from it.
func (a *serverAgent) newServer(now time.Duration) (*server.Server, error) {
	var stored raft.Stored
	var snapshot *state.View
	cfg := a.serverConfig()
	if !a.cfg.Storage.InMemory {
		var err error
		if a.wal, stored, err = a.data.OpenLog(); err != nil {
			return nil, err
		}
		for _, r := range a.wal.Repairs() {
			a.log.Warn("log: repaired the Raft log", "repair", r.String())
		}
		if snapshot, err = loadSnapshot(a.wal); err != nil {
			return nil, err
		}
		if cfg.Recovery, err = a.readPeersFile(stored); err != nil {
			return nil, err
		}
		if err = a.checkDivergence(cfg.Recovery != nil); err != nil {
			return nil, err
		}
		cfg.CommitMark = readMark(a.data.LogDisk())
	}
	return server.New(now, cfg, stored, snapshot)
}

// loadSnapshot reads the log's snapshot. It returns nil if there is none.
func loadSnapshot(w *wal.WAL) (*state.View, error) {
	_, src, err := w.OpenSnapshot()
	if errors.Is(err, wal.ErrNoSnapshot) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer src.Close()
	return state.LoadView(src)
}

// reloadableConfig returns the part of a server's configuration that a reload can
// change.
func reloadableConfig(c config.Raft) server.Config {
	return server.Config{
		Raft: raft.Config{
			ElectionTimeoutMin: c.ElectionMin, ElectionTimeoutMax: c.ElectionMax, KeepEntries: c.TrailingLogs,
		},
		SnapshotEntries: uint64(c.SnapshotThreshold), SnapshotInterval: c.SnapshotInterval,
	}
}

func (a *serverAgent) serverConfig() server.Config {
	reloadable := reloadableConfig(a.cfg.Raft)
	raftCfg := reloadable.Raft
	raftCfg.HeartbeatInterval = a.cfg.Raft.Heartbeat
	return server.Config{
		ID: raft.NodeID(a.nodeID), Name: a.cfg.Node.Name, Datacenter: a.cfg.Node.Datacenter,
		Addr: a.serverAddr(), DataDir: a.data.Path(datadir.Root), Security: a.enforcer.current.Load().Record,
		Build: a.opts.Version, Tags: a.neighborTags(federation.StoredGeneration(a.data)),
		Bootstrap: a.cfg.Server.BootstrapExpect == 1, Expect: a.expectedServers(), HoldBootstrap: a.hasJoinTargets(),
		Raft: raftCfg, Gossip: a.gossipConfig(),
		DiscoveryTimeout: 3 * join.StaggerDelay, // long enough to skip two unresponsive join targets
		HoldTimeout:      a.cfg.Raft.LeaderWait,
		// all may await one barrier
		MaxRequests:     server.DefaultMaxRequests + max(0, a.cfg.Limits.BlockingQueries-api.DefaultMaxWaiting),
		SnapshotEntries: reloadable.SnapshotEntries, SnapshotInterval: reloadable.SnapshotInterval,
		History:   server.HistoryConfig{Disabled: !a.cfg.History.Enabled, Limits: a.cfg.History.Limits()},
		Sizes:     a.opts.Sizes,
		WallClock: func(time.Duration) time.Time { return time.Now() },
		Rand:      a.opts.Rand.NewRand(),
		Trace:     telemetry.NewRaftLog(a.log, a.memberName).Log,
	}
}

// serverAddr returns the address at which other servers reach this one.
func (a *Agent) serverAddr() netip.AddrPort {
	return netip.AddrPortFrom(a.cfg.Addresses.Advertise, uint16(a.cfg.Ports.Server))
}

// expectedServers returns the value for server.Config.Expect. It is 0 for
// -bootstrap-expect=1, which sets Config.Bootstrap instead.
func (a *serverAgent) expectedServers() int {
	if a.cfg.Server.BootstrapExpect > 1 {
		return a.cfg.Server.BootstrapExpect
	}
	return 0
}
