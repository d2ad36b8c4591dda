// Package tracepoint names the steps that the cores take, as errors.New names what
// can go wrong: a package declares its steps once, and everybody else compares
// them, whatever their words are.
//
//	var votesFor = tracepoint.New("raft: votes for %s")
//	...
//	r.trace(votesFor, candidate)
//
// That one line does two things. The log gets the sentence. And the step is
// marked as taken, so that a batch of random runs can tell which steps it never
// came to: rare branches are where bugs hide, and runs that never took one have
// shown nothing about it, however many there were.
//
// Many branches are worth a mark, but no line in the log:
//
//	if behind {
//		deniesBehind.Hit()
//		return deny
//	}
//
// Nothing in a core depends on a mark. A hit costs about a nanosecond.
package tracepoint

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
)

// Kind is one kind of step.
type Kind struct {
	name   string // with its package: "raft: votes for %s"
	format string // without: "votes for %s"
	hit    atomic.Bool
}

// kinds are all there are. They are made while packages are initialized, which
// happens on one goroutine, and only read after that.
var kinds []*Kind

// New returns a kind of step, for a package-level variable. Its name is used
// once. It begins with the package and a colon; the rest is the sentence that
// the log tells, in the format of fmt.Sprintf.
func New(name string) *Kind {
	if slices.ContainsFunc(kinds, func(k *Kind) bool { return k.name == name }) {
		panic(fmt.Sprintf("steps: two kinds of steps are named %q", name))
	}
	_, format, _ := strings.Cut(name, ": ")
	k := &Kind{name: name, format: format}
	kinds = append(kinds, k)
	return k
}

// Hit marks the step as taken. It may be called on any goroutine.
func (k *Kind) Hit() {
	if !k.hit.Load() { // reading a word that nobody writes is cheap on every CPU
		k.hit.Store(true)
	}
}

// Sentence tells of one such step.
func (k *Kind) Sentence(args ...any) string { return fmt.Sprintf(k.format, args...) }

// Missed returns the names of the steps that the program never took, in order.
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
