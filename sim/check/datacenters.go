package check

import (
	"slices"
	"strings"
	"time"

	"praetor/sim/history"
	"praetor/swim"
)

var (
	ruleSingleHop = NewRule("cross-datacenter requests are forwarded at most once", "praetor, datacenters",
		"A request is forwarded from the datacenter where it originates to one other datacenter, and no further.")
	ruleRemoteDeadline = NewRule("cross-datacenter requests finish by their deadline", "praetor, datacenters",
		"A request to another datacenter gets a response or an error before its deadline, whatever the state of the links.")
	ruleReconnect = NewRule("datacenters reconnect after a partition", "praetor, datacenters",
		"However long a datacenter was partitioned, its servers and those of the other datacenters see each other soon after the partition heals.")
	ruleLocalWrite = NewRule("local writes do not depend on other datacenters", "praetor, datacenters",
		"Writes within a healthy datacenter are not slowed by failures of other datacenters or of the links to them.")
)

// datacenterChecker checks forwarding and isolation between datacenters.
type datacenterChecker struct{ World }

// Trip tracks a request that is forwarded from one datacenter to another.
type Trip struct {
	World
	forwardedBy []string // the datacenters that forwarded it, in order
	done        bool
}

// deadlineSlack is how long after its deadline a request may finish, because the agent
// has other work.
const deadlineSlack = time.Second

// Leaves is called when a server forwards a request to another datacenter. The request
// must finish within timeout. prev is the Trip that brought the request to this
// datacenter, or nil if it originated here. The caller must call Arrives and Ends on
// the returned Trip.
func (c *datacenterChecker) Leaves(a Agent, prev *Trip, timeout time.Duration) *Trip {
	t, start := &Trip{World: c.World}, c.Now()
	if prev != nil {
		t.forwardedBy = prev.forwardedBy
	}
	t.forwardedBy = append(slices.Clip(t.forwardedBy), a.Host().Datacenter())
	a.Later(timeout+deadlineSlack, func() {
		if !t.done {
			c.Fail(ruleRemoteDeadline, hostNames(a.Host()),
				"%s forwarded a request at %.6fs that has not finished after %v",
				a.Host().Name(), start.Seconds(), timeout+deadlineSlack)
		}
	})
	return t
}

// Arrives is called when a server receives the request. A request arrives more than
// once if it is retried because the first server did not respond.
func (t *Trip) Arrives(a Agent) {
	if len(t.forwardedBy) > 1 {
		t.Fail(ruleSingleHop, hostNames(a.Host()), "a request was forwarded from %s to %s",
			strings.Join(t.forwardedBy, " to "), a.Host().Datacenter())
	}
}

// Ends is called when the requester has received a response or an error.
func (t *Trip) Ends() { t.done = true }

// A write must finish within localWriteLimit in a datacenter that has been healthy for
// localHealthyFor. It needs only a leader, one disk sync and one round trip on the LAN.
const (
	localWriteLimit = time.Second
	localHealthyFor = 20 * time.Second
)

// Answered checks the latency of a client's write to its own datacenter.
func (c *datacenterChecker) Answered(op *history.Op, a Agent) {
	completed := op.Outcome == history.Acked || op.Outcome == history.Unmet
	inTime := completed && op.End-op.Begin < localWriteLimit
	if a == nil || a.Host().Datacenter() == "" || !op.Kind.Writes() || op.Datacenter != "" || inTime {
		return
	}
	for _, h := range c.Hosts() {
		if h.Group() == op.Group && !h.Well(op.Begin-localHealthyFor) {
			return
		}
	}
	if c.Clear() {
		c.Fail(ruleLocalWrite, hostNames(a.Host()), "%v after %v, although the servers of %s are healthy",
			op, op.End-op.Begin, a.Host().Datacenter())
	}
}

// boundReconnect limits how long all servers take to see each other again. Every 30 s,
// each server tries to reconnect to one server that it considers dead, picked at
// random.
const boundReconnect = 5 * time.Minute

// Quiet checks that all running servers see each other once they have been connected
// for long enough.
func (c *datacenterChecker) Quiet() {
	for _, a := range runningServers(c) {
		for _, b := range runningServers(c) {
			h, other := a.Host(), b.Host()
			since := max(h.Changed(), other.Changed(), c.Disturbed())
			if h.Datacenter() == other.Datacenter() || c.Now()-since < boundReconnect {
				continue
			}
			if m, known := a.Abroad(other.Name()); !known || m.State != swim.Alive {
				c.Fail(ruleReconnect, hostNames(h, other),
					"%s and %s have been connected since %.6fs, but %s considers %s dead",
					h.Name(), other.Name(), since.Seconds(), h.Name(), other.Name())
			}
		}
	}
}
