package bugs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// hunter looks for bugs, with the simulator without one at hand.
type hunter struct {
	*builder
	clean         program
	merged        program  // with a switch for each bug
	unmerged      []Bug    // those that it cannot have
	skipScenarios bool     // the scenarios
	stopAtFirst   bool     // look no further than the first that catches a bug
	scenarioNames []string // those that the simulator comes with
}

// prepare builds the simulator without a bug, which must pass: its scenarios,
// and some seeds of each scope of the bugs.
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
			return fmt.Errorf("bugs: the code without a bug breaks %q in scenario %s", rule, name)
		}
	}
	done := map[string]bool{}
	for _, b := range all {
		if only := searchFocus(b.Scope); !done[only] && !h.agents { // those seeds are slow, and CI runs them
			done[only] = true
			if err := h.checkClean(ctx, b.Scope, 1, cleanSeeds); err != nil {
				return err
			}
		}
	}
	return nil
}

// buildPrograms builds the simulator without a bug, and the one with a switch for
// each.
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

// checkClean returns an error unless the code without a bug plays the seeds well.
func (h *hunter) checkClean(ctx context.Context, scope string, from, seeds uint64) error {
	f, err := h.search(ctx, h.clean, scope, from, seeds)
	if err != nil {
		return err
	}
	if bad := f.first(); bad != nil {
		return fmt.Errorf("bugs: the code without a bug breaks %q with seed %d of scope %s: %s", bad.Rule, bad.Seed, scope, bad.Detail)
	}
	return nil
}

// testBug plants a bug and looks who catches it.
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
		seeds = min(limit, 60) // then all scenarios are sooner played than the other seeds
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

// runStory plays the story of a bug that has one: the code without the bug plays it
// well, and the rule that is to see the bug is the first that does.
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
		return fmt.Errorf("bugs: the code without a bug breaks %q in the story of %s", rule, b.Name)
	}
	if rule, err = h.runScenario(ctx, program, file, 1); err != nil {
		return err
	}
	if rule != b.Checker {
		return fmt.Errorf("bugs: the story of %s breaks %q, and not %q", b.Name, rule, b.Checker)
	}
	k.Scenario, k.ScenarioRule, k.Played = ownStory, rule, true
	return nil
}

// ownStory stands for the name of a scenario where a bug's own story showed it.
const ownStory = "its story"

// runScenarios plays the scenarios until one sees the bug.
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

// searchSeeds plays seeds until one fails that the code without the bug plays well.
func (h *hunter) searchSeeds(ctx context.Context, program program, limit uint64, k *Kill) error {
	for from := uint64(1); from <= limit; {
		f, err := h.search(ctx, program, k.Bug.Scope, from, limit-from+1)
		if err != nil && !errors.Is(err, errPanic) {
			return err
		}
		if err != nil {
			k.Rule, k.Seeds = crashed, from // the least that it can be: the program took the seed with it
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

// programWith returns a simulator that has the bug.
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

// crashed stands for a rule where the simulator itself did not end.
const crashed = "the simulator ends"
