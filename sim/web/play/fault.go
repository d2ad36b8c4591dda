package play

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// Fault is a step that is to happen at a moment of a run.
type Fault struct {
	At   time.Duration
	Step string // such as "crash n1"
}

// minTimeAfterFault is how long a run goes on after a fault at least, to show its effect.
const minTimeAfterFault = 10 * time.Second

// addTo returns the scenario with the line "when AT: STEP" before the step that is
// under way at that time. The run stays the same up to the fault: the line takes no
// time, and the steps before it keep their line numbers, which seed their choices.
func (f Fault) addTo(s *scenario.Scenario, seed uint64) (*scenario.Scenario, error) {
	var done []time.Duration
	// If a step is impossible, the run with the fault reports that.
	r, _ := world.Play(s, world.Options{Seed: seed, Done: &done, Until: f.At + minTimeAfterFault, MaxEvents: maxEvents})
	lines := strings.Split(strings.TrimRight(s.Text, "\n"), "\n")
	pos := len(lines)
	if i, _ := slices.BinarySearch(done, f.At); i < len(s.Steps) {
		pos = s.Steps[i].Line - 1
	}
	lines = slices.Insert(lines, pos, fmt.Sprintf("when %v: %s", f.At, f.Step))
	if len(done) == len(s.Steps) && r.Virtual < f.At+minTimeAfterFault {
		lines = append(lines, fmt.Sprintf("wait %v", minTimeAfterFault))
	}
	return scenario.Parse(s.Name, strings.Join(lines, "\n")+"\n")
}
