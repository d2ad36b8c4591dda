package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

// killGrace is how long to wait for processes that escape the kill because they left
// the script's process group. The script has this long to exit after its timeout, and
// its children have this long to close its output after it exits.
const killGrace = time.Second

// runScript runs a command. The exit code determines the status, and the end of the
// command's output becomes the check's output. Background processes are killed when the
// command exits; otherwise, each run could leak one.
func runScript(ctx context.Context, p *localcatalog.Probe, limit int) (status, output string) {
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

// runGroup runs cmd in its own process group and writes its stdout and stderr to w.
// After the command exits, runGroup kills the rest of the group. It creates its own
// pipe: with the os/exec pipe, Wait would block until every process holding the pipe
// has exited, and the group can be killed only after Wait returns.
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

// tail is a writer that retains only the last limit bytes. It is not safe for
// concurrent use.
type tail struct {
	limit int
	buf   []byte
}

// Write implements io.Writer. It never fails.
func (t *tail) Write(b []byte) (int, error) {
	t.buf = append(t.buf, b[max(0, len(b)-t.limit):]...)
	t.buf = slices.Delete(t.buf, 0, max(0, len(t.buf)-t.limit))
	return len(b), nil
}

// String returns the retained bytes.
func (t *tail) String() string { return validUTF8(t.buf) }

// withHeader returns line followed by as much of the end of the output as fits within
// the limit.
func (t *tail) withHeader(line string) string {
	room := t.limit - len(line) - 1
	if room <= 0 || len(t.buf) == 0 {
		return line
	}
	return line + "\n" + validUTF8(t.buf[max(0, len(t.buf)-room):])
}
