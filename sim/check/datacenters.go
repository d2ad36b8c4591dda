package check

import (
	"slices"
	"strings"
	"time"

	"praetor/sim/history"
	"praetor/swim"
)

var (
	ruleSingleHop = NewRule("no request travels in a circle", "praetor, datacenters",
		"A request goes from the datacenter where it is made to one other, and from there nowhere else.")
	ruleRemoteDeadline = NewRule("a request to another datacenter ends in time", "praetor, datacenters",
		"Whatever becomes of the links, whoever asks for something in another datacenter has an answer or an error before the time for it is up.")
	ruleReconnect = NewRule("datacenters find each other again", "praetor, datacenters",
		"However long a datacenter was cut off, its servers and those of the others see each other soon after.")
	ruleLocalWrite = NewRule("a write within a datacenter waits for no other", "praetor, datacenters",
		"While a datacenter is well, its clients write as fast as ever, whatever becomes of the others and of the links to them.")
)

// datacenters judges what datacenters have to do with each other, and what not.
type datacenters struct{ World }

// Trip is a request on its way from one datacenter to another.
type Trip struct {
	World
	from []string // the datacenters that have sent it on, the first one first
	done bool
}

// deadlineSlack is how long after its time a request may end: the agent has other work.
const deadlineSlack = time.Second

// Leaves is told that a server sends a request to another datacenter, which must end
// within some time. before is how the request came to this one, or nil if it was made
// here. The caller says where it arrives, and when it has ended.
func (c *datacenters) Leaves(a Agent, prev *Trip, timeout time.Duration) *Trip {
	t, start := &Trip{World: c.World}, c.Now()
	if prev != nil {
		t.from = prev.from
	}
	t.from = append(slices.Clip(t.from), a.Host().Datacenter())
	a.Later(timeout+deadlineSlack, func() {
		if !t.done {
			c.Fail(ruleRemoteDeadline, hostNames(a.Host()), "%s has sent a request at %.6fs, and it has not ended after %v", a.Host().Name(), start.Seconds(), timeout+deadlineSlack)
		}
	})
	return t
}

// Arrives is told that a server has the request. One that is asked again, after the
// first server did not answer, arrives more than once.
func (t *Trip) Arrives(a Agent) {
	if len(t.from) > 1 {
		t.Fail(ruleSingleHop, hostNames(a.Host()), "a request has travelled from %s to %s", strings.Join(t.from, " to "), a.Host().Datacenter())
	}
}

// Ends is told that whoever made the request has its answer, or an error.
func (t *Trip) Ends() { t.done = true }

// How fast a write is in a datacenter that has been well for some time. It needs a
// leader, a sync of a disk and two ways over a local network.
const (
	localWriteLimit = time.Second
	localHealthyFor = 20 * time.Second
)

// Answered judges a write of a client to its own datacenter.
func (c *datacenters) Answered(op *history.Op, a Agent) {
	done := op.Outcome == history.Acked || op.Outcome == history.Unmet
	if a == nil || a.Host().Datacenter() == "" || !op.Kind.Writes() || op.Datacenter != "" || done && op.End-op.Begin < localWriteLimit {
		return
	}
	for _, h := range c.Hosts() {
		if h.Group() == op.Group && !h.Well(op.Begin-localHealthyFor) {
			return
		}
	}
	if c.Clear() {
		c.Fail(ruleLocalWrite, hostNames(a.Host()), "%v after %v, though nothing is wrong with the servers of %s", op, op.End-op.Begin, a.Host().Datacenter())
	}
}

// boundReconnect is how long it takes at the most until all servers see each other again:
// each of them looks for one that it takes for dead every 30 s, drawn at random.
const boundReconnect = 5 * time.Minute

// Quiet checks that all servers see each other that run, if nothing has stood between
// them for long enough.
func (c *datacenters) Quiet() {
	for _, a := range servers(c) {
		for _, b := range servers(c) {
			h, other := a.Host(), b.Host()
			since := max(h.Changed(), other.Changed(), c.Disturbed())
			if h.Datacenter() == other.Datacenter() || c.Now()-since < boundReconnect {
				continue
			}
			if m, known := a.Abroad(other.Name()); !known || m.State != swim.Alive {
				c.Fail(ruleReconnect, hostNames(h, other), "%s and %s reach each other since %.6fs, but %s takes %s for dead", h.Name(), other.Name(), since.Seconds(), h.Name(), other.Name())
			}
		}
	}
}
