package world

import (
	"fmt"
	"io"
	"runtime/debug"
	"strings"
	"time"

	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/internal/workload"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

var (
	rulePanic = check.NewRule("no panic", "praetor, invariants",
		"The code never panics; a panic means that one of its own assertions failed.")
	ruleDeadlines = check.NewRule("deadlines advance", "praetor, cores",
		"Handling a deadline advances it, so no server spins and every run terminates.")
)

// A world is one simulated run: the hosts, the network between them, and a queue of
// future events. It has one goroutine and never reads a real clock, so a run depends
// only on the scenario and the seed.
type world struct {
	seed   uint64
	replay string // the command that reproduces this run
	now    time.Duration
	queue  kernel.Queue
	trace  trace

	datacenters int // groups 1 to n are dc1 to dcn; 0 if the scenario declares none

	hosts      []*host
	checkHosts []check.Host // the same hosts, for the checkers
	net        network
	triggers   []*trigger
	record     *recorder // nil if the run is not recorded
	check      *check.Checkers
	tamper     Tamper    // may be nil
	requests   *[]string // receives client and operator requests as steps; may be nil
	scratch    []byte    // reusable buffer for encoding messages

	comparisons fifo[func()]  // undelivered messages; see comparisons.go
	packetLog   *PacketLog    // receives the faults of single packets; may be nil
	until       time.Duration // time limit; 0 means none
	maxEvents   int           // event limit; 0 means none

	maxBurst      time.Duration       // 0 means effects are applied after each event
	historyLimits state.HistoryLimits // zero means the defaults

	deregistered   []string      // nodes that were deregistered from the catalog
	disturbedAt    time.Duration // when a fault last fired or had an effect
	quietFor       time.Duration // duration of the "quiet" step being checked, or 0
	progressPassed bool          // a "progress" step has passed
	uncheckedRules []string      // invariants that the last "quiet" was too short to check

	counts Counts
	ledger fault.Ledger
	failed *Failure

	disabledRules []string // invariants that the scenario disables
}

// Counts holds the statistics of a run.
type Counts struct {
	Events   int // events of any kind
	Messages int // messages delivered between servers
	Packets  int // gossip datagrams delivered
	Lost     int // messages and datagrams lost
	Syncs    int // disk syncs
	Crashes  int
	Writes   int // writes acknowledged to clients
	Reads    int // successful client reads
	Lookups  int // completed DNS lookups

	FalseDeaths int // times an agent declared a running agent failed
}

// Add adds d to c.
func (c *Counts) Add(d Counts) {
	c.Events += d.Events
	c.Messages += d.Messages
	c.Packets += d.Packets
	c.Lost += d.Lost
	c.Syncs += d.Syncs
	c.Crashes += d.Crashes
	c.Writes += d.Writes
	c.Reads += d.Reads
	c.Lookups += d.Lookups
	c.FalseDeaths += d.FalseDeaths
}

func newWorld(seed uint64, replay string, out io.Writer, verbose bool) *world {
	w := &world{seed: seed, replay: replay, trace: newTrace(out, verbose)}
	w.net = network{base: lanProfile}
	w.check = check.New(w)
	return w
}

// after calls do when d has passed.
func (w *world) after(d time.Duration, do func()) { w.at(w.now+d, do) }

// at calls do at time t.
func (w *world) at(t time.Duration, do func()) {
	if w.record != nil {
		do = w.record.withCause(do)
	}
	w.queue.Add(max(t, w.now), do)
}

// run handles all events up to the time end.
func (w *world) run(end time.Duration) { w.runUntil(end, func() bool { return false }) }

// runUntil handles events until the condition holds or the time end is reached, and
// reports whether the condition holds. It returns false once the run has failed or
// reached its limit.
func (w *world) runUntil(end time.Duration, condition func() bool) bool {
	for w.failed == nil && !w.limitReached() && !condition() {
		at, ok := w.queue.Next()
		if !ok || at > end {
			w.now = max(w.now, end)
			return condition()
		}
		w.step()
	}
	return w.failed == nil && !w.limitReached()
}

// hardEventLimit bounds every run. A bug may make servers exchange messages forever
// without violating any other invariant, and a search would then never finish. The
// longest correct random runs have a tenth as many events.
const hardEventLimit = 5_000_000

// limitReached reports whether the run has reached its time or event limit. The
// remaining steps are then skipped, which is not a failure.
func (w *world) limitReached() bool {
	return w.until > 0 && w.now > w.until || w.maxEvents > 0 && w.counts.Events > w.maxEvents
}

// step handles the next event.
func (w *world) step() {
	defer w.recoverPanic()
	e := w.queue.Take()
	w.now = e.At
	if w.counts.Events++; w.counts.Events == hardEventLimit {
		w.Fail(ruleDeadlines, nil, "the run did not finish within %d events", hardEventLimit)
		return
	}
	e.Do()
	if w.record != nil {
		w.record.end(w)
	}
}

// recoverPanic converts a panic into a failure of the run.
func (w *world) recoverPanic() {
	if r := recover(); r != nil {
		w.Fail(rulePanic, nil, "%v\n%s", r, panicFrames(string(debug.Stack())))
	}
}

// panicFrames returns the lines of a stack trace that follow the call to panic.
func panicFrames(stack string) string {
	if _, rest, ok := strings.Cut(stack, "panic("); ok {
		stack = rest
	}
	lines := strings.Split(stack, "\n")
	// Skip the two lines of the panic call itself, and keep at most six frames of two
	// lines each.
	return strings.Join(lines[min(2, len(lines)):min(14, len(lines))], "\n")
}

// logf adds a line to the trace and fires the triggers that are waiting for it.
func (w *world) logf(source, format string, args ...any) {
	w.trace.line(w.now, source, format, args...)
	if !w.hasListeners() {
		return
	}
	if h := w.hostNamed(source); h != nil {
		h.emit(hostEvent{kind: scenario.Says, text: fmt.Sprintf(format, args...)})
	}
}

// logVerbose adds a line that only a verbose trace prints.
func (w *world) logVerbose(source string, e workload.Event) { w.trace.event(w.now, source, e) }
