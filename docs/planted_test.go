package docs

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"praetor/internal/dev/process"
	"praetor/internal/dev/script"
	"praetor/internal/dev/testdepth"
	"praetor/sim/bugs"
)

// unavailableBugs lists the bugs that buildPlantedSim could not include.
var unavailableBugs []string

// buildPlantedSim builds the simulator with planted bugs on first use and returns its
// path. The build is slow, and few pages need it.
var buildPlantedSim = sync.OnceValues(func() (string, error) {
	out := filepath.Join(process.BinDir(), "planted")
	var err error
	unavailableBugs, err = bugs.Build(context.Background(), out)
	return out, err
})

// plantedBugEnv captures the name of the planted bug in a command line.
var plantedBugEnv = regexp.MustCompile(`\bPRAETOR_PLANTED=(\S+)`)

// errPlantedBugsSkipped means that a command or figure goes unchecked at this test
// depth, because it needs a second build of the simulator.
var errPlantedBugsSkipped = errors.New("planted bugs need PRAETOR_TEST=full or -rewrite")

// preparePlantedBug builds the simulator that contains bug, unless bug is "". Call it
// before starting a command's timeout, because the build may take longer than the
// command is allowed to run.
func preparePlantedBug(bug string) error {
	if bug == "" {
		return nil
	}
	all, err := bugs.All()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(b bugs.Bug) bool { return b.Name == bug }) {
		return fmt.Errorf("unknown planted bug %q", bug)
	}
	if !testdepth.Full() && !script.Rewriting() {
		return errPlantedBugsSkipped
	}
	_, err = buildPlantedSim()
	if err == nil && slices.Contains(unavailableBugs, bug) {
		err = fmt.Errorf("planted bug %q no longer applies or cannot be enabled", bug)
	}
	return err
}
