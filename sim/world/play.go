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

var ruleStepsValid = check.NewRule("the scenario makes sense", "the scenario",
	"The step that a trap does is possible when the trap springs.")

// Options say how to play a scenario.
type Options struct {
	Program string // the command that starts the simulator, for the line that repeats a failure; "": InRepository
	Seed    uint64
	Out     io.Writer // takes the trace; nil: none
	Verbose bool      // the trace shows each message between servers
	Record  bool      // keep every event, with its cause
	Details bool      // the record also describes gossip, lock requests and DNS lookups

	Tamper func() Tamper // makes the bug of a run, for tests; or nil

	Requests  *[]string        // takes what clients and operators did, as steps; nil: nothing
	Done      *[]time.Duration // takes when each step was over, of those that were begun; nil: nothing
	Packets   *PacketLog       // collects the faults of single packets; nil: none
	Until     time.Duration    // ends the run then, well; 0: it ends with its steps
	MaxEvents int              // ends it after so many events, too; 0: after any number
}

// Tamper changes a message between servers on its way.
type Tamper func(to string, now time.Duration, b *server.PeerBody)

// Result is the result of a run.
type Result struct {
	Hash    string        // of the trace
	Virtual time.Duration // how long the run took, in the world
	Counts  Counts
	Ledger  fault.Ledger    // of the faults
	Failure *Failure        // nil: all rules held
	Marks   []time.Duration // when the marks were passed
	Record  *story.Record
}

// runner plays one scenario.
type runner struct {
	*world
	scenario      *scenario.Scenario
	step          scenario.Step // that is running
	triggerHost   *host
	group         int                       // the group that the next steps are about
	lastLeader    *host                     // who led when a step last expected a leader, or nil
	quorum        []*host                   // the servers that recovered last
	quorumLost    bool                      // so many servers lost their disks that no quorum is left
	timedStepLine int                       // the line of the last "when TIME" that struck, or 0
	healCount     int                       // how often all faults were healed
	marks         []time.Duration           // the marks that were passed; times of steps count from the last one
	restores      int                       // of backups, so far
	known         map[string]workload.Known // what the steps learned of each key
	workloadSet   *workload.Set             // created by workloads on first use
	done          *[]time.Duration          // collects when each step ended; or nil
}

// InRepository is the command that starts the simulator in the root of the repository.
const InRepository = "go run ./cmd/sim"

// Play plays a scenario. It returns an error if the scenario itself is wrong.
// If the run breaks a rule, Result.Failure says which one.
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
		if st.Verb == "restart" && st.At == 0 { // the next step may count on it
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

// stepRand returns the random numbers of a step. They depend on the number of its
// line, or on draw=N if the step has that. With draw=N they stay the same when
// lines before the step are removed.
func (p *runner) stepRand(purpose string, st scenario.Step) *rand.Rand {
	return kernel.Stream(p.seed, purpose+" "+cmp.Or(st.Named["draw"], strconv.Itoa(st.Line)))
}

// A step that is aimed at a role, such as "crash leader", waits until a server
// has that role. It checks every rolePollInterval, for roleTimeout at most. The steps
// after it do not wait.
const (
	rolePollInterval = 20 * time.Millisecond
	roleTimeout      = 10 * time.Second
)

// runStep runs a step, or postpones it while no server has the role that it is aimed
// at.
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
	healCount   int // how often all was healed before
}

// postpone runs a step as soon as a server has the role that it is aimed at. At
// the deadline the step runs without a target. If all faults are healed before
// that, the step is cancelled, because its fault would come too late.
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

// runStepNow runs a step.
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
