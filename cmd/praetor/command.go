package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"praetor/api/client"
	"praetor/internal/lib/redact"
)

// command is an entry in the command table.
type command struct {
	name     string // one or more words, such as "kv get"
	usage    string // the options, if some are required; the default is "[options]"
	args     string // the positional arguments, such as "KEY [DATA]"; execute enforces "" and "FILE"
	synopsis string // one-line summary for command lists
	about    string // help text, with an example

	// options defines the command's flags and returns the function to run once they are
	// parsed.
	options func(*flag.FlagSet) action
	// action replaces options in a command that has no flags of its own.
	action action
	// json and stale add the flags -format and -stale, which applies to every read.
	json, stale bool

	// runRaw, if set, runs the command with its unparsed arguments, and options is
	// ignored.
	runRaw func(ctx context.Context, args []string, s streams) int
	// local is true for commands that do not contact an agent and so have no -http-addr
	// flag.
	local bool
	// failureCode, if not 0, replaces exitFailed, to which the command gives another
	// meaning.
	failureCode int
	// scope says what -datacenter means to the command.
	scope scope
}

// An action runs a command after its flags have been parsed.
type action func(ctx context.Context, c *invocation) error

// invocation holds the context of one run of a command.
type invocation struct {
	streams
	args   []string       // positional arguments
	flags  *flag.FlagSet  // already parsed
	conn   connection     // unused by a local command
	client *client.Client // nil for a local command
	json   bool           // -format=json

	tokenOrigin string // flag or environment variable that supplied the token, or ""
}

// usageError reports an invalid command line.
type usageError string

func (e usageError) Error() string { return string(e) }

// multilineError is an error whose line breaks are the command's own, so that report does
// not mark its lines. Text from an agent must be escaped before it becomes part of one.
type multilineError struct{ error }

// exitCode makes a command exit with that code and print no error.
type exitCode int

// errNegativeResult means that the command ran, but the result is negative, such as no match.
const errNegativeResult exitCode = 2

func (e exitCode) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// run parses the arguments, runs the command and returns the exit code.
func (cmd command) run(ctx context.Context, args []string, s streams) int {
	if cmd.runRaw != nil {
		return cmd.runRaw(ctx, args, s)
	}
	c := &invocation{streams: s, flags: flag.NewFlagSet(cmd.name, flag.ContinueOnError)}
	return cmd.report(c, cmd.execute(ctx, c, args))
}

func (cmd command) execute(ctx context.Context, c *invocation, args []string) error {
	c.flags.SetOutput(io.Discard)
	act := cmd.defineFlags(c)
	if !cmd.local {
		c.conn.register(c.flags, cmd.scope)
	}
	err := c.flags.Parse(args)
	c.args = c.flags.Args()
	switch {
	case errors.Is(err, flag.ErrHelp):
		c.stdout.printf("%s", escaped(cmd.help(c.flags)))
		return nil
	case err != nil:
		return usageError(err.Error())
	case cmd.args == "" && len(c.args) > 0:
		// Parsing stops at the first positional argument, so later flags would be ignored.
		// The message omits the argument, which may be a secret.
		return usageError("this command takes options only, not arguments")
	case !cmd.local:
		if err := c.conn.configure(c, cmd.scope); err != nil {
			return usageError(err.Error())
		}
		if err := c.checkDatacenter(ctx, cmd.scope); err != nil {
			return err
		}
	}
	if cmd.args == "FILE" && len(c.args) != 1 {
		return usageError("expected exactly one file name")
	}
	return act(ctx, c)
}

// defineFlags defines the command's own flags, and returns the function to run.
func (cmd command) defineFlags(c *invocation) action {
	if cmd.stale {
		c.flags.Bool("stale", false,
			"allow any server to respond, possibly with stale data; works even\nwithout a leader")
	}
	if cmd.json {
		c.flags.Func("format", "output `format`: pretty or json (default: pretty)", func(s string) error {
			if c.json = s == "json"; !c.json && s != "pretty" {
				return errors.New("expected pretty or json")
			}
			return nil
		})
	}
	if cmd.options == nil {
		return cmd.action
	}
	return cmd.options(c.flags)
}

// isFlagSet reports whether the named flag appears on the command line.
func isFlagSet(fs *flag.FlagSet, name string) (found bool) {
	fs.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}

// rejectEmptyFlags returns an error if any of the named flags is set to an empty value.
// Omitting such a flag selects everything, and an empty value usually comes from an
// unset shell variable.
func rejectEmptyFlags(fs *flag.FlagSet, names ...string) (err error) {
	fs.Visit(func(f *flag.Flag) {
		if f.Value.String() == "" && slices.Contains(names, f.Name) {
			err = usageError(fmt.Sprintf("-%s is empty: give it a value or omit it", f.Name))
		}
	})
	return err
}

// report prints err, if it is not nil, and returns the corresponding exit code.
func (cmd command) report(c *invocation, err error) int {
	var code exitCode
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, new(usageError)):
		c.stderr.printf("praetor %s: %v\n%s\nRun 'praetor %[1]s -h' for help.\n",
			cmd.name, redact.Error(err), cmd.usageLine())
	case errors.As(err, new(multilineError)):
		c.stderr.println("Error!", escapeLines("", redact.Text(err.Error())))
	default:
		c.stderr.println("Error!", quote(redact.Text(c.conn.explain(err))))
	}
	return cmp.Or(cmd.failureCode, exitFailed)
}

func (cmd command) usageLine() string {
	return strings.TrimSpace("Usage: praetor " + cmd.name + " " + cmp.Or(cmd.usage, "[options]") + " " + cmd.args)
}

// help returns the text that -h prints.
func (cmd command) help(fs *flag.FlagSet) string {
	var options bytes.Buffer
	listed := flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	listed.SetOutput(&options)
	fs.VisitAll(func(f *flag.Flag) {
		// A flag with an empty usage text is hidden.
		if f.Usage != "" {
			listed.Var(f.Value, f.Name, f.Usage)
		}
	})
	listed.PrintDefaults()
	about := nonEmptyLinePattern.ReplaceAllString(strings.TrimSpace(cmd.about), "  $0")
	text := cmd.usageLine() + "\n\n" + about + "\n"
	if options.Len() > 0 {
		text += "\nOptions (with one or two dashes):\n" + options.String()
	}
	return text
}

var nonEmptyLinePattern = regexp.MustCompile(`.+`)
