package play

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// A Fault is a step to run at a given time.
type Fault struct {
	At   time.Duration
	Step string // such as "crash n1"
}

// minTimeAfterFault is the minimum time that a run continues after a fault, so that the
// fault's effect is visible.
const minTimeAfterFault = 10 * time.Second

// addTo returns the scenario with the line "when AT: STEP" inserted before the step
// that is in progress at that time. The run is unchanged up to the fault, because the
// new line takes no time and earlier steps keep the line numbers that seed their random
// choices.
func (f Fault) addTo(s *scenario.Scenario, seed uint64) (*scenario.Scenario, error) {
	var finishTimes []time.Duration
	// Ignore errors here; the run with the fault will report an invalid step.
	r, _ := world.Play(s, world.Options{
		Seed: seed, Done: &finishTimes, Until: f.At + minTimeAfterFault, MaxEvents: maxEvents,
	})
	lines := strings.Split(strings.TrimRight(s.Text, "\n"), "\n")
	pos := len(lines)
	if i, _ := slices.BinarySearch(finishTimes, f.At); i < len(s.Steps) {
		pos = s.Steps[i].Line - 1
	}
	lines = slices.Insert(lines, pos, fmt.Sprintf("when %v: %s", f.At, f.Step))
	if len(finishTimes) == len(s.Steps) && r.Virtual < f.At+minTimeAfterFault {
		lines = append(lines, fmt.Sprintf("wait %v", minTimeAfterFault))
	}
	return scenario.Parse(s.Name, strings.Join(lines, "\n")+"\n")
}
