package experiment

import (
	"bytes"
	"testing"

	"praetor/internal/dev/script"
	"praetor/internal/dev/testdepth"
	"time"

	"praetor/sim/kernel"
)

// Each table matches its golden file. The test uses fewer trials than the command.
func TestTables(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs hundreds of trials")
	for _, table := range Tables {
		if table.Trials < 50 {
			continue // too few trials to divide by 50; it has its own test
		}
		t.Run(table.Name, func(t *testing.T) {
			if table.Name == "swim-detection" || table.Name == "swim-load" || table.Name == "mass-failure" {
				testdepth.SkipUnlessFull(t, "it simulates large groups for a long time")
			}
			t.Parallel()
			var got bytes.Buffer
			table.Write(&got, table.Trials/50)
			script.Golden(t, "testdata/"+table.Name+".golden", got.String())
		})
	}
}

// With the published setup, our medians are within 15% of the published ones.
func TestMediansMatchPublished(t *testing.T) {
	wan := election{
		minTimeout: 300 * time.Millisecond, maxTimeout: 600 * time.Millisecond,
		network: delay{30 * time.Millisecond, 40 * time.Millisecond},
	}
	for _, c := range []struct {
		failed    int
		published float64
	}{{1, 423}, {2, 469}} {
		wan.failed = c.failed
		rnd := kernel.Stream(1, "medians")
		var times []time.Duration
		for range 1000 {
			times = append(times, wan.run(rnd).electedAt)
		}
		if p50 := percentiles(times, .5)[0]; p50 < .85*c.published || p50 > 1.15*c.published {
			t.Errorf("%d failed: median = %.0f ms, want about %.0f", c.failed, p50, c.published)
		}
	}
}

// On every topology, the medians of the mean and worst errors are within the published
// bounds.
func TestCoordinateErrorWithinPublishedBounds(t *testing.T) {
	testdepth.SkipIfShort(t, "it runs many trials for each topology")
	for _, topo := range topologies() {
		ours := topo.medians(1000)
		if ours.mean > topo.published.mean || ours.worst > topo.published.worst {
			t.Errorf("%s: mean %.6f and worst %.6f, want at most %.6f and %.6f",
				topo.name, ours.mean, ours.worst, topo.published.mean, topo.published.worst)
		}
	}
}

// Three of five servers elect a leader; two of five never do.
func TestElectionRequiresMajority(t *testing.T) {
	e := election{minTimeout: 100 * time.Millisecond, maxTimeout: 200 * time.Millisecond, failed: 2, behind: 3}
	if r := e.run(kernel.Stream(1, "all alike")); r.electedAt == trialTimeout {
		t.Error("three servers with equal logs elected no leader")
	}
	e.failed, e.behind = 3, 1
	if r := e.run(kernel.Stream(1, "a minority")); r.electedAt != trialTimeout {
		t.Errorf("two of five elected a leader after %v", r.electedAt)
	}
}
