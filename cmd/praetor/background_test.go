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
	out  output
	done chan struct{}
}

// startBackground starts a command in the background.
func startBackground(t testing.TB, args ...string) *backgroundCmd {
	t.Helper()
	r := newBackgroundCmd(t, args...)
	r.start(t)
	return r
}

// newBackgroundCmd is like startBackground but does not start the command.
func newBackgroundCmd(t testing.TB, args ...string) *backgroundCmd {
	t.Helper()
	r := &backgroundCmd{cmd: exec.Command(binaryPath(t), args...), done: make(chan struct{})}
	r.cmd.Stdout, r.cmd.Stderr = &r.out, &r.out
	return r
}

func (r *backgroundCmd) start(t testing.TB) {
	t.Helper()
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = r.cmd.Wait(); close(r.done) }()
	t.Cleanup(func() { _ = r.cmd.Process.Signal(syscall.SIGTERM); <-r.done })
}

// wait waits for the command to exit and returns its exit code.
func (r *backgroundCmd) wait(t testing.TB) int {
	t.Helper()
	select {
	case <-r.done:
		return r.cmd.ProcessState.ExitCode()
	case <-time.After(hangTimeout):
		t.Fatalf("%v is still running after %v: %s", r.cmd.Args, hangTimeout, &r.out)
		return -1
	}
}
