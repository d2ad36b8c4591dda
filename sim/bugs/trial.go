package bugs

import (
	"context"
	"errors"
	"sync"
)

// A trialRunner runs single trials, with a bug and without it. It is safe for
// concurrent use.
type trialRunner struct {
	tester *bugTester

	mu       sync.Mutex         // held during a build, so that each bug is built once
	programs map[string]program // by bug

	controls sync.Map // from controlKey to bool: whether the trial passes without a bug
}

// A controlKey identifies a run without a bug. Many bugs share one.
type controlKey struct {
	focus string
	trial
}

// try returns the invariant that a trial violates with the bug. It returns "" if the
// trial passes, or if it also fails without the bug.
func (r *trialRunner) try(ctx context.Context, b Bug, t trial) (string, error) {
	p, err := r.programWith(ctx, b)
	if err != nil {
		return "", err
	}
	if t.scenario == ownStory {
		k := Kill{Bug: b}
		err := r.tester.runStory(ctx, p, &k)
		return k.ScenarioRule, err
	}
	invariant, err := r.tester.play(ctx, p, b.Scope, t)
	if err != nil || invariant == "" {
		return "", err
	}
	key := controlKey{searchFocus(b.Scope), t}
	passes, ok := r.controls.Load(key)
	if !ok {
		violated, err := r.tester.play(ctx, r.tester.clean, b.Scope, t)
		if err != nil {
			return "", err
		}
		passes = violated == ""
		r.controls.Store(key, passes)
	}
	if !passes.(bool) {
		return "", nil
	}
	return invariant, nil
}

// programWith returns a simulator with the bug enabled, and builds it at most once.
func (r *trialRunner) programWith(ctx context.Context, b Bug) (program, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p, ok := r.programs[b.Name]; ok {
		return p, nil
	}
	p, err := r.tester.programWith(ctx, b)
	if err == nil {
		r.programs[b.Name] = p
	}
	return p, err
}

// play runs a trial and returns the invariant that it violates, or "".
func (b *builder) play(ctx context.Context, p program, scope string, t trial) (invariant string, err error) {
	if t.scenario != "" {
		invariant, err = b.runScenario(ctx, p, t.scenario, 1)
	} else {
		var result searchResult
		result, err = b.search(ctx, p, scope, t.seed, 1)
		// A failure without a seed is a verdict on a whole search, which one run cannot support.
		if failed := result.firstFailure(); failed != nil && failed.Seed == t.seed {
			invariant = failed.Rule
		}
	}
	if errors.Is(err, errPanic) {
		return simulatorCrashed, nil
	}
	return invariant, err
}
