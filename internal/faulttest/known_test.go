package faulttest

import (
	"regexp"
	"slices"
	"strings"
)

// A knownFailure is an unfixed bug in Praetor that TestRandomFaults can trigger. A seed
// that hits one is reported as skipped rather than passed.
type knownFailure struct {
	name          string
	triggerFault  string            // fault that must have been injected; "" for any
	invariants    []invariant       // invariants that the bug violates; nil for any
	detailPattern string            // regular expression that matches the violation's detail
	affects       func(layout) bool // nil if all layouts are affected
	transient     bool              // the bug corrupts no state, so the run can continue
}

var knownFailures = []knownFailure{}

// matchKnownFailure returns the known failure that explains v, or nil if there is none.
// The caller must hold r.mu.
func (r *run) matchKnownFailure(v violation) *knownFailure {
	for i, k := range knownFailures {
		injected := slices.ContainsFunc(r.injected, func(name string) bool { return strings.Contains(name, k.triggerFault) })
		if injected && regexp.MustCompile(k.detailPattern).MatchString(v.detail) && (k.affects == nil || k.affects(r.layout)) &&
			(k.invariants == nil || slices.Contains(k.invariants, v.invariant)) {
			return &knownFailures[i]
		}
	}
	return nil
}
