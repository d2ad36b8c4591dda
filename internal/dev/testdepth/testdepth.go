// Package testdepth selects how much work a test does. There are three depths:
//
//	go test -short ./...              seconds; for the edit-test loop
//	go test ./...                     a few minutes; before a commit
//	PRAETOR_TEST=full go test ./...   every seed and every slow test; CI runs this
//
// A deeper run checks everything that a shallower one does.
package testdepth

import (
	"os"
	"testing"
)

// Full reports whether PRAETOR_TEST=full is set and -short is not.
func Full() bool { return os.Getenv("PRAETOR_TEST") == "full" && !testing.Short() }

// Pick returns the value for the current depth, such as a number of seeds.
func Pick[T any](short, normal, full T) T {
	switch {
	case testing.Short():
		return short
	case Full():
		return full
	}
	return normal
}

// SkipIfShort skips a test under -short. reason explains why the test is slow.
func SkipIfShort(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped by -short: " + reason)
	}
}

// SkipUnlessFull skips a test except at full depth. reason explains why the test is
// slow.
func SkipUnlessFull(t testing.TB, reason string) {
	t.Helper()
	if !Full() {
		t.Skip("set PRAETOR_TEST=full to run this test: " + reason)
	}
}
