package command

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"praetor/sim/scenario"
	"praetor/sim/story"
	"praetor/sim/world"
)

// runFlags holds the flags of "sim run".
type runFlags struct {
	seed    uint64
	trace   bool
	verbose bool
	print   bool
	details bool
	html    string // output file for the HTML page, or ""
	svg     string // output file for the diagram, or ""
	window  story.Window
}

// parseRunFlags parses the scenario name and the flags, which may come before or after
// it.
func (c Command) parseRunFlags(args []string) (name string, f runFlags, err error) {
	fs := flag.NewFlagSet("run", flag.ContinueOnError)
	fs.SetOutput(c.Out)
	fs.Uint64Var(&f.seed, "seed", 1, "random seed")
	fs.BoolVar(&f.trace, "trace", false, "print the full trace instead of the story")
	fs.BoolVar(&f.verbose, "v", false, "like -trace, and also print each message and the simulation speed")
	fs.BoolVar(&f.print, "print", false, "print the scenario's text instead of running it")
	fs.StringVar(&f.html, "html", "", "write a page with a space-time diagram to this file")
	fs.StringVar(&f.svg, "svg", "", "write the diagram as SVG to this file")
	fs.BoolVar(&f.details, "details", false, "include gossip, locks, and lookups in the diagram, as the HTML page does")
	fs.DurationVar(&f.window.From, "from", 0, "start of the time range to draw")
	fs.DurationVar(&f.window.To, "to", 0,
		"end of the time range to draw; 0 means the end of the run, or the most interesting parts if -from is also 0")
	for {
		if err := fs.Parse(args); err != nil {
			return "", f, err
		}
		if fs.NArg() == 0 {
			break
		}
		if name != "" {
			return "", f, fmt.Errorf("sim run: can run only one scenario at a time, got %q and %q", name, fs.Arg(0))
		}
		name, args = fs.Arg(0), fs.Args()[1:]
	}
	if name == "" {
		return "", f, errors.New("sim run: missing scenario name; run \"sim list\" for a list")
	}
	return name, f, f.checkDiagramFlags()
}

// checkDiagramFlags rejects diagram flags that would have no effect.
func (f *runFlags) checkDiagramFlags() error {
	switch w := f.window; {
	case !f.wantsDiagram() && (w.From != 0 || w.To != 0 || f.details):
		return errors.New("sim run: -from, -to and -details apply only to diagrams; add -svg FILE or -html FILE")
	case w.To != 0 && w.To <= w.From:
		return fmt.Errorf("sim run: -to %v must be later than -from %v", w.To, w.From)
	}
	return nil
}

func (f *runFlags) wantsDiagram() bool { return f.html != "" || f.svg != "" }

// run runs one scenario.
func (c Command) run(args []string) error {
	name, f, err := c.parseRunFlags(args)
	if err != nil {
		return err
	}
	s, err := c.load(name, f.seed)
	if err != nil {
		return err
	}
	if f.print {
		_, err := io.WriteString(c.Out, s.Text)
		return err
	}
	o := world.Options{
		Program: c.Program, Seed: f.seed, Out: c.Out, Verbose: f.verbose,
		Record: f.wantsDiagram(), Details: f.details || f.html != "",
	}
	var n *narrator
	if !f.trace && !f.verbose {
		n = newNarrator(c.Out, s)
		o.Out = n
	}
	start := time.Now()
	r, err := world.Play(s, o)
	if err != nil {
		return err
	}
	wall := time.Since(start)
	if err := c.explainAndDraw(s, f, r); err != nil {
		return err
	}
	if n != nil {
		n.conclude(r)
	} else {
		c.concludeTrace(r, f.verbose, wall)
	}
	if r.Failure != nil {
		return ErrFailed
	}
	return nil
}

// concludeTrace prints the statistics and the hash that end a full trace.
func (c Command) concludeTrace(r world.Result, verbose bool, wall time.Duration) {
	fmt.Fprintf(c.Out, "%d events, %.3f virtual s, %d messages, %d packets, %d syncs, %d crashes, %d writes, %d reads, %d lookups, %d false deaths\n",
		r.Counts.Events, r.Virtual.Seconds(), r.Counts.Messages, r.Counts.Packets, r.Counts.Syncs, r.Counts.Crashes,
		r.Counts.Writes, r.Counts.Reads, r.Counts.Lookups, r.Counts.FalseDeaths)
	if verbose {
		fmt.Fprintf(c.Out, "%v%s\n", &r.Ledger, formatSpeed(r.Counts.Events, r.Virtual, wall))
	}
	fmt.Fprintf(c.Out, "trace hash %s\n", r.Hash)
}

// explainAndDraw explains a failure, if any, and writes the requested diagrams.
func (c Command) explainAndDraw(s *scenario.Scenario, f runFlags, r world.Result) error {
	var x *story.Explanation
	if r.Failure != nil {
		explanation, rerun, err := world.ExplainRun(s, world.Options{Program: c.Program, Seed: f.seed}, r)
		if err != nil {
			return fmt.Errorf("%w\n%w", r.Failure, err)
		}
		x, r = explanation, rerun
		fmt.Fprintf(c.Out, "\nFAILED %v", x)
	}
	if f.window.From > 0 && f.window.To == 0 {
		f.window.To = r.Virtual
	}
	if f.svg != "" {
		if err := os.WriteFile(f.svg, story.SVG(r.Record, x, f.window), 0o644); err != nil {
			return fmt.Errorf("sim run: %w", err)
		}
	}
	if f.html == "" {
		return nil
	}
	page := story.Page{
		Title: s.Name, Subtitle: s.Title(), Seed: f.seed, Hash: r.Hash, Took: r.Virtual.Round(time.Millisecond),
	}
	b, err := page.HTML(r.Record, x, f.window)
	if err == nil {
		err = os.WriteFile(f.html, b, 0o644)
	}
	if err != nil {
		return fmt.Errorf("sim run: %w", err)
	}
	return nil
}
