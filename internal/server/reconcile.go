package server

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"time"

	"praetor/catalog"
	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// The outputs of a member's serfHealth check.
const (
	outputAlive   = "Agent alive and reachable"
	outputFailed  = "Agent not live or unreachable"
	outputUnknown = "Agent is not a member of the gossip pool"
)

// StartupGrace is how long after startup a leader waits before it marks a node as
// failed for being absent from gossip. The leader may not have joined the gossip pool
// yet.
const StartupGrace = 30 * time.Second

// markAllDirty queues every member, and every node with a serfHealth check, for
// reconciliation.
func (s *Server) markAllDirty() {
	for _, m := range s.Pool.Members() {
		s.tasks.dirty[m.Name] = true
	}
	nodes, _ := s.machine.View.Catalog.Nodes(nil)
	for _, n := range nodes {
		if c := s.serfHealth(n.Node); c != nil {
			s.tasks.dirty[c.Node] = true
		}
	}
}

// reconcileMembers updates the catalog to match gossip for all dirty members. A member
// stays dirty until its last change has been applied. If the same change is still
// needed after that, the catalog must have rejected it because another live node has
// the same ID. The member then waits for the next full reconciliation, because retrying
// immediately would flood the log.
func (s *Server) reconcileMembers(now time.Duration) {
	d := &s.tasks
	if len(d.dirty) == 0 {
		return // the common case
	}
	s.stopwatches.Reconcile.set(true)
	defer s.stopwatches.Reconcile.set(false)
	s.checkIsolation(now)
	applied := raft.Index(s.machine.View.Index)
	for _, name := range slices.Sorted(maps.Keys(d.dirty)) {
		if d.pending[name].index > applied {
			reconcileStillPending.Hit()
			continue
		}
		last := d.pending[name]
		delete(d.pending, name)
		cmd := s.reconcileCommand(now, name)
		if cmd == nil {
			delete(d.dirty, name)
			continue
		}
		if bytes.Equal(cmd, last.command) {
			s.trace(now, "catalog: the update for member %s was rejected", name)
			delete(d.dirty, name)
			continue
		}
		index, _, err := s.proposeCommands(now, cmd)
		if err != nil {
			return // no longer the leader, or too busy; the members stay dirty
		}
		d.pending[name] = pendingChange{index, cmd}
	}
}

// reconcileCommand returns the command that updates the catalog to match gossip for one
// member, or nil if no update is needed.
func (s *Server) reconcileCommand(now time.Duration, name string) []byte {
	m, known := s.Pool.Member(name)
	if known {
		delete(s.tasks.unknownSince, name)
	}
	node, _ := s.machine.View.Catalog.Node(name, nil)
	switch {
	case s.tasks.isolation.suppressesFailures(now) && node != nil && (!known || m.State == swim.Dead):
		s.traceIsolation(now, name)
		return nil
	case node != nil && s.isDeferred(node) && !(known && m.State.Live()):
		return s.removalCommand(now, node)
	case !known:
		return s.reconcileUnknown(now, node)
	case m.State.Gone():
		if node == nil || node.ID != m.ID {
			return nil
		}
		leftNodeRemoved.Hit()
		s.trace(now, "catalog: deregistering %s because it has left", name)
		return s.removalCommand(now, node)
	case m.State == swim.Dead:
		if node == nil {
			return nil
		}
		return s.reconcileHealth(now, node, catalog.Critical, outputFailed)
	}
	return s.reconcileAlive(now, m, node)
}

// reconcileUnknown handles a node that is not in the gossip pool. A node without a
// serfHealth check was registered manually and is left unchanged.
func (s *Server) reconcileUnknown(now time.Duration, node *catalog.Node) []byte {
	if node == nil || s.serfHealth(node.Node) == nil {
		return nil
	}
	if id, ok := s.tasks.reaped[node.Node]; ok && id == node.ID {
		s.trace(now, "catalog: deregistering %s because gossip has reaped it", node.Node)
		return s.removalCommand(now, node)
	}
	if now < StartupGrace {
		unknownNodeSkipped.Hit()
		// check again when the grace period ends
		s.tasks.nextFullReconcile = min(s.tasks.nextFullReconcile, StartupGrace)
		return nil
	}
	since, ok := s.tasks.unknownSince[node.Node]
	switch {
	case !ok:
		s.tasks.unknownSince[node.Node] = now
	case now-since >= s.cfg.Gossip.ReapAfter:
		delete(s.tasks.unknownSince, node.Node)
		s.trace(now, "catalog: deregistering %s because it has been absent from gossip for %v", node.Node, now-since)
		return s.removalCommand(now, node)
	}
	return s.reconcileHealth(now, node, catalog.Critical, outputUnknown)
}

