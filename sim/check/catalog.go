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
		"The leader writes each member's gossip state to the catalog until the two agree.")
	ruleNodeStays = NewRule("a node that has not left stays in the catalog", "praetor, reconciliation",
		"A failed node stays in the catalog, critical along with its services, until it comes back, leaves or is explicitly deregistered.")
	ruleFailedIsCritical = NewRule("a failed member is marked critical in the catalog", "praetor, reconciliation",
		"The leader immediately records a member's failure in the catalog.")
)

// nodeChecker compares the nodes in the catalog with gossip and with the hosts' actual state.
type nodeChecker struct {
	World
	wasInCatalog []bool // by host number: has appeared in a catalog
}

// Applied records which hosts have appeared in a catalog.
func (c *nodeChecker) Applied(_ Agent, v *state.View) {
	for i, h := range c.Hosts() {
		if i == len(c.wasInCatalog) {
			c.wasInCatalog = append(c.wasInCatalog, false)
		}
		if !c.wasInCatalog[i] {
			n, _ := v.Catalog.Node(h.Name(), nil)
			c.wasInCatalog[i] = n != nil
		}
	}
}

// Committed checks that a node is deregistered only if it has left or an operator
// requested it. A failed node may come back, so it stays in the catalog as critical,
// along with its services.
func (c *nodeChecker) Committed(a Agent, e raft.Entry, _ *state.View) {
	const catalogStore = 2 // as defined in package server
	// Skip all entries except catalog deregistrations. The second byte of the header
	// selects the store, and the second byte of the command is the operation.
	if e.Kind != raft.EntryCommand || len(e.Data) < commandHeader+2 || e.Data[1] != catalogStore ||
		e.Data[commandHeader+1] != byte(catalog.OpDeregister) {
		return
	}
	cmd, err := catalog.DecodeCommand(e.Data[commandHeader:])
	if err != nil || cmd.Deregistration.ServiceID != "" || cmd.Deregistration.CheckID != "" {
		return
	}
	name := cmd.Deregistration.Node
	if h := hostNamed(c, name); h != nil && !h.Leaving() && !c.rejoinedRecently(h) &&
		!c.Expelled(name) && !mayBeReaped(c, h) {
		c.Fail(ruleNodeStays, hostNames(a.Host(), h), "%s is deregistered at index %d", name, e.Index)
	}
}

// mayBeReaped reports whether a host has been down long enough for gossip to have
// reaped it. It requires only 7/8 of ReapAfter, because an agent's clock may run fast.
func mayBeReaped(w World, h Host) bool {
	return h.Agent() == nil && slices.ContainsFunc(runningServers(w), func(a Agent) bool {
		return w.Now()-h.Changed() > a.Gossip().ReapAfter*7/8
	})
}

// rejoinedRecently reports whether an agent recently came back after leaving, in which
// case its deregistration may still be in flight.
func (c *nodeChecker) rejoinedRecently(h Host) bool {
	return h.Returned() > 0 && c.Now()-h.Returned() < BoundCatalog
}

// News checks that a leader marks a member critical soon after gossip reports it
// failed, unless a fault intervenes. The deadline is extended while the leader is
// isolated.
func (c *nodeChecker) News(a Agent, subject Host, e swim.Event) {
	if e.Kind != swim.Failed || a.Server() == nil || !a.Server().Status().Leading {
		return
	}
	notifiedAt := c.Now()
	deadline := notifiedAt + boundReconcile
	var poll func()
	poll = func() {
		m, known := a.Member(subject.Name())
		if c.Disturbed() > notifiedAt || !a.Server().Status().Leading || !known || m.State != swim.Dead ||
			m.Incarnation != e.Member.Incarnation {
			return
		}
		if c.isolated(a) {
			deadline = c.Now() + isolationPollInterval + server.StartupGrace + boundReconcile
		}
		switch got := Health(a.Server().View(), subject.Name()); {
		case got != catalog.Passing:
		case c.Now() < deadline:
			a.Later(isolationPollInterval, poll)
		default:
			c.Fail(ruleFailedIsCritical, hostNames(a.Host(), subject),
				"%s learned at %.6fs that %s failed, but its catalog still shows it as %s",
				a.Host().Name(), notifiedAt.Seconds(), subject.Name(), got)
		}
	}
	poll()
}

// isolationPollInterval is the interval for rechecking a leader that has not yet
// recorded a failure.
const isolationPollInterval = time.Second

// isolated reports whether the leader's member list shows most of the other running
// voters as not alive. Such a leader must not act on gossip about any node. It resumes
// at most server.StartupGrace after its gossip has recovered.
func (c *nodeChecker) isolated(a Agent) bool {
	running, notAlive := 0, 0
	for _, p := range a.Server().Status().Config.Voters {
		h := hostByID(c, p.ID)
		if h == nil || h == a.Host() || h.Agent() == nil {
			continue
		}
		running++
		if m, known := a.Member(h.Name()); !known || m.State != swim.Alive {
			notAlive++
		}
	}
	return 2*notAlive > running
}

// Quiet checks that the leader's catalog shows the actual state of every node in its
// pool: passing if running, critical if failed, and absent if it has left.
func (c *nodeChecker) Quiet() {
	for _, a := range runningServers(c) {
		h := a.Host()
		if !a.Server().Status().Leading {
			continue
		}
		for i, other := range c.Hosts() {
			if other.Pool() != h.Pool() || other.Starts() == 0 {
				continue
			}
			if _, known := a.Member(other.Name()); !known && a.Now() < server.StartupGrace+time.Second {
				continue // gossip may not have discovered it yet
			}
			wasInCatalog := i < len(c.wasInCatalog) && c.wasInCatalog[i] && !mayBeReaped(c, other) && !other.Leaving()
			if got := Health(a.Server().View(), other.Name()); !validStatus(other, got, wasInCatalog) &&
				!c.Early(ruleCatalogMatchesGossip, boundRejoin) {
				c.Fail(ruleCatalogMatchesGossip, hostNames(h, other),
					"serfHealth of %s is %s, which does not match the host's actual state", other.Name(), got)
			}
		}
	}
}

// validStatus reports whether status is a valid serfHealth status for a host. A host
// that left gracefully is absent, or critical if no member received its leave message.
// A host that failed before any leader discovered it is absent.
func validStatus(h Host, status string, wasInCatalog bool) bool {
	switch {
	case h.Left():
		return status == Absent || status == catalog.Critical
	case h.Agent() == nil:
		return status == catalog.Critical || status == Absent && !wasInCatalog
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
