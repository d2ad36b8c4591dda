package bugs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/sim"
)

// A Kill is the result of testing one bug. As in mutation testing, a bug that is
// detected is said to be killed.
type Kill struct {
	Bug Bug

	Played                 bool   // whether the scenarios were run
	Scenario, ScenarioRule string // the first scenario that caught the bug and the invariant it violated, or ""

	Rule    string   // name of the invariant that the search found violated, or ""
	Checker string   // the file that checks that invariant
	Seeds   uint64   // number of seeds needed; 0 if the search missed the bug
	Alike   []uint64 // seeds that also fail without the bug, and so do not count
	Virtual float64  // virtual seconds simulated by the search
	Wall    time.Duration

	recorded   bool        // the row comes from a record
	detections []detection // if recorded, every run that is known to catch the bug
}

// Matrix is the kill matrix, which lists each bug and what caught it.
type Matrix struct {
	Limit uint64 // maximum number of seeds per search
	Kills []Kill
}

// killed returns the number of bugs that the search caught, and the median number of
// seeds that it needed for them.
func (m Matrix) killed() (n int, median uint64) {
	var seeds []uint64
	for _, k := range m.Kills {
		if k.Seeds > 0 || k.Bug.Scope == testsScope && k.Scenario != "" {
			seeds = append(seeds, k.Seeds)
		}
	}
	if len(seeds) == 0 {
		return 0, 0
	}
	slices.Sort(seeds)
	return len(seeds), seeds[(len(seeds)-1)/2]
}

// survivors returns the names of the undetected bugs, excluding rare ones.
func (m Matrix) survivors() (names []string) {
	for _, k := range m.Kills {
		if k.Seeds == 0 && k.Scenario == "" && k.Bug.Rare == "" {
			names = append(names, k.Bug.Name)
		}
	}
	return names
}

// Summary returns the summary line: "killed K of N, median M seeds".
func (m Matrix) Summary() string {
	n, median := m.killed()
	if len(m.Kills) > 0 && m.Kills[0].Bug.Scope == testsScope {
		return fmt.Sprintf("killed %d of %d", n, len(m.Kills))
	}
	return fmt.Sprintf("killed %d of %d, median %d seeds", n, len(m.Kills), median)
}

const tableHeader = "bug                               section                       seeds  virtual s  time     caught by; by scenario\n"

// text returns the bug's row in the text table.
func (k Kill) text() string {
	if k.Bug.Scope == testsScope {
		return fmt.Sprintf("%-50s %s\n",
			k.Bug.Name, strings.TrimSpace(cmp.Or(k.Scenario, "nothing")+"  "+k.ScenarioRule))
	}
	seeds, virtual, caughtBy := "-", fmt.Sprintf("%.0f", k.Virtual), "nothing"
	if k.Virtual == 0 && k.Bug.Scope != agentScope {
		caughtBy = "not searched"
	}
	if k.recorded {
		virtual, caughtBy = "-", "no seed"
	}
	if k.Seeds > 0 {
		seeds, caughtBy = fmt.Sprint(k.Seeds), k.Rule
		if k.Bug.Checker != "" && k.Rule != k.Bug.Checker {
			caughtBy += fmt.Sprintf(" (expected: %s)", k.Bug.Checker)
		}
	}
	if len(k.Alike) > 0 {
		caughtBy += fmt.Sprintf(" (seeds %v also fail without the bug)", k.Alike)
	}
	return fmt.Sprintf("%-33s %-29s %5s %10s %7.1fs  %s; %s\n",
		k.Bug.Name, k.Bug.Section, seeds, virtual, k.Wall.Seconds(), caughtBy, k.byScenario())
}

// byScenario returns the name of the scenario that caught the bug, or a placeholder.
func (k Kill) byScenario() string {
	switch {
	case !k.Played:
		return "not run"
	case k.Scenario == "":
		return "none"
	}
	return k.Scenario
}

// bugsByInvariant maps each invariant to the bugs that it detected first, whether in
// the search, in a scenario, or in the bug's own story.
func (m Matrix) bugsByInvariant() map[string][]string {
	caught := map[string][]string{}
	for _, k := range m.Kills {
		if k.Seeds > 0 {
			caught[k.Rule] = append(caught[k.Rule], k.Bug.Name)
		}
		if k.ScenarioRule != "" && (k.Seeds == 0 || k.ScenarioRule != k.Rule) {
			caught[k.ScenarioRule] = append(caught[k.ScenarioRule], k.Bug.Name)
		}
		for _, d := range k.detections {
			if !slices.Contains(caught[d.invariant], k.Bug.Name) {
				caught[d.invariant] = append(caught[d.invariant], k.Bug.Name)
			}
		}
	}
	return caught
}

