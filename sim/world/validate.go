package world

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
	"praetor/sim/check"
	"praetor/sim/internal/former"
	"praetor/sim/internal/workload"
	"praetor/sim/scenario"
)

// validate checks the names that package scenario does not know about (invariants,
// packet kinds, and request kinds) before a run starts.
func validate(s *scenario.Scenario) error {
	for _, st := range s.Steps {
		if err := validateStep(st); err != nil {
			return fmt.Errorf("sim: %s, line %d: %q: %w", s.Name, st.Line, st.Text, err)
		}
	}
	return nil
}

func validateStep(st scenario.Step) error {
	switch st.Verb {
	case "when":
		return validateStep(st.Trap.Step)
	case "overlook":
		var names []string
		for _, r := range check.Rules() {
			names = append(names, r.Name)
		}
		return checkName("invariant", former.CurrentName(strings.Join(st.Args, " ")), names)
	case "lose", "double", "delay":
		return checkName("packet kind", st.Args[2], packetKinds)
	}
	if text, ok := st.Named["mix"]; ok {
		return workload.CheckMix(text)
	}
	return nil
}

// checkName returns nil if word is one of names, and otherwise an error that suggests
// the closest name.
func checkName(kind, word string, names []string) error {
	if slices.Contains(names, word) {
		return nil
	}
	return fmt.Errorf("unknown %s %q%s", kind, word, spelling.DidYouMean(word, names, nil))
}

// logSkipped logs, at the end of a successful run, the faults that the scenario set up
// but that never fired. Without these lines, the scenario's author would assume that
// the cluster survived those faults.
func (r *runner) logSkipped() {
	if r.failed != nil || r.limitReached() {
		return
	}
	if n := r.pendingTriggers(); n > 0 {
		r.logf("--", `skipped: %d of the "when" steps did not fire before the run ended`, n)
	}
	for _, h := range r.hosts {
		for _, l := range h.links {
			if l == nil {
				continue
			}
			for _, f := range l.planned {
				r.logf("--", "skipped: the fault for %s -> %s %s #%d; only %d such packets were sent",
					h.name, l.to.name, f.kind, f.nth, f.count)
			}
		}
	}
}
