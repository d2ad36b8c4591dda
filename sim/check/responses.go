package check

import (
	"slices"
	"time"

	"praetor/internal/server"
)

// RuleOneAnswer is also checked by the engine, where it hands over the answers.
var RuleOneAnswer = NewRule("a request has one answer", "praetor, answers to clients",
	"Every request is answered, once, and a write before its time is up.")

// responses checks that a server answers each write in time: "the answer comes at the
// latest when HoldTimeout has passed". A later answer would be none to a client that
// has gone.
type responses struct {
	World
	agents perAgent[[]submittedWrite] // by age, until they are seen to be answered
}

// submittedWrite is a write that a server was asked for.
type submittedWrite struct {
	id server.RequestID
	at time.Duration // of its clock
}

// Submitted notes that a server is about to be asked for a write.
func (c *responses) Submitted(a Agent, id server.RequestID) {
	list := c.agents.of(a)
	*list = append(*list, submittedWrite{id, a.Now()})
}

// Ticked looks, after a server has done what was due, whether it has answered all
// writes whose time is up.
func (c *responses) Ticked(a Agent, now time.Duration) {
	pending := c.agents.of(a)
	oldest := slices.IndexFunc(*pending, func(s submittedWrite) bool { return a.Waits(s.id) })
	if oldest < 0 {
		*pending = (*pending)[:0]
		return
	}
	*pending = slices.Delete(*pending, 0, oldest)
	if first := (*pending)[0]; now >= first.at+server.DefaultHoldTimeout {
		c.Fail(RuleOneAnswer, hostNames(a.Host()), "request %d was made %v ago, and its time is up", first.id, now-first.at)
	}
}
