package shrink

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/sim/fault"
	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/sim/world"
)

// isFault reports whether a verb injects a fault. A verb that is named after a
// fault.Kind does, so a new fault needs no entry here.
func isFault(verb string) bool {
	switch verb {
	case "binary", "clock", "cpu", "disk", "doom", "flap", "link", "network", "partition", "rekey", "topology":
		return true
	case "restart", "join", "force-leave": // the ledger counts these, but they repair a cluster
		return false
	}
	for k := range fault.Kinds {
		if k.String() == verb {
			return true
		}
	}
	return false
}

// requestSteps are those that count as requests.
var requestSteps = []string{
	"put", "cas", "delete", "delete-cas", "delete-tree", "get", "list", "watch", "repeat",
	"session", "renew", "destroy", "acquire", "release",
	"register", "deregister", "check", "uncheck", "turn", "maintenance", "catalog-register", "catalog-deregister", "lookup",
}

// Size is what is left of a failing scenario. Nodes are servers and client
// agents; requests are also those that a workload makes.
type Size struct {
	Faults   int `json:"faults"`
	Nodes    int `json:"nodes"`
	Requests int `json:"requests"`
}

// Small reports whether somebody who has not seen the run can read it: at most
// five faults, three nodes and ten requests.
func (s Size) Small() bool { return s.excess() == 0 }

// excess returns by how much it is not small.
func (s Size) excess() int { return max(0, s.Faults-5) + max(0, s.Nodes-3) + max(0, s.Requests-10) }

// String names the parts.
func (s Size) String() string {
	return fmt.Sprintf("%d faults, %d nodes, %d requests", s.Faults, s.Nodes, s.Requests)
}

// size counts what the lines hold.
func (s *shrinker) size() (n Size) {
	hasWorkload := false
	for _, line := range s.lines {
		st, err := scenario.ParseStep(line)
		if err != nil {
			continue
		}
		st = innerStep(st)
		_, joins := st.Named["joins"]
		switch {
		case st.Verb == "servers", st.Verb == "agents":
			if more, err := strconv.Atoi(st.Args[0]); err == nil {
				n.Nodes += more
			}
		case st.Verb == "server", st.Verb == "agent":
			n.Nodes++
			if joins {
				n.Faults++
			}
		case isFault(st.Verb):
			n.Faults++
		case slices.Contains(requestSteps, st.Verb):
			n.Requests++
		case slices.Contains(workloads, st.Verb):
			hasWorkload = true
		}
	}
	if hasWorkload {
		requests, _ := s.requests(s.lines)
		n.Requests += len(requests)
	}
	return n
}

// scenario returns the text of what is left, opened by a comment that tells
// what it shows and how firmly.
func (s *shrinker) scenario() string {
	s.deadline = time.Time{} // what it says of other runs was played, however late it is
	rule := s.fail.Law()
	var b strings.Builder
	comment := func(format string, args ...any) {
		for _, line := range strings.Split(fmt.Sprintf(format, args...), "\n") {
			b.WriteString(strings.TrimRight("# "+line, " ") + "\n")
		}
	}
	comment("A run that breaks the rule %q.", s.rule)
	comment("")
	comment("%s: %s", rule.Section, rule.Says)
	comment("%s", s.fail.Detail)
	comment("")
	comment("Shrunk from a random run to %s. It breaks the rule with seed %d,", s.size(), s.seed)
	comment("with %d of %d other seeds, and with %d of %d slightly different latencies.",
		s.countSeedFailures(s.lines, robustnessRuns), robustnessRuns, s.countLatencyFailures(), robustnessRuns)
	if x, _, err := s.explain(); err == nil {
		comment("\n%s", strings.TrimSpace(x.Short(8)))
	}
	b.WriteString("\n" + strings.Join(s.lines, "\n") + "\n")
	return b.String()
}

// Shrunk is what came of shrinking, as "sim shrink -json" prints it.
type Shrunk struct {
	Seed     uint64  `json:"seed"` // with which the scenario breaks the rule
	Rule     string  `json:"rule"`
	Size             // of the scenario
	Story    int     `json:"story"` // lines of the explanation of the failure
	Past     int     `json:"past"`  // events in its causal past, of which those are told
	Runs     int     `json:"runs"`  // that were played
	WallS    float64 `json:"wall_s"`
	Scenario string  `json:"scenario"`
}

// report returns what came of it, but for the time that it took.
func (s *shrinker) report() Shrunk {
	r := Shrunk{Seed: s.seed, Rule: s.rule, Size: s.size(), Scenario: s.scenario()}
	if x, _, err := s.explain(); err == nil {
		r.Story, r.Past = len(x.Lines), x.Past
	}
	r.Runs = s.tries
	return r
}

// robustnessRuns is how many other runs the result is tried with.
const robustnessRuns = 20

// explain returns how the failure came about.
func (s *shrinker) explain() (*story.Explanation, world.Result, error) {
	sc, err := scenario.Parse("shrunk", strings.Join(s.lines, "\n"))
	if err != nil {
		return nil, world.Result{}, err
	}
	return world.Explain(sc, world.Options{Seed: s.seed, Tamper: s.tamper})
}

// countLatencyFailures returns with how many of the slightly different latencies the
// rule breaks: each packet takes between 1 and 20 % longer.
func (s *shrinker) countLatencyFailures() int {
	return s.countFailures(robustnessRuns, func(i int) *world.Failure {
		return s.runSeed(append([]string{world.SlowerLAN(101 + i)}, s.lines...), s.seed, 2)
	})
}
