package sim

import (
	"io"

	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/sim/world"
)

type (
	// Result is the outcome of a run.
	Result = world.Result
	// Counts holds the statistics of a run.
	Counts = world.Counts
	// Failure describes an invariant violation.
	Failure = world.Failure
	// Rule is an invariant that must hold in every run, under any faults.
	Rule = check.Rule
	// Ledger counts how often each kind of fault fired.
	Ledger = fault.Ledger
	// FaultCount is one row of a ledger.
	FaultCount = fault.Count
)

// Options configures a run.
type Options struct {
	Seed    uint64    // determines all random choices
	Out     io.Writer // receives the trace; may be nil
	Verbose bool      // trace every message between servers
	Record  bool      // record every event and its cause
}

func (o Options) worldOptions() world.Options {
	return world.Options{Seed: o.Seed, Out: o.Out, Verbose: o.Verbose, Record: o.Record}
}

// Scenario is a script with one step per line. The steps start servers, inject faults,
// send client requests and state expectations.
//
//	# The first leader crashes the moment it is elected.
//	when any says "becomes leader" crash it
//	servers 3 expect=3
//	expect leader within 5s
//	at 10s restart all
type Scenario scenario.Scenario

// Scenarios returns the names of the built-in scenarios.
func Scenarios() []string { return scenario.Names() }

// Load returns the built-in scenario with the given name.
func Load(name string) (*Scenario, error) {
	s, err := scenario.Load(name)
	return (*Scenario)(s), err
}

// Parse parses a scenario. Errors include the line number.
func Parse(name, text string) (*Scenario, error) {
	s, err := scenario.Parse(name, text)
	return (*Scenario)(s), err
}

// Random generates a scenario from a seed.
func Random(seed uint64) *Scenario { return (*Scenario)(random.Scenario(random.All, seed)) }

// Title returns the scenario's opening sentence as a single line.
func (s *Scenario) Title() string { return (*scenario.Scenario)(s).Title() }

// Play runs the scenario. It returns an error only if the scenario itself is invalid;
// invariant violations are reported in Result.Failure.
func (s *Scenario) Play(o Options) (Result, error) {
	return world.Play((*scenario.Scenario)(s), o.worldOptions())
}

// Explain replays a scenario that violates an invariant under the given options, and
// determines what led to the violation. The Result describes the replay and includes
// its recorded events.
func (s *Scenario) Explain(o Options) (*story.Explanation, Result, error) {
	return world.Explain((*scenario.Scenario)(s), o.worldOptions())
}

// Rules returns all invariants.
func Rules() []Rule { return check.Rules() }
