// Command sim plays whole clusters in one thread under a virtual clock: the
// scenarios of package sim, and random ones. Run it with -h for its use.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"praetor/sim/bugs"
	"praetor/sim/command"
	"praetor/sim/lab"
	"praetor/sim/web"
)

func main() {
	debug.SetGCPercent(800) // a world is small, and soon gone
	if err := run(os.Args[1:]); err != nil {
		if !errors.Is(err, command.ErrFailed) {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

func run(args []string) error {
	progress := ifTerminal(os.Stderr)
	if len(args) > 0 && args[0] == "bugs" && !command.AsksForHelp(args[1:]) {
		start := time.Now()
		c := bugs.Command{Out: os.Stdout, Progress: progress, Now: func() time.Duration { return time.Since(start) }}
		return c.Run(context.Background(), args[1:])
	}
	if len(args) > 0 && args[0] == "lab" && !command.AsksForHelp(args[1:]) {
		return lab.Run(context.Background(), os.Stdout, args[1:])
	}
	if len(args) > 0 && args[0] == "web" && !command.AsksForHelp(args[1:]) {
		return web.Run(context.Background(), os.Stdout, args[1:])
	}
	return command.Command{Program: invocation(), Out: os.Stdout, Progress: progress}.Run(args)
}

// invocation returns how the user has started this program, with the bug that is planted.
// It returns "" after go run, which gives it an absolute path that does not last.
func invocation() string {
	name := os.Args[0]
	if filepath.IsAbs(name) {
		return ""
	}
	if bug := os.Getenv(bugs.Switch); bug != "" {
		return bugs.Switch + "=" + bug + " " + name
	}
	return name
}

// ifTerminal returns f if somebody looks at it, else nil.
func ifTerminal(f *os.File) io.Writer {
	if st, err := f.Stat(); err == nil && st.Mode()&os.ModeCharDevice != 0 {
		return f
	}
	return nil
}
