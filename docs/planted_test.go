package docs

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"praetor/internal/dev/script"
	"praetor/internal/dev/testdepth"
	"praetor/sim/bugs"
)

// unavailableBugs are the bugs that the simulator which planted builds does not have.
var unavailableBugs []string

// buildPlantedSim builds the simulator with the bugs in it when the first page needs
// it, and returns its file. It takes its time, and few pages do.
var buildPlantedSim = sync.OnceValues(func() (string, error) {
	if _, err := programs(); err != nil { // they make the folder
		return "", err
	}
	out := filepath.Join(binDir, "planted")
	var err error
	unavailableBugs, err = bugs.Build(context.Background(), out)
	return out, err
})

// plantedBugEnv finds the bug that a command line names.
var plantedBugEnv = regexp.MustCompile(`\bPRAETOR_PLANTED=(\S+)`)

// errNotPlanted means that a command or figure goes unchecked at this test depth,
// because it needs a second build of the simulator.
var errNotPlanted = errors.New("planted bugs need PRAETOR_TEST=full or -rewrite")

// preparePlantedBug makes the simulator with the bug ready, if there is to be one. It comes
// before the clock of a run starts, since it may take longer than a run.
func preparePlantedBug(bug string) error {
	if bug == "" {
		return nil
	}
	all, err := bugs.All()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(b bugs.Bug) bool { return b.Name == bug }) {
		return fmt.Errorf("there is no bug %q to plant", bug)
	}
	if !testdepth.Full() && !script.Rewriting() {
		return errNotPlanted
	}
	_, err = buildPlantedSim()
	if err == nil && slices.Contains(unavailableBugs, bug) {
		err = fmt.Errorf("the bug %q no longer applies, or cannot be switched on", bug)
	}
	return err
}
