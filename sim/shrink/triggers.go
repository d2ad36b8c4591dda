package shrink

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/sim/scenario"
	"praetor/sim/search"
	"praetor/sim/story"
	"praetor/sim/world"
)

// useTriggers makes steps wait for an event instead of a time. If several events work,
// it keeps the one that fails with the most other seeds, because that one best explains
// why the step matters.
func (s *shrinker) useTriggers() {
	mostFailures := s.countSeedFailures(s.lines, trialSeeds)
	for i := 0; i < len(s.lines) && !s.expired(); i++ {
		if timeOf(s.lines[i]) == 0 || !canTrigger(stepOf(s.lines[i])) {
			continue
		}
		var kept []string
		for _, lines := range s.filterFailing(s.triggerVariants(i)) {
			if n := s.countSeedFailures(lines, trialSeeds); n > mostFailures || n == mostFailures && kept == nil {
				mostFailures, kept = n, lines
			}
		}
		if kept != nil {
			s.try(kept)
			i = -1 // the lines have moved, so start over
		}
	}
}

// trialSeeds is the number of other seeds tried for each event.
const trialSeeds = 8

// canTrigger reports whether a trigger can run the step.
func canTrigger(step string) bool {
	st, err := scenario.ParseStep(step)
	return err == nil && st.Verb != "when" && (!st.Waits() || st.Named["nowait"] == "1")
}

// countSeedFailures runs a scenario with n other seeds and returns how many of them
// violate the invariant.
func (s *shrinker) countSeedFailures(lines []string, n int) int {
	return s.countFailures(n, func(i int) *world.Failure { return s.runSeed(lines, s.seed+1+uint64(i), 2) })
}

// filterFailing returns the candidates that violate the invariant.
func (s *shrinker) filterFailing(candidates [][]string) (kept [][]string) {
	search.InOrder(0, func(i int) func() bool {
		if i >= len(candidates) || s.expired() {
			return nil
		}
		f := s.findFailure(candidates[i], 1)
		return func() bool {
			s.runs++
			if f != nil {
				kept = append(kept, candidates[i])
			}
			return true
		}
	})
	return kept
}

// countFailures calls run n times and returns how many calls report a failure.
func (s *shrinker) countFailures(n int, run func(i int) *world.Failure) (failures int) {
	search.InOrder(0, func(i int) func() bool {
		if i >= n || s.expired() {
			return nil
		}
		f := run(i)
		return func() bool {
			s.runs++
			if f != nil {
				failures++
			}
			return true
		}
	})
	return failures
}

// triggerVariants returns variants of the scenario in which line i waits for one of the
// events that preceded it.
func (s *shrinker) triggerVariants(i int) (variants [][]string) {
	sc, err := scenario.Parse("shrunk", strings.Join(s.lines, "\n"))
	if err != nil {
		return nil
	}
	r, err := world.Play(sc, world.Options{Seed: s.seed, Tamper: s.tamper, Record: true})
	if err != nil {
		return nil
	}
	at, step := timeOf(s.lines[i]), stepOf(s.lines[i])
	for _, event := range lastEvents(r.Record, at) {
		for _, after := range []time.Duration{0, (at - event.at).Round(time.Millisecond), at - event.at} {
			wait := ""
			if after > 0 {
				wait = fmt.Sprintf(", after %v", after)
			}
			lines := slices.Delete(slices.Clone(s.lines), i, i+1)
			trigger := fmt.Sprintf("when %s%s: %s", event.condition, wait, event.step(step))
			variants = append(variants, slices.Insert(lines, s.setupLen(), trigger))
		}
	}
	return variants
}

// setupLen returns the number of lines before the first one that takes time.
func (s *shrinker) setupLen() int { return setupLenOf(s.lines) }

func setupLenOf(lines []string) int {
	n := slices.IndexFunc(lines, func(line string) bool {
		st, err := scenario.ParseStep(line)
		return err != nil || st.At > 0 || st.Waits()
	})
	if n < 0 {
		return len(lines)
	}
	return n
}

// A triggerEvent is an event of a run, expressed as a trigger condition.
type triggerEvent struct {
	at        time.Duration
	host      string
	condition string
	anyHost   bool // the condition matches any host
}

// step returns the step for the trigger to run. If the condition matches any host, "it"
// replaces the host's name.
func (e triggerEvent) step(step string) string {
	if e.anyHost {
		return strings.ReplaceAll(step, e.host, "it")
	}
	return step
}

// lastEvents returns the last event of each kind and host up to the given time. It
// returns at most ten, latest first.
func lastEvents(r *story.Record, until time.Duration) (out []triggerEvent) {
	counts := map[string]int{}
	latest := map[string]triggerEvent{}
	var order []string
	for _, e := range r.Events {
		if e.At > until {
			break
		}
		verb := world.ConditionFor(e.Kind)
		if verb == "" || e.Host == story.World {
			continue
		}
		name := r.HostName(e.Host)
		for _, selector := range []string{name, "any"} {
			key := selector + " " + verb
			counts[key]++
			event := triggerEvent{at: e.At, host: name, condition: key, anyHost: selector == "any"}
			if e.Kind == story.Append || e.Kind == story.Commit {
				event.condition = fmt.Sprintf("%s %d", key, e.About.Last)
			} else if counts[key] > 1 {
				event.condition = fmt.Sprintf("%s #%d", key, counts[key])
			}
			latest[key] = event
			order = append(slices.DeleteFunc(order, func(k string) bool { return k == key }), key)
		}
	}
	slices.Reverse(order)
	for _, key := range order[:min(10, len(order))] {
		out = append(out, latest[key])
	}
	return out
}
