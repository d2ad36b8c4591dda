package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"praetor/catalog"
	"praetor/internal/local"
)

// killGrace is how long to wait for processes that a kill does not reach,
// because they have left the script's group. The script itself has this time to
// end after its timeout. Its children have this time to close its output after
// it has ended.
const killGrace = time.Second

// runScript runs a command. Its exit code is the status, and the end of its output
// is the output of the check. Processes that it has started in the background
// end together with it. Otherwise each run could leave one more behind.
func runScript(ctx context.Context, p *local.Probe, limit int) (status, output string) {
	out := &tail{limit: limit}
	cmd := exec.CommandContext(ctx, p.Args[0], p.Args[1:]...)
	err := runGroup(cmd, out)

	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return catalog.Critical, out.withHeader(fmt.Sprintf("Timed out (%v) running check", p.Timeout))
	case err == nil:
		return catalog.Passing, out.String()
	case errors.As(err, &exit) && exit.ExitCode() == 1:
		return catalog.Warning, out.String()
	case errors.As(err, &exit) && exit.ExitCode() > 1:
		return catalog.Critical, out.String()
	}
	return catalog.Critical, out.withHeader(err.Error()) // killed by a signal, or never started
}

// runGroup runs the command in a process group of its own and writes both its
// output streams to w. When the command has ended, runGroup kills what is left
// of the group. It does not use the pipe of os/exec, because Wait would then
// wait for every process that holds the pipe, and the group can be killed only
// after Wait.
func runGroup(cmd *exec.Cmd, w io.Writer) error {
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer readEnd.Close()
	cmd.Stdout, cmd.Stderr = writeEnd, writeEnd
	cmd.WaitDelay = killGrace
	setProcessGroup(cmd)
	err = cmd.Start()
	writeEnd.Close()
	if err != nil {
		return err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(w, readEnd) // an error only means that the deadline has passed
	}()
	err = cmd.Wait()
	killGroup(cmd)
	if readEnd.SetReadDeadline(time.Now().Add(killGrace)) != nil {
		readEnd.Close() // this system's pipes have no deadlines
	}
	<-copied
	return err
}

// tail keeps the last bytes that are written to it. It is for one goroutine.
type tail struct {
	limit int
	buf   []byte
}

// Write accepts everything and keeps the end.
func (t *tail) Write(b []byte) (int, error) {
	n := len(b)
	if len(b) > t.limit {
		b = b[len(b)-t.limit:]
	}
	if excess := len(t.buf) + len(b) - t.limit; excess > 0 {
		t.buf = append(t.buf[:0], t.buf[excess:]...)
	}
	t.buf = append(t.buf, b...)
	return n, nil
}

// String returns the bytes that are kept.
func (t *tail) String() string { return validUTF8(t.buf) }

// withHeader returns the line and, below it, as much of the end of the output as
// fits.
func (t *tail) withHeader(line string) string {
	room := t.limit - len(line) - 1
	if room <= 0 || len(t.buf) == 0 {
		return line
	}
	return line + "\n" + validUTF8(t.buf[max(0, len(t.buf)-room):])
}
