package search

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"praetor/sim/fault"
	"praetor/sim/random"
	"praetor/sim/world"
)

// Search runs random scenarios to find an invariant violation. It holds the search's
// settings and its results so far. Runs execute in parallel, but their results are
// added in seed order, so the outcome does not depend on the number of workers.
type Search struct {
	Seeds, From uint64 // the number of seeds, and the first seed
	Focus       random.Focus
	Limit       time.Duration // wall-clock time limit; 0 means none
	Twice       bool          // run each seed twice and compare the trace hashes
	KeepGoing   bool          // continue after a failure
	Verbose     bool          // report the fault counts and the coverage points never reached
	Workers     int           // parallel runs; 0 means one per core
	Program     string        // the command shown in replay instructions; see world.Options
	Progress    io.Writer     // receives progress updates; may be nil

	runs        int // completed so far
	wallTime    time.Duration
	virtualTime time.Duration
	counts      world.Counts
	ledger      fault.Ledger // the faults of all runs
	mismatches  int
	failures    []*world.Failure
}

// Run runs random scenarios until one fails or a limit is reached.
func (s *Search) Run() {
	start := time.Now()
	InOrder(s.Workers, func(i int) func() bool {
		if uint64(i) >= s.Seeds || s.Limit > 0 && time.Since(start) > s.Limit {
			return nil
		}
		res := s.runSeed(s.From + uint64(i))
		return func() bool {
			s.addResult(res)
			if s.Progress != nil {
				fmt.Fprintf(s.Progress, "\rseed %d: %d events, %d failures ",
					res.seed, s.counts.Events, len(s.failures))
			}
			return s.KeepGoing || len(s.failures) == 0
		}
	})
	if s.Progress != nil {
		fmt.Fprintln(s.Progress)
	}
	s.wallTime = time.Since(start)
	if err := s.ledger.Verdict(); err != nil && len(s.failures) == 0 {
		s.failures = append(s.failures, &world.Failure{
			Rule: "faults fire as configured", Detail: "across all runs: " + err.Error(),
		})
	}
}

// Failed reports whether a run violated an invariant or was not reproducible.
func (s *Search) Failed() bool { return len(s.failures) > 0 || s.mismatches > 0 }

// seedResult is the result of one seed.
type seedResult struct {
	seed     uint64
	result   world.Result
	mismatch bool // the second run differed from the first
}

// runSeed runs one seed. It is safe for concurrent use.
func (s *Search) runSeed(seed uint64) seedResult {
	res := seedResult{seed: seed}
	scenario := random.Scenario(s.Focus, seed)
	var err error
	if res.result, err = world.Play(scenario, world.Options{Program: s.Program, Seed: seed}); err != nil {
		// With correct code, every step of a random scenario succeeds.
		res.result.Failure = &world.Failure{
			Rule: "triggered steps are valid", Seed: seed, At: res.result.Virtual, Detail: err.Error(),
			Replay: fmt.Sprintf("%s run %s -seed %d", cmp.Or(s.Program, world.InRepository), scenario.Name, seed),
		}
	} else if s.Twice {
		second, err := world.Play(scenario, world.Options{Seed: seed})
		res.mismatch = err != nil || second.Hash != res.result.Hash
	}
	return res
}

// addResult adds the result of one run to the totals.
func (s *Search) addResult(res seedResult) {
	s.runs++
	s.virtualTime += res.result.Virtual
	s.counts.Add(res.result.Counts)
	s.ledger.Add(res.result.Ledger)
	if res.result.Failure != nil {
		s.failures = append(s.failures, res.result.Failure)
	}
	if res.mismatch {
		s.mismatches++
	}
}
