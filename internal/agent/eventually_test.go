package agent

import (
	"testing"
	"time"
)

// waitTimeout is how long a test waits for something that must happen. It is long
// because a busy machine may be slow. It only ends a test that would otherwise
// wait for ever.
const waitTimeout = 2 * time.Minute

// eventually waits until ok holds.
func eventually(t *testing.T, desc string, cond func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(waitTimeout); !cond(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: not within %v", desc, waitTimeout)
		}
	}
}
