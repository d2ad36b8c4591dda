package main

import (
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// backgroundCmd is a praetor command that runs in the background.
type backgroundCmd struct {
	cmd  *exec.Cmd
	out  syncBuffer
	done chan struct{}
}

// startBackground starts a command in the background.
func startBackground(t testing.TB, args ...string) *backgroundCmd {
	t.Helper()
	b := newBackgroundCmd(t, args...)
	b.start(t)
	return b
}

// newBackgroundCmd is like startBackground but does not start the command.
func newBackgroundCmd(t testing.TB, args ...string) *backgroundCmd {
	t.Helper()
	b := &backgroundCmd{cmd: exec.Command(binaryPath(t), args...), done: make(chan struct{})}
	b.cmd.Stdout, b.cmd.Stderr = &b.out, &b.out
	return b
}

func (b *backgroundCmd) start(t testing.TB) {
	t.Helper()
	if err := b.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = b.cmd.Wait(); close(b.done) }()
	t.Cleanup(func() { _ = b.cmd.Process.Signal(syscall.SIGTERM); <-b.done })
}

// wait waits for the command to exit and returns its exit code.
func (b *backgroundCmd) wait(t testing.TB) int {
	t.Helper()
	select {
	case <-b.done:
		return b.cmd.ProcessState.ExitCode()
	case <-time.After(hangTimeout):
		t.Fatalf("%v is still running after %v: %s", b.cmd.Args, hangTimeout, &b.out)
		return -1
	}
}
