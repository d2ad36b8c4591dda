package check

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// A Rule is something that must hold in every run, whatever fails in it.
type Rule struct {
	Name    string // as a failure names it
	Section string // where it is promised: a paper and its section, or a part of this project
	File    string // where it is declared and checked, in the folder sim
	Says    string // the promise, in one sentence
}

// rules are all the rules, in the order of their declarations.
var rules []*Rule

// NewRule declares a rule. Each rule is a variable beside the code that checks it.
func NewRule(name, section, description string) *Rule {
	file, _, _ := strings.Cut(Caller(1), ":")
	r := &Rule{Name: name, Section: section, File: file, Says: description}
	if slices.ContainsFunc(rules, func(old *Rule) bool { return old.Name == name }) {
		panic("check: the rule " + name + " is declared twice")
	}
	rules = append(rules, r)
	return r
}

// Rules returns all the rules that the program has, those of one file together.
func Rules() []Rule {
	list := make([]Rule, len(rules))
	for i, r := range rules {
		list[i] = *r
	}
	return list
}

// Named returns the rule with the name. An unknown one has nothing but its name.
func Named(name string) Rule {
	for _, r := range rules {
		if r.Name == name {
			return *r
		}
	}
	return Rule{Name: name}
}

// Caller returns the file and line, in the folder sim, of a function that is running:
// skip 0 is that of the call of Caller, 1 the one that called the function, and so on.
func Caller(skip int) string {
	_, file, line, _ := runtime.Caller(skip + 1)
	if i := strings.LastIndex(file, "/sim/"); i >= 0 {
		file = file[i+len("/sim/"):]
	}
	return fmt.Sprintf("%s:%d", file, line)
}
