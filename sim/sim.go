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
	// Result is what came of a run.
	Result = world.Result
	// Counts says how much a run did.
	Counts = world.Counts
	// Failure is a rule that was broken.
	Failure = world.Failure
	// Rule is something that must hold in every run, whatever fails in it.
	Rule = check.Rule
	// Ledger counts, for each kind of fault, how often it struck.
	Ledger = fault.Ledger
	// FaultCount is one row of a ledger.
	FaultCount = fault.Count
)

// Options say how to play a scenario.
type Options struct {
	Seed    uint64    // which of the possible runs
	Out     io.Writer // takes the trace; nil: none
	Verbose bool      // the trace shows each message between servers
	Record  bool      // keep every event, with its cause
}

func (o Options) worldOptions() world.Options {
	return world.Options{Seed: o.Seed, Out: o.Out, Verbose: o.Verbose, Record: o.Record}
}

// Scenario is a text of steps, one a line: servers, faults, what clients do, and
// what must come of it.
//
//	# Whoever becomes leader first crashes in the act.
//	when any says "becomes leader" crash it
//	servers 3 expect=3
//	expect leader within 5s
//	at 10s restart all
type Scenario scenario.Scenario

// Scenarios returns the names of the scenarios that come with the program.
func Scenarios() []string { return scenario.Names() }

// Load returns a scenario that comes with the program.
func Load(name string) (*Scenario, error) {
	s, err := scenario.Load(name)
	return (*Scenario)(s), err
}

// Parse reads a scenario. The error names the line.
func Parse(name, text string) (*Scenario, error) {
	s, err := scenario.Parse(name, text)
	return (*Scenario)(s), err
}

// Random makes up a scenario from a seed.
func Random(seed uint64) *Scenario { return (*Scenario)(random.Scenario(random.All, seed)) }

// Title returns the sentence that the scenario opens with, on one line.
func (s *Scenario) Title() string { return (*scenario.Scenario)(s).Title() }

// Play plays the scenario. The error says what is wrong with the scenario
// itself; whether it went well is in Result.Failure.
func (s *Scenario) Play(o Options) (Result, error) {
	return world.Play((*scenario.Scenario)(s), o.worldOptions())
}

// Explain plays a scenario again, which with these options breaks a rule, and
// finds out how that came about. The result is of that run, with its record.
func (s *Scenario) Explain(o Options) (*story.Explanation, Result, error) {
	return world.Explain((*scenario.Scenario)(s), o.worldOptions())
}

// Rules returns all rules.
func Rules() []Rule { return check.Rules() }
