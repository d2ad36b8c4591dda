package services

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/services/probe"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network"
	"praetor/internal/local"
	"praetor/internal/state"
)

// Options are the settings of a Registry.
type Options struct {
	Local        local.Config
	Scripts      bool   // allow script checks in all definitions, also those over HTTP
	LocalScripts bool   // allow script checks in definitions from files
	Dir          string // the agent's data directory; "" means that nothing is kept
	Servers      Servers
	TLS          func() *tls.Config // see probe.Options
	Network      network.Network
	Rand         entropy.Source
	Tokens       *access.Tokens
	AgentToken   func() access.Credential // for the node, and for removing
	Log          *slog.Logger
}

// Servers is what the registry needs of the cluster.
type Servers interface {
	// Await waits until there is a server to ask, or until ctx ends.
	Await(ctx context.Context)
	// Write appends a command to the replicated log.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// Registered returns what the catalog holds of a node. The answer is never
	// stale.
	Registered(ctx context.Context, node string) (local.View, error)
}

// Registry holds the services and checks of this agent. It connects three
// parts: the pure core that decides (package local), the runner that runs the
// checks (package probe), and the calls with which the catalog is made to
// agree.
type Registry struct {
	loop    *loop.Loop
	ctx     context.Context
	state   *local.State
	runner  *probe.Runner
	scripts bool
	servers Servers
	node    string
	log     *slog.Logger
	watch   *serviceWatch // nil if nobody waits
	waiters syncWaiters

	tokens     *access.Tokens
	agentToken func() access.Credential

	// defineMu is held while a definition is changed and its file is written.
	// Without it, two changes at the same time could leave an older definition
	// in the file than in the agent.
	defineMu sync.Mutex
	dir      string
	unusable unusableFiles

	reportsDue chan struct{} // wakes persistReports

	callCtx     context.Context // of calls to the servers; ends before ctx when the agent leaves
	cancelCalls context.CancelFunc
	leaving     bool           // make no more calls; only the loop uses it
	calls       sync.WaitGroup // calls under way
}

// CallTimeout is the time limit of one call to the servers. It is longer than
// servers hold a request while they look for a leader.
const CallTimeout = 15 * time.Second

