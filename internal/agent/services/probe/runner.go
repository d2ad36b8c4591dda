package probe

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"
	"unicode/utf8"

	"praetor/catalog"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/slowlock"
	"praetor/internal/localcatalog"
)

// DisabledOutput is the output of a script check that is not allowed to run.
const DisabledOutput = "script checks are disabled on this agent: start it with -enable-local-script-checks (definitions from files) or -enable-script-checks (also over HTTP)"

const (
	maxInitialDelay = time.Second // a check's first run starts at a random time within this
	maxScripts      = 128         // concurrent scripts; others wait
)

// Options configures a Runner.
type Options struct {
	Scripts      bool // run script checks from any source
	LocalScripts bool // run script checks from files
	// TLS returns a fresh base configuration for each run, to which the check adds its
	// own settings. Nil means the system CAs and no client certificate.
	TLS     func() *tls.Config
	Network network.Network // connects to the targets of checks
	Rand    entropy.Source  // staggers the first runs
	// Report receives each result. It is called from many goroutines. A check does not
	// run again until Report returns.
	Report func(id, status, output string)
	// FetchAliasedNode returns the catalog entries of the node that an alias check
	// follows.
	FetchAliasedNode func(context.Context, localcatalog.Check) (localcatalog.View, error)
}

// Runner runs checks. Its methods may be called from any goroutine, but not
// from within Report.
type Runner struct {
	opt         Options
	probe       func(context.Context, localcatalog.Check) (status, output string) // replaced by tests
	scriptSlots chan struct{}                                                     // semaphore for running scripts
	wg          sync.WaitGroup

	mu   sync.Mutex
	runs map[string]context.CancelFunc // by check ID; nil after Close
}

// New returns a Runner with no checks.
func New(opt Options) *Runner {
	return &Runner{
		opt: opt, probe: prober{opt.Network, opt.TLS}.probe, scriptSlots: make(chan struct{}, maxScripts),
		runs: map[string]context.CancelFunc{},
	}
}

