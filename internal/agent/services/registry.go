package services

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/services/probe"
	"praetor/internal/datadir"
	"praetor/internal/diagnosis"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/slowlock"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
)

// Options configures a Registry.
type Options struct {
	Local        localcatalog.Config
	Scripts      bool         // allow script checks from any source, including HTTP
	LocalScripts bool         // allow script checks in definitions from files
	Dir          *datadir.Dir // nil disables persistence
	Servers      Servers
	TLS          func() *tls.Config // see probe.Options
	Network      network.Network
	Rand         entropy.Source
	Tokens       *access.Tokens
	AgentToken   func() access.Credential // for node updates and deregistrations
	Log          *slog.Logger
}

// Servers is the registry's interface to the cluster.
type Servers interface {
	// Await waits until a server is known or ctx is done.
	Await(ctx context.Context)
	// Write appends a command to the replicated log.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// NodeEntries returns a node's entries in the catalog. The result is never stale.
	NodeEntries(ctx context.Context, node string) (localcatalog.View, error)
}

// Registry holds the services and checks of this agent. It connects the pure core that
// makes the decisions (package localcatalog), the runner that executes the checks (package
// probe), and the server calls that keep the catalog in sync.
type Registry struct {
	loop         *loop.Loop
	ctx          context.Context
	state        *localcatalog.State
	runner       *probe.Runner
	allowScripts bool
	servers      Servers
	node         string
	log          *slog.Logger
	watch        *serviceWatch // nil if no caller is waiting
	waiters      syncWaiters

	warnedNoLeader bool // since the last successful sync; accessed only on the loop

	tokens     *access.Tokens
	agentToken func() access.Credential

	// definitionMu is held while a definition is changed and its file is written.
	// Without it, two concurrent changes could leave the file with an older definition
	// than the agent has.
	definitionMu sync.Mutex
	dir          *datadir.Dir

	// unusable has the names of the definition files that are corrupt or were written by
	// a newer release. Their services may be healthy, so their catalog entries are retained.
	unusable sync.Map

	reportsDue chan struct{} // wakes persistReports

	callCtx     context.Context // for calls to servers; canceled before ctx when the agent leaves
	cancelCalls context.CancelFunc
	leaving     bool           // start no more calls; accessed only on the loop
	calls       sync.WaitGroup // calls in flight
}

// CallTimeout is the timeout for one call to the servers. It exceeds the time that
// servers hold a request while waiting for a leader.
const CallTimeout = 15 * time.Second

// New returns a registry that contains the given definitions from the configuration
// files, plus those registered over HTTP before the agent restarted.
func New(
	ctx context.Context, c loop.Clock, o Options, services []localcatalog.Service, checks []localcatalog.Check,
) (*Registry, error) {
	r := &Registry{
		loop: loop.New(c), ctx: ctx, servers: o.Servers, node: o.Local.Node.Node,
		log: o.Log, allowScripts: o.Scripts, dir: o.Dir,
		tokens: o.Tokens, agentToken: o.AgentToken, reportsDue: make(chan struct{}, 1),
	}
	r.callCtx, r.cancelCalls = context.WithCancel(ctx)
	o.Local.Unreadable = r.isUnusable
	r.state = localcatalog.New(c.Now(), o.Local)
	r.loop.Tick, r.loop.Deadline, r.loop.Flush = r.state.Tick, r.state.Deadline, r.applyEffects
	r.runner = probe.New(probe.Options{
		Scripts: o.Scripts, LocalScripts: o.LocalScripts, TLS: o.TLS, Network: o.Network, Rand: o.Rand,
		Report: r.report, FetchAliasedNode: r.fetchAliasedNode,
	})
	// The order matters. Services from HTTP come first, because a check from a
	// file may belong to one, and because a file's definition replaces one with
	// the same ID. Checks from HTTP come after the files, because they may
	// belong to a service from a file.
	if err := r.restoreServices(c.Now()); err != nil {
		return nil, err
	}
	r.replaceFileDefinitions(c.Now(), services, checks)
	if err := r.restoreChecks(c.Now()); err != nil {
		return nil, err
	}
	if err := r.restoreMaintenance(c.Now()); err != nil {
		return nil, err
	}
	r.restoreReports(c.Now())
	return r, nil
}

