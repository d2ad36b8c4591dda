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

// Search plays random scenarios to find a run that breaks a rule. It has the
// settings of the search and its results so far. Several runs are played in
// parallel, but their results are added in the order of the seeds. So the
// outcome does not depend on the number of workers.
type Search struct {
	Seeds, From uint64
	Focus       random.Focus
	Limit       time.Duration // stop after so much real time; 0: no limit
	Twice       bool          // play each run again and compare
	KeepGoing   bool          // a failure does not end the search
	Workers     int           // how many runs at once; 0: one for each core
	Program     string        // see world.Options
	Progress    io.Writer     // shows how far the search is; or nil

	runs       int // number of runs so far
	wall       time.Duration
	virtual    time.Duration
	counts     world.Counts
	ledger     fault.Ledger // the faults of all runs
	mismatches int
	failures   []*world.Failure
}

// Run plays random scenarios until one fails or the limit is reached.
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
				fmt.Fprintf(s.Progress, "\rseed %d: %d events, %d failures ", res.seed, s.counts.Events, len(s.failures))
			}
			return s.KeepGoing || len(s.failures) == 0
		}
	})
	if s.Progress != nil {
		fmt.Fprintln(s.Progress)
	}
	s.wall = time.Since(start)
	if err := s.ledger.Verdict(); err != nil && len(s.failures) == 0 {
		s.failures = append(s.failures, &world.Failure{Rule: "faults fire as configured", Detail: "in all runs together: " + err.Error()})
	}
}

// Failed reports whether a run broke a rule, or differed when it was played
// again.
func (s *Search) Failed() bool { return len(s.failures) > 0 || s.mismatches > 0 }

// seedResult is the result of one seed.
type seedResult struct {
	seed     uint64
	result   world.Result
	mismatch bool // the second run differed from the first
}

// runSeed plays one seed. It is called from several goroutines.
func (s *Search) runSeed(seed uint64) seedResult {
	res := seedResult{seed: seed}
	scenario := random.Scenario(s.Focus, seed)
	var err error
	if res.result, err = world.Play(scenario, world.Options{Program: s.Program, Seed: seed}); err != nil {
		// Correct code can do every step of a random scenario.
		res.result.Failure = &world.Failure{
			Rule: "the scenario makes sense", Seed: seed, At: res.result.Virtual, Detail: err.Error(),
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
	s.virtual += res.result.Virtual
	s.counts.Add(res.result.Counts)
	s.ledger.Add(res.result.Ledger)
	if res.result.Failure != nil {
		s.failures = append(s.failures, res.result.Failure)
	}
	if res.mismatch {
		s.mismatches++
	}
}
