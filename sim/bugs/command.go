package bugs

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"praetor/sim/command"
)

// Command is "sim bugs", with all that it needs of the world outside.
type Command struct {
	Out      io.Writer
	Progress io.Writer            // shows how far it is; nil: nobody looks
	Now      func() time.Duration // the real clock
}

// cleanSeeds is how many seeds of each scope the simulator without a bug is
// played with before anything else. Besides, it is played with each seed that
// catches a bug.
const cleanSeeds = 20

// Run plants the bugs that the arguments name and prints the kill matrix, or how
// far their failures can be shrunk. The
// error is that one cannot be built, or that the code without a bug fails; a
// bug that is not caught is none, unless -strict asks for that.
func (c Command) Run(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("bugs", flag.ContinueOnError)
	fs.SetOutput(c.Out)
	seeds := fs.Uint64("seeds", 1000, "how many runs to look for each bug in")
	only := fs.String("only", "", "plant only these bugs, or those of these scopes, with commas between")
	dir := fs.String("dir", "", "plant the bugs in this folder instead of those that come with the simulator")
	scenarios := fs.Bool("scenarios", true, "see which scenarios catch each bug, too")
	strict := fs.Bool("strict", false, "stop at the first that catches a bug, and fail if nobody catches one that is not rare")
	asJSON := fs.Bool("json", false, "print the matrix as JSON")
	shrink := fs.Bool("shrink", false, "shrink the first random run that each makes fail, instead of the matrix")
	seconds := fs.Float64("seconds", 60, "with -shrink: how long each may take")
	md := fs.String("md", "", "write the matrix to this file, as Markdown")
	output := fs.String("o", "", "only build the simulator with the bugs, to this file; "+Switch+" names the one that it has")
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
	if all = choose(all, *only); len(all) == 0 {
		return fmt.Errorf("bugs: there is no bug %q, nor a scope", *only)
	}
	if *shrink {
		return c.shrink(ctx, all, *seeds, time.Duration(*seconds*float64(time.Second)), *asJSON)
	}
	m := Matrix{Limit: *seeds}
	if err := c.fillMatrix(ctx, all, &m, hunter{skipScenarios: !*scenarios, stopAtFirst: *strict}, *asJSON); err != nil {
		return err
	}
	if *md != "" {
		if err := os.WriteFile(*md, []byte(m.Markdown()), 0o644); err != nil {
			return fmt.Errorf("bugs: write the matrix: %w", err)
		}
	}
	if *asJSON {
		return json.NewEncoder(c.Out).Encode(m.report())
	}
	io.WriteString(c.Out, m.Checkers())
	fmt.Fprintln(c.Out, m.Summary())
	if names := m.survivors(); *strict && len(names) > 0 {
		return fmt.Errorf("bugs: nobody catches %s", strings.Join(names, ", "))
	}
	return nil
}

// load returns the bugs in a folder, or for "" those that come with the simulator.
func load(dir string) ([]Bug, error) {
	if dir == "" {
		return All()
	}
	all, err := In(os.DirFS(dir))
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("bugs: -dir %s: there is no file NAME.txt; sim/bugs has examples", dir)
	}
	return all, err
}

// buildOnly builds the simulator with the bugs for whoever wants to look at one.
func (c Command) buildOnly(ctx context.Context, dir, file string) error {
	missing, err := buildAll(ctx, dir, file, native)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "%s has a bug if %s names it", file, Switch)
	for _, name := range missing {
		fmt.Fprintf(c.Out, "; %s is not in it", name)
	}
	fmt.Fprintln(c.Out)
	return nil
}

// choose returns the bugs with one of the names, or of one of the scopes; "" is
// all.
func choose(all []Bug, only string) []Bug {
	words := strings.Split(only, ",")
	var chosen []Bug
	for _, b := range all {
		if only == "" || slices.Contains(words, b.Name) || slices.Contains(words, b.Scope) {
			chosen = append(chosen, b)
		}
	}
	return chosen
}

// fillMatrix fills the matrix, one bug after the other.
func (c Command) fillMatrix(ctx context.Context, all []Bug, m *Matrix, h hunter, quiet bool) error {
	w, err := newBuilder(ctx)
	if err != nil {
		return err
	}
	defer w.close()
	h.builder = w
	if w.agents, err = areAgentBugs(all); err != nil {
		return err
	}
	h.skipScenarios = h.skipScenarios || w.agents
	c.progress("the code without a bug")
	if err := h.prepare(ctx, all); err != nil {
		return err
	}
	if !quiet {
		io.WriteString(c.Out, tableHeader)
	}
	for i, b := range all {
		c.progress("%d of %d: %s", i+1, len(all), b.Name)
		start := c.Now()
		k, err := h.testBug(ctx, b, m.Limit)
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

// progress shows what is under way, in the place of what was.
func (c Command) progress(format string, args ...any) {
	if c.Progress != nil {
		fmt.Fprintf(c.Progress, "\r\x1b[K"+format, args...)
	}
}
