package agent

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/agent/config"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/lookup"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/services"
	"praetor/internal/agent/telemetry"
	"praetor/internal/agent/transport"
	"praetor/internal/agent/trust"
	"praetor/internal/datadir"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network"
	"praetor/internal/lib/sizes"
	"praetor/internal/lib/slowlock"
	"praetor/internal/localcatalog"
	"praetor/raft/wal"
)

// Options are the settings of an agent.
type Options struct {
	Config  *config.Config
	Version string // reported to other agents and in the API
	Log     *slog.Logger
	// Reload rereads the configuration for SIGHUP and /v1/agent/reload, and returns it
	// along with any warnings. It is nil if the agent has no configuration files.
	Reload func() (*config.Config, []string, error)
	// OnReload, if not nil, is called with the effective configuration after each
	// accepted reload. It applies settings that the agent does not own, such as the log
	// level.
	OnReload func(*Agent, *config.Config)

	// The remaining fields replace the environment, so that tests can run an unmodified
	// agent under injected faults. Zero values select the real system.

	Network network.Network // opens every socket and resolves every name
	Rand    entropy.Source  // provides every random number, except inside crypto/tls
	FS      datadir.FS      // holds the data directory
	Sizes   sizes.Overrides // shrinks internal limits
}

func (opts *Options) setDefaults() {
	if opts.Network == nil {
		opts.Network = network.System
	}
}

// Agent is a running agent. Create one with Start and shut it down with Stop.
type Agent struct {
	// Exactly one of these is set. It holds the role-specific components.
	server *serverAgent
	client *clientAgent

	cfg         *config.Config // the startup configuration; see currentConfig
	opts        Options
	log         *slog.Logger
	logStream   *telemetry.LogStream // streams the log to HTTP clients
	hostMetrics telemetry.HostMetrics
	nodeID      string
	data        *datadir.Dir  // nil if nothing is stored on disk
	gossipGuard *gossip.Guard // encrypts gossip
	trust       *trust.Policy // authenticates and encrypts all other traffic
	lan         *gossip.Pool
	services    *services.Registry
	http        []*http.Server
	dns         []*dns.Server

	events  *telemetry.EventLog
	cluster transport.Cluster
	lookups *lookup.Cache // DNS lookups in any datacenter
	routes  *api.API      // serves user requests
	own     http.Handler  // see RoundTrip
	fatal   chan error    // receives the error that stops the agent

	tokens   *access.Tokens
	aclGuard *access.Guard // nil if the agent never checks tokens
	enforcer enforcer

	reloadMu    slowlock.Mutex                // held while the configuration changes
	reloadedCfg atomic.Pointer[config.Config] // nil until the first reload

	leaving   chan struct{} // closed after a leave requested over HTTP
	leaveOnce sync.Once

	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup
}

// role is the part of an agent that differs between servers and clients.
type role interface {
	// buildRole creates the LAN gossip pool and sets up access to the replicated state.
	buildRole(ctx context.Context, c loop.Clock, ls *listeners) error
	// serveRole starts the role's goroutines, which run until ctx is canceled.
	serveRole(ctx context.Context, ls *listeners)
}

func (a *Agent) role() role {
	if a.server != nil {
		return a.server
	}
	return a.client
}

// inWAN reports whether the agent is a server with a WAN gossip pool.
func (a *Agent) inWAN() bool { return a.server != nil && a.server.federation.Pool != nil }

