package world

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/server"
	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/internal/workload"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

var ruleStepsValid = check.NewRule("triggered steps are valid", "the scenario",
	"A trigger's step can be executed at the time the trigger fires.")

// Options configures a run of a scenario.
type Options struct {
	Program string // command name shown in replay instructions; "" means InRepository
	Seed    uint64
	Out     io.Writer // receives the trace; may be nil
	Verbose bool      // trace each message between servers
	Record  bool      // record every event and its cause
	Details bool      // also record gossip, lock requests, and DNS lookups

	Tamper func() Tamper // creates a bug to inject into the run, for tests; may be nil

	Requests  *[]string        // receives client and operator requests as steps; may be nil
	Done      *[]time.Duration // receives the completion time of each step that started; may be nil
	Packets   *PacketLog       // receives the faults of single packets; may be nil
	Until     time.Duration    // stop without failure at this time; 0 means after the last step
	MaxEvents int              // stop without failure after this many events; 0 means no limit
}

// A Tamper modifies a message between servers in transit.
type Tamper func(to string, now time.Duration, b *server.PeerBody)

// Result is the result of a run.
type Result struct {
	Hash    string        // hash of the trace
	Virtual time.Duration // duration of the run in virtual time
	Counts  Counts
	Ledger  fault.Ledger    // fault counts
	Failure *Failure        // nil if all invariants held
	Marks   []time.Duration // time of each "mark" step
	Record  *story.Record
}

// A runner executes one scenario.
type runner struct {
	*world
	scenario      *scenario.Scenario
	step          scenario.Step // the current step
	triggerHost   *host
	group         int                       // the group that the following steps apply to
	lastLeader    *host                     // the leader at the last "expect leader", or nil
	quorum        []*host                   // the servers of the last "recover" step
	quorumLost    bool                      // too many servers lost their disks to form a quorum
	timedStepLine int                       // line of the last "when TIME" that fired, or 0
	healCount     int                       // number of times all faults were healed
	marks         []time.Duration           // times of the marks so far; step times are relative to the last one
	restores      int                       // number of backups restored so far
	known         map[string]workload.Known // what earlier steps learned about each key
	workloadSet   *workload.Set             // created by workloads on first use
	done          *[]time.Duration          // receives the completion time of each step; may be nil
}

// InRepository is the command that starts the simulator from the repository root.
const InRepository = "go run ./cmd/sim"

// Play runs a scenario. It returns an error only if the scenario itself is invalid. If
// the run violates an invariant, Result.Failure describes the violation.
func Play(s *scenario.Scenario, o Options) (Result, error) {
	if err := validate(s); err != nil {
		return Result{}, err
	}
	replay := fmt.Sprintf("%s run %s -seed %d", cmp.Or(o.Program, InRepository), s.Name, o.Seed)
	p := &runner{world: newWorld(o.Seed, replay, o.Out, o.Verbose), scenario: s, done: o.Done}
	p.requests = o.Requests
	if o.Tamper != nil {
		p.world.tamper = o.Tamper()
	}
	p.packetLog, p.until, p.maxEvents = o.Packets, o.Until, o.MaxEvents
	if o.Record {
		p.record = &recorder{record: story.Record{Detailed: o.Details}}
	}
	err := p.runSteps()
	p.check.End()
	p.audit()
	if err == nil {
		p.logSkipped()
	}
	r := Result{Hash: p.trace.sum(), Virtual: p.now, Counts: p.counts, Ledger: p.ledger, Failure: p.failed, Marks: p.marks}
	if o.Record {
		r.Record = &p.record.record
	}
	return r, err
}

func (p *runner) runSteps() error {
	for _, st := range p.scenario.Steps {
		if st.At > 0 {
			p.run(p.origin() + st.At)
		}
		if p.failed != nil || p.limitReached() {
			return nil
		}
		err := p.runStep(st)
		if st.Verb == "restart" && st.At == 0 { // the next step may depend on the restart
			p.runUntil(p.now+requestTimeout, func() bool { return !slices.ContainsFunc(p.hosts, func(h *host) bool { return h.restartPending }) })
		}
		if p.done != nil {
			*p.done = append(*p.done, p.now)
		}
		if p.record != nil {
			p.record.end(p.world)
		}
		if err != nil {
			return fmt.Errorf("sim: %s, line %d: %q: %w", p.scenario.Name, st.Line, st.Text, err)
		}
	}
	return nil
}

// stepRand returns the random stream for a step. The stream depends on the step's line
// number or, if the step has draw=N, on N, which keeps it stable when earlier lines are
// removed.
func (p *runner) stepRand(purpose string, st scenario.Step) *rand.Rand {
	return kernel.Stream(p.seed, purpose+" "+cmp.Or(st.Named["draw"], strconv.Itoa(st.Line)))
}

// A step that targets a role, such as "crash leader", is postponed until a server has
// that role. It polls every rolePollInterval for up to roleTimeout. Later steps do not
// wait for it.
const (
	rolePollInterval = 20 * time.Millisecond
	roleTimeout      = 10 * time.Second
)

// runStep runs a step, or postpones it if no server has the role that it targets.
func (p *runner) runStep(st scenario.Step) error {
	return p.inDatacenter(st, func() error {
		if !st.Waits() && p.roleVacant(st) {
			p.postpone(st, postponed{p.group, p.triggerHost, p.now + roleTimeout, p.healCount})
			return nil
		}
		return p.runStepNow(st)
	})
}

// postponed is the state that a postponed step needs when it runs.
type postponed struct {
	group       int
	triggerHost *host
	deadline    time.Duration
	healCount   int // the runner's healCount when the step was postponed
}

// postpone runs a step as soon as a server has the role that it targets. At the
// deadline, the step runs without a target. If all faults are healed before then, the
// step is canceled, because its fault would come too late.
func (p *runner) postpone(st scenario.Step, o postponed) {
	p.after(rolePollInterval, func() {
		if p.healCount > o.healCount {
			p.ledger.CallOff(1)
			return
		}
		group, triggerHost := p.group, p.triggerHost
		p.group, p.triggerHost = o.group, o.triggerHost
		if p.roleVacant(st) && p.now < o.deadline {
			p.postpone(st, o)
		} else if err := p.runStepNow(st); err != nil {
			p.Fail(ruleStepsValid, nil, "line %d: %q: %v", st.Line, st.Text, err)
		}
		p.group, p.triggerHost = group, triggerHost
	})
}

// runStepNow runs a step immediately.
func (p *runner) runStepNow(st scenario.Step) error {
	if st.Shown() {
		p.trace.line(p.now, "--", "%s", strings.TrimSpace(st.Text))
	}
	p.step = st
	p.recordStep(st.Text)
	var err error
	func() {
		defer p.recoverPanic()
		err = actions[st.Verb](p, st)
	}()
	return err
}
