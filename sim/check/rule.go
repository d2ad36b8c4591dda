package check

import (
	"fmt"
	"runtime"
	"slices"
	"strings"

	"praetor/sim/internal/former"
)

// A Rule is an invariant that must hold in every run, under any faults.
type Rule struct {
	Name    string // shown in failure reports
	Section string // source of the guarantee: a paper and section, or a part of this project
	File    string // where it is declared and checked, relative to the sim directory
	Says    string // the guarantee, in one sentence
}

// rules holds all invariants in declaration order.
var rules []*Rule

// NewRule declares an invariant. Assign the result to a variable next to the code that
// checks it.
func NewRule(name, section, description string) *Rule {
	file, _, _ := strings.Cut(Caller(1), ":")
	r := &Rule{Name: name, Section: section, File: file, Says: description}
	if slices.ContainsFunc(rules, func(old *Rule) bool { return old.Name == name }) {
		panic("check: invariant " + name + " is declared twice")
	}
	rules = append(rules, r)
	return r
}

// Rules returns all invariants in the program, grouped by file.
func Rules() []Rule {
	list := make([]Rule, len(rules))
	for i, r := range rules {
		list[i] = *r
	}
	return list
}

// Named returns the invariant with the given name, which may be its name in an earlier
// release. For an unknown name, it returns a Rule with only Name set.
func Named(name string) Rule {
	name = former.CurrentName(name)
	for _, r := range rules {
		if r.Name == name {
			return *r
		}
	}
	return Rule{Name: name}
}

// Caller returns the file and line of a call on the stack, relative to the sim
// directory. With skip 0 that is the call to Caller, with 1 the call to its caller, and
// so on.
func Caller(skip int) string {
	_, file, line, _ := runtime.Caller(skip + 1)
	if i := strings.LastIndex(file, "/sim/"); i >= 0 {
		file = file[i+len("/sim/"):]
	}
	return fmt.Sprintf("%s:%d", file, line)
}
