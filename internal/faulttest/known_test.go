package faulttest

import (
	"regexp"
	"slices"
	"strings"
)

// A knownFailure is a bug of the product that the random tests find and that is not
// fixed yet. A seed that hits one is reported as skipped, not as passed.
type knownFailure struct {
	name       string
	after      string            // the fault that must have been injected; "" for any
	invariants []invariant       // that it violates; nil for any
	detail     string            // a regular expression for the violation's text
	affects    func(layout) bool // nil: every cluster
	transient  bool              // it corrupts no state, so the run can go on
}

var knownFailures = []knownFailure{}

// matchKnownFailure returns the known failure that explains a violation, or nil. The caller holds r.mu.
func (r *run) matchKnownFailure(v violation) *knownFailure {
	for i, k := range knownFailures {
		injected := slices.ContainsFunc(r.injected, func(name string) bool { return strings.Contains(name, k.after) })
		if injected && regexp.MustCompile(k.detail).MatchString(v.detail) && (k.affects == nil || k.affects(r.layout)) && (k.invariants == nil || slices.Contains(k.invariants, v.invariant)) {
			return &knownFailures[i]
		}
	}
	return nil
}
