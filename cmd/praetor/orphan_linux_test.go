package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"praetor/internal/dev/process"
)

// TestWatchLeavesNoZombies runs in its own process, so that other tests' agents are not
// its children. It makes that process a subreaper, which adopts orphans as process 1
// does.
func TestWatchLeavesNoZombies(t *testing.T) {
	const subprocessEnv = "PRAETOR_TEST_ALONE"
	if os.Getenv(subprocessEnv) == "" {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), subprocessEnv+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	const setChildSubreaper = 36 // PR_SET_CHILD_SUBREAPER
	if _, _, err := syscall.Syscall(syscall.SYS_PRCTL, setChildSubreaper, 1, 0); err != 0 {
		t.Fatal("prctl: ", err)
	}
	adoptsOrphans = true
	run := func(line string) string {
		out := new(bytes.Buffer)
		c := &invocation{args: []string{"/bin/sh", "-c", line}, streams: newStreams(nil, out, os.Stderr)}
		if err := (watchOptions{}).runHandler(t.Context(), c, watchState{}); err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out.String())
	}
	orphan, err := strconv.Atoi(run("sleep 0 >/dev/null & echo $!"))
	if err != nil {
		t.Fatal(err)
	}
	process.Eventually(t, func() string {
		run("true") // simulate the next change
		if syscall.Kill(orphan, 0) != syscall.ESRCH {
			return fmt.Sprintf("process %d has not been reaped", orphan)
		}
		return ""
	})
}
