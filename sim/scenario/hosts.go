package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"praetor/internal/lib/spelling"
)

// hostSelectors are the words that select hosts by role instead of by name. Package
// world resolves them.
var hostSelectors = []string{
	"all", "servers", "agents", "leader", "follower", "followers", "longest", "it", "zone1", "zone2", "zone3",
}

// checkHosts returns an error for the first step that refers to a host that no step
// starts. This catches a misspelled name before the run starts.
func (s *Scenario) checkHosts() error {
	known := append(slices.Clone(hostSelectors), s.hostNames()...)
	for _, st := range s.Steps {
		if err := st.checkHosts(known); err != nil {
			return fmt.Errorf("sim: %s, line %d: %q: %w", s.Name, st.Line, st.Text, err)
		}
	}
	return nil
}

// hostNames returns the names of all hosts and datacenters that the steps start. It may
// return extra names, because servers and agents share one numbering.
func (s *Scenario) hostNames() (names []string) {
	total := 0
	for _, st := range s.Steps {
		if st.Trap != nil {
			st = st.Trap.Step
		}
		switch n := hostCount(st); st.Verb {
		case "server", "agent":
			names = append(names, st.Args[0])
			total++
		case "servers", "agents":
			total += n
		case "datacenters":
			for dc := range n {
				names = append(names, fmt.Sprintf("dc%d", dc+1))
				for i := range 9 {
					names = append(names, fmt.Sprintf("s%d.dc%d", i+1, dc+1), fmt.Sprintf("a%d.dc%d", i+1, dc+1))
				}
			}
		}
	}
	for i := range total {
		names = append(names, "n"+strconv.Itoa(i+1), "a"+strconv.Itoa(i+1))
	}
	return names
}

// hostCount returns how many hosts a step starts, capped at the maximum allowed.
func hostCount(st Step) int {
	if len(st.Args) == 0 {
		return 0
	}
	n, _ := strconv.Atoi(st.Args[0])
	return min(max(n, 0), 1000)
}

func (st Step) checkHosts(known []string) error {
	if st.Trap != nil {
		for _, c := range st.Trap.Conditions {
			if err := checkHost(c.Who, append(slices.Clone(known), "any")); err != nil {
				return err
			}
		}
		return st.Trap.Step.checkHosts(known)
	}
	s := st.syntax()
	for i, a := range st.Args[:min(len(st.Args), len(s.args))] {
		if err := s.args[i].checkHosts(a, known); err != nil {
			return err
		}
	}
	for _, name := range s.optionNames() {
		if word, ok := st.Named[name]; ok {
			if err := s.options[name].checkHosts(word, known); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// checkHosts returns an error if this position takes host names and word has one that
// is not known.
func (a allowedValues) checkHosts(word string, known []string) error {
	isHost := func(k string) bool { return k == "HOST" || k == "HOSTS" || k == "IDS" || k == "DATACENTER" }
	if !slices.ContainsFunc(a, isHost) || slices.Contains(a, word) {
		return nil
	}
	for name := range strings.SplitSeq(word, ",") {
		if a[0] == "IDS" { // a replaced n3 has the ID n3-1
			name, _, _ = strings.Cut(name, "-")
		}
		if err := checkHost(name, known); err != nil {
			return err
		}
	}
	return nil
}

func checkHost(name string, known []string) error {
	if slices.Contains(known, name) {
		return nil
	}
	return fmt.Errorf("there is no host %s%s", name, spelling.DidYouMean(name, known, nil))
}
