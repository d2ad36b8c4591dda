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

// vet checks, before a run begins, the words that package scenario cannot know: the
// names of rules, of packets and of requests.
func vet(s *scenario.Scenario) error {
	for _, st := range s.Steps {
		if err := vetStep(st); err != nil {
			return fmt.Errorf("sim: %s, line %d: %q: %w", s.Name, st.Line, st.Text, err)
		}
	}
	return nil
}

func vetStep(st scenario.Step) error {
	switch st.Verb {
	case "when":
		return vetStep(st.Trap.Step)
	case "overlook":
		var names []string
		for _, r := range check.Rules() {
			names = append(names, r.Name)
		}
		return among("rule", strings.Join(st.Args, " "), names)
	case "lose", "double", "delay":
		return among("kind of packet", st.Args[2], packetKinds)
	}
	if text, ok := st.Named["mix"]; ok {
		return workload.CheckMix(text)
	}
	return nil
}

// among returns an error with the nearest name, unless the word is one of the names.
func among(what, word string, names []string) error {
	if slices.Contains(names, word) {
		return nil
	}
	return fmt.Errorf("there is no %s %q%s", what, word, spelling.DidYouMean(word, names, nil))
}

// tellSkipped says at the end of a good run what the scenario has set up in vain.
// Otherwise its author would believe that the cluster has survived those faults.
func (p *player) tellSkipped() {
	if p.failed != nil || p.over() {
		return
	}
	if n := p.waiting(); n > 0 {
		p.say("--", `not done: %d of the steps with "when"; the run ended first`, n)
	}
	for _, h := range p.hosts {
		for _, l := range h.links {
			if l == nil {
				continue
			}
			for _, f := range l.planned {
				p.say("--", "not done: the fault of %s -> %s %s #%d; %d were sent", h.name, l.to.name, f.kind, f.nth, f.count)
			}
		}
	}
}
