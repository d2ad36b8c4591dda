package world

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"praetor/internal/dev/script"
	"praetor/sim/scenario"
)

// digestFile has a line for each scenario: the SHA-256 of its trace, and its name.
const digestFile = "testdata/traces.sha256"

// changedTraceHelp takes the names of the changed traces and the first of those names.
const changedTraceHelp = `these traces do not match ` + digestFile + `: %s
To see a difference, compare with a commit where this test passes, such as HEAD:
	git worktree add --detach ../before HEAD
	diff <(go -C ../before run ./cmd/sim run %[2]s -trace) <(go run ./cmd/sim run %[2]s -trace)
If the change is intended, run: go test ./sim/world -run 'TestScenarios$' -rewrite`

// traceDigests detects changes in the scenarios' traces. It is safe for concurrent use.
type traceDigests struct {
	mu      sync.Mutex
	byName  map[string]string
	changed []string
}

// loadTraceDigests reads digestFile. When t and its subtests have finished, it reports
// the traces that changed or, with -rewrite, updates the file.
func loadTraceDigests(t *testing.T) *traceDigests {
	text, err := os.ReadFile(digestFile)
	if err != nil {
		t.Fatal(err)
	}
	d := &traceDigests{byName: map[string]string{}}
	for line := range strings.Lines(string(text)) {
		digest, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		d.byName[name] = digest
	}
	t.Cleanup(func() {
		if len(d.changed) > 0 && !script.Rewriting() {
			slices.Sort(d.changed)
			t.Errorf(changedTraceHelp, strings.Join(d.changed, ", "), d.changed[0])
			return
		}
		script.Golden(t, digestFile, d.String()) // also finds the lines of removed scenarios
	})
	return d
}

// add records the trace of a scenario.
func (d *traceDigests) add(name string, trace []byte) {
	digest := fmt.Sprintf("%x", sha256.Sum256(trace))
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byName[name] != digest {
		d.byName[name] = digest
		d.changed = append(d.changed, name)
	}
}

// String returns the contents of digestFile. Scenarios that did not run keep their lines.
func (d *traceDigests) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(slices.Values(scenario.Names())) {
		if digest, ok := d.byName[name]; ok {
			fmt.Fprintf(&b, "%s  %s\n", digest, name)
		}
	}
	return b.String()
}
