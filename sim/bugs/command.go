package bugs

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"praetor/sim/command"
)

// Command implements "sim bugs". Its fields hold its external dependencies.
type Command struct {
	Out      io.Writer
	Progress io.Writer            // receives progress updates; may be nil
	Now      func() time.Duration // the real clock
}

// cleanSeeds is the number of seeds per scope that the simulator must first pass
// without any bug. It must also pass each seed that catches a bug.
const cleanSeeds = 20

// Run plants the bugs that args selects and prints the kill matrix or, with -shrink,
// how far their failures shrink. It returns an error if a bug cannot be built or if the
// code fails without a bug. An undetected bug is an error only with -strict.
func (c Command) Run(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("bugs", flag.ContinueOnError)
	fs.SetOutput(c.Out)
	seeds := fs.Uint64("seeds", 1000, "maximum number of runs per bug")
	only := fs.String("only", "", "comma-separated list of bugs or scopes to plant")
	dir := fs.String("dir", "", "plant the bugs in this directory instead of the built-in ones")
	scenarios := fs.Bool("scenarios", true, "also check which scenarios catch each bug")
	strict := fs.Bool("strict", false, "stop at each bug's first detection, and fail if a bug that is not rare goes undetected")
	asJSON := fs.Bool("json", false, "print the matrix as JSON")
	shrink := fs.Bool("shrink", false, "shrink each bug's first failing random run instead of printing the matrix")
	seconds := fs.Float64("seconds", 60, "with -shrink, the time limit per bug in seconds")
	md := fs.String("md", "", "write the matrix to this file, as Markdown")
	output := fs.String("o", "", "only build a simulator that contains the bugs, to this file; "+
		Switch+" selects the bug to enable")
	replay := fs.Bool("replay", false, "repeat the recorded runs, and search only for the bugs that they no longer catch")
	save := fs.Bool("record", false, "record the run that catches each bug, and update the kill matrix")
	if err := command.ParseOptions(fs, args); err != nil {
		return err
	}
	if *output != "" {
		return c.buildOnly(ctx, *dir, *output)
	}
	all, err := load(*dir)
	if err != nil {
		return err
	}
	selected := selectBugs(all, *only)
	if len(selected) == 0 {
		return fmt.Errorf("bugs: no bug or scope matches %q", *only)
	}
	scope, err := groupScope(selected)
	if err != nil {
		return err
	}
	if scope != "" && (*shrink || *replay || *save) {
		return fmt.Errorf("bugs: -shrink, -replay and -record need the simulator's bugs, not those with the scope %s", scope)
	}
	if *shrink {
		return c.shrink(ctx, selected, *seeds, time.Duration(*seconds*float64(time.Second)), *asJSON)
	}
	m := Matrix{Limit: *seeds}
	var r *recordRun
	switch {
	case scope != "":
		m, err = c.searchInGroups(ctx, selected, scope, *seeds, *asJSON)
	case *replay || *save:
		r = &recordRun{
			Command: c, replayer: replayer{limit: *seeds, replay: *replay, keepScore: *save},
			dir: *dir, all: all, selected: selected, skipScenarios: !*scenarios, save: *save, quiet: *asJSON,
		}
		m, err = r.run(ctx)
	default:
		err = c.fillMatrix(ctx, selected, &m, bugTester{skipScenarios: !*scenarios, stopAtFirst: *strict}, *asJSON)
	}
	if err != nil {
		return err
	}
	if *md != "" {
		if err := os.WriteFile(*md, []byte(m.Markdown()), 0o644); err != nil {
			return fmt.Errorf("bugs: write the matrix: %w", err)
		}
	}
	err = c.printResult(m, *asJSON, *strict)
	if r != nil {
		r.reportOutdated()
		if *strict {
			err = errors.Join(err, r.checkInvariants())
		}
	}
	return err
}

// printResult prints the matrix as JSON, or the summary that follows its text rows. If
// strict is set, it returns an error that names any undetected bugs.
func (c Command) printResult(m Matrix, asJSON, strict bool) error {
	if asJSON {
		if err := json.NewEncoder(c.Out).Encode(m.report()); err != nil {
			return err
		}
	} else {
		io.WriteString(c.Out, m.Checkers())
		fmt.Fprintln(c.Out, m.Summary())
	}
	if names := m.survivors(); strict && len(names) > 0 {
		return fmt.Errorf("bugs: undetected: %s", strings.Join(names, ", "))
	}
	return nil
}

// load returns the bugs in dir, or the built-in bugs if dir is "".
func load(dir string) ([]Bug, error) {
	if dir == "" {
		return All()
	}
	all, err := In(os.DirFS(dir))
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("bugs: -dir %s: found no file NAME.txt; see sim/bugs for examples", dir)
	}
	return all, err
}

// buildOnly builds a simulator that contains the bugs, for manual use.
func (c Command) buildOnly(ctx context.Context, dir, file string) error {
	missing, err := buildAll(ctx, dir, file, nativeTarget)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "built %s; set %s to the name of a bug to enable it", file, Switch)
	for _, name := range missing {
		fmt.Fprintf(c.Out, "; %s is not included", name)
	}
	fmt.Fprintln(c.Out)
	return nil
}

// selectBugs returns the bugs whose name or scope is in the comma-separated list only.
// An empty list selects all bugs.
func selectBugs(all []Bug, only string) []Bug {
	words := strings.Split(only, ",")
	listed := func(word string) bool { return slices.Contains(words, word) }
	var chosen []Bug
	for _, b := range all {
		if only == "" || slices.ContainsFunc(append(b.names(), b.Scope), listed) {
			chosen = append(chosen, b)
		}
	}
	return chosen
}

// fillMatrix tests the bugs one at a time and adds the results to m.
func (c Command) fillMatrix(ctx context.Context, all []Bug, m *Matrix, tester bugTester, quiet bool) error {
	bld, err := newBuilder(ctx)
	if err != nil {
		return err
	}
	defer bld.close()
	tester.builder = bld
	c.progress("testing the code without a bug")
	if err := tester.prepare(ctx, all); err != nil {
		return err
	}
	if !quiet {
		io.WriteString(c.Out, tableHeader)
	}
	for i, b := range all {
		c.progress("%d of %d: %s", i+1, len(all), b.Name)
		start := c.Now()
		k, err := tester.testBug(ctx, b, m.Limit)
		if err != nil {
			return fmt.Errorf("%s: %w", b.Name, err)
		}
		k.Wall = c.Now() - start
		m.Kills = append(m.Kills, k)
		c.progress("")
		if !quiet {
			io.WriteString(c.Out, k.text())
		}
	}
	return nil
}

// progress replaces the current progress line.
func (c Command) progress(format string, args ...any) {
	if c.Progress != nil {
		fmt.Fprintf(c.Progress, "\r\x1b[K"+format, args...)
	}
}
