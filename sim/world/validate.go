package world

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
	"praetor/sim/check"
	"praetor/sim/internal/workload"
	"praetor/sim/scenario"
)

// validate checks, before a run begins, the words that package scenario cannot know: the
// names of rules, of packets and of requests.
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
		return checkName("rule", strings.Join(st.Args, " "), names)
	case "lose", "double", "delay":
		return checkName("kind of packet", st.Args[2], packetKinds)
	}
	if text, ok := st.Named["mix"]; ok {
		return workload.CheckMix(text)
	}
	return nil
}

// checkName returns an error with the nearest name, unless the word is one of the names.
func checkName(kind, word string, names []string) error {
	if slices.Contains(names, word) {
		return nil
	}
	return fmt.Errorf("there is no %s %q%s", kind, word, spelling.DidYouMean(word, names, nil))
}

// logSkipped says at the end of a good run what the scenario has set up in vain.
// Otherwise its author would believe that the cluster has survived those faults.
func (p *runner) logSkipped() {
	if p.failed != nil || p.limitReached() {
		return
	}
	if n := p.pendingTriggers(); n > 0 {
		p.logf("--", `not done: %d of the steps with "when"; the run ended first`, n)
	}
	for _, h := range p.hosts {
		for _, l := range h.links {
			if l == nil {
				continue
			}
			for _, f := range l.planned {
				p.logf("--", "not done: the fault of %s -> %s %s #%d; %d were sent", h.name, l.to.name, f.kind, f.nth, f.count)
			}
		}
	}
}
