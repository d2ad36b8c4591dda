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

// childGracePeriod is the time between sending SIGTERM and SIGKILL to a child process.
const childGracePeriod = 5 * time.Second

// child is a command that runs while a lock is held. It gets its own process group, so
// that the processes it starts can be killed along with it.
type child struct {
	argv                []string
	useShell, passStdin bool
	ignoredSignals      []os.Signal // ignored by this process, but not by the command
	streams             streams
}

// errChildFailed reports that a child process exited unsuccessfully.
var errChildFailed = errors.New("the command failed")

// run runs the command to completion. It terminates the command early if ctx is done
// (this process was interrupted) or lockCtx is done (the lock was lost). In either
// case, it returns only after killing the command's whole process group.
func (ch *child) run(ctx, lockCtx context.Context) (err error) {
	// The kernel kills the command when the thread that started it exits, so that
	// thread must stay alive. If this process dies, the lock is lost and the command
	// must not keep running.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	argv := ch.argv
	if ch.useShell {
		argv = shellCommand(argv)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "CONSUL_LOCK_HELD=true")
	cmd.Stdout, cmd.Stderr = ch.streams.stdout.raw, ch.streams.stderr.raw
	if ch.passStdin {
		if err := passInput(cmd, ch.streams.stdin); err != nil {
			return fmt.Errorf("pass standard input to the command: %w", err)
		}
	}
	cmd.SysProcAttr = processGroupAttr()
	cmd.WaitDelay = childGracePeriod // limit the wait for descendants that inherited the output
	if err := ch.start(cmd); err != nil {
		return fmt.Errorf("start the command: %w", err)
	}
	exited := make(chan struct{})
	go func() {
		err = cmd.Wait()
		close(exited)
	}()
	select {
	case <-exited:
	case <-ctx.Done():
		terminateGroup(cmd.Process.Pid, childGracePeriod, exited)
	case <-lockCtx.Done():
		terminateGroup(cmd.Process.Pid, remainingGrace(lockCtx), exited)
	}
	<-exited
	if err != nil {
		return fmt.Errorf("%w: %w", errChildFailed, err)
	}
	return nil
}

// start starts the command. A child process inherits ignored signals but not signal
// handlers. So that the command does not inherit ch.ignoredSignals, this process
// catches and discards those signals, instead of ignoring them, until the command has
// started.
func (ch *child) start(cmd *exec.Cmd) error {
	if len(ch.ignoredSignals) > 0 {
		signal.Notify(make(chan os.Signal, 1), ch.ignoredSignals...)
		defer signal.Ignore(ch.ignoredSignals...)
	}
	return cmd.Start()
}

// passInput connects in to the command's standard input. Only the foreground process
// group can read from a terminal, and the command is not in it, so terminal input is
// copied through a pipe.
func passInput(cmd *exec.Cmd, in io.Reader) error {
	if !isTerminal(in) {
		cmd.Stdin = in
		return nil
	}
	w, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() { // never waited for, because it may block until the user types
		_, _ = io.Copy(w, in)
		w.Close()
	}()
	return nil
}

// isTerminal reports whether stream is a terminal or another character device.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// remainingGrace returns how long a command may keep running after its lock is lost:
// until another client can acquire the lock, and at most childGracePeriod.
func remainingGrace(lockCtx context.Context) time.Duration {
	if lost, ok := errors.AsType[*client.LostError](context.Cause(lockCtx)); ok {
		return min(childGracePeriod, time.Until(lost.Until))
	}
	return 0
}

// terminateGroup sends SIGTERM to a process group and waits until the group's leader
// exits or the grace period expires. It then sends SIGKILL to kill any remaining
// processes.
func terminateGroup(leaderPID int, grace time.Duration, exited <-chan struct{}) {
	if grace > 0 {
		signalGroup(leaderPID, syscall.SIGTERM)
		select {
		case <-exited:
		case <-time.After(grace):
		}
	}
	signalGroup(leaderPID, syscall.SIGKILL)
}
