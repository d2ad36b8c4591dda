package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"praetor/api/client"
	"praetor/internal/lib/redact"
)

// command is an entry in the table of commands.
type command struct {
	name     string // one word, or two
	usage    string // the arguments, such as "[options] KEY"
	synopsis string // one line, for the list
	about    string // what it does, with an example

	// options declares the command's own options, and returns the function that
	// runs the command after the options were parsed.
	options func(*flag.FlagSet) action

	// runRaw, if it is set, runs the command with all its arguments. Then
	// options is not used.
	runRaw func(ctx context.Context, args []string, s streams) int
	// local commands do not talk to an agent, and have no -http-addr.
	local bool
}

// action runs a command after its options were parsed.
type action func(ctx context.Context, c *invocation) error

// invocation is a run of a command.
type invocation struct {
	streams
	args   []string       // after the options
	client *client.Client // nil for a local command

	tokenOrigin string // the option or variable that gave the token; "" if there is none
}

// usageError says what is wrong with the command line.
type usageError string

func (e usageError) Error() string { return string(e) }

// errNegativeResult ends a command with exitNegativeResult.
var errNegativeResult = errors.New("nothing matched")

// run parses the arguments, runs the command and returns the exit code.
func (cmd command) run(ctx context.Context, args []string, s streams) int {
	if cmd.runRaw != nil {
		return cmd.runRaw(ctx, args, s)
	}
	fs := flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	act := cmd.options(fs)
	var conn connection
	if !cmd.local {
		conn.register(fs)
	}
	err := fs.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(s.stdout, cmd.help(fs))
		return exitOK
	case err != nil:
		return cmd.report(usageError(err.Error()), conn, s)
	}
	in := &invocation{streams: s, args: fs.Args()}
	if !cmd.local {
		if err := conn.checkNamespace(cmd.name); err != nil {
			return cmd.report(usageError(err.Error()), conn, s)
		}
		if in.tokenOrigin, err = conn.findToken(fs); err != nil {
			return cmd.report(usageError(err.Error()), conn, s)
		}
		if in.client, err = conn.dial(fs); err != nil {
			return cmd.report(usageError(err.Error()), conn, s)
		}
		conn.address = in.client.Address()
	}
	return cmd.report(act(ctx, in), conn, s)
}

// isFlagSet reports whether the command line has an option.
func isFlagSet(fs *flag.FlagSet, name string) (found bool) {
	fs.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}

// rejectEmptyFlags returns an error if one of the options is given with an empty value.
// Without the option the command is about all things, and an empty value
// usually comes from an unset variable.
func rejectEmptyFlags(fs *flag.FlagSet, names ...string) (err error) {
	fs.Visit(func(f *flag.Flag) {
		if f.Value.String() == "" && slices.Contains(names, f.Name) {
			err = usageError(fmt.Sprintf("-%s is empty: leave it out if you mean all", f.Name))
		}
	})
	return err
}

// report prints an error, if there is one, and returns the exit code.
func (cmd command) report(err error, conn connection, s streams) int {
	var usage usageError
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errNegativeResult):
		return exitNegativeResult
	case errors.As(err, &usage):
		fmt.Fprintf(s.stderr, "praetor %s: %v\nUsage: praetor %s %s\nRun 'praetor %s -h' for help.\n",
			cmd.name, redact.Error(err), cmd.name, cmd.usage, cmd.name)
		return exitFailed
	}
	fmt.Fprintf(s.stderr, "Error! %s\n", redact.Text(conn.explain(err)))
	return exitFailed
}

// help returns the text of -h.
func (cmd command) help(fs *flag.FlagSet) string {
	var options bytes.Buffer
	listed := flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	listed.SetOutput(&options)
	fs.VisitAll(func(f *flag.Flag) {
		if f.Usage != "" {
			listed.Var(f.Value, f.Name, f.Usage)
		}
	})
	listed.PrintDefaults()
	text := fmt.Sprintf("Usage: praetor %s %s\n\n%s\n", cmd.name, cmd.usage, indent(cmd.about))
	if options.Len() > 0 {
		text += "\nOptions (one dash or two):\n" + options.String()
	}
	return text
}

// indent indents every line that is not empty by two spaces.
func indent(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	for i, l := range lines {
		if l != "" {
			lines[i] = "  " + l
		}
	}
	return strings.Join(lines, "\n")
}
