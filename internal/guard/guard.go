// Package guard lists the checks that protect a cluster from an operator's mistakes. The manual's
// table is generated from this list, and 'praetor status' and the fault tests use it to recognize
// a refusal.
//
// A guard that stops a healthy cluster is itself an outage, so every guard follows three rules:
//
//   - It stops as little as possible: the agent that holds the evidence, a newcomer, or one
//     request. Only the log and the cluster's own voters can stop more.
//   - Its message names the member or file that triggered it.
//   - It has one way out, which needs no leader and no gossip entry.
package guard

import (
	"slices"
	"strings"
)

// A Guard is one check. The texts are Markdown.
type Guard struct {
	Name     string
	Phrases  []string // each of the guard's messages contains one of these phrases
	Prevents string
	Stops    string
	Remedy   string
}

// Of returns the guard that a message comes from.
func Of(message string) (_ Guard, found bool) {
	for _, g := range All {
		if slices.ContainsFunc(g.Phrases, func(phrase string) bool { return strings.Contains(message, phrase) }) {
			return g, true
		}
	}
	return Guard{}, false
}