// Start starts running the check, replacing any check with the same ID. It ignores
// checks that do not run at an interval (see [localcatalog.Kind.RunsPeriodically]). For a
// script that is not allowed to run, Start reports a status once (see disabledStatus)
// and returns a warning. Otherwise it returns "".
func (r *Runner) Start(def localcatalog.Check) (warning string) {
	if !def.Probe.Kind.RunsPeriodically() {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.runs == nil {
		return "" // closed
	}
	if cancel := r.runs[def.ID]; cancel != nil {
		cancel()
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.runs[def.ID] = cancel
	if !r.allowed(def) {
		status := disabledStatus(def)
		r.wg.Go(func() { r.opt.Report(def.ID, status, DisabledOutput) })
		return "check " + def.ID + ": " + DisabledOutput
	}
	r.wg.Go(func() { r.loop(ctx, def) })
	return ""
}

// disabledStatus returns the status of a script check that is not allowed to run. A
// service check is critical, because the service's health is unknown. A node check is
// only a warning, because it applies to all services on the node. A disabled script
// must not remove them all from discovery.
func disabledStatus(def localcatalog.Check) string {
	if def.ServiceID == "" {
		return catalog.Warning
	}
	return catalog.Critical
}

func (r *Runner) allowed(def localcatalog.Check) bool {
	return !def.Probe.Kind.RunsCommand() || r.opt.Scripts || r.opt.LocalScripts && def.Source == localcatalog.FromFile
}

// Stop stops the check with the given ID, if it is running, and kills all processes
// started by its current run. It does not wait, so one more result may still be
// reported.
func (r *Runner) Stop(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if cancel := r.runs[id]; cancel != nil {
		cancel()
		delete(r.runs, id)
	}
}

// Close stops all checks and waits for the runs in progress, except those that cannot
// be killed. Report must not block indefinitely during Close.
func (r *Runner) Close() {
	r.mu.Lock()
	for _, cancel := range r.runs {
		cancel()
	}
	r.runs = nil
	r.mu.Unlock()
	r.wg.Wait()
}

// loop runs one check repeatedly until ctx is done.
func (r *Runner) loop(ctx context.Context, def localcatalog.Check) {
	for wait := r.opt.Rand.Duration(min(def.Probe.Interval, maxInitialDelay)); slowlock.Sleep(ctx, wait); {
		start := time.Now()
		if !r.run(ctx, def) {
			return
		}
		wait = def.Probe.Interval - time.Since(start)
	}
}

// overdueAfter is how long a run may take to finish after its timeout. On timeout, a
// script and its child processes are killed. However, a process that is blocked on an
// unresponsive disk or network file system cannot be killed, so such a run may never
// finish.
const overdueAfter = 3 * killGrace

// run runs the check once and reports the result. If the run is overdue, it reports a
// timeout and then waits for the run to finish, so that runs never overlap. It returns
// false if ctx is done.
func (r *Runner) run(ctx context.Context, def localcatalog.Check) bool {
	if def.Probe.Kind == localcatalog.KindScript {
		select {
		case r.scriptSlots <- struct{}{}:
		case <-ctx.Done():
			return false
		}
	}
	var status, output string
	done := make(chan struct{})
	runCtx, cancel := context.WithTimeout(ctx, def.Probe.Timeout)
	go func() {
		defer close(done)
		defer cancel()
		if def.Probe.Kind == localcatalog.KindNodeAlias {
			status, output = r.nodeAlias(runCtx, def)
			return
		}
		status, output = r.probe(runCtx, def)
		output = redactOutput(output, def)
	}()
	inTime := finishesInTime(runCtx, done)
	if def.Probe.Kind == localcatalog.KindScript {
		<-r.scriptSlots
	}
	switch {
	case ctx.Err() != nil:
		return false
	case inTime:
		r.opt.Report(def.ID, status, output)
		return true
	}
	r.opt.Report(def.ID, catalog.Critical, fmt.Sprintf(
		"Timed out (%v) running check, and it cannot be killed: it may be blocked on a disk or a network file system", def.Probe.Timeout))
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// redactOutput removes the secrets in def from a check's output, which anyone who can
// read the catalog can see.
func redactOutput(output string, def localcatalog.Check) string {
	var secrets redact.Secrets
	p := &def.Probe
	secrets.AddURL(p.Target)
	secrets.AddHeader(p.Request.Header)
	secrets.AddBody(p.Request.Body)
	secrets.AddCommand(p.Args...)
	secrets.Add(def.Token)
	// Output within one character of the limit may have been truncated in the middle of
	// a secret.
	if len(output) > def.Policy.OutputMax-utf8.UTFMax {
		return secrets.HideTruncated(output)
	}
	return secrets.Hide(output)
}

// finishesInTime waits until the run finishes or becomes overdue, and reports whether
// it finished.
func finishesInTime(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-ctx.Done():
	}
	select {
	case <-done:
		return true
	case <-time.After(overdueAfter):
		return false
	}
}

// prober runs individual probes.
type prober struct {
	net network.Network
	tls func() *tls.Config // see Options.TLS
}

// probe runs a check once. It handles every periodic kind except node aliases, which
// need the catalog.
func (pr prober) probe(ctx context.Context, def localcatalog.Check) (status, output string) {
	p, limit := &def.Probe, def.Policy.OutputMax
	switch p.Kind {
	case localcatalog.KindScript:
		return runScript(ctx, p, limit)
	case localcatalog.KindDocker:
		return pr.dockerCheck(ctx, dockerHost(), p, limit)
	case localcatalog.KindHTTP:
		return pr.httpCheck(ctx, p, limit)
	case localcatalog.KindTCP:
		return pr.tcpCheck(ctx, p)
	case localcatalog.KindUDP:
		return pr.udpCheck(ctx, p)
	case localcatalog.KindGRPC:
		return pr.grpcCheck(ctx, p)
	case localcatalog.KindH2Ping:
		return pr.h2pingCheck(ctx, p)
	}
	return catalog.Critical, "this agent cannot run checks of kind " + string(p.Kind)
}
