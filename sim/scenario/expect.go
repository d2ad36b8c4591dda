package scenario

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
)

// condition is a condition that an expect step can wait for.
type condition struct {
	usage string
	about string
	syntax
}

// expectOptions are the options common to all expectations.
const expectOptions = "[within D] [for D] [on HOSTS|majority]"

var conditions = []condition{
	{usage: "leader [HOST|other]", about: "known to a majority; other: not the previous one"},
	{usage: "no leader", about: "no server is leader"},
	{usage: "members N alive", about: "N members are alive or suspect"},
	{usage: "voters IDS", about: "the running voters report exactly these voters"},
	{usage: "key KEY VALUE", about: "the key has the value"},
	{usage: "no key KEY"},
	{usage: "health HOST STATUS", about: "the host's status in the leader's catalog"},
	{usage: "session ID", about: "the session exists"},
	{usage: "no session ID"},
	{usage: "lock KEY ID|free", about: "the session holds the lock, or the lock is free"},
	{usage: "agreement", about: "all servers have applied the same entries"},
	{usage: "down HOST", about: "the host's agent is not running"},
	{usage: "service NAME N", about: "N instances are healthy enough to use"},
	{usage: "registered NAME N", about: "N instances exist, healthy or not"},
	{usage: "node NAME", about: "the catalog has the node"},
	{usage: "no node NAME"},
	{usage: "status HOST ID STATUS", about: "the status of an instance's check"},
	{usage: "queues N", about: "at most N updates are queued for gossip"},
	{usage: "datacenters N", about: "N datacenters are visible, counting the local one"},
}

func init() {
	for i := range conditions {
		conditions[i].syntax = parseSyntax(conditions[i].usage + " " + expectOptions)
	}
}

// ExpectUsage returns the help text of the expect step.
func ExpectUsage() string {
	var s strings.Builder
	s.WriteString("expect WHAT " + expectOptions + "\n" +
		"      Waits up to 10s, or the time given by within. With for, the condition\n" +
		"      must hold throughout. It must hold on all running servers (members,\n" +
		"      queues: all agents), or on those selected by on. WHAT is one of\n")
	for _, c := range conditions {
		s.WriteString(strings.TrimRight(fmt.Sprintf("        %-22s %s", c.usage, c.about), " ") + "\n")
	}
	return strings.TrimSuffix(s.String(), "\n")
}

// findCondition returns the condition named by the words after "expect".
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
	return nil, fmt.Errorf("unknown expectation %q%s; must be one of %s", unknown, spelling.DidYouMean(unknown, names, nil), strings.Join(names, ", "))
}

// name returns the leading words that identify the condition.
func (c *condition) name() []string {
	words := strings.Fields(c.usage)
	if words[0] == "no" {
		return words[:2]
	}
	return words[:1]
}
