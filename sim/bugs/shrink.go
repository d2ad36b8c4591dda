package bugs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"praetor/sim/shrink"
)

// shrinkLimits lists the limits that a shrunk failure should meet to be easy to read.
var shrinkLimits = []struct {
	unit  string
	limit float64
	value func(s Shrunk) float64
}{
	{"faults", 5, func(s Shrunk) float64 { return float64(s.Faults) }},
	{"nodes", 3, func(s Shrunk) float64 { return float64(s.Nodes) }},
	{"requests", 10, func(s Shrunk) float64 { return float64(s.Requests) }},
	{"s", 60, func(s Shrunk) float64 { return s.WallS }},
}

// Shrunk is the result of shrinking a bug's first failing random run.
type Shrunk struct {
	Bug string `json:"bug"`
	shrink.Shrunk
	CPUS  float64 `json:"cpu_s"` // CPU seconds, summed over all cores
	Alike bool    `json:"alike"` // the scenario also fails without the bug, so it is useless
}

// exceeded returns the names of the limits that s does not meet.
func (s Shrunk) exceeded() (names []string) {
	for _, l := range shrinkLimits {
		if l.value(s) > l.limit {
			names = append(names, l.unit)
		}
	}
	if s.Alike {
		names = append(names, "also fails without the bug")
	}
	return names
}

const shrinkHeader = "bug                                  seed  faults  nodes  requests  story   past   runs  wall s   cpu s  exceeds\n"

// text returns the bug's row in the text table.
func (s Shrunk) text() string {
	return fmt.Sprintf("%-35s %5d %7d %6d %9d %6d %6d %6d %7.1f %7.1f  %s\n",
		s.Bug, s.Seed, s.Faults, s.Nodes, s.Requests, s.Story, s.Past,
		s.Runs, s.WallS, s.CPUS, strings.Join(s.exceeded(), ", "))
}

// shrink finds the first seed that fails with the bug, and shrinks that run. It returns
// nil if no seed fails or if the simulator crashes.
func (t *bugTester) shrink(ctx context.Context, b Bug, limit uint64, timeout time.Duration) (*Shrunk, error) {
	program, err := t.programWith(ctx, b)
	if err != nil {
		return nil, err
	}
	k := Kill{Bug: b}
	if err := t.searchSeeds(ctx, program, limit, &k); err != nil || k.Seeds == 0 || k.Rule == simulatorCrashed {
		return nil, err
	}
	args := []string{"shrink", "-json", "-seed", fmt.Sprint(k.Seeds), "-seconds", fmt.Sprint(timeout.Seconds())}
	if only := searchFocus(b.Scope); only != "" {
		args = append(args, "-only", only)
	}
	before := t.cpuTime.Load()
	out, err := t.run(ctx, program, args...)
	if errors.Is(err, errPanic) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s := &Shrunk{Bug: b.Name, CPUS: time.Duration(t.cpuTime.Load() - before).Seconds()}
	if err := json.Unmarshal(out, s); err != nil {
		return nil, fmt.Errorf("bugs: parse the shrink result: %w", err)
	}
	file := filepath.Join(t.dir, b.Name+".txt")
	if err := os.WriteFile(file, []byte(s.Scenario), 0o600); err != nil {
		return nil, fmt.Errorf("bugs: write the shrunk scenario: %w", err)
	}
	rule, err := t.runScenario(ctx, t.clean, file, s.Seed)
	s.Alike = strings.HasPrefix(rule, s.Rule)
	return s, err
}

// shrinkSummary returns the summary line: how many failures meet all limits, and the
// medians.
func shrinkSummary(all []Shrunk) string {
	var limits []string
	for _, l := range shrinkLimits {
		limits = append(limits, fmt.Sprintf("%v %s", l.limit, l.unit))
	}
	n := 0
	for _, s := range all {
		if len(s.exceeded()) == 0 {
			n++
		}
	}
	median := func(value func(Shrunk) float64) float64 {
		var values []float64
		for _, s := range all {
			values = append(values, value(s))
		}
		slices.Sort(values)
		return values[(len(values)-1)/2]
	}
	if len(all) == 0 {
		return "nothing was shrunk"
	}
	return fmt.Sprintf("%d of %d failures (%.0f %%) shrink to at most %s; the median explanation has %.0f lines, and the median CPU time is %.1f s",
		n, len(all), 100*float64(n)/float64(len(all)), strings.Join(limits, ", "),
		median(func(s Shrunk) float64 { return float64(s.Story) }), median(func(s Shrunk) float64 { return s.CPUS }))
}

// shrink shrinks each bug's failure in turn and prints the results.
func (c Command) shrink(ctx context.Context, all []Bug, limit uint64, timeout time.Duration, asJSON bool) error {
	bld, err := newBuilder(ctx)
	if err != nil {
		return err
	}
	defer bld.close()
	tester := bugTester{builder: bld}
	c.progress("building")
	if err := tester.buildPrograms(ctx, all); err != nil {
		return err
	}
	if !asJSON {
		fmt.Fprint(c.Out, shrinkHeader)
	}
	list := []Shrunk{}
	for i, b := range all {
		c.progress("%d of %d: %s", i+1, len(all), b.Name)
		s, err := tester.shrink(ctx, b, limit, timeout)
		if err != nil {
			return fmt.Errorf("%s: %w", b.Name, err)
		}
		c.progress("")
		switch {
		case s == nil && !asJSON:
			fmt.Fprintf(c.Out, "%-35s no random run fails\n", b.Name)
		case s != nil && !asJSON:
			fmt.Fprint(c.Out, s.text())
		}
		if s != nil {
			list = append(list, *s)
		}
	}
	if asJSON {
		return json.NewEncoder(c.Out).Encode(list)
	}
	fmt.Fprintln(c.Out, shrinkSummary(list))
	return nil
}