// Checkers lists each invariant with the bugs that it caught.
func (m Matrix) Checkers() string {
	var b strings.Builder
	caught := m.bugsByInvariant()
	if len(caught) > 0 {
		b.WriteString("\ninvariant: bugs caught\n")
	}
	for _, rule := range slices.Sorted(maps.Keys(caught)) {
		fmt.Fprintf(&b, "%s: %s\n", rule, strings.Join(caught[rule], ", "))
	}
	return b.String()
}

func (b Bug) link() string { return fmt.Sprintf("[%s](%[1]s.txt)", b.Name) }

// recordedSource explains where the page of a record comes from.
const recordedSource = "`go run ./cmd/sim bugs -record`. Adding `-replay` searches again only\n" +
	"where a recorded run no longer catches its bug, so after such a refresh an earlier seed may\n" +
	"catch a bug too, and the score is a lower bound."

// Markdown formats the matrix as a Markdown page.
func (m Matrix) Markdown() string {
	var b strings.Builder
	n, median := m.killed()
	source := fmt.Sprintf("`go run ./cmd/sim bugs -seeds %d -md FILE`.", m.Limit)
	if len(m.Kills) > 0 && m.Kills[0].recorded {
		source = recordedSource
	}
	fmt.Fprintf(&b, `# The kill matrix

This page is generated by %s
Each bug is a file in [sim/bugs](doc.go); [chapter 29](../../docs/29-planted-bugs.md) explains the method.

Of %d known bugs, random search caught %d within %d seeds; the median number of seeds was %d.

## What the search missed

| bug | what it does | a scenario or later seed that catches it |
|---|---|---|
`, source, len(m.Kills), n, m.Limit, median)
	for _, k := range m.Kills {
		if k.Seeds == 0 {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", k.Bug.link(), k.Bug.What, k.byScenario())
		}
	}
	b.WriteString("\n## What the search caught\n\n| bug | what it does | section | caught by | seeds |\n|---|---|---|---|--:|\n")
	for _, k := range m.Kills {
		if k.Seeds > 0 {
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %d |\n", k.Bug.link(), k.Bug.What, k.Bug.Section, k.Rule, k.Seeds)
		}
	}
	b.WriteString("\n## What each checker caught\n\n| invariant | bugs |\n|---|---|\n")
	caught := m.bugsByInvariant()
	for _, rule := range slices.Sorted(maps.Keys(caught)) {
		fmt.Fprintf(&b, "| %s | %s |\n", rule, strings.Join(caught[rule], ", "))
	}
	intro := "\nThese invariants caught nothing in this run, so it does not show that they work:\n\n"
	for _, r := range sim.Rules() {
		if caught[r.Name] == nil {
			fmt.Fprintf(&b, "%s- %s (%s)\n", intro, r.Name, r.File)
			intro = ""
		}
	}
	return b.String()
}

// jsonKill is a Kill as "sim bugs -json" prints it.
type jsonKill struct {
	Bug      string  `json:"bug"`
	Section  string  `json:"section"`
	Expected string  `json:"expected"`
	Rule     string  `json:"rule"`
	Seeds    uint64  `json:"seeds"`
	VirtualS float64 `json:"virtual_s"`
	WallS    float64 `json:"wall_s"`
	Scenario string  `json:"scenario"`
}

// jsonMatrix is a Matrix as "sim bugs -json" prints it.
type jsonMatrix struct {
	Killed int        `json:"killed"`
	Of     int        `json:"of"`
	Median uint64     `json:"median_seeds"`
	Limit  uint64     `json:"limit"`
	Bugs   []jsonKill `json:"bugs"`
}

func (m Matrix) report() jsonMatrix {
	n, median := m.killed()
	r := jsonMatrix{Killed: n, Of: len(m.Kills), Median: median, Limit: m.Limit}
	for _, k := range m.Kills {
		r.Bugs = append(r.Bugs, jsonKill{
			Bug: k.Bug.Name, Section: k.Bug.Section, Expected: k.Bug.Checker, Rule: k.Rule,
			Seeds: k.Seeds, VirtualS: k.Virtual, WallS: k.Wall.Seconds(), Scenario: k.Scenario,
		})
	}
	return r
}
