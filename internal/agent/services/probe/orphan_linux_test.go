package probe

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// setSubreaper sets whether this process adopts its orphaned descendants, as PID 1
// does.
func setSubreaper(t *testing.T, enable uintptr) {
	const setChildSubreaper = 36 // PR_SET_CHILD_SUBREAPER
	if _, _, err := syscall.Syscall(syscall.SYS_PRCTL, setChildSubreaper, enable, 0); err != 0 {
		t.Fatal("prctl: ", err)
	}
}

// If each run left a zombie, the container would run out of process IDs.
func TestPID1LeavesNoZombies(t *testing.T) {
	setSubreaper(t, 1)
	defer setSubreaper(t, 0)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &cancelOnWrite{tail: tail{limit: 100}, cancel: func() {}}
	for _, c := range []struct {
		command string
		cancel  func()
	}{
		{"sleep 1000 & echo $!", func() {}},
		{"sh -c 'sleep 1000 & echo $!; wait' & wait", cancel}, // a timeout
	} {
		out.buf, out.cancel = nil, c.cancel
		_ = runGroup(exec.CommandContext(ctx, "/bin/sh", "-c", c.command), out)
		pid, err := strconv.Atoi(strings.TrimSpace(out.String()))
		if err != nil {
			t.Fatal(err)
		}
		waitUntilGone(t, pid)
	}
}

// waitUntilGone waits until no process, not even a zombie, has the given PID.
func waitUntilGone(t *testing.T, pid int) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(2 * time.Minute); syscall.Kill(pid, 0) != syscall.ESRCH; {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("process %d still exists", pid)
		}
	}
}
