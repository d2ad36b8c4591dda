package raftlab

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"praetor/internal/smallraft"
	"praetor/sim/internal/smallsim"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// ErrFailed is returned when a run violates an invariant. The details have already been
// written to the output.
var ErrFailed = errors.New("an invariant was violated")

// A command runs one implementation of Raft.
type command struct {
	name    string // as the user types it
	newNode smallsim.Constructor
	out     io.Writer

	replay    string // the command that repeats the run being drawn
	seed      uint64
	verbose   bool
	html, svg string
	window    story.Window
}

func (c *command) flags() *flag.FlagSet {
	fs := flag.NewFlagSet(c.name, flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	fs.Uint64Var(&c.seed, "seed", 1, "")
	fs.BoolVar(&c.verbose, "v", false, "")
	fs.StringVar(&c.html, "html", "", "")
	fs.StringVar(&c.svg, "svg", "", "")
	fs.DurationVar(&c.window.From, "from", 0, "")
	fs.DurationVar(&c.window.To, "to", 0, "")
	return fs
}

// parse parses flags, and returns the scenario file that may come before or after them.
func (c *command) parse(fs *flag.FlagSet, args []string) (file string, err error) {
	for err = fs.Parse(args); err == nil && fs.NArg() > 0; err = fs.Parse(fs.Args()[1:]) {
		if file != "" {
			return "", fmt.Errorf("%s: can run only one scenario at a time, got %q and %q", c.name, file, fs.Arg(0))
		}
		file = fs.Arg(0)
	}
	switch w := c.window; {
	case errors.Is(err, flag.ErrHelp): // the reader's program was run directly
		return "", fmt.Errorf("this program takes the arguments of %q; run \"%s -h\" to see them", c.name, c.name)
	case err != nil:
		return "", fmt.Errorf("%s: %w; run \"%s -h\" for usage", c.name, err, c.name)
	case w.To != 0 && w.To <= w.From:
		return "", fmt.Errorf("%s: -to %v must be later than -from %v", c.name, w.To, w.From)
	}
	return file, nil
}

// Small implements "sim small": it plays a scenario file on the book's small Raft.
func Small(out io.Writer, args []string) error {
	c := &command{name: "sim small", newNode: smallraft.New, out: out}
	file, err := c.parse(c.flags(), args)
	if err != nil {
		return err
	}
	if file == "" {
		return errors.New("sim small: missing scenario file; docs/small-raft.md has examples")
	}
	return c.playFile(file)
}

func (c *command) printViolation(v *story.Violation) {
	if v.Section == "" { // not one of Raft's invariants
		fmt.Fprintf(c.out, "\nFAILED at %.6fs. %s\nfound: %s\n", v.At.Seconds(), v.Says, v.Detail)
		return
	}
	fmt.Fprintf(c.out, "\nFAILED %s (%s): violated at %.6fs\n    %s\nfound: %s\n",
		v.Rule, v.Section, v.At.Seconds(), v.Says, v.Detail)
}

// playFile plays a scenario file and prints its trace.
func (c *command) playFile(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("%s: cannot read the scenario: %w", c.name, err)
	}
	s, err := scenario.Parse(file, string(text))
	if err != nil {
		return err
	}
	c.replay = fmt.Sprintf("%s %s -seed %d", c.name, quote(file), c.seed)
	result, err := smallsim.Run(s, smallsim.Options{
		New: c.newNode, Seed: c.seed, Out: c.out, Verbose: c.verbose, Record: c.html != "" || c.svg != "",
	})
	if err == nil {
		err = c.draw(s, result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	if result.Violation != nil {
		c.printViolation(result.Violation)
		return ErrFailed
	}
	return nil
}

// draw writes the requested diagrams of a recorded run.
func (c *command) draw(s *scenario.Scenario, result smallsim.Result) error {
	var x *story.Explanation
	if result.Violation != nil && result.Record != nil {
		result.Violation.Replay = c.replay
		x = story.Explain(result.Record, *result.Violation)
	}
	if c.window.From > 0 && c.window.To == 0 {
		c.window.To = result.Took
	}
	if c.svg != "" {
		if err := os.WriteFile(c.svg, story.SVG(result.Record, x, c.window), 0o644); err != nil {
			return err
		}
	}
	if c.html == "" {
		return nil
	}
	page := story.Page{Title: s.Name, Subtitle: s.Title(), Seed: c.seed, Took: result.Took.Round(time.Millisecond)}
	html, err := page.HTML(result.Record, x, c.window)
	if err != nil {
		return err
	}
	return os.WriteFile(c.html, html, 0o644)
}
