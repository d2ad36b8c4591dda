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

// isFault reports whether a verb injects a fault. Any verb named after a fault.Kind
// does, so a new fault needs no entry here.
func isFault(verb string) bool {
	switch verb {
	case "binary", "clock", "cpu", "disk", "doom", "flap", "link",
		"network", "partition", "rekey", "replay", "topology":
		return true
	case "restart", "join", "force-leave": // counted by fault.Ledger, but they repair a cluster
		return false
	}
	for k := range fault.Kinds {
		if k.String() == verb {
			return true
		}
	}
	return false
}

// requestSteps lists the verbs that count as requests.
var requestSteps = []string{
	"put", "cas", "delete", "delete-cas", "delete-tree", "get", "list", "watch", "repeat",
	"session", "renew", "destroy", "acquire", "release",
	"register", "deregister", "check", "uncheck", "turn", "maintenance",
	"catalog-register", "catalog-deregister", "lookup",
}

// Size measures a failing scenario. Nodes counts servers and client agents. Requests
// includes the requests that workloads make.
type Size struct {
	Faults   int `json:"faults"`
	Nodes    int `json:"nodes"`
	Requests int `json:"requests"`
}

// Small reports whether the scenario is small enough to read easily: at most five
// faults, three nodes, and ten requests.
func (s Size) Small() bool { return s.excess() == 0 }

// excess returns the total by which s exceeds the limits of Small.
func (s Size) excess() int { return max(0, s.Faults-5) + max(0, s.Nodes-3) + max(0, s.Requests-10) }

// String returns the three counts as text.
func (s Size) String() string {
	count := func(n int, noun string) string {
		if n != 1 {
			noun += "s"
		}
		return fmt.Sprintf("%d %s", n, noun)
	}
	return count(s.Faults, "fault") + ", " + count(s.Nodes, "node") + ", " + count(s.Requests, "request")
}

// size measures the current scenario.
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
			if count, err := strconv.Atoi(st.Args[0]); err == nil {
				n.Nodes += count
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
		case slices.Contains(workloadVerbs, st.Verb):
			hasWorkload = true
		}
	}
	if hasWorkload {
		requests, _ := s.requests(s.lines)
		n.Requests += len(requests)
	}
	return n
}

// scenario returns the text of the shrunk scenario. It starts with a comment that
// describes the violation and how reliably it reproduces.
func (s *shrinker) scenario() string {
	s.deadline = time.Time{} // the runs quoted in the comment must happen even after the deadline
	rule := s.failure.Invariant()
	var b strings.Builder
	comment := func(format string, args ...any) {
		for _, line := range strings.Split(fmt.Sprintf(format, args...), "\n") {
			b.WriteString(strings.TrimRight("# "+line, " ") + "\n")
		}
	}
	comment("A run that violates the invariant %q.", s.invariant)
	comment("")
	comment("%s: %s", rule.Section, rule.Says)
	comment("%s", s.failure.Detail)
	comment("")
	comment("Shrunk to %s. It fails with seed %d,", s.size(), s.seed)
	comment("with %d of %d other seeds, and with %d of %d slightly different latencies.",
		s.countSeedFailures(s.lines, robustnessRuns), robustnessRuns, s.countLatencyFailures(), robustnessRuns)
	if x, _, err := s.explain(); err == nil {
		comment("\n%s", strings.TrimSpace(x.Short(8)))
	}
	b.WriteString("\n" + strings.Join(s.lines, "\n") + "\n")
	return b.String()
}

// Shrunk is the result of shrinking, as printed by "sim shrink -json".
type Shrunk struct {
	Seed     uint64  `json:"seed"` // the seed with which the scenario fails
	Rule     string  `json:"rule"`
	Size             // size of the scenario
	Story    int     `json:"story"` // number of lines in the failure's explanation
	Past     int     `json:"past"`  // number of events in the failure's causal past
	Runs     int     `json:"runs"`  // number of runs tried
	WallS    float64 `json:"wall_s"`
	Scenario string  `json:"scenario"`
}

// report returns the result, without the elapsed time.
func (s *shrinker) report() Shrunk {
	r := Shrunk{Seed: s.seed, Rule: s.invariant, Size: s.size(), Scenario: s.scenario()}
	if x, _, err := s.explain(); err == nil {
		r.Story, r.Past = len(x.Lines), x.Past
	}
	r.Runs = s.runs
	return r
}

// robustnessRuns is the number of variations used to measure how reliably the result
// fails.
const robustnessRuns = 20

// explain returns the explanation of the failure.
func (s *shrinker) explain() (*story.Explanation, world.Result, error) {
	sc, err := scenario.Parse("shrunk", strings.Join(s.lines, "\n"))
	if err != nil {
		return nil, world.Result{}, err
	}
	return world.Explain(sc, world.Options{Seed: s.seed, Tamper: s.tamper})
}

// countLatencyFailures reruns the scenario with latencies 1% to 20% higher, and returns
// how many of those runs violate the invariant.
func (s *shrinker) countLatencyFailures() int {
	return s.countFailures(robustnessRuns, func(i int) *world.Failure {
		// SlowerLAN takes a percentage of the normal latency.
		return s.runSeed(append([]string{world.SlowerLAN(101 + i)}, s.lines...), s.seed, 2)
	})
}
