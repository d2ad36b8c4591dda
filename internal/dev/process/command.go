package process

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Timeout is how long a test waits for something that must happen. It only ends tests
// that would otherwise hang, so it is long enough for a busy machine.
const Timeout = 2 * time.Minute

// Eventually polls check until it returns "". After [Timeout], it fails the test with the
// last problem that check reported.
func Eventually(t testing.TB, check func() (problem string)) {
	t.Helper()
	err := Poll(context.Background(), Timeout, func() error {
		if problem := check(); problem != "" {
			return errors.New(problem)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Praetor returns a command that runs praetor, for [Run] or [Background].
func Praetor(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(Binary(t), args...)
}

// Run runs cmd and returns its output and exit code.
func Run(t testing.TB, cmd *exec.Cmd) (stdout, stderr string, code int) {
	t.Helper()
	var o, e strings.Builder
	cmd.Stdout, cmd.Stderr = &o, &e
	code = Background(t, cmd).Wait(t)
	return o.String(), e.String(), code
}

// Background starts cmd. When the test ends, the process gets SIGTERM, so that it can
// stop its own children.
func Background(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p, err := Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Signal(syscall.SIGTERM)
		p.Wait(t)
	})
	return p
}

// Wait waits for the process to exit and returns its exit code. After [Timeout], it kills
// the process and fails the test.
func (p *Process) Wait(t testing.TB) int {
	t.Helper()
	select {
	case <-p.done:
	case <-time.After(Timeout):
		p.KillGroup()
		t.Fatalf("%v has not exited after %v:\n%s", p.cmd.Args, Timeout, p.Output())
	}
	return p.cmd.ProcessState.ExitCode()
}
