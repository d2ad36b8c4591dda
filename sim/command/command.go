package command

import (
	"cmp"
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

// Command is the simulator's command line.
type Command struct {
	Program  string // command name used in suggested commands; "" means world.InRepository
	Out      io.Writer
	Progress io.Writer // receives progress updates; may be nil
}

// ErrFailed is returned when a run violates an invariant. The details have already been
// written to the output.
var ErrFailed = errors.New("sim: an invariant was violated")

const usage = `sim runs whole clusters in one thread, on a virtual clock.

  sim list [TOPIC]                  list the built-in scenarios by topic
  sim run NAME|FILE|random[-AREA]   run one scenario and print its main events
      -seed N   random seed (default 1)
      -trace    print the full trace instead
      -v        like -trace, plus each message and the simulation speed
      -print    print the scenario's text instead of running it
      -html FILE  write an interactive diagram as an HTML page
      -svg FILE   write the diagram as SVG
      -details    include gossip, locks, and lookups, as the HTML page does
      -from D, -to D  draw only this time range; -from alone draws to the end
                      (default: the most interesting parts)
  sim steps [STEP...]               show the syntax of scenario steps
  sim web                           serve the simulator and book to a browser
      -addr HOST:PORT  address to listen on (default 127.0.0.1:8580)
      -o DIR    write a static site to DIR instead
  sim search                        run random faults until something breaks
      -seeds N  number of runs (default 100)
      -from N   first seed (default 1)
      -seconds S  wall-clock time limit (default: none)
      -only AREA  area to test: raft, swim, kv, catalog, locks, access,
                  stores, routine, datacenters, long (5 to 30 minutes),
                  or all of them in turn (default)
      -keep-going continue after a failure, and count the failures
      -twice    run each seed twice and check that the runs are identical
      -workers N  number of concurrent runs (default: one per CPU core)
      -v        also print fault counts and the coverage points never reached
      -json     print the result as one JSON object
  sim bugs                          plant known bugs and see what catches them
      -seeds N  maximum number of runs per bug (default 1000)
      -only B,B plant only these bugs, or the bugs in these scopes
      -dir DIR  use the bugs in this directory, such as your own
      -scenarios=false  do not check which scenarios catch each bug
      -strict   stop at each bug's first detection; fail if one goes undetected
      -replay   repeat the recorded runs; search only where they no longer work
      -record   record the run that catches each bug, and update the kill matrix
      -shrink   instead, shrink each bug's first failing run and report its size
      -seconds S  wall-clock time limit per bug for -shrink (default 60)
      -md FILE  also write the kill matrix as Markdown
      -json     print the kill matrix as one JSON object
      -o FILE   only build a simulator that contains the bugs; set
                PRAETOR_PLANTED to the name of a bug to enable it
  sim shrink -seed N [-only AREA]   reduce a failing run to a small scenario
      -o FILE   write the scenario to FILE (default: print it)
      -f FILE   shrink this scenario instead of a random one
      -json     print the scenario and its size as one JSON object
      -seconds S  wall-clock time limit (default 60)
  sim lab [NAME]                    write part of Raft or SWIM yourself: the
                                    first call sets up the lab, later calls
                                    test your code (without NAME: list the labs)
      -seeds N  number of runs with random faults (default 100)
      -hint FUNCTION    print a hint for one of the lab's functions
      -recipe FUNCTION  print the steps of a solution
  sim lab raft [FILE]               set up or test a whole Raft of your own;
                                    with a scenario FILE, play that instead
      -stage S  test only elections, replication or persistence
      -seeds N  number of runs with random faults per stage (default 1000)
      -seed N, -v, -html FILE, -svg FILE  with FILE: as for sim small
  sim small FILE                    run a scenario on the book's small Raft
      -seed N   random seed (default 1)
      -v        also print each message and disk write
      -html FILE, -svg FILE, -from D, -to D  draw a diagram, as for sim run
  sim table [NAME]                  reproduce a table from a paper
                                    (without NAME: list the tables)
  sim bench                         measure the speed of the simulation
      -members N  size of the largest gossip pool (default 1000; try 10000)

The same scenario and seed always give the same run; each run prints a trace
hash that you can compare. A failure names the violated invariant and the
command that reproduces it. A scenario is a text file with one step per line,
and you can write your own: see docs/reference/scenario.md for examples. Prefix
a step with "at 5s" to run it at that time. HOSTS is a name, a comma-separated
list of names, or one of all, servers, agents, leader, follower (any one),
followers, it (the host that fired a trigger), and dc1 (a datacenter). With
several datacenters, a step applies to the first one unless it names another at
the end: "crash leader in dc2". "sim steps" shows all steps.
`

// Run runs the subcommand named by args[0].
func (c Command) Run(args []string) error {
	if len(args) == 0 {
		args = []string{"help"}
	}
	if AsksForHelp(args[1:]) {
		return c.help(args[0])
	}
	switch args[0] {
	case "list":
		return c.list(args[1:])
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
	return fmt.Errorf("sim: unknown command %q%s\nrun \"sim -h\" for a list",
		args[0], spelling.DidYouMean(args[0], commands(), nil))
}

// commands returns the names of the subcommands listed in usage.
func commands() (names []string) {
	for _, section := range strings.Split(usage, "\n  sim ")[1:] {
		names = append(names, strings.Fields(section)[0])
	}
	return names
}

// AsksForHelp reports whether args contains a help flag.
func AsksForHelp(args []string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return arg == "-h" || arg == "-help" || arg == "--help" })
}

// ParseOptions parses the arguments of a command that takes only flags.
func ParseOptions(fs *flag.FlagSet, args []string) error {
	if err := fs.Parse(args); err != nil {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("sim %s: unexpected argument %q; run \"sim %s -h\" for usage",
			fs.Name(), fs.Arg(0), fs.Name())
	}
	return nil
}

// help prints the usage of one command and its variants, such as "lab" and "lab raft",
// or the full usage if the command is unknown.
func (c Command) help(command string) error {
	list, _, _ := strings.Cut(usage[strings.Index(usage, "\n  sim "):], "\n\n")
	text := ""
	for _, section := range strings.Split(list, "\n  sim ")[1:] {
		if strings.Fields(section)[0] == command {
			text += "sim " + section + "\n"
		}
	}
	_, err := fmt.Fprint(c.Out, cmp.Or(text, usage))
	return err
}

// steps prints the syntax of the named steps, or of all steps.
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

// load returns the built-in scenario or scenario file with the given name. A "random"
// scenario is generated from the seed.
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
		return nil, fmt.Errorf("%w\nit cannot be read as a file either: %w", err, readErr)
	}
	return scenario.Parse(name, string(b))
}

func formatSpeed(events int, virtual, wall time.Duration) string {
	return fmt.Sprintf("%.1f s of real time: %.0f events/s, %.0f virtual s per second",
		wall.Seconds(), float64(events)/wall.Seconds(), virtual.Seconds()/wall.Seconds())
}
