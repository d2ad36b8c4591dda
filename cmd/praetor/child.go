package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"praetor/api/client"
)

// childGrace is the time between SIGTERM and SIGKILL for a command.
const childGrace = 5 * time.Second

// child is a command that runs while a lock is held. It has its own process
// group, so that all processes that it starts end with it.
type child struct {
	argv         []string
	shell, stdin bool
	ignored      []os.Signal // signals that this process ignores, and the command must not
	streams      streams
}

// childError is the error of a command that has ended with a failure.
type childError struct{ err error }

func (f *childError) Error() string { return "the command failed: " + f.err.Error() }

// run runs the command until it ends. It ends the command when ctx ends,
// because this process was interrupted, or when held ends, because the lock is
// lost. It returns when no process of the command's group runs any more.
func (ch *child) run(ctx, held context.Context) error {
	// The kernel kills the command when the thread that started it ends. So
	// this thread must live as long as the process. If the process dies, the
	// lock is lost, and the command must not go on.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	argv := ch.argv
	if ch.shell {
		argv = shellCommand(argv)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "CONSUL_LOCK_HELD=true")
	cmd.Stdout, cmd.Stderr = ch.streams.stdout, ch.streams.stderr
	if ch.stdin {
		if err := passInput(cmd, ch.streams.stdin); err != nil {
			return fmt.Errorf("pass the input to the command: %w", err)
		}
	}
	cmd.SysProcAttr = processGroupAttr()
	cmd.WaitDelay = childGrace // do not wait longer for processes that have inherited the output
	if err := ch.start(cmd); err != nil {
		return fmt.Errorf("start the command: %w", err)
	}
	exited := make(chan struct{})
	result := make(chan error, 1)
	go func() {
		err := cmd.Wait()
		close(exited)
		result <- err
	}()
	select {
	case <-exited:
	case <-ctx.Done():
		terminateGroup(cmd.Process.Pid, childGrace, exited)
	case <-held.Done():
		terminateGroup(cmd.Process.Pid, remainingGrace(held), exited)
	}
	if err := <-result; err != nil {
		return &childError{err}
	}
	return nil
}

// start starts the command. The command would inherit ignored signals. So start
// handles them for a moment instead, which has no effect either, but is not
// inherited.
func (ch *child) start(cmd *exec.Cmd) error {
	if len(ch.ignored) > 0 {
		signal.Notify(make(chan os.Signal, 1), ch.ignored...)
		defer signal.Ignore(ch.ignored...)
	}
	return cmd.Start()
}

// passInput passes the standard input to a command. Only the foreground process
// group can read from a terminal, and that is ours, not the command's. So
// passInput copies what is typed.
func passInput(cmd *exec.Cmd, in io.Reader) error {
	if !isTerminal(in) {
		cmd.Stdin = in
		return nil
	}
	w, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() { // nobody waits for this goroutine, because it may block until something is typed
		_, _ = io.Copy(w, in)
		w.Close()
	}()
	return nil
}

// isTerminal reports whether in is a terminal or another character device.
func isTerminal(in io.Reader) bool {
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// remainingGrace returns how long a command may still run after its lock is lost: until
// another client can get the lock.
func remainingGrace(held context.Context) time.Duration {
	var lost *client.LostError
	if !errors.As(context.Cause(held), &lost) {
		return 0
	}
	return min(childGrace, time.Until(lost.Until))
}

// terminateGroup ends a process group. It sends SIGTERM first. It sends SIGKILL after
// the grace period, or when the leader of the group has ended, for the case
// that other processes are left.
func terminateGroup(leader int, grace time.Duration, exited <-chan struct{}) {
	if grace > 0 {
		signalGroup(leader, syscall.SIGTERM)
		t := time.NewTimer(grace)
		defer t.Stop()
		select {
		case <-exited:
		case <-t.C:
		}
	}
	signalGroup(leader, syscall.SIGKILL)
}
