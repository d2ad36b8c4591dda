package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// A Process is one run of a program. Its methods are safe for concurrent use.
type Process struct {
	cmd    *exec.Cmd
	output *os.File
	done   chan struct{}
}

// Start starts cmd. Output that cmd does not redirect is available from [Process.Output].
func Start(cmd *exec.Cmd) (*Process, error) {
	// With a pipe, a line could arrive later than the response that follows it, and a
	// grandchild that inherits the pipe would delay the end of cmd.Wait.
	output, err := os.CreateTemp("", "praetor-output-")
	if err != nil {
		return nil, err
	}
	os.Remove(output.Name()) // the open file remains usable
	if cmd.Stdout == nil {
		cmd.Stdout = output
	}
	if cmd.Stderr == nil {
		cmd.Stderr = output
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = groupAttr()
	}
	p, started := &Process{cmd: cmd, output: output, done: make(chan struct{})}, make(chan error)
	go func() {
		runtime.LockOSThread() // see groupAttr
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		if started <- err; err == nil {
			_ = cmd.Wait() // the result is in cmd.ProcessState
			close(p.done)
		}
	}()
	if err := <-started; err != nil {
		output.Close()
		return nil, err
	}
	return p, nil
}

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Output returns what the process has printed so far.
func (p *Process) Output() string {
	b, _ := io.ReadAll(io.NewSectionReader(p.output, 0, math.MaxInt64))
	return string(b)
}

// Signal sends s to the process, unless it has exited.
func (p *Process) Signal(s os.Signal) { _ = p.cmd.Process.Signal(s) }

// Kill sends SIGKILL to the process and its group, and waits for the process to exit.
func (p *Process) Kill() {
	if !p.Exited() { // otherwise its ID may have been reused
		p.KillGroup()
	}
	<-p.done
}

// ErrExited means that a process has exited while it was expected to run.
var ErrExited = errors.New("exited")

// Poll calls check until it returns nil. It gives up, with the last error, when ctx ends,
// the timeout expires or the error is [ErrExited]. To save CPU time, the interval grows
// from 10 ms to about 250 ms.
func Poll(ctx context.Context, timeout time.Duration, check func() error) error {
	for started := time.Now(); ; {
		err := check()
		if err == nil || errors.Is(err, ErrExited) {
			return err
		}
		elapsed := time.Since(started)
		if elapsed >= timeout {
			return fmt.Errorf("timed out after %v: %w", timeout, err)
		}
		select {
		case <-time.After(10*time.Millisecond + min(elapsed/10, 250*time.Millisecond)):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}
