package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"praetor/api/client"
)

var lockCommand = command{
	name:     "lock",
	args:     "PREFIX COMMAND [ARGUMENT ...]",
	synopsis: "run a command while holding a lock",
	about: `
Acquires a lock, runs the command, and releases the lock when the command
exits. The lock is the key PREFIX/.lock. With -n=N, the lock is a semaphore
with up to N holders, and every client of PREFIX must use the same N. While
it waits, standard error shows who holds the lock.

    $ praetor lock service/mailer ./mailer -queue=out

If the lock is lost, the command and its process group are killed before
another client can acquire it. They receive SIGTERM, followed at most 5
seconds later by SIGKILL. If the agent is unreachable, SIGKILL is sent 10
seconds after the last contact. If someone releases or deletes the key
manually, SIGKILL is sent immediately. Ctrl-Z is ignored, because a suspended
process cannot renew its lock.

The command runs in $SHELL, or /bin/sh, with CONSUL_LOCK_HELD=true. The exit
status is 1 if the lock could not be acquired or was lost. If the command
itself fails, the failure is reported and the exit status is 0, or 2 with
-child-exit-code.`,
	options: func(fs *flag.FlagSet) action {
		var o lockOptions
		fs.IntVar(&o.maxHolders, "n", 1, "maximum number of concurrent holders")
		fs.StringVar(&o.name, "name", "", "`name` of the session (default: derived from the command)")
		fs.BoolVar(&o.childExitCode, "child-exit-code", false, "exit with status 2 if the command fails")
		fs.BoolVar(&o.passStdin, "pass-stdin", false, "pass standard input to the command")
		fs.BoolVar(&o.shell, "shell", true, "run the command in a shell")
		fs.DurationVar(&o.timeout, "timeout", 0, "maximum time to wait for the lock; 0 means forever")
		fs.DurationVar(&o.timeout, "try", 0, "alias for -timeout")
		fs.BoolVar(&o.verbose, "verbose", false, "print progress messages")
		fs.Int("monitor-retry", 3, "")
		return func(ctx context.Context, c *invocation) error { return lock(ctx, c, o) }
	},
}

type lockOptions struct {
	maxHolders                               int
	name                                     string
	timeout                                  time.Duration
	childExitCode, passStdin, shell, verbose bool
}

// releaseTimeout limits how long releasing the lock may take after the command exits.
// It leaves time for a leader election.
const releaseTimeout = 15 * time.Second

func lock(ctx context.Context, c *invocation, o lockOptions) error {
	switch {
	case len(c.args) < 2:
		return usageError("a prefix and a command are required")
	case o.maxHolders < 1:
		return usageError("-n must be at least 1")
	case o.timeout < 0:
		return usageError("-timeout: expected a positive duration")
	}
	c.warnIgnored("because the lock is kept until it cannot be confirmed for 10 seconds", "monitor-retry")
	ctx, stop := signal.NotifyContext(ctx, interruptSignals()...)
	defer stop()
	// Ctrl-Z would suspend this process but not the command, which is in another
	// process group and would keep running after another client acquired the lock.
	stopSignals := withoutIgnored(terminalStopSignals...)
	if len(stopSignals) > 0 { // with no arguments, these functions affect all signals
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
	err = (&child{
		argv: argv, useShell: o.shell, passStdin: o.passStdin, ignoredSignals: stopSignals, streams: c.streams,
	}).run(ctx, l.Context())
	o.logf(c, "Command ended, releasing lock")
	releaseCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	var lost *client.LostError
	if unlockErr := l.Unlock(releaseCtx); errors.As(unlockErr, &lost) {
		return fmt.Errorf("Lock lost, the command was killed: %s", lost.Reason)
	} else if unlockErr != nil {
		return fmt.Errorf("Lock release failed; the lock will be freed within 30s: %w", unlockErr)
	}
	if err := l.Remove(releaseCtx); err != nil {
		return fmt.Errorf("Lock cleanup failed: %w", err)
	}
	if errors.Is(err, errChildFailed) {
		c.stderr.printf("%v\n", err)
		err = nil
		if o.childExitCode {
			err = errNegativeResult
		}
	}
	return err
}

// interruptSignals returns the signals that terminate the command early. SIGINT and
// SIGHUP stay ignored if they were ignored when this process started, as they are under
// nohup or in a script's background job.
func interruptSignals() []os.Signal {
	return append(withoutIgnored(syscall.SIGINT, syscall.SIGHUP), syscall.SIGTERM, syscall.SIGQUIT)
}

// withoutIgnored returns the signals that this process does not ignore.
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
	lastError := ""
	options := client.LockOptions{Name: o.name, Failed: func(err error) {
		if text := err.Error(); text != lastError { // do not repeat the same error
			lastError = text
			c.stderr.printf("Lock not acquired yet, retrying: %v\n", err)
		}
	}}
	var reported *[]string
	options.Waiting = func(sessions []string) {
		if reported == nil || !slices.Equal(*reported, sessions) {
			reported = &sessions
			c.stderr.printf("Waiting for %s/.lock, %s\n", prefix, describeHolders(ctx, c, sessions))
		}
	}
	var l *client.Lock
	var err error
	if o.maxHolders > 1 {
		l, err = c.client.Semaphore(ctx, prefix, o.maxHolders, options)
	} else {
		l, err = c.client.Lock(ctx, prefix+"/.lock", options)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("Lock acquisition failed: %s/.lock is still held by another client after %v",
			prefix, o.timeout)
	case errors.Is(err, context.Canceled):
		return nil, errors.New("Lock acquisition was interrupted")
	}
	return l, err
}

// Limits on describeHolders, which delays the next attempt to acquire the lock.
const (
	maxNamedHolders     = 5
	holderLookupTimeout = 5 * time.Second
)

// describeHolders names the sessions that hold a lock. A session that cannot be read, for
// example without session:read, is shown by its ID alone.
func describeHolders(ctx context.Context, c *invocation, sessions []string) string {
	if len(sessions) == 0 {
		return "which is in its lock-delay because the last holder's session ended"
	}
	ctx, cancel := context.WithTimeout(ctx, holderLookupTimeout)
	defer cancel()
	var names []string
	for _, id := range sessions[:min(len(sessions), maxNamedHolders)] {
		name := "session " + id
		if s, _, err := c.client.Session.Info(ctx, id, client.QueryOptions{}); err == nil && s != nil && s.Node != "" {
			name += fmt.Sprintf(" (%q on node %s)", s.Name, s.Node)
		} else if err == nil && s != nil {
			name += fmt.Sprintf(" (%q)", s.Name)
		}
		names = append(names, name)
	}
	if more := len(sessions) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return "held by " + strings.Join(names, ", ")
}

func (o lockOptions) logf(c *invocation, format string, args ...any) {
	if o.verbose {
		c.stderr.println(fmt.Sprintf(format, args...))
	}
}

// shellCommand returns the arguments that run line in the user's shell.
func shellCommand(line []string) []string {
	return []string{cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-c", strings.Join(line, " ")}
}
