package sim

import (
	"flag"
	"io"
	"time"

	"praetor/sim/command"
	"praetor/sim/random"
	"praetor/sim/shrink"
)

// Focus selects the subsystem that random faults target.
//
// Deprecated: Use random.Focus.
type Focus = random.Focus

// Values of Focus.
//
// Deprecated: Use the constants in package random.
const (
	All     = random.All
	Raft    = random.Raft
	SWIM    = random.SWIM
	KV      = random.KV
	Catalog = random.Catalog
	Locks   = random.Locks
)

// RandomOf generates a scenario whose faults target one subsystem.
//
// Deprecated: Use random.Scenario.
func RandomOf(focus Focus, seed uint64) *Scenario { return (*Scenario)(random.Scenario(focus, seed)) }

// Shrunk is the result of shrinking a failing scenario.
//
// Deprecated: Use shrink.Shrunk.
type Shrunk = shrink.Shrunk

// Size is the size of a scenario after shrinking.
//
// Deprecated: Use shrink.Size.
type Size = shrink.Size

// Command is the simulator's command line.
//
// Deprecated: Use package command. The function fields are no longer called; the
// command uses the system's clock, files and CPUs directly.
type Command struct {
	Out, Progress io.Writer

	Now       func() time.Duration
	ReadFile  func(name string) ([]byte, error)
	WriteFile func(name string, b []byte) error
	Spread    func(workers int, play func(i int) func() bool)
}

// Run executes the command given by args.
//
// Deprecated: Use package command.
func (c Command) Run(args []string) error {
	return command.Command{Out: c.Out, Progress: c.Progress}.Run(args)
}

// Run executes the sim command with args and writes its output to w.
//
// Deprecated: Use package command.
func Run(args []string, w io.Writer) error { return command.Command{Out: w}.Run(args) }

// ErrFailed is returned when a run violates an invariant.
//
// Deprecated: Use command.ErrFailed.
var ErrFailed = command.ErrFailed

// AsksForHelp reports whether args request a command's help text.
//
// Deprecated: Use command.AsksForHelp.
func AsksForHelp(args []string) bool { return command.AsksForHelp(args) }

// ParseOptions parses the arguments of a command that accepts only flags.
//
// Deprecated: Use command.ParseOptions.
func ParseOptions(fs *flag.FlagSet, args []string) error { return command.ParseOptions(fs, args) }