// reconcileHealth returns a command that sets only a node's serfHealth check, or nil if
// the check already has that status and output.
func (s *Server) reconcileHealth(now time.Duration, node *catalog.Node, status, output string) []byte {
	if c := s.serfHealth(node.Node); c != nil && c.Status == status && c.Output == output {
		return nil
	}
	nodeMarkedCritical.Hit()
	s.trace(now, "catalog: marking %s as %s: %s", node.Node, status, output)
	return state.CatalogCommand(healthCommand(node, status, output))
}

func healthCommand(node *catalog.Node, status, output string) catalog.Command {
	return catalog.Command{Op: catalog.OpRegister, Registration: catalog.Registration{
		Node:           *node,
		SkipNodeUpdate: true,
		Checks:         []catalog.Check{serfHealthCheck(node.Node, status, output)},
	}}
}

// reconcileAlive returns a command that registers a live member, or nil if none is
// needed. The registration covers the node, its serfHealth check and, for a server, the
// consul service.
func (s *Server) reconcileAlive(now time.Duration, m swim.Member, node *catalog.Node) []byte {
	if node != nil && node.ID != "" && node.ID != m.ID && s.serfHealth(node.Node) != nil {
		// In gossip the name now belongs to another node, so the old node is gone. The
		// catalog does not reassign the name of a healthy node, so mark the old node as
		// failed first.
		if cmd := s.reconcileHealth(now, node, catalog.Critical, outputFailed); cmd != nil {
			nodeNameReassigned.Hit()
			return cmd
		}
	}
	a := agenttags.ParseAgent(m)
	want := catalog.Registration{
		Node: catalog.Node{
			ID: m.ID, Node: m.Name, Address: m.Addr.Addr().String(), Datacenter: s.cfg.Datacenter,
		},
		Checks: []catalog.Check{serfHealthCheck(m.Name, catalog.Passing, outputAlive)},
	}
	if node != nil { // the agent sets these itself
		want.Node.Meta, want.Node.TaggedAddresses = node.Meta, node.TaggedAddresses
	}
	if a.Server {
		want.Service = &catalog.Service{
			ID: catalog.ServersService, Service: catalog.ServersService, Port: int(a.Addr.Port()), Tags: []string{},
			Meta:    map[string]string{"version": a.Build, "server_port": strconv.Itoa(int(a.Addr.Port()))},
			Weights: catalog.Weights{Passing: 1, Warning: 1},
		}
	}
	if s.isRegistered(want, node) {
		return nil
	}
	if s.checkRename(want.Node) != nil {
		s.tasks.deferred[m.Name] = true // retry until its sessions have ended
		return nil
	}
	s.trace(now, "catalog: registering live member %s at %v", m.Name, m.Addr.Addr())
	return state.RegisterCommand(want)
}

// isRegistered reports whether the catalog already contains the registration want.
func (s *Server) isRegistered(want catalog.Registration, node *catalog.Node) bool {
	if node == nil || node.ID != want.Node.ID || node.Address != want.Node.Address {
		return false
	}
	c := s.serfHealth(want.Node.Node)
	if c == nil || c.Status != catalog.Passing {
		return false
	}
	if want.Service == nil {
		return true // a client may register its own service named consul
	}
	_, services, _ := s.machine.View.Catalog.NodeServices(want.Node.Node, nil)
	i := slices.IndexFunc(services, func(v *catalog.Service) bool { return v.ID == catalog.ServersService })
	return i >= 0 && services[i].Port == want.Service.Port && maps.Equal(services[i].Meta, want.Service.Meta)
}

func (s *Server) serfHealth(node string) *catalog.Check {
	return s.machine.View.Catalog.Check(node, catalog.SerfHealth)
}

func serfHealthCheck(node, status, output string) catalog.Check {
	return catalog.Check{
		Node: node, CheckID: catalog.SerfHealth, Name: catalog.SerfHealthName,
		Status: status, Output: output,
	}
}
