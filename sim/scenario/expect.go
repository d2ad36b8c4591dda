package scenario

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
)

// condition is something that a scenario can expect.
type condition struct {
	usage string
	about string
	syntax
}

// expectOptions are the options that every expectation has.
const expectOptions = "[within D] [for D] [on HOSTS|majority]"

var conditions = []condition{
	{usage: "leader [HOST|other]", about: "a majority knows it; other: than the last time"},
	{usage: "no leader", about: "nobody leads"},
	{usage: "members N alive", about: "so many members are alive or suspect"},
	{usage: "voters IDS", about: "these are the voters, say those of them that run"},
	{usage: "key KEY VALUE", about: "the key has the value"},
	{usage: "no key KEY"},
	{usage: "health HOST STATUS", about: "the leader's catalog says so"},
	{usage: "session ID", about: "the session lives"},
	{usage: "no session ID"},
	{usage: "lock KEY ID|free", about: "the session holds the key's lock, or nobody"},
	{usage: "agreement", about: "all have applied the same"},
	{usage: "down HOST", about: "its agent does not run"},
	{usage: "service NAME N", about: "so many instances may be used"},
	{usage: "registered NAME N", about: "there are so many, healthy or not"},
	{usage: "node NAME", about: "the catalog has the node"},
	{usage: "no node NAME"},
	{usage: "status HOST ID STATUS", about: "... that of the check of an instance"},
	{usage: "queues N", about: "at most so many updates wait to be gossiped"},
	{usage: "datacenters N", about: "so many are seen, the own one too"},
}

func init() {
	for i := range conditions {
		conditions[i].syntax = parseSyntax(conditions[i].usage + " " + expectOptions)
	}
}

// ExpectUsage returns the syntax of the step expect.
func ExpectUsage() string {
	var s strings.Builder
	s.WriteString("expect WHAT " + expectOptions + "\n" +
		"      It waits for up to 10s, or as long as within says; for: it must be so all\n" +
		"      the time. All servers that run must say so (members, queues: all agents),\n" +
		"      or those that on names, or a majority. WHAT is\n")
	for _, c := range conditions {
		s.WriteString(strings.TrimRight(fmt.Sprintf("        %-22s %s", c.usage, c.about), " ") + "\n")
	}
	return strings.TrimSuffix(s.String(), "\n")
}

// findCondition finds the condition that the words after "expect" begin with.
func findCondition(words []string) (*condition, error) {
	var names []string
	for i := range conditions {
		name := conditions[i].name()
		if n := len(name); len(words) >= n && slices.Equal(words[:n], name) {
			return &conditions[i], nil
		}
		names = append(names, strings.Join(name, " "))
	}
	unknown := strings.Join(words[:min(len(words), 1)], " ")
	if unknown == "no" {
		unknown = strings.Join(words[:min(len(words), 2)], " ")
	}
	return nil, fmt.Errorf("nobody can expect %q%s; it is one of %s", unknown, spelling.DidYouMean(unknown, names, nil), strings.Join(names, ", "))
}

// name returns the words that all expectations of this kind begin with.
func (c *condition) name() []string {
	words := strings.Fields(c.usage)
	if words[0] == "no" {
		return words[:2]
	}
	return words[:1]
}