// Run runs the registry until ctx is done, then writes the latest TTL check reports to
// disk.
func (r *Registry) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { r.persistReports(ctx) })
	r.loop.Run(ctx)
	wg.Wait()
}

// Close stops all checks.
func (r *Registry) Close() { r.runner.Close() }

// ReloadDefinitions replaces the node metadata and the definitions from the config files.
// It returns one error for each unusable definition.
func (r *Registry) ReloadDefinitions(
	ctx context.Context, node catalog.Node, services []localcatalog.Service, checks []localcatalog.Check,
) (unusable []error, err error) {
	err = r.loop.Call(ctx, func(now time.Duration) {
		r.state.SetNode(node)
		unusable = r.replaceFileDefinitions(now, services, checks)
	})
	return unusable, err
}

// SetDiscardOutput sets whether check output is omitted from the catalog.
func (r *Registry) SetDiscardOutput(ctx context.Context, discard bool) error {
	return r.loop.Call(ctx, func(time.Duration) { r.state.SetDiscardOutput(discard) })
}

// SetClusterSize sets the number of agents. In a large cluster, each agent runs
// anti-entropy less often.
func (r *Registry) SetClusterSize(n int) {
	r.loop.TryPost(func(time.Duration) { r.state.SetClusterSize(n) })
}

// SyncSoon schedules an anti-entropy run after a short delay. Call it when other
// members had marked this agent as failed or left, because its services may have been
// removed along with its node.
func (r *Registry) SyncSoon() {
	r.loop.TryPost(func(now time.Duration) { r.state.SyncSoon(now, localcatalog.RejoinSyncWindow) })
}

// Resync starts an anti-entropy run within seconds, even if earlier ones have failed. Call it
// when the agent has other servers, or its own are back.
func (r *Registry) Resync() { r.loop.TryPost(r.state.Resync) }

// SyncNow starts an anti-entropy run immediately. Call it after a token has changed.
func (r *Registry) SyncNow() {
	r.loop.TryPost(func(now time.Duration) { r.state.SyncSoon(now, 0) })
}

// TryServices arranges for f to be called on the loop with the services as they should
// appear in the catalog. It does not block. If the loop's queue is full, it returns
// false and f is not called.
func (r *Registry) TryServices(f func([]*catalog.Service)) bool {
	return r.loop.TryPost(func(time.Duration) { f(r.services()) })
}

// report receives a check result from the runner.
func (r *Registry) report(id, status, output string) {
	r.loop.Post(r.ctx, func(now time.Duration) {
		r.state.SetCheck(now, id, status, output) // an error only means that the check has been removed
	})
}

// fetchAliasedNode fetches the catalog entries of the node that an alias check follows,
// using the check's token.
func (r *Registry) fetchAliasedNode(ctx context.Context, c localcatalog.Check) (localcatalog.View, error) {
	token := make(chan access.Credential, 1)
	if err := r.loop.Call(ctx, func(time.Duration) { token <- r.tokenOf(c.ServiceID, c.ID) }); err != nil {
		return localcatalog.View{}, err
	}
	r.servers.Await(ctx)
	return r.servers.NodeEntries((<-token).NewContext(ctx), c.Probe.Node)
}

