package shrink

import (
	"slices"
	"time"

	"praetor/sim/kernel"
	"praetor/sim/world"
)

// shrink runs the coarse passes twice, each time on the original scenario: once dropping
// lines before hosts, and once hosts before lines. It continues with the smaller result,
// trying more and more seeds until the scenario is small or most of the time has been
// used. Finally it repeats all passes until none makes progress.
func (s *shrinker) shrink() {
	original, best := s.checkpoint(), s.checkpoint()
	end := s.deadline
	remaining := time.Until(end)
	orders := s.passOrders()
	for i, passes := range orders {
		if best.excess == 0 && i > 0 {
			break
		}
		s.lines, s.failure, s.seed, s.keepRates = original.lines, original.fail, original.seed, false
		s.minSeeds = 1
		s.stopBefore(end, remaining-time.Duration(i+1)*remaining/4) // each order gets a quarter of the time
		s.repeat(passes, 0.2)
		s.repeatFine(0.2)
		if current := s.checkpoint(); current.excess < best.excess || i == 0 {
			best = current
		}
	}
	s.lines, s.failure, s.seed = best.lines, best.fail, best.seed
	s.stopBefore(end, remaining/8)
	for s.minSeeds = 4; s.minSeeds <= maxMinSeeds && !s.size().Small() && !s.expired(); s.minSeeds *= 4 {
		s.repeat(orders[1], 0.2)
		s.repeatFine(0.2)
	}
	s.minSeeds, s.deadline = 1, end
	all := slices.Concat(orders[0], s.finePasses())
	s.repeat(all, 0)
	s.repeat(append(all, pass{"use triggers", s.useTriggers}), 0)
}

// stopBefore sets the deadline to margin before end, unless end is zero.
func (s *shrinker) stopBefore(end time.Time, margin time.Duration) {
	if !end.IsZero() {
		s.deadline = end.Add(-margin)
	}
}

// maxMinSeeds is the highest value of shrinker.minSeeds.
const maxMinSeeds = 256

// A checkpoint is an intermediate result of shrinking.
type checkpoint struct {
	lines  []string
	fail   *world.Failure
	seed   uint64
	excess int // see Size.excess
}

func (s *shrinker) checkpoint() checkpoint {
	return checkpoint{s.lines, s.failure, s.seed, s.size().excess()}
}

// passOrders returns the coarse passes in two orders. The order matters because a
// smaller cluster may need lines that a larger one does not.
func (s *shrinker) passOrders() [2][]pass {
	truncate := pass{"truncate", s.truncate}
	dropLines := pass{"drop lines", s.dropLines}
	hosts := []pass{{"fewer servers", s.fewerServers}, {"fewer agents", s.fewerAgents}}
	expand := []pass{
		{"remove idle time", func() { s.removeIdleTime(s.failure.At / 10) }},
		{"name packets", s.namePackets},
		{"name requests", s.nameRequests},
		dropLines,
	}
	drop := []pass{{"drop workloads", s.dropWorkloads}, {"drop at random", s.dropAtRandom}, dropLines}
	return [2][]pass{
		slices.Concat([]pass{truncate, dropLines}, hosts, expand),
		slices.Concat([]pass{truncate}, hosts, drop, expand),
	}
}

// finePasses returns the passes that simplify the remaining lines.
func (s *shrinker) finePasses() []pass {
	return []pass{
		{"drop arguments", s.dropArguments},
		{"fewer clients", s.fewerClients},
		{"shorten gaps", func() { s.removeIdleTime(0) }},
		{"round values", s.roundValues},
	}
}

// repeatFine repeats the fine passes, but only if there are few lines, because those
// passes visit every line.
func (s *shrinker) repeatFine(minGain float64) {
	if len(s.lines) <= 64 {
		s.repeat(s.finePasses(), minGain)
	}
}

// dropAtRandom drops a random half, quarter, or eighth of the lines after the setup.
// Sometimes a failure depends on timing that every line affects, so that no single line
// can be dropped but many can be dropped together. The pass needs many runs, so it
// does nothing until shrink has raised minSeeds above 1.
func (s *shrinker) dropAtRandom() {
	rng := kernel.Stream(s.seed, "drop at random")
	for progressed := s.minSeeds > 1; progressed; {
		setup := s.setupLen()
		candidates := make([][]string, s.minSeeds*seedBudget)
		for i := range candidates {
			candidates[i] = slices.Clone(s.lines[:setup])
			for _, line := range s.lines[setup:] {
				if rng.IntN(2<<(i%3)) > 0 { // drop one line in 2, 4 or 8
					candidates[i] = append(candidates[i], line)
				}
			}
		}
		count := len(s.lines)
		_, progressed = s.keepFirstFailing(len(candidates), seedsPerSample, func(i int) []string {
			if len(candidates[i]) == count {
				return nil // identical to the current scenario
			}
			return candidates[i]
		})
	}
}

// seedsPerSample is the number of seeds tried for each random selection.
const seedsPerSample = 4
