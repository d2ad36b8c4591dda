package raftlab

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"praetor/internal/smallraft"
	"praetor/sim/internal/smallsim"
	"praetor/sim/story"
)

const (
	defaultSeeds  = 1000
	maxTraceLines = 60 // in the report of a failure
)

// A Judge implements "sim lab raft" for one implementation.
type Judge struct {
	Out     io.Writer
	Dir     string // receives the files that describe a failure
	New     smallsim.Constructor
	OnStart func() // called whenever a server starts during a stage; may be nil
}

// Run tests the stages in order, and stops at the first failure. If args name a scenario
// file, it plays that instead.
func (j Judge) Run(args []string) error {
	c := &command{name: "sim lab raft", newNode: j.New, out: j.Out}
	fs := c.flags()
	seeds, only := fs.Int("seeds", defaultSeeds, ""), fs.String("stage", "", "")
	file, err := c.parse(fs, args)
	if err != nil {
		return err
	}
	fs.Visit(func(f *flag.Flag) {
		if forStages := f.Name == "seeds" || f.Name == "stage"; forStages && file != "" {
			err = fmt.Errorf("%s: -%s does not apply to a scenario file", c.name, f.Name)
		} else if !forStages && file == "" {
			err = fmt.Errorf("%s: -%s needs a scenario file, such as %s",
				c.name, f.Name, filepath.Join(j.Dir, "failure.txt"))
		}
	})
	stages := []stage{elections, replication, persistence}
	if *only != "" {
		stages = slices.DeleteFunc(stages, func(s stage) bool {
			return *only != s.String() && *only != strconv.Itoa(int(s)+1)
		})
	}
	switch {
	case err != nil:
		return err
	case file != "":
		return c.playFile(file)
	case len(stages) == 0:
		return fmt.Errorf("%s: there is no stage %q; the stages are %s", c.name, *only, strings.Join(stageNames, ", "))
	case *seeds < 1:
		return fmt.Errorf("%s: -seeds is %d but must be at least 1", c.name, *seeds)
	}
	if j.OnStart != nil {
		c.newNode = func(id, size int, host smallraft.Host) smallraft.Node {
			j.OnStart()
			return j.New(id, size, host)
		}
	}
	for _, s := range stages {
		if err := c.testStage(s, *seeds, j.Dir); err != nil {
			return err
		}
	}
	if *only == "" {
		fmt.Fprintln(j.Out, "\nYour Raft passes all three stages. Compare it with internal/smallraft/raft.go.")
	}
	return nil
}

func (c *command) testStage(s stage, seeds int, dir string) error {
	fmt.Fprintf(c.out, "\nStage %d of %d: %s\n", s+1, len(stageNames), s)
	for _, t := range s.tests(seeds) {
		for r := range t.runs {
			if v := r.violation(c.newNode); v != nil {
				fmt.Fprintf(c.out, "FAIL  %s, seed %d\n", r.scenario.Name, r.seed)
				return c.report(r, v, dir)
			}
		}
		fmt.Fprintf(c.out, "ok    %s\n", t.name)
	}
	fmt.Fprintf(c.out, "Stage %d passes.\n", s+1)
	return nil
}

// report shrinks a failing run, explains it, and saves its scenario and diagrams.
func (c *command) report(r run, v *story.Violation, dir string) error {
	steps := len(r.scenario.Steps)
	r = shrink(r, c.newNode, v)
	var trace strings.Builder
	result, err := smallsim.Run(r.scenario, smallsim.Options{New: c.newNode, Seed: r.seed, Out: &trace, Record: true})
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "failure.txt")
	c.replay = fmt.Sprintf("%s %s -seed %d", c.name, quote(file), r.seed)
	c.seed, c.html, c.svg = r.seed, filepath.Join(dir, "failure.html"), filepath.Join(dir, "failure.svg")
	if err := errors.Join(os.WriteFile(file, []byte(r.scenario.Text), 0o644), c.draw(r.scenario, result)); err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	fmt.Fprintf(c.out, "\nThe scenario, shrunk from %d steps to %d (\"sim steps\" explains them):\n\n",
		steps, len(r.scenario.Steps))
	c.printScenario(r.scenario.Text)
	fmt.Fprintf(c.out, "\nThis version fails with seed %d:\n\n%s", r.seed, abridge(trace.String()))
	c.printViolation(cmp.Or(result.Violation, v))
	if result.Violation == nil {
		fmt.Fprintln(c.out, "\nThe run above did not fail again, so your code is not deterministic. Avoid package\n"+
			"time's clock, math/rand, goroutines, global variables and loops over maps.")
	}
	fmt.Fprintf(c.out, "\nPicture: %s (or %s)\nReplay:  %s   (add -v for every message)\n",
		c.html, filepath.Base(c.svg), c.replay)
	return ErrFailed
}

// printScenario prints a scenario with line numbers. It prints repeated lines once.
func (c *command) printScenario(text string) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i, n := 0, 0; i < len(lines); i += n {
		for n = 1; i+n < len(lines) && lines[i+n] == lines[i]; n++ {
		}
		if n > 1 {
			fmt.Fprintf(c.out, "%4d  %s   (%d times)\n", i+1, lines[i], n)
		} else {
			fmt.Fprintf(c.out, "%4d  %s\n", i+1, lines[i])
		}
	}
}

// quote quotes a path for the shell, if necessary.
func quote(path string) string {
	if strings.ContainsAny(path, " '()&;") {
		return `"` + path + `"`
	}
	return path
}

// abridge shortens a long trace. It first omits the middle of each series of failed
// elections, and then the middle of the trace.
func abridge(trace string) string {
	all := slices.Collect(strings.Lines(trace))
	isCandidacy := func(i int) bool { return i >= 0 && i < len(all) && strings.Contains(all[i], " becomes candidate ") }
	var lines []string
	for i, line := range all {
		if len(all) <= maxTraceLines || !isCandidacy(i-1) || !isCandidacy(i) || !isCandidacy(i+1) {
			lines = append(lines, line)
		} else if !isCandidacy(i - 2) {
			lines = append(lines, "         ...  more candidacies\n")
		}
	}
	if extra := len(lines) - maxTraceLines; extra > 1 {
		from := maxTraceLines / 3
		lines = slices.Replace(lines, from, from+extra, fmt.Sprintf("         ...  %d lines omitted\n", extra))
	}
	return strings.Join(lines, "")
}
