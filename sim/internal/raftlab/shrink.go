package raftlab

import (
	"slices"
	"strings"

	"praetor/internal/smallraft"
	"praetor/sim/internal/smallsim"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// retrySeeds is the number of other seeds that the shrinker tries for each candidate.
// Removing a step shifts the timing, which can hide a failure that is still possible.
const retrySeeds = 8

// shrink removes steps from a failing run for as long as it fails in the same way.
func shrink(r run, newNode smallsim.Constructor, want *story.Violation) run {
	for chunk := len(r.scenario.Steps) / 2; chunk >= 1; {
		before := len(r.scenario.Steps)
		for end := before; end > 1; end -= chunk { // step 0 starts the servers
			steps := slices.Delete(slices.Clone(r.scenario.Steps), max(1, end-chunk), end)
			if smaller, ok := reproduce(withSteps(r.scenario, steps), r.seed, newNode, want); ok {
				r = smaller
			}
		}
		if chunk > 1 || len(r.scenario.Steps) == before {
			chunk /= 2
		}
	}
	return r
}

// reproduce looks for a seed with which s violates the same invariant or misses the same
// expectation, starting with the given seed.
func reproduce(s *scenario.Scenario, seed uint64, newNode smallsim.Constructor, want *story.Violation) (run, bool) {
	for i := range uint64(retrySeeds + 1) {
		r := run{s, seed + i}
		if v := r.violation(newNode); v != nil && v.Rule == want.Rule && v.Where == want.Where {
			return r, isFair(s)
		}
	}
	return run{}, false
}

// isFair reports whether a correct Raft passes s. Removing a step such as "heal" can
// leave an expectation that nobody could meet.
func isFair(s *scenario.Scenario) bool {
	for seed := range uint64(4 * retrySeeds) {
		if (run{s, seed}).violation(smallraft.New) != nil {
			return false
		}
	}
	return true
}

// withSteps returns a scenario with the opening comment of s and the given steps.
func withSteps(s *scenario.Scenario, steps []scenario.Step) *scenario.Scenario {
	lines := slices.Clone(strings.Split(s.Text, "\n")[:steps[0].Line-1])
	for _, st := range steps {
		lines = append(lines, st.Text)
	}
	return mustParse(s.Name, strings.Join(lines, "\n")+"\n")
}
