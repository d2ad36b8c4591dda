package world

import (
	"fmt"
	"io"
	"runtime/debug"
	"strings"
	"time"

	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/internal/workload"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

var (
	rulePanic = check.NewRule("no panic", "praetor, invariants",
		"A panic is a broken invariant of the code itself.")
	ruleDeadlines = check.NewRule("deadlines move", "praetor, cores",
		"Handling a deadline moves it, so that no server can spin, and each run comes to its end.")
)

// world is one simulated run: the hosts, the network between them, and a queue
// of future events. It has one goroutine and never reads a real clock, so a run
// depends on the scenario and the seed only.
type world struct {
	seed   uint64
	replay string // the command that repeats this run
	now    time.Duration
	queue  kernel.Queue
	trace  trace

	datacenters int // dc1, dc2 and so on: the groups from 1; 0: they have no names

	hosts     []*host
	observed  []check.Host // the same hosts, for the checkers
	net       network
	triggers  []*trigger
	record    *recorder // nil: the run is not recorded
	check     *check.Checkers
	tamper    Tamper        // or nil
	requests  *[]string     // collects what clients and operators did, as steps; or nil
	scratch   []byte        // memory for the message that is being encoded
	packetLog *PacketLog    // collects the faults of single packets; or nil
	until     time.Duration // the run ends at this time; 0: with its steps
	maxEvents int           // the run ends after so many events; 0: no limit

	maxBurst time.Duration // 0: effects are taken after each event

	deregistered   []string      // nodes that were deregistered from the catalog
	disturbedAt    time.Duration // when a fault last struck or had an effect
	quietFor       time.Duration // of the step "quiet" that is judging; 0: none is
	progressPassed bool          // a step "progress" has passed
	uncheckedRules []string      // the rules that the last "quiet" was too short for

	counts Counts
	ledger fault.Ledger
	failed *Failure

	disabledRules []string // rules that the scenario switches off
}

// Counts says how much a run did.
type Counts struct {
	Events   int // of any kind
	Messages int // that arrived between servers
	Packets  int // gossip datagrams that arrived
	Lost     int // messages and datagrams that did not arrive
	Syncs    int // of disks
	Crashes  int
	Writes   int // acknowledged to clients
	Reads    int // answered to clients
	Lookups  int // answered by DNS

	FalseDeaths int // how often an agent believed that a running agent had failed
}

// Add sums counts up.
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

// run handles all events up to the end.
func (w *world) run(end time.Duration) { w.runUntil(end, func() bool { return false }) }

// runUntil handles events until the condition holds, but none after the end. It
// reports whether the condition holds. Once the run has failed or is over, it
// returns false.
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

// hardEventLimit bounds a run. A bug may let servers send each other messages for
// ever without breaking any other rule, and a search would never end. The longest
// correct random runs have a tenth of this number.
const hardEventLimit = 5_000_000

// limitReached reports whether the run has reached its limit of time or events. The
// steps that remain are skipped, which is no failure.
func (w *world) limitReached() bool {
	return w.until > 0 && w.now > w.until || w.maxEvents > 0 && w.counts.Events > w.maxEvents
}

// step handles the next event.
func (w *world) step() {
	defer w.recoverPanic()
	e := w.queue.Take()
	w.now = e.At
	if w.counts.Events++; w.counts.Events == hardEventLimit {
		w.Fail(ruleDeadlines, nil, "%d events have happened, and no end is in sight", hardEventLimit)
		return
	}
	e.Do()
	if w.record != nil {
		w.record.end(w)
	}
}

// recoverPanic turns a panic into a failure of the run: an invariant is broken.
func (w *world) recoverPanic() {
	if r := recover(); r != nil {
		w.Fail(rulePanic, nil, "%v\n%s", r, panicFrames(string(debug.Stack())))
	}
}

// panicFrames returns the lines of a stack trace that follow the call of panic.
func panicFrames(stack string) string {
	if _, rest, ok := strings.Cut(stack, "panic("); ok {
		stack = rest
	}
	lines := strings.Split(stack, "\n")
	return strings.Join(lines[min(2, len(lines)):min(14, len(lines))], "\n")
}

// logf adds a line to the trace, and fires the triggers that wait for it.
func (w *world) logf(source, format string, args ...any) {
	w.trace.line(w.now, source, format, args...)
	if !w.hasListeners() {
		return
	}
	if h := w.hostNamed(source); h != nil {
		h.emit(hostEvent{kind: scenario.Says, text: fmt.Sprintf(format, args...)})
	}
}

// logVerbose adds a line that only a verbose trace shows.
func (w *world) logVerbose(source string, n workload.Event) { w.trace.note(w.now, source, n) }