// New returns a registry with two kinds of definitions: those from the
// configuration files, and those that were registered over HTTP before the
// agent was restarted.
func New(ctx context.Context, c loop.Clock, o Options, services []local.Service, checks []local.Check) (*Registry, error) {
	r := &Registry{
		loop: loop.New(c), ctx: ctx, servers: o.Servers, node: o.Local.Node.Node, log: o.Log, scripts: o.Scripts, dir: o.Dir,
		tokens: o.Tokens, agentToken: o.AgentToken, reportsDue: make(chan struct{}, 1),
	}
	r.callCtx, r.cancelCalls = context.WithCancel(ctx)
	o.Local.Unreadable = r.unusable.has
	r.state = local.New(c.Now(), o.Local)
	r.loop.Tick, r.loop.Deadline, r.loop.Flush = r.state.Tick, r.state.Deadline, r.applyEffects
	r.runner = probe.New(probe.Options{
		Scripts: o.Scripts, LocalScripts: o.LocalScripts, TLS: o.TLS, Network: o.Network, Rand: o.Rand,
		Report: r.report, Aliased: r.fetchAliasedNode,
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

// file returns the path of a file in the data directory.
func (r *Registry) file(elem ...string) string {
	return filepath.Join(append([]string{r.dir}, elem...)...)
}

// Run runs until ctx ends. It then writes the last reports to TTL checks to
// disk.
func (r *Registry) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { r.persistReports(ctx) })
	r.loop.Run(ctx)
	wg.Wait()
}

// Close stops all checks.
func (r *Registry) Close() { r.runner.Close() }

// Redefine replaces the definitions from the configuration files and the
// metadata of the node. It returns one error for each definition that it cannot use.
func (r *Registry) Redefine(ctx context.Context, node catalog.Node, services []local.Service, checks []local.Check) (unusable []error, err error) {
	var found []error // after an error, the loop may still write it
	err = r.loop.Call(ctx, func(now time.Duration) {
		r.state.SetNode(node)
		found = r.replaceFileDefinitions(now, services, checks)
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// SetDiscardOutput sets whether the output of checks is kept out of the catalog.
func (r *Registry) SetDiscardOutput(ctx context.Context, discard bool) error {
	return r.loop.Call(ctx, func(time.Duration) { r.state.SetDiscardOutput(discard) })
}

// SetClusterSize sets the number of agents. In a large cluster, each agent
// compares itself with the catalog less often.
func (r *Registry) SetClusterSize(n int) {
	r.loop.TryPost(func(time.Duration) { r.state.SetClusterSize(n) })
}

// SyncSoon compares the services with the catalog soon. It is for an agent that
// the others believed to be gone: its services may have been removed together
// with its node.
func (r *Registry) SyncSoon() {
	r.loop.TryPost(func(now time.Duration) { r.state.SyncSoon(now, local.RejoinSyncWindow) })
}

// SyncNow compares the services with the catalog. It is for a new token.
func (r *Registry) SyncNow() {
	r.loop.TryPost(func(now time.Duration) { r.state.SyncSoon(now, 0) })
}

// TryServices calls f with the services in the form that the catalog must hold.
// It does not wait. If too much else is waiting for the loop, it does not call
// f and returns false.
func (r *Registry) TryServices(f func([]*catalog.Service)) bool {
	return r.loop.TryPost(func(time.Duration) { f(r.services()) })
}

// report takes the result of a check from the runner.
func (r *Registry) report(id, status, output string) {
	r.loop.Post(r.ctx, func(now time.Duration) {
		r.state.SetCheck(now, id, status, output) // an error only means that the check was removed meanwhile
	})
}

// fetchAliasedNode asks a server what the catalog holds of the node that an alias check
// follows. It sees what the token of the check may see.
func (r *Registry) fetchAliasedNode(ctx context.Context, c local.Check) (local.View, error) {
	token := make(chan access.Credential, 1)
	if err := r.loop.Call(ctx, func(time.Duration) { token <- r.tokenOf(c.ServiceID, c.ID) }); err != nil {
		return local.View{}, err
	}
	r.servers.Await(ctx)
	return r.servers.Registered((<-token).NewContext(ctx), c.Probe.Node)
}

// applyEffects does what the core asks for.
func (r *Registry) applyEffects(now time.Duration) {
	r.wakeWatchers()
	r.releaseWaiters()
	if r.state.TakeReportsDue() {
		select {
		case r.reportsDue <- struct{}{}:
		default:
		}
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
		r.logEvent(ev)
	}
}

// logEvent logs an event of the core.
func (r *Registry) logEvent(ev local.Event) {
	switch ev.Kind {
	case local.Reaped:
		r.log.Warn("agent: "+ev.Text, "service", ev.ID)
		r.removeServiceFiles(ev.ID, r.state.RemovedChecks())
	case local.Failing:
		r.log.Warn("agent: "+ev.Text, "check", ev.ID)
	case local.Recovered:
		r.log.Info("agent: "+ev.Text, "check", ev.ID)
	case local.SyncError:
		r.log.Warn("agent: anti-entropy: " + ev.Text)
	default:
		r.log.Info("agent: anti-entropy: "+ev.Text, "id", ev.ID)
	}
}

// stopSyncTimeout is how long an agent that leaves waits for its last calls.
const stopSyncTimeout = time.Second

// StopSync ends anti-entropy. Calls under way get a moment to end.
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

// callServers makes one call to the servers and gives the answer to the core.
func (r *Registry) callServers(c local.Call, write func(context.Context) error) {
	ctx, cancel := context.WithTimeout(r.callCtx, CallTimeout)
	defer cancel()
	r.servers.Await(ctx)
	if c.Kind == local.Fetch {
		v, err := r.servers.Registered(r.agentToken().NewContext(ctx), r.node)
		if acl.IsForbidden(err) { // services with tokens of their own go on, and the write of the node reports it
			v, err = local.View{Partial: true}, nil
		}
		r.loop.Post(r.ctx, func(now time.Duration) { r.state.Fetched(now, c.ID, v, err) })
		return
	}
	err, complete := write(ctx), r.state.Done
	if acl.IsForbidden(err) {
		complete = r.state.Denied
	}
	r.loop.Post(r.ctx, func(now time.Duration) {
		r.waiters.timedOut = false
		complete(now, c.ID, err)
	})
}

// runOnLoop runs f on the loop and returns its error.
func (r *Registry) runOnLoop(ctx context.Context, f func(now time.Duration) error) (err error) {
	if e := r.loop.Call(ctx, func(now time.Duration) { err = f(now) }); e != nil {
		return e
	}
	return err
}

// ResultError returns the error of a write: err, or the one in its result.
func ResultError(r state.Result, err error) error {
	if err == nil && r.Err != "" {
		return errors.New(r.Err)
	}
	return err
}