// applyEffects applies the effects that the core produced.
func (r *Registry) applyEffects(now time.Duration) {
	r.wakeWatchers()
	r.releaseWaiters()
	if r.state.TakeReportsChanged() {
		slowlock.Wake(r.reportsDue)
	}
	e := r.state.Effects(now)
	for _, id := range e.Stop {
		r.runner.Stop(id)
	}
	for _, c := range e.Start {
		if warning := r.runner.Start(c); warning != "" {
			r.log.Warn("agent: "+warning, "check", c.ID)
		}
	}
	for _, c := range e.Calls {
		if !r.leaving {
			write := r.writeFunc(c)
			r.calls.Go(func() { r.callServers(c, write) })
		}
	}
	for _, ev := range e.Events {
		r.handleEvent(ev)
	}
}

// handleEvent logs an event from the core. If a service was reaped, it also removes the
// service's files.
func (r *Registry) handleEvent(ev localcatalog.Event) {
	switch ev.Kind {
	case localcatalog.ServiceReaped:
		r.log.Warn("agent: "+ev.Text, "service", ev.ID)
		r.removeServiceFiles(ev.ID, r.state.TakeRemovedChecks())
	case localcatalog.CheckFailing:
		r.log.Warn("agent: "+ev.Text, "check", ev.ID, "reason", loggedReason(ev.Output))
	case localcatalog.CheckRecovered:
		r.log.Info("agent: "+ev.Text, "check", ev.ID)
	case localcatalog.SyncError:
		// Every retry fails for as long as there is no leader, and one warning says it all.
		level, noLeader := slog.LevelWarn, strings.Contains(ev.Text, state.ErrNoLeader.Error())
		if noLeader && r.warnedNoLeader {
			level = slog.LevelDebug
		}
		r.warnedNoLeader = r.warnedNoLeader || noLeader
		r.log.Log(r.ctx, level, "agent: anti-entropy: "+ev.Text)
	default:
		r.warnedNoLeader = r.warnedNoLeader && ev.Kind != localcatalog.SyncOK
		r.log.Info("agent: anti-entropy: "+ev.Text, "id", ev.ID)
	}
}

// loggedReason returns the part of a check's output that belongs in the log, which has
// more readers than the catalog. It omits the body of an HTTP response, and anything
// that looks like a secret.
func loggedReason(output string) string {
	if strings.HasPrefix(output, "HTTP ") {
		output, _, _ = strings.Cut(output, " Output: ")
	}
	return diagnosis.Reason(redact.Strict(output))
}

// stopSyncTimeout is how long a leaving agent waits for its calls in flight.
const stopSyncTimeout = time.Second

// StopSync stops anti-entropy, and waits briefly for calls in flight to finish.
func (r *Registry) StopSync(ctx context.Context) {
	r.loop.Call(ctx, func(time.Duration) { r.leaving = true })
	done := make(chan struct{})
	go func() { r.calls.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(stopSyncTimeout):
	}
	r.cancelCalls()
}

// callServers makes one call to the servers and passes the result to the core.
func (r *Registry) callServers(c localcatalog.Call, write func(context.Context) error) {
	ctx, cancel := context.WithTimeout(r.callCtx, CallTimeout)
	defer cancel()
	r.servers.Await(ctx)
	if c.Kind == localcatalog.Fetch {
		v, err := r.servers.NodeEntries(r.agentToken().NewContext(ctx), r.node)
		if acl.IsForbidden(err) { // services with their own tokens still sync; the node write reports the error
			v, err = localcatalog.View{Partial: true}, nil
		}
		r.loop.Post(r.ctx, func(now time.Duration) { r.state.FetchDone(now, c.ID, v, err) })
		return
	}
	err, complete := write(ctx), r.state.WriteDone
	if acl.IsForbidden(err) {
		complete = r.state.WriteDenied
	}
	r.loop.Post(r.ctx, func(now time.Duration) {
		r.waiters.timedOut = false
		complete(now, c.ID, err)
	})
}

// ResultError returns the error of a write: err if it is non-nil, and otherwise any
// error in r.
func ResultError(r state.Result, err error) error {
	if err == nil && r.Err != "" {
		return errors.New(r.Err)
	}
	return err
}
