package check

import (
	"slices"
	"time"

	"praetor/internal/server"
)

// RuleOneAnswer is also checked by the engine when it delivers responses.
var RuleOneAnswer = NewRule("every request gets exactly one response", "praetor, client responses",
	"Every request gets exactly one response, and a write gets it by its deadline.")

// responseChecker checks that a server responds to each write within
// server.DefaultHoldTimeout. A later response would be useless, because the client has
// given up.
type responseChecker struct {
	World
	agents perAgent[[]submittedWrite] // oldest first; removed after the response
}

// submittedWrite is a write that was submitted to a server.
type submittedWrite struct {
	id server.RequestID
	at time.Duration // on the server's clock
}

// Submitted records a write that is about to be submitted to a server.
func (c *responseChecker) Submitted(a Agent, id server.RequestID) {
	list := c.agents.of(a)
	*list = append(*list, submittedWrite{id, a.Now()})
}

// Ticked checks, after a server has processed its timers, that it has responded to
// every write whose deadline has passed.
func (c *responseChecker) Ticked(a Agent, now time.Duration) {
	pending := c.agents.of(a)
	oldest := slices.IndexFunc(*pending, func(s submittedWrite) bool { return a.Waits(s.id) })
	if oldest < 0 {
		*pending = (*pending)[:0]
		return
	}
	*pending = slices.Delete(*pending, 0, oldest)
	if first := (*pending)[0]; now >= first.at+server.DefaultHoldTimeout {
		c.Fail(RuleOneAnswer, hostNames(a.Host()), "request %d was submitted %v ago and is past its deadline",
			first.id, now-first.at)
	}
}