// Start starts an agent, which runs until Stop is called. On failure, Start releases
// everything it acquired and returns an error that says how to fix the problem.
func Start(opts Options) (_ *Agent, err error) {
	tuneGC()
	opts.setDefaults()
	ctx, cancel := context.WithCancelCause(sizes.With(context.Background(), opts.Sizes))
	a := &Agent{
		cfg: opts.Config, opts: opts, logStream: new(telemetry.LogStream), cancel: cancel,
		events:  telemetry.NewEventLog(),
		leaving: make(chan struct{}),
		fatal:   make(chan error, 1),
	}
	if a.cfg.Server.Enabled {
		a.server = &serverAgent{Agent: a}
	} else {
		a.client = &clientAgent{Agent: a}
	}
	a.log = slog.New(a.logStream.Wrap(opts.Log.Handler()))
	defer func() {
		if err != nil {
			a.cancel(err)
			a.closeFiles()
		}
	}()
	if !a.cfg.Storage.InMemory {
		a.data = datadir.New(a.cfg.Storage.Dir, datadir.Options{FS: opts.FS, Log: a.log})
		if err = a.data.Create(); err != nil {
			return nil, err
		}
	}
	if err = a.prepare(); err != nil {
		return nil, err
	}
	ls := new(listeners)
	defer func() {
		if err != nil {
			ls.close()
		}
	}()
	if err = ls.open(a); err != nil {
		return nil, err
	}
	if err = a.build(ctx, ls); err != nil {
		return nil, err
	}
	a.serve(ctx, ls)
	return a, nil
}

// build creates the core, its driver and the components that use them, without starting
// any of them.
func (a *Agent) build(ctx context.Context, ls *listeners) error {
	c := loop.NewClock()
	if err := a.role().buildRole(ctx, c, ls); err != nil {
		return err
	}
	if err := a.buildAccess(); err != nil {
		return err
	}
	a.buildLookups(ctx)
	if err := a.buildDNSServers(len(ls.dns)); err != nil {
		return err
	}
	return a.buildServices(ctx, c)
}

func (a *Agent) buildServices(ctx context.Context, c loop.Clock) (err error) {
	checks := a.cfg.Checks
	a.services, err = services.New(ctx, c, services.Options{
		Local: localcatalog.Config{
			Node: a.catalogNode(), OutputDelay: checks.OutputDelay, Sizes: a.opts.Sizes,
			OutputMax: checks.OutputMax, DiscardOutput: checks.DiscardOutput, Rand: a.opts.Rand.NewRand(),
		},
		Scripts: checks.Scripts, LocalScripts: checks.LocalScripts, TLS: a.trust.HealthCheckConfig,
		Network: a.opts.Network, Rand: a.opts.Rand,
		Dir: a.data, Servers: a.cluster, Tokens: a.tokens, AgentToken: a.agentToken, Log: a.log,
	}, a.cfg.Definitions.Services, a.cfg.Definitions.Checks)
	return err
}

// serve starts the components that build created.
func (a *Agent) serve(ctx context.Context, ls *listeners) {
	a.spawn(func() { a.lan.Loop.Run(ctx) })
	a.spawn(func() { a.lan.Run(ctx) })
	a.spawn(func() { a.trust.Run(ctx) })
	a.spawn(func() { a.storeSecurity(ctx) })
	a.spawn(func() { a.services.Run(ctx) })
	if !a.cfg.Node.NoCoordinates {
		a.spawn(func() { a.sendCoordinates(ctx) })
	}
	a.spawn(func() {
		if err := a.lan.JoinCluster(ctx, a.allowBootstrap); err != nil {
			a.fail(err)
		}
	})
	a.routes = a.newAPI(ctx)
	a.role().serveRole(ctx, ls)
	a.serveHTTP(ctx, ls)
	a.serveDNS(ls)
}

// spawn runs f in a goroutine that Stop waits for.
func (a *Agent) spawn(f func()) { a.tasks.Go(f) }

