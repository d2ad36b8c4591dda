package scenario

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/lib/spelling"
)

// expectation is a condition that an expect step can wait for.
type expectation struct {
	usage       string
	description string
	syntax
}

// expectOptions are the options common to all expectations.
const expectOptions = "[within D] [for D] [on HOSTS|majority]"

var expectations = []expectation{
	{usage: "leader [HOST|other]", description: "known to a majority; other: not the previous one"},
	{usage: "no leader", description: "no server is leader"},
	{usage: "members N alive", description: "N members are alive or suspect"},
	{usage: "voters IDS", description: "the running voters report exactly these voters"},
	{usage: "key KEY VALUE", description: "the key has the value"},
	{usage: "no key KEY"},
	{usage: "health HOST STATUS", description: "the host's status in the leader's catalog"},
	{usage: "session ID", description: "the session exists"},
	{usage: "no session ID"},
	{usage: "lock KEY ID|free", description: "the session holds the lock, or the lock is free"},
	{usage: "agreement", description: "all servers have applied the same entries"},
	{usage: "down HOST", description: "the host's agent is not running"},
	{usage: "service NAME N", description: "N instances are healthy enough to use"},
	{usage: "registered NAME N", description: "N instances exist, healthy or not"},
	{usage: "node NAME", description: "the catalog has the node"},
	{usage: "no node NAME"},
	{usage: "status HOST ID STATUS", description: "the status of an instance's check"},
	{usage: "queues N", description: "at most N updates are queued for gossip"},
	{usage: "datacenters N", description: "N datacenters are visible, counting the local one"},
}

func init() {
	for i := range expectations {
		expectations[i].syntax = parseSyntax(expectations[i].usage + " " + expectOptions)
	}
}

// ExpectUsage returns the help text of the expect step.
func ExpectUsage() string {
	var s strings.Builder
	s.WriteString("expect WHAT " + expectOptions + "\n" +
		"      Waits up to 10s, or the time given by within. With for, the condition\n" +
		"      must hold throughout. It must hold on all running servers (members,\n" +
		"      queues: all agents), or on those selected by on. WHAT is one of\n")
	for _, c := range expectations {
		s.WriteString(strings.TrimRight(fmt.Sprintf("        %-22s %s", c.usage, c.description), " ") + "\n")
	}
	return strings.TrimSuffix(s.String(), "\n")
}

// findExpectation returns the expectation named by the words after "expect".
func findExpectation(words []string) (*expectation, error) {
	var names []string
	for i := range expectations {
		name := expectations[i].name()
		if n := len(name); len(words) >= n && slices.Equal(words[:n], name) {
			return &expectations[i], nil
		}
		names = append(names, strings.Join(name, " "))
	}
	unknown := strings.Join(words[:min(len(words), 1)], " ")
	if unknown == "no" {
		unknown = strings.Join(words[:min(len(words), 2)], " ")
	}
	return nil, fmt.Errorf("unknown expectation %q%s\nit must be one of %s",
		unknown, spelling.DidYouMean(unknown, names, nil), strings.Join(names, ", "))
}

// name returns the leading words that identify the expectation.
func (e *expectation) name() []string {
	words := strings.Fields(e.usage)
	if words[0] == "no" {
		return words[:2]
	}
	return words[:1]
}
