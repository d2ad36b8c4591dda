// Package tracepoint identifies events in deterministic state machines such as Raft and
// SWIM, much as errors.New identifies errors: a package declares each tracepoint once,
// and other code compares it by identity instead of by its text.
//
//	var votesFor = tracepoint.New("raft: votes for %s")
//	...
//	r.trace(votesFor, candidate)
//
// That call does two things. It logs the message, and it marks the tracepoint as hit,
// so that a batch of random runs can report the tracepoints it never reached. Bugs hide
// in rare branches, and any number of runs proves nothing about a branch that none of
// them took.
//
// Many branches are worth tracking but not logging:
//
//	if behind {
//		rejectsStaleLog.Hit()
//		return reject
//	}
//
// A state machine's behavior never depends on a tracepoint. A hit costs about a
// nanosecond.
package tracepoint

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// Kind is a tracepoint, which identifies one kind of event.
type Kind struct {
	name   string // with the package prefix: "raft: votes for %s"
	format string // without the prefix: "votes for %s"
	hit    atomic.Bool
}

// kinds lists all tracepoints. It is written during package initialization, which runs
// on one goroutine, and is read-only afterward.
var kinds []*Kind

// New registers a tracepoint, to be stored in a package-level variable. The name must
// be unique. It consists of the package name, a colon, and the log message as a
// fmt.Sprintf format.
func New(name string) *Kind {
	if slices.ContainsFunc(kinds, func(k *Kind) bool { return k.name == name }) {
		panic(fmt.Sprintf("tracepoint: duplicate name %q", name))
	}
	_, format, _ := strings.Cut(name, ": ")
	k := &Kind{name: name, format: format}
	kinds = append(kinds, k)
	return k
}

// Hit marks the tracepoint as reached. It is safe for concurrent use.
func (k *Kind) Hit() {
	if !k.hit.Load() { // avoid writing to a shared cache line
		k.hit.Store(true)
	}
}

// Sentence formats the tracepoint's log message with args.
func (k *Kind) Sentence(args ...any) string { return fmt.Sprintf(k.format, args...) }

// Missed returns the sorted names of the tracepoints that were never hit.
func Missed() []string {
	var names []string
	for _, k := range kinds {
		if !k.hit.Load() {
			names = append(names, k.name)
		}
	}
	slices.Sort(names)
	return names
}
