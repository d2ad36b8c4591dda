package command

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/spelling"
	"praetor/sim/random"
	"praetor/sim/scenario"
)

// Command is the command line of the simulator.
type Command struct {
	Program  string // how its user starts it, for the commands that it suggests; "": world.InRepository
	Out      io.Writer
	Progress io.Writer // shows how far a search is; nil: nobody looks
}

// ErrFailed is returned for a run that broke a rule. The output already says
// which one.
var ErrFailed = errors.New("sim: a rule was broken")

const usage = `sim plays whole clusters in one thread, under a virtual clock.

  sim list                          the scenarios that come with it
  sim run NAME|FILE|random[-AIM]    play one, and show what happens
      -seed N   which of the possible runs (default 1)
      -v        show each message, and the speed
      -print    show the text of the scenario instead
      -html FILE  write it as a page to step through, with a diagram
      -svg FILE   write the diagram alone
      -details    with gossip, locks and lookups, as on the page
      -from D, -to D  draw this time only; -from alone: up to the end
                      (default: what matters)
  sim steps [STEP...]               the syntax of these steps, or of all
  sim web                           serve the simulator and the book to a browser
      -addr HOST:PORT  where (default 127.0.0.1:8580)
      -o DIR    write the site there instead, for any static host
  sim search                        play random faults until a rule breaks
      -seeds N  how many runs (default 100)
      -from N   the first seed (default 1)
      -seconds S  stop after so much real time (default: none)
      -only AIM   what the faults aim at: raft, swim, kv, catalog, locks, access,
                  stores, routine, datacenters, long (5 to 30 minutes),
                  or all of them in turn (default)
      -keep-going go on after a failure, and count them
      -twice    play each one twice: the runs must be the same
      -workers N  how many runs at once (default: one for each core)
      -json     write the outcome as one JSON object
  sim bugs                          plant known bugs, and see who catches them
      -seeds N  how many runs to look for each in (default 1000)
      -only B,B only these bugs, or those of these scopes
      -dir DIR  the bugs in this folder instead, such as your own
      -scenarios=false  do not look which scenarios catch it
      -strict   stop at the first that catches it, and fail if nobody does
      -shrink   shrink the first run that each makes fail instead, and tell how
                far that came
      -seconds S  each of them for so much real time (default 60)
      -md FILE  write the kill matrix as a page, too
      -json     write it as one JSON object
      -o FILE   only build the simulator with the bugs; the variable
                PRAETOR_PLANTED names the one that it has
  sim shrink -seed N [-only AIM]    make a scenario of a run that fails
      -o FILE   write it there (default: show it)
      -f FILE   shrink this scenario instead of the random one
      -json     print the scenario with its measures as one JSON object
      -seconds S  stop after so much real time (default 60)
  sim lab [NAME]                    write a part of Raft or SWIM yourself: the
                                    first call hands it out, later ones test it
                                    (without NAME: list the labs)
      -seeds N  how many runs with random faults (default 100)
  sim table [NAME]                  measure a published table again, and compare
                                    (without NAME: list those that there are)
  sim bench                         how fast it is, with servers and without
      -members N  up to how many gossip members (default 1000; 10000 work)

The same scenario and seed give the same run, always: the trace ends with a
hash to compare. A failure names the rule that broke and the command that
plays it again. A scenario is a text of steps, one a line, which you can write
yourself: docs/reference/scenario.md has examples. "at 5s" in front of a
step lets it wait for that time. HOSTS is a name, names with commas between, or
all, servers, agents, leader, follower (one), followers, it (who sprang a trap),
dc1 (a datacenter). Of several datacenters, a step is about the first one, or
about the one that it names at the end: "crash leader in dc2".
"sim steps" shows all steps.
`

// Run runs the command that the arguments name.
func (c Command) Run(args []string) error {
	if len(args) == 0 {
		args = []string{"help"}
	}
	if AsksForHelp(args[1:]) {
		return c.help(args[0])
	}
	switch args[0] {
	case "list":
		return c.list()
	case "run":
		return c.run(args[1:])
	case "steps":
		return c.steps(args[1:])
	case "search":
		return c.search(args[1:])
	case "shrink":
		return c.shrink(args[1:])
	case "table":
		return c.table(args[1:])
	case "bench":
		return c.bench(args[1:])
	case "help", "-h", "-help", "--help":
		fmt.Fprint(c.Out, usage)
		return nil
	}
	return fmt.Errorf("sim: there is no command %q%s\n\"sim -h\" lists them", args[0], spelling.DidYouMean(args[0], commands(), nil))
}

// commands returns the names of the commands in the usage.
func commands() (names []string) {
	for _, section := range strings.Split(usage, "\n  sim ")[1:] {
		names = append(names, strings.Fields(section)[0])
	}
	return names
}

// AsksForHelp reports whether the arguments of a command ask what it does.
func AsksForHelp(args []string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return arg == "-h" || arg == "-help" || arg == "--help" })
}

// ParseOptions reads the arguments of a command that takes options only.
func ParseOptions(fs *flag.FlagSet, args []string) error {
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("sim %s: %q is no option; sim %s -h shows them", fs.Name(), fs.Arg(0), fs.Name())
	}
	return nil
}

// help prints the usage of one command, or of all.
func (c Command) help(command string) error {
	_, text, ok := strings.Cut(usage, "\n  sim "+command)
	if !ok {
		text = usage
	} else {
		text, _, _ = strings.Cut(text, "\n  sim ")
		text, _, _ = strings.Cut("sim "+command+text, "\n\n")
		text += "\n"
	}
	_, err := fmt.Fprint(c.Out, text)
	return err
}

// list prints the scenarios that come with the program.
func (c Command) list() error {
	for _, name := range scenario.Names() {
		s, err := scenario.Load(name)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.Out, "%-24s %s\n", name, s.Title())
	}
	return nil
}

// steps prints the syntax of some steps, or of all.
func (c Command) steps(names []string) error {
	if len(names) == 0 {
		names = scenario.Verbs()
	}
	for _, name := range names {
		text, err := scenario.UsageOf(name)
		if err != nil {
			return fmt.Errorf("sim steps: %w", err)
		}
		fmt.Fprint(c.Out, text)
	}
	return nil
}

// load finds a scenario by its name, or in a file; "random" is made up from
// the seed.
func (c Command) load(name string, seed uint64) (*scenario.Scenario, error) {
	if f, ok := random.Named(name); ok {
		return random.Scenario(f, seed), nil
	}
	s, err := scenario.Load(name)
	if err == nil {
		return s, nil
	}
	b, readErr := os.ReadFile(name)
	if readErr != nil {
		return nil, fmt.Errorf("%w, and %w", err, readErr)
	}
	return scenario.Parse(name, string(b))
}

func formatSpeed(events int, virtual, wall time.Duration) string {
	return fmt.Sprintf("%.1f s of real time: %.0f events/s, %.0f virtual s a second",
		wall.Seconds(), float64(events)/wall.Seconds(), virtual.Seconds()/wall.Seconds())
}
