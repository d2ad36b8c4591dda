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
	"praetor/internal/local"
)

// Disabled is the output of a script check that is not allowed to run.
const Disabled = "script checks are disabled on this agent: start it with -enable-local-script-checks (definitions from files) or -enable-script-checks (also over HTTP)"

const (
	maxInitialDelay = time.Second // a check's first run begins at a random moment within this time
	maxScripts      = 128         // scripts that run at the same time; others wait
)

// Options are the settings of a Runner.
type Options struct {
	Scripts      bool // run script checks from anywhere
	LocalScripts bool // run script checks from files
	// TLS returns new settings for each run of a check, which adds its own. nil
	// means the system's CAs, and no certificate.
	TLS     func() *tls.Config
	Network network.Network // connects to the targets of checks
	Rand    entropy.Source  // spreads the first runs
	// Report takes each result. It is called from many goroutines. While it
	// blocks, the check does not run again.
	Report func(id, status, output string)
	// Aliased returns what the catalog holds of the node that a check follows.
	Aliased func(context.Context, local.Check) (local.View, error)
}

// Runner runs checks. Its methods may be called from any goroutine, but not
// from within Report.
type Runner struct {
	opt     Options
	probe   func(context.Context, local.Check) (status, output string) // replaced by tests
	scripts chan struct{}                                              // holds a token for each running script
	wg      sync.WaitGroup

	mu   sync.Mutex
	runs map[string]context.CancelFunc // by check ID; nil after Close
}

// New returns a Runner without checks.
func New(opt Options) *Runner {
	return &Runner{opt: opt, probe: prober{opt.Network, opt.TLS}.probe, scripts: make(chan struct{}, maxScripts), runs: map[string]context.CancelFunc{}}
}

// Start runs the check from now on. It replaces a check with the same ID, and
// ignores checks that are not active (see [local.Kind.Active]). A script that
// is not allowed to run has its status reported once (see disabledStatus);
// Start then returns a warning, and otherwise "".
func (r *Runner) Start(def local.Check) (warning string) {
	if !def.Probe.Kind.Active() {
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
		r.wg.Go(func() { r.opt.Report(def.ID, status, Disabled) })
		return "check " + def.ID + ": " + Disabled
	}
	r.wg.Go(func() { r.loop(ctx, def) })
	return ""
}

// disabledStatus returns the status of a script check that is not allowed to
// run. A service whose health nobody knows is critical. A check of the node
// counts for all services on it; a missing permission must not take them all
// out of discovery, so such a check is only at warning.
func disabledStatus(def local.Check) string {
	if def.ServiceID == "" {
		return catalog.Warning
	}
	return catalog.Critical
}

func (r *Runner) allowed(def local.Check) bool {
	return !def.Probe.Kind.RunsCommand() || r.opt.Scripts || r.opt.LocalScripts && def.Source == local.FromFile
}

// Stop ends the check with this ID, if it runs, and all processes that its
// present run has started. It does not wait, so one more result may still be
// reported.
func (r *Runner) Stop(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if cancel := r.runs[id]; cancel != nil {
		cancel()
		delete(r.runs, id)
	}
}

// Close ends all checks. It waits for the runs under way, except those that
// cannot be ended. Report must not block for ever meanwhile.
func (r *Runner) Close() {
	r.mu.Lock()
	for _, cancel := range r.runs {
		cancel()
	}
	r.runs = nil
	r.mu.Unlock()
	r.wg.Wait()
}

// loop runs one check until the context ends.
func (r *Runner) loop(ctx context.Context, def local.Check) {
	timer := time.NewTimer(r.opt.Rand.Duration(min(def.Probe.Interval, maxInitialDelay)))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		start := time.Now()
		if !r.run(ctx, def) {
			return
		}
		timer.Reset(max(0, def.Probe.Interval-time.Since(start)))
	}
}

// overdueAfter is how long a run may take to end after its timeout. A script and the
// processes that it has started are killed. A process cannot be killed while it
// waits for a disk or a network file system that does not answer, and such a
// run may never end.
const overdueAfter = 3 * killGrace

// run runs the check once and reports the result. If the run is overdue, it
// reports a timeout and then waits for the end of the run, so that no second
// one begins beside it. It returns false if the context has ended.
func (r *Runner) run(ctx context.Context, def local.Check) bool {
	if def.Probe.Kind == local.KindScript {
		select {
		case r.scripts <- struct{}{}:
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
		if def.Probe.Kind == local.KindNodeAlias {
			status, output = r.nodeAlias(runCtx, def)
			return
		}
		status, output = r.probe(runCtx, def)
		output = redactOutput(output, def)
	}()
	inTime := finishesInTime(runCtx, done)
	if def.Probe.Kind == local.KindScript {
		<-r.scripts
	}
	switch {
	case ctx.Err() != nil:
		return false
	case inTime:
		r.opt.Report(def.ID, status, output)
		return true
	}
	r.opt.Report(def.ID, catalog.Critical, fmt.Sprintf("Timed out (%v) running check, and it cannot be ended: it may wait for a disk or a network file system", def.Probe.Timeout))
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// redactOutput returns the output of a check without the secrets of its definition.
// Everybody who may read the catalog sees the output.
func redactOutput(output string, def local.Check) string {
	var secrets redact.Secrets
	p := &def.Probe
	secrets.AddURL(p.Target)
	secrets.AddHeader(p.Request.Header)
	secrets.AddBody(p.Request.Body)
	secrets.AddCommand(p.Args...)
	secrets.Add(def.Token)
	if len(output) > def.Policy.OutputMax-utf8.UTFMax {
		return secrets.HideTruncated(output)
	}
	return secrets.Hide(output)
}

// finishesInTime waits until the run has ended, and reports true, or until it is
// overdue.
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

// prober runs single probes.
type prober struct {
	net network.Network
	tls func() *tls.Config // see Options.TLS
}

// probe runs a check that needs nothing but its definition.
func (pr prober) probe(ctx context.Context, def local.Check) (status, output string) {
	p, limit := &def.Probe, def.Policy.OutputMax
	switch p.Kind {
	case local.KindScript:
		return runScript(ctx, p, limit)
	case local.KindDocker:
		return pr.dockerCheck(ctx, dockerHost(), p, limit)
	case local.KindHTTP:
		return pr.httpCheck(ctx, p, limit)
	case local.KindTCP:
		return pr.tcpCheck(ctx, p)
	case local.KindUDP:
		return pr.udpCheck(ctx, p)
	case local.KindGRPC:
		return pr.grpcCheck(ctx, p)
	case local.KindH2Ping:
		return pr.h2pingCheck(ctx, p)
	}
	return catalog.Critical, "this agent cannot run checks of kind " + string(p.Kind)
}
