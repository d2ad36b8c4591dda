package check

import (
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

var (
	ruleCatalogMatchesGossip = NewRule("the catalog agrees with gossip", "praetor, reconciliation",
		"The leader writes what gossip knows of each member into the catalog, until the two agree.")
	ruleNodeStays = NewRule("a node that has not left stays in the catalog", "praetor, reconciliation",
		"A node that failed is critical, with all that is on it, until it comes back or leaves or is taken out by somebody.")
	ruleFailedIsCritical = NewRule("whom gossip has given up is critical in the catalog", "praetor, reconciliation",
		"A leader writes at once into the catalog that a member has failed.")
)

// nodes compares the nodes in the catalog with gossip, and with what is true.
type nodes struct {
	World
	listed []bool // by host: a catalog has had it
}

// Applied notes the hosts that a catalog has.
func (c *nodes) Applied(_ Agent, v *state.View) {
	for i, h := range c.Hosts() {
		if i == len(c.listed) {
			c.listed = append(c.listed, false)
		}
		if !c.listed[i] {
			n, _ := v.Catalog.Node(h.Name(), nil)
			c.listed[i] = n != nil
		}
	}
}

// Committed checks that a node is taken out of the catalog only if it has left, or
// somebody asked for it. One that has failed stays, critical, with all that is on it,
// since it may come back.
func (c *nodes) Committed(a Agent, e raft.Entry, _ *state.View) {
	const catalogStore = 2 // package server's
	if e.Kind != raft.EntryCommand || len(e.Data) < commandHeader+2 || e.Data[1] != catalogStore || e.Data[commandHeader+1] != byte(catalog.OpDeregister) {
		return
	}
	cmd, err := catalog.DecodeCommand(e.Data[commandHeader:])
	if err != nil || cmd.Deregistration.ServiceID != "" || cmd.Deregistration.CheckID != "" {
		return
	}
	name := cmd.Deregistration.Node
	if h := hostNamed(c, name); h != nil && !h.Leaving() && !c.rejoinedRecently(h) && !c.Expelled(name) && !mayBeReaped(c, h) {
		c.Fail(ruleNodeStays, hostNames(a.Host(), h), "%s is taken out at index %d", name, e.Index)
	}
}

// mayBeReaped reports whether a host has been down for so long that gossip may have
// forgotten it.
func mayBeReaped(w World, h Host) bool {
	return h.Agent() == nil && slices.ContainsFunc(servers(w), func(a Agent) bool { return w.Now()-h.Changed() > a.Gossip().ReapAfter*7/8 })
}

// rejoinedRecently reports whether an agent that is back had left not long ago: the order to
// take it out may be on its way.
func (c *nodes) rejoinedRecently(h Host) bool {
	return h.Returned() > 0 && c.Now()-h.Returned() < BoundCatalog
}

// News compares the catalog with gossip some time after a leader has heard that a member
// failed, unless a fault comes in between. The deadline moves while the leader is isolated.
func (c *nodes) News(a Agent, subject Host, e swim.Event) {
	if e.Kind != swim.Failed || a.Server() == nil || !a.Server().Status().Leading {
		return
	}
	notifiedAt := c.Now()
	deadline := notifiedAt + boundReconcile
	var poll func()
	poll = func() {
		m, known := a.Member(subject.Name())
		if c.Disturbed() > notifiedAt || !a.Server().Status().Leading || !known || m.State != swim.Dead || m.Incarnation != e.Member.Incarnation {
			return
		}
		if c.isolated(a) {
			deadline = c.Now() + pollIsolation + server.StartupGrace + boundReconcile
		}
		switch got := Health(a.Server().View(), subject.Name()); {
		case got != catalog.Passing:
		case c.Now() < deadline:
			a.Later(pollIsolation, poll)
		default:
			c.Fail(ruleFailedIsCritical, hostNames(a.Host(), subject),
				"%s has heard at %.6fs that %s failed, but its catalog says that it is %s", a.Host().Name(), notifiedAt.Seconds(), subject.Name(), got)
		}
	}
	poll()
}

// pollIsolation is how often a leader that has yet to write a failure is examined.
const pollIsolation = time.Second

// isolated reports whether a leader's gossip is wrong about most of the other voters
// that run. Such a leader must not trust it about any node, until gossip has recovered
// and server.StartupGrace has passed at the most.
func (c *nodes) isolated(a Agent) bool {
	running, unseen := 0, 0
	for _, p := range a.Server().Status().Config.Voters {
		h := hostByID(c, p.ID)
		if h == nil || h == a.Host() || h.Agent() == nil {
			continue
		}
		running++
		if m, known := a.Member(h.Name()); !known || m.State != swim.Alive {
			unseen++
		}
	}
	return 2*unseen > running
}

// Quiet checks that the leader's catalog says of every node of its pool what is true:
// it runs, or it has failed, or it has left and is gone.
func (c *nodes) Quiet() {
	for _, a := range servers(c) {
		h := a.Host()
		if !a.Server().Status().Leading {
			continue
		}
		for i, other := range c.Hosts() {
			if other.Pool() != h.Pool() || other.Starts() == 0 {
				continue
			}
			if _, known := a.Member(other.Name()); !known && a.Now() < server.StartupGrace+time.Second {
				continue // it may be that they only have to meet
			}
			listed := i < len(c.listed) && c.listed[i] && !mayBeReaped(c, other) && !other.Leaving()
			if got := Health(a.Server().View(), other.Name()); !validStatus(other, got, listed) && !c.Early(ruleCatalogMatchesGossip, boundRejoin) {
				c.Fail(ruleCatalogMatchesGossip, hostNames(h, other), "serfHealth of %s is %s, which it is not", other.Name(), got)
			}
		}
	}
}

// validStatus reports whether a status is right for a host. One that left in good order is
// gone, or has failed if nobody was there to hear it leave. One that failed before any
// leader had met it is not there.
func validStatus(h Host, status string, listed bool) bool {
	switch {
	case h.Left():
		return status == Absent || status == catalog.Critical
	case h.Agent() == nil:
		return status == catalog.Critical || status == Absent && !listed
	}
	return status == catalog.Passing
}

// Absent is the status of a check that is not in the catalog.
const Absent = "not there"

// Health returns the status of a node's serfHealth check in the catalog, or Absent.
func Health(v *state.View, node string) string {
	checks, _ := v.Catalog.NodeChecks(node, nil)
	for _, c := range checks {
		if c.CheckID == catalog.SerfHealth {
			return c.Status
		}
	}
	return Absent
}
