package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// A check fails with different output each time. A watch on the passing instances gets
// the same result each time, so its command must not run.
func TestWatchRunsOnlyForRealChanges(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	register := func(node, status, output string) {
		p.MustDo(200, "PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "192.0.2.1", "Service": {"Service": "web"},
			"Check": {"CheckID": "c", "ServiceID": "web", "Status": %q, "Output": %q}}`, node, status, output))
	}
	outFile := filepath.Join(t.TempDir(), "seen")
	states := func() []string {
		b, _ := os.ReadFile(outFile)
		return strings.Split(strings.TrimSpace(string(b)), "\n")
	}
	awaitNode := func(node string) {
		t.Helper()
		process.Eventually(t, func() string {
			if all := states(); !strings.Contains(all[len(all)-1], fmt.Sprintf("%q", node)) {
				return "the command has not seen " + node
			}
			return ""
		})
	}
	register("good", "passing", "")
	startBackground(t, "watch", p.AddrFlag(), "-type=service", "-service=web", "-passingonly", "cat >> "+outFile)
	awaitNode("good")
	for i := range 200 {
		register("bad", "critical", fmt.Sprint("attempt ", i))
	}
	register("better", "passing", "")
	awaitNode("better")
	if all := states(); len(all) != 2 {
		t.Errorf("the command ran %d times for 2 states:\n%s", len(all), strings.Join(all, "\n"))
	}
}
