package bugs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// A hunter searches for planted bugs, using a bug-free simulator as the control.
type hunter struct {
	*builder
	clean         program
	merged        program  // contains the bugs, each behind a switch
	unmerged      []Bug    // bugs that need their own build
	skipScenarios bool     // do not run the built-in scenarios
	stopAtFirst   bool     // stop at a bug's first detection
	scenarioNames []string // the built-in scenarios
}

// prepare builds the simulators and checks that the bug-free one passes the scenarios
// and a few seeds in each of the bugs' scopes.
func (h *hunter) prepare(ctx context.Context, all []Bug) (err error) {
	if err := h.buildPrograms(ctx, all); err != nil {
		return err
	}
	if !h.skipScenarios {
		if h.scenarioNames, err = h.listScenarios(ctx, h.clean); err != nil {
			return err
		}
	}
	for _, name := range h.scenarioNames {
		rule, err := h.runScenario(ctx, h.clean, name, 1)
		if err != nil {
			return fmt.Errorf("bugs: run scenario %s without a planted bug: %w", name, err)
		}
		if rule != "" {
			return fmt.Errorf("bugs: the code without a bug violates %q in scenario %s", rule, name)
		}
	}
	done := map[string]bool{}
	for _, b := range all {
		if only := searchFocus(b.Scope); !done[only] && !h.agents { // agent seeds are slow, and CI runs them anyway
			done[only] = true
			if err := h.checkClean(ctx, b.Scope, 1, cleanSeeds); err != nil {
				return err
			}
		}
	}
	return nil
}

// buildPrograms builds the bug-free simulator and the merged one.
func (h *hunter) buildPrograms(ctx context.Context, all []Bug) (err error) {
	if h.clean, err = h.build(ctx, "sim", nil); err != nil {
		return err
	}
	files, unmerged, err := merge(all, h.read)
	if err != nil {
		return err
	}
	h.unmerged = unmerged
	h.merged, err = h.build(ctx, "sim-merged", files)
	return err
}

// checkClean returns an error unless the bug-free code passes the given seeds.
func (h *hunter) checkClean(ctx context.Context, scope string, from, seeds uint64) error {
	f, err := h.search(ctx, h.clean, scope, from, seeds)
	if err != nil {
		return err
	}
	if bad := f.first(); bad != nil {
		return fmt.Errorf("bugs: the code without a bug violates %q with seed %d of scope %s: %s", bad.Rule, bad.Seed, scope, bad.Detail)
	}
	return nil
}

// testBug plants a bug and finds out what catches it.
func (h *hunter) testBug(ctx context.Context, b Bug, limit uint64) (Kill, error) {
	k := Kill{Bug: b, Played: !h.skipScenarios}
	program, err := h.programWith(ctx, b)
	if err != nil {
		return k, err
	}
	if err := h.runStory(ctx, program, &k); err != nil || h.stopAtFirst && k.Scenario != "" {
		return k, err
	}
	seeds := limit
	if h.stopAtFirst {
		seeds = min(limit, 60) // beyond this, running all scenarios is faster than more seeds
	}
	if err := h.searchSeeds(ctx, program, seeds, &k); err != nil || h.stopAtFirst && k.Seeds > 0 {
		k.Played = k.Scenario != ""
		return k, err
	}
	if k.Scenario != "" {
		return k, nil
	}
	if err := h.runScenarios(ctx, program, &k); err != nil || k.Scenario != "" || seeds == limit {
		return k, err
	}
	return k, h.searchSeeds(ctx, program, limit, &k)
}

// runStory runs a bug's story, if it has one. The story must pass without the bug, and
// with the bug the expected invariant must be the first to fail.
func (h *hunter) runStory(ctx context.Context, program program, k *Kill) error {
	b := k.Bug
	if b.Story == "" {
		return nil
	}
	file := filepath.Join(h.dir, b.Name+".story")
	if err := os.WriteFile(file, []byte(b.Story), 0o600); err != nil {
		return fmt.Errorf("bugs: write the story: %w", err)
	}
	rule, err := h.runScenario(ctx, h.clean, file, 1)
	if err != nil {
		return err
	}
	if rule != "" {
		return fmt.Errorf("bugs: the code without a bug violates %q in the story of %s", rule, b.Name)
	}
	if rule, err = h.runScenario(ctx, program, file, 1); err != nil {
		return err
	}
	if rule != b.Checker {
		return fmt.Errorf("bugs: the story of %s violates %q instead of %q", b.Name, rule, b.Checker)
	}
	k.Scenario, k.ScenarioRule, k.Played = ownStory, rule, true
	return nil
}

// ownStory is the scenario name reported when a bug's own story catches it.
const ownStory = "its story"

// runScenarios runs the built-in scenarios until one catches the bug.
func (h *hunter) runScenarios(ctx context.Context, program program, k *Kill) error {
	for _, name := range h.scenarioNames {
		rule, err := h.runScenario(ctx, program, name, 1)
		switch {
		case errors.Is(err, errPanic):
			rule = crashed
		case err != nil:
			return err
		}
		if rule != "" {
			k.Scenario, k.ScenarioRule = name, rule
			return nil
		}
	}
	return nil
}

// searchSeeds runs seeds until one fails with the bug and passes without it.
func (h *hunter) searchSeeds(ctx context.Context, program program, limit uint64, k *Kill) error {
	for from := uint64(1); from <= limit; {
		f, err := h.search(ctx, program, k.Bug.Scope, from, limit-from+1)
		if err != nil && !errors.Is(err, errPanic) {
			return err
		}
		if err != nil {
			k.Rule, k.Seeds = crashed, from // a lower bound; the crash lost the actual seed
			return nil
		}
		k.Virtual += f.VirtualS
		bad := f.first()
		if bad == nil {
			return nil
		}
		clean, err := h.search(ctx, h.clean, k.Bug.Scope, bad.Seed, 1)
		if err != nil {
			return err
		}
		if clean.first() == nil {
			k.Rule, k.Checker, k.Seeds = bad.Rule, bad.Checker, bad.Seed
			return nil
		}
		k.Alike = append(k.Alike, bad.Seed)
		from = bad.Seed + 1
	}
	return nil
}

// programWith returns a simulator with the bug enabled.
func (h *hunter) programWith(ctx context.Context, b Bug) (program, error) {
	if !slices.ContainsFunc(h.unmerged, func(a Bug) bool { return a.Name == b.Name }) {
		return program{h.merged.file, b.Name}, nil
	}
	files, err := b.Plant(h.read)
	if err != nil {
		return program{}, err
	}
	return h.build(ctx, "sim-"+b.Name, files)
}

// crashed is reported in place of an invariant when the simulator itself crashed.
const crashed = "the simulator crashed"
