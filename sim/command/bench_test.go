package command

import (
	"testing"

	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

// BenchmarkUnderLoad runs the same scenario as "sim bench".
func BenchmarkUnderLoad(b *testing.B) {
	s, err := scenario.Parse("bench", benchScenario)
	if err != nil {
		b.Fatal(err)
	}
	benchmark(b, func(int) (*scenario.Scenario, uint64) { return s, 1 })
}

// BenchmarkRandom runs random scenarios, as a search does. Each iteration runs one of
// 25 fixed scenarios.
func BenchmarkRandom(b *testing.B) {
	benchmark(b, func(i int) (*scenario.Scenario, uint64) {
		seed := uint64(i%25) + 1
		return random.Scenario(random.All, seed), seed
	})
}

// benchmark runs one scenario per iteration and reports the simulation speed.
func benchmark(b *testing.B, next func(i int) (*scenario.Scenario, uint64)) {
	var events, virtual float64
	for i := 0; b.Loop(); i++ {
		s, seed := next(i)
		r, err := world.Play(s, world.Options{Seed: seed})
		if err != nil {
			b.Fatal(err)
		}
		if r.Failure != nil {
			b.Fatal(r.Failure)
		}
		events += float64(r.Counts.Events)
		virtual += r.Virtual.Seconds()
	}
	wall := b.Elapsed().Seconds()
	b.ReportAllocs()
	b.ReportMetric(events/wall, "events/s")
	b.ReportMetric(virtual/wall, "virtual-s/s")
}
