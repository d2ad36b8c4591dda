package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"praetor/api/client"
)

var lockCommand = command{
	name:     "lock",
	usage:    "[options] PREFIX COMMAND [ARGUMENT ...]",
	synopsis: "run a command while holding a lock",
	about: `
Waits for a lock, runs the command, and gives the lock up when it ends. The
lock is the key PREFIX/.lock. With -n=N up to N may hold it at once, and all
who use the PREFIX must say the same N.

    $ praetor lock service/mailer ./mailer -queue=out

When the lock is lost the command dies, and all processes of its group with
it, before anybody else can hold the lock: it gets SIGTERM, and SIGKILL when
the others may come, which is at most 5 seconds later. If the agent cannot
be reached, that is 10 seconds after it was reached last. If somebody
releases or deletes the key by hand, it is SIGKILL at once. Ctrl-Z has no
effect, since who is stopped cannot keep a lock.

The command runs in $SHELL, or /bin/sh, with CONSUL_LOCK_HELD=true. Exits
with 1 if the lock was not got or was lost. If the command itself fails, that
is said, and the exit code is 0, or 2 with -child-exit-code.`,
	options: func(fs *flag.FlagSet) action {
		var o lockOptions
		fs.IntVar(&o.slots, "n", 1, "how many may hold it at once")
		fs.StringVar(&o.name, "name", "", "`name` of the session; without it, one made of the command")
		fs.BoolVar(&o.exitCode, "child-exit-code", false, "exit with 2 if the command fails")
		fs.BoolVar(&o.stdin, "pass-stdin", false, "pass the standard input to the command")
		fs.BoolVar(&o.shell, "shell", true, "run the command in a shell")
		fs.DurationVar(&o.timeout, "timeout", 0, "wait for the lock no longer than this; 0 is for ever")
		fs.DurationVar(&o.timeout, "try", 0, "the same as -timeout")
		fs.BoolVar(&o.verbose, "verbose", false, "say what is going on")
		fs.Int("monitor-retry", 3, "taken, and without effect: errors do not lose the lock, only\nthe 10 seconds in which nothing says that it is held")
		return func(ctx context.Context, c *invocation) error { return lock(ctx, c, o) }
	},
}

type lockOptions struct {
	slots                           int
	name                            string
	timeout                         time.Duration
	exitCode, stdin, shell, verbose bool
}

// releaseTimeout bounds how long releasing the lock may take after the command
// has ended.
const releaseTimeout = 5 * time.Second

func lock(ctx context.Context, c *invocation, o lockOptions) error {
	switch {
	case len(c.args) < 2:
		return usageError("a prefix and a command are needed")
	case o.slots < 1:
		return usageError("-n: at least one must be able to hold it")
	case o.timeout < 0:
		return usageError("-timeout: expected a positive duration")
	}
	ctx, stop := signal.NotifyContext(ctx, interruptSignals()...)
	defer stop()
	// Ctrl-Z would stop this process but not the command, which is in another
	// process group. The command would go on after the lock has moved to
	// another client.
	stopSignals := withoutIgnored(terminalStopSignals...)
	if len(stopSignals) > 0 { // without arguments, these functions would handle all signals
		signal.Ignore(stopSignals...)
		defer func() { // signal.Reset would leave them ignored
			ch := make(chan os.Signal, 1)
			signal.Notify(ch, stopSignals...)
			signal.Stop(ch)
		}()
	}
	prefix, argv := strings.Trim(c.args[0], "/"), c.args[1:]
	if o.name == "" {
		o.name = fmt.Sprintf("praetor lock for %q at %q", strings.Join(argv, " "), prefix)
	}
	o.logf(c, "Setting up lock at path: %s/.lock", prefix)
	l, err := acquireLock(ctx, c, prefix, o)
	if err != nil {
		return err
	}
	o.logf(c, "Lock acquired, running %q", strings.Join(argv, " "))
	err = (&child{argv: argv, shell: o.shell, stdin: o.stdin, ignored: stopSignals, streams: c.streams}).run(ctx, l.Context())
	o.logf(c, "Command ended, releasing lock")
	releaseCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	var lost *client.LostError
	if unlockErr := l.Unlock(releaseCtx); errors.As(unlockErr, &lost) {
		return fmt.Errorf("Lock lost, the command was killed: %s", lost.Reason)
	} else if unlockErr != nil {
		return fmt.Errorf("Lock release failed, it is free within 30 s: %w", unlockErr)
	}
	if err := l.Remove(releaseCtx); err != nil {
		return fmt.Errorf("Lock cleanup failed: %w", err)
	}
	if errors.As(err, new(*childError)) {
		fmt.Fprintf(c.stderr, "%v\n", err)
		err = nil
		if o.exitCode {
			err = errNegativeResult
		}
	}
	return err
}

// interruptSignals returns the signals that end the command early. Signals that were
// ignored when this process started stay ignored: nohup does that, and a shell
// does it for background jobs of a script.
func interruptSignals() []os.Signal {
	return append(withoutIgnored(syscall.SIGINT, syscall.SIGHUP), syscall.SIGTERM, syscall.SIGQUIT)
}

// withoutIgnored returns the signals that are not ignored.
func withoutIgnored(signals ...syscall.Signal) (list []os.Signal) {
	for _, s := range signals {
		if !signal.Ignored(s) {
			list = append(list, s)
		}
	}
	return list
}

func acquireLock(ctx context.Context, c *invocation, prefix string, o lockOptions) (*client.Lock, error) {
	if o.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.timeout)
		defer cancel()
	}
	last := ""
	options := client.LockOptions{Name: o.name, Failed: func(err error) {
		if text := err.Error(); text != last { // print the same error only once
			last = text
			fmt.Fprintf(c.stderr, "Lock not acquired yet, trying on: %v\n", err)
		}
	}}
	var l *client.Lock
	var err error
	if o.slots > 1 {
		l, err = c.client.Semaphore(ctx, prefix, o.slots, options)
	} else {
		l, err = c.client.Lock(ctx, prefix+"/.lock", options)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("Lock acquisition failed: %s/.lock is held by others, and is so after %v", prefix, o.timeout)
	case errors.Is(err, context.Canceled):
		return nil, errors.New("Lock acquisition was interrupted")
	}
	return l, err
}

func (o lockOptions) logf(c *invocation, format string, args ...any) {
	if o.verbose {
		fmt.Fprintf(c.stderr, format+"\n", args...)
	}
}

// shellCommand returns the command that runs line in the user's shell.
func shellCommand(line []string) []string {
	shell := os.Getenv("SHELL")
	if shell == "" {
		shell = "/bin/sh"
	}
	return []string{shell, "-c", strings.Join(line, " ")}
}
