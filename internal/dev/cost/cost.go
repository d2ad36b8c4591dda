// Package cost checks, in tests, that the memory allocated for untrusted input is
// proportional to its size.
package cost

import (
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
)

// The bound: factor bytes for each byte of input and output, plus allowance.
const (
	factor    = 20
	allowance = 6 << 20
)

// Check fails the test if run allocates more than the bound. run returns the size of its
// input and output. Check counts the allocations of the whole process, so the test must
// not be parallel. Under the race detector, which disables sync.Pool at random, Check
// only calls run.
func Check(t testing.TB, name string, run func() (size int)) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	size := run()
	runtime.ReadMemStats(&after)
	if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(factor*size+allowance); got > limit && !detectsRaces() {
		t.Errorf("%.200s: allocated %d kB for %d kB of input and output, want at most %d kB",
			name, got/1000, size/1000, limit/1000)
	}
}

func detectsRaces() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