func (a *Agent) newAPI(ctx context.Context) *api.API {
	c := api.Config{
		Datacenter: a.cfg.Node.Datacenter, Agent: agentAPI{a, a.services},
		MaxWaiting: a.cfg.Limits.BlockingQueries, MaxValue: a.cfg.Limits.KVValueBytes,
		MaxTxn:            max(a.cfg.Limits.TxnBodyBytes, a.cfg.Limits.KVValueBytes),
		SessionTTLMin:     a.cfg.Limits.SessionTTLMin,
		Rates:             rateLimits(a.cfg.Limits.Rate),
		DiscoveryMaxStale: a.cfg.HTTP.DiscoveryMaxStale, NoCache: !a.cfg.HTTP.UseCache, Context: ctx,
		Gossip: a.gossipMembers, Cluster: a.clusterView, Access: a.aclGuard,
		Jitter: a.opts.Rand.Duration, Seed: a.opts.Rand.Seed,
	}
	c.MetricName = a.metricName
	if !a.cfg.Telemetry.NoHostname {
		c.MetricsHost, _ = os.Hostname()
	}
	if a.server != nil {
		c.Store = refusingStore{a.server.driver, a.aclRefusal}
		c.Datacenters = a.server.federation
		c.Elsewhere = a.server.failoverTargets
		c.AskDatacenter = a.server.federation.Do
	} else {
		c.Forward, c.ServersLostAt = a.client.servers.Proxy(), a.client.servers.LostAt
	}
	return api.New(c)
}

// fail reports a fatal error on the Failed channel, unless one is already pending.
func (a *Agent) fail(err error) {
	select {
	case a.fatal <- err:
	default:
	}
}

// Failed returns a channel that receives an error if the agent cannot continue.
func (a *Agent) Failed() <-chan error { return a.fatal }

// Leaving returns a channel that is closed once the agent has left the cluster in
// response to an HTTP request.
func (a *Agent) Leaving() <-chan struct{} { return a.leaving }

// LeaveRaft removes a server from the Raft configuration so that it can Leave. If the
// other servers still need this one, LeaveRaft changes nothing and returns an error
// that explains why. It blocks for at most timeout. On a client it does nothing,
// because a client may always leave.
func (a *Agent) LeaveRaft(ctx context.Context, timeout time.Duration) error {
	if a.server == nil {
		return nil
	}
	return a.server.driver.leaveCluster(ctx, timeout)
}

// Leave announces to the other members that this agent is leaving. Call LeaveRaft
// before it and Stop after it. Leave stops anti-entropy first, because the leader
// removes this node from the catalog and the agent must not register it again.
func (a *Agent) Leave(ctx context.Context) error {
	a.services.StopSync(ctx)
	if a.inWAN() {
		var wanLeave sync.WaitGroup
		wanLeave.Go(func() {
			if err := a.server.federation.Pool.Leave(ctx); err != nil {
				a.log.Warn("agent: cannot announce the leave; other datacenters will consider this server failed",
					"pool", "wan", "error", err)
			}
		})
		defer wanLeave.Wait()
	}
	return a.lan.Leave(ctx)
}

// stopTimeout is how long each step of Stop waits for requests to finish.
const stopTimeout = 2 * time.Second

// Stop shuts the agent down. Every acknowledged write is already on disk.
//
// The agent first stops accepting users' connections, so that they switch to another
// agent. A server then transfers leadership, if it is the leader, and sends the client
// agents to other servers, so that in-flight writes can succeed. Finally the agent stops
// everything else.
func (a *Agent) Stop() { a.stop(stopTimeout) }

// Abort stops the agent without waiting for requests or for a new leader. To
// simulate a crash, a test first disconnects the agent's network and disk.
func (a *Agent) Abort() { a.stop(0) }

func (a *Agent) stop(timeout time.Duration) {
	for _, s := range a.http {
		go s.Shutdown(context.Background())
	}
	if a.server != nil {
		for _, step := range []func(context.Context){a.server.driver.prepareShutdown, a.server.port.Drain} {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			step(ctx)
			cancel()
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	a.cancel(loop.ErrStopped)
	for _, s := range a.http {
		if s.Shutdown(ctx) != nil {
			s.Close()
		}
	}
	for _, s := range a.dns {
		s.Shutdown(ctx)
	}
	a.services.Close()
	a.tasks.Wait()
	a.closeFiles()
}

func (a *Agent) closeFiles() {
	if a.server != nil && a.server.wal != nil {
		if err := a.server.wal.Close(); err != nil && !errors.Is(err, wal.ErrClosed) {
			a.log.Warn("log: cannot close the Raft log", "error", err)
		}
	}
	a.data.Close()
}

// ID returns the node's ID, a UUID.
func (a *Agent) ID() string { return a.nodeID }
