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

// shrinkLimits are what a shrunk failure should keep to, for somebody to read it.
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

// Shrunk is what became of the first random run that a bug makes fail.
type Shrunk struct {
	Bug string `json:"bug"`
	shrink.Shrunk
	CPUS  float64 `json:"cpu_s"` // seconds of all cores
	Alike bool    `json:"alike"` // the code without the bug breaks the rule as well: it shows nothing
}

// exceeded names the bounds that it does not keep.
func (s Shrunk) exceeded() (names []string) {
	for _, b := range shrinkLimits {
		if b.value(s) > b.limit {
			names = append(names, b.unit)
		}
	}
	if s.Alike {
		names = append(names, "fails without it, too")
	}
	return names
}

const shrinkHeader = "bug                                  seed  faults  nodes  requests  story   past   runs  wall s   cpu s  beyond\n"

// text returns the line of a bug.
func (s Shrunk) text() string {
	return fmt.Sprintf("%-35s %5d %7d %6d %9d %6d %6d %6d %7.1f %7.1f  %s\n",
		s.Bug, s.Seed, s.Faults, s.Nodes, s.Requests, s.Story, s.Past, s.Runs, s.WallS, s.CPUS, strings.Join(s.exceeded(), ", "))
}

// shrink looks for the first seed that a bug makes fail, and shrinks it. It
// returns nil if there is none, or if the simulator itself ends.
func (h *hunter) shrink(ctx context.Context, b Bug, limit uint64, timeout time.Duration) (*Shrunk, error) {
	program, err := h.programWith(ctx, b)
	if err != nil {
		return nil, err
	}
	k := Kill{Bug: b}
	if err := h.searchSeeds(ctx, program, limit, &k); err != nil || k.Seeds == 0 || k.Rule == crashed {
		return nil, err
	}
	args := []string{"shrink", "-json", "-seed", fmt.Sprint(k.Seeds), "-seconds", fmt.Sprint(timeout.Seconds())}
	if only := searchFocus(b.Scope); only != "" {
		args = append(args, "-only", only)
	}
	before := h.cpuTime
	out, err := h.run(ctx, program, args...)
	if errors.Is(err, errPanic) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s := &Shrunk{Bug: b.Name, CPUS: (h.cpuTime - before).Seconds()}
	if err := json.Unmarshal(out, s); err != nil {
		return nil, fmt.Errorf("bugs: read what was shrunk: %w", err)
	}
	file := filepath.Join(h.dir, b.Name+".txt")
	if err := os.WriteFile(file, []byte(s.Scenario), 0o600); err != nil {
		return nil, fmt.Errorf("bugs: write what was shrunk: %w", err)
	}
	rule, err := h.runScenario(ctx, h.clean, file, s.Seed)
	s.Alike = strings.HasPrefix(rule, s.Rule)
	return s, err
}

// shrinkSummary returns the last line: how many keep all of the bounds, and the
// medians.
func shrinkSummary(all []Shrunk) string {
	var limits []string
	for _, b := range shrinkLimits {
		limits = append(limits, fmt.Sprintf("%v %s", b.limit, b.unit))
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
	return fmt.Sprintf("%d of %d failures (%.0f %%) shrink to at most %s; in the median %.0f lines tell their story, and they take %.1f s of CPU time",
		n, len(all), 100*float64(n)/float64(len(all)), strings.Join(limits, ", "),
		median(func(s Shrunk) float64 { return float64(s.Story) }), median(func(s Shrunk) float64 { return s.CPUS }))
}

// shrink shrinks the failures of the bugs, one after the other, and prints how
// far that came.
func (c Command) shrink(ctx context.Context, all []Bug, limit uint64, timeout time.Duration, asJSON bool) error {
	w, err := newBuilder(ctx)
	if err != nil {
		return err
	}
	defer w.close()
	h := hunter{builder: w}
	c.progress("building")
	if err := h.buildPrograms(ctx, all); err != nil {
		return err
	}
	if !asJSON {
		fmt.Fprint(c.Out, shrinkHeader)
	}
	list := []Shrunk{}
	for i, b := range all {
		c.progress("%d of %d: %s", i+1, len(all), b.Name)
		s, err := h.shrink(ctx, b, limit, timeout)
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
