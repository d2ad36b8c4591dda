package bugs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// A bugTester finds out what catches each planted bug, using a bug-free simulator as
// the control.
type bugTester struct {
	*builder
	clean         program  // contains no bugs
	merged        program  // contains the bugs, each behind a switch
	unmerged      []Bug    // bugs that need their own build
	skipScenarios bool     // do not run the built-in scenarios
	stopAtFirst   bool     // stop at a bug's first detection
	scenarioNames []string // the built-in scenarios
}

// prepare builds the simulators and checks that the bug-free one passes the scenarios
// and a few seeds in each of the bugs' scopes.
func (t *bugTester) prepare(ctx context.Context, all []Bug) (err error) {
	if err := t.buildPrograms(ctx, all); err != nil {
		return err
	}
	if !t.skipScenarios {
		if t.scenarioNames, err = t.listScenarios(ctx, t.clean); err != nil {
			return err
		}
	}
	for _, name := range t.scenarioNames {
		invariant, err := t.runScenario(ctx, t.clean, name, 1)
		if err != nil {
			return fmt.Errorf("bugs: run scenario %s without a planted bug: %w", name, err)
		}
		if invariant != "" {
			return fmt.Errorf("bugs: the code without a bug violates %q in scenario %s", invariant, name)
		}
	}
	done := map[string]bool{}
	for _, b := range all {
		if only := searchFocus(b.Scope); !done[only] {
			done[only] = true
			if err := t.checkClean(ctx, b.Scope, 1, cleanSeeds); err != nil {
				return err
			}
		}
	}
	return nil
}

// buildPrograms builds the bug-free simulator and the merged one.
func (t *bugTester) buildPrograms(ctx context.Context, all []Bug) (err error) {
	if t.clean, err = t.build(ctx, "sim", nil); err != nil {
		return err
	}
	files, unmerged, err := merge(all, t.read)
	if err != nil {
		return err
	}
	t.unmerged = unmerged
	t.merged, err = t.build(ctx, "sim-merged", files)
	return err
}

// checkClean returns an error unless the bug-free code passes the given seeds.
func (t *bugTester) checkClean(ctx context.Context, scope string, from, seeds uint64) error {
	result, err := t.search(ctx, t.clean, scope, from, seeds)
	if err != nil {
		return err
	}
	if failed := result.firstFailure(); failed != nil {
		return fmt.Errorf("bugs: the code without a bug violates %q with seed %d of scope %s: %s",
			failed.Rule, failed.Seed, scope, failed.Detail)
	}
	return nil
}

// testBug plants a bug and finds out what catches it.
func (t *bugTester) testBug(ctx context.Context, b Bug, limit uint64) (Kill, error) {
	k := Kill{Bug: b, Played: !t.skipScenarios}
	program, err := t.programWith(ctx, b)
	if err != nil {
		return k, err
	}
	if err := t.runStory(ctx, program, &k); err != nil || t.stopAtFirst && k.Scenario != "" {
		return k, err
	}
	seeds := limit
	if t.stopAtFirst {
		seeds = min(limit, 60) // try the scenarios after 60 seeds, because they are faster than more seeds
	}
	if err := t.searchSeeds(ctx, program, seeds, &k); err != nil || t.stopAtFirst && k.Seeds > 0 {
		k.Played = k.Scenario != ""
		return k, err
	}
	if k.Scenario != "" {
		return k, nil
	}
	if err := t.runScenarios(ctx, program, &k); err != nil || k.Scenario != "" || seeds == limit {
		return k, err
	}
	err = t.searchSeeds(ctx, program, limit, &k)
	return k, err
}

// runStory runs a bug's story, if it has one. The story must pass without the bug, and
// with the bug the expected invariant must be the first to fail.
func (t *bugTester) runStory(ctx context.Context, program program, k *Kill) error {
	b := k.Bug
	if b.Story == "" {
		return nil
	}
	file := filepath.Join(t.dir, b.Name+".story")
	if err := os.WriteFile(file, []byte(b.Story), 0o600); err != nil {
		return fmt.Errorf("bugs: write the story: %w", err)
	}
	invariant, err := t.runScenario(ctx, t.clean, file, 1)
	if err != nil {
		return err
	}
	if invariant != "" {
		return fmt.Errorf("bugs: the code without a bug violates %q in the story of %s", invariant, b.Name)
	}
	if invariant, err = t.runScenario(ctx, program, file, 1); err != nil {
		return err
	}
	if invariant != b.Checker {
		return fmt.Errorf("bugs: the story of %s violates %q instead of %q", b.Name, invariant, b.Checker)
	}
	k.Scenario, k.ScenarioRule, k.Played = ownStory, invariant, true
	return nil
}

// ownStory is the scenario name reported when a bug's own story catches it.
const ownStory = "its story"

// runScenarios runs the built-in scenarios until one catches the bug.
func (t *bugTester) runScenarios(ctx context.Context, program program, k *Kill) error {
	for _, name := range t.scenarioNames {
		invariant, err := t.runScenario(ctx, program, name, 1)
		switch {
		case errors.Is(err, errPanic):
			invariant = simulatorCrashed
		case err != nil:
			return err
		}
		if invariant != "" {
			k.Scenario, k.ScenarioRule = name, invariant
			return nil
		}
	}
	return nil
}

// searchSeeds runs seeds until one fails with the bug and passes without it.
func (t *bugTester) searchSeeds(ctx context.Context, program program, limit uint64, k *Kill) error {
	for from := uint64(1); from <= limit; {
		result, err := t.search(ctx, program, k.Bug.Scope, from, limit-from+1)
		if err != nil && !errors.Is(err, errPanic) {
			return err
		}
		if err != nil {
			k.Rule, k.Seeds = simulatorCrashed, from // a lower bound; the crash lost the actual seed
			return nil
		}
		k.Virtual += result.VirtualS
		failed := result.firstFailure()
		if failed == nil {
			return nil
		}
		clean, err := t.search(ctx, t.clean, k.Bug.Scope, failed.Seed, 1)
		if err != nil {
			return err
		}
		if clean.firstFailure() == nil {
			k.Rule, k.Checker, k.Seeds = failed.Rule, failed.Checker, failed.Seed
			return nil
		}
		k.Alike = append(k.Alike, failed.Seed)
		from = failed.Seed + 1
	}
	return nil
}

// programWith returns a simulator with the bug enabled.
func (t *bugTester) programWith(ctx context.Context, b Bug) (program, error) {
	if !slices.ContainsFunc(t.unmerged, func(a Bug) bool { return a.Name == b.Name }) {
		return program{t.merged.file, b.Name}, nil
	}
	files, err := b.Plant(t.read)
	if err != nil {
		return program{}, err
	}
	return t.build(ctx, "sim-"+b.Name, files)
}

// simulatorCrashed is reported in place of an invariant when the simulator itself
// crashed.
const simulatorCrashed = "the simulator crashed"
