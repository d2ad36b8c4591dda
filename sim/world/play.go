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
	group         int                             // the group that the following steps apply to
	lastLeader    *host                           // the leader at the last "expect leader", or nil
	quorum        []*host                         // the servers of the last "recover" step
	quorumLost    bool                            // too many servers lost their disks to form a quorum
	timedStepLine int                             // line of the last "when TIME" that fired, or 0
	healCount     int                             // number of times all faults were healed
	marks         []time.Duration                 // times of the marks so far; step times are relative to the last one
	restores      int                             // number of backups restored so far
	observations  map[string]workload.Observation // what earlier steps learned about each key
	workloadSet   *workload.Set                   // created on first use; see the workloads method
	stepEndTimes  *[]time.Duration                // receives the completion time of each step; may be nil
}

// InRepository is the default value of Options.Program: the command that starts the
// simulator from the repository root.
const InRepository = "go run ./cmd/sim"

// Play runs a scenario. It returns an error only if the scenario itself is invalid. If
// the run violates an invariant, Result.Failure describes the violation.
func Play(s *scenario.Scenario, o Options) (Result, error) {
	if err := validate(s); err != nil {
		return Result{}, err
	}
	replay := fmt.Sprintf("%s run %s -seed %d", cmp.Or(o.Program, InRepository), s.Name, o.Seed)
	r := &runner{world: newWorld(o.Seed, replay, o.Out, o.Verbose), scenario: s, stepEndTimes: o.Done}
	r.requests = o.Requests
	if o.Tamper != nil {
		r.world.tamper = o.Tamper()
	}
	r.packetLog, r.until, r.maxEvents = o.Packets, o.Until, o.MaxEvents
	if o.Record {
		r.record = newRecorder(o.Details)
	}
	err := r.runSteps()
	r.check.End()
	r.checkFaultCounts()
	if err == nil {
		r.logSkipped()
	}
	result := Result{
		Hash: r.trace.sum(), Virtual: r.now, Counts: r.counts, Ledger: r.ledger, Failure: r.failed, Marks: r.marks,
	}
	if o.Record {
		result.Record = &r.record.record
	}
	return result, err
}

func (r *runner) runSteps() error {
	for _, st := range r.scenario.Steps {
		if st.At > 0 {
			r.run(r.origin() + st.At)
		}
		if r.failed != nil || r.limitReached() {
			return nil
		}
		err := r.runStep(st)
		if st.Verb == "restart" && st.At == 0 { // the next step may depend on the restart
			r.runUntil(r.now+requestTimeout, func() bool {
				return !slices.ContainsFunc(r.hosts, func(h *host) bool { return h.restartPending })
			})
		}
		if r.stepEndTimes != nil {
			*r.stepEndTimes = append(*r.stepEndTimes, r.now)
		}
		if r.record != nil {
			r.record.end(r.world)
		}
		if err != nil {
			return fmt.Errorf("sim: %s, line %d: %q: %w", r.scenario.Name, st.Line, st.Text, err)
		}
	}
	return nil
}

// stepRand returns the random stream for a step. The stream depends on the step's line
// number or, if the step has draw=N, on N, which keeps it stable when earlier lines are
// removed.
func (r *runner) stepRand(purpose string, st scenario.Step) *rand.Rand {
	return kernel.Stream(r.seed, purpose+" "+cmp.Or(st.Named["draw"], strconv.Itoa(st.Line)))
}

// A step that targets a role, such as "crash leader", is postponed until a server has
// that role. It polls every rolePollInterval for up to roleTimeout. Later steps do not
// wait for it.
const (
	rolePollInterval = 20 * time.Millisecond
	roleTimeout      = 10 * time.Second
)

// runStep runs a step, or postpones it if no server has the role that it targets.
func (r *runner) runStep(st scenario.Step) error {
	return r.inDatacenter(st, func() error {
		if !st.Waits() && r.roleVacant(st) {
			r.postpone(st, postponed{r.group, r.triggerHost, r.now + roleTimeout, r.healCount})
			return nil
		}
		return r.runStepNow(st)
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
func (r *runner) postpone(st scenario.Step, saved postponed) {
	r.after(rolePollInterval, func() {
		if r.healCount > saved.healCount {
			r.ledger.Cancel(1)
			return
		}
		group, triggerHost := r.group, r.triggerHost
		r.group, r.triggerHost = saved.group, saved.triggerHost
		if r.roleVacant(st) && r.now < saved.deadline {
			r.postpone(st, saved)
		} else if err := r.runStepNow(st); err != nil {
			r.Fail(ruleStepsValid, nil, "line %d: %q: %v", st.Line, st.Text, err)
		}
		r.group, r.triggerHost = group, triggerHost
	})
}

// runStepNow runs a step immediately.
func (r *runner) runStepNow(st scenario.Step) error {
	if st.Shown() {
		r.trace.line(r.now, "--", "%s", strings.TrimSpace(st.Text))
	}
	r.step = st
	r.recordStep(st.Text)
	var err error
	func() {
		defer r.recoverPanic()
		err = actions[st.Verb](r, st)
	}()
	return err
}
