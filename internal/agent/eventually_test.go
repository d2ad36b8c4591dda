package agent

import (
	"testing"
	"time"
)

// waitTimeout is how long a test waits for something that must happen. It is generous
// because a busy machine may be slow; its only purpose is to fail a test that would
// otherwise hang.
const waitTimeout = 2 * time.Minute

// eventually polls until cond returns true.
func eventually(t *testing.T, desc string, cond func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(waitTimeout); !cond(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: timed out after %v", desc, waitTimeout)
		}
	}
}
