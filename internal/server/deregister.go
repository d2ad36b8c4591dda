package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// Deregistering a node invalidates its sessions and releases their locks immediately.
// However, a session with a TTL and no checks (a timed session) is guaranteed to end
// only by expiring, so that a holder that is partitioned from the cluster knows how
// long it can safely keep working. The leader therefore defers deregistering a node
// until its timed sessions have ended:
//
//	a1 fails          its serfHealth is critical
//	force-leave a1    its serfHealth output becomes outputDeferred
//	22 s later        the last timed session expires, and a1 is deregistered
//
// This uses only commands that the first release supports. The pending deregistration
// is recorded in the catalog, so it survives a leader change.

// outputDeferred is the serfHealth output of a node whose deregistration is deferred.
// Servers of all releases compare against this text, so it must not change.
const outputDeferred = "Agent has left; the node stays until the sessions end that only time can end"

// removalCommand returns a command that either deregisters a node or marks it for
// deferred deregistration. It returns nil if the node must stay and is already marked.
func (s *Server) removalCommand(now time.Duration, node *catalog.Node) []byte {
	if !hasTimedSession(s.machine.View.KV, node.Node) {
		if s.isDeferred(node) {
			s.trace(now, "catalog: deregistering %s because its last session has ended", node.Node)
		}
		return state.DeregisterCommand(catalog.Deregistration{Node: node.Node})
	}
	deregistrationDeferred.Hit()
	s.tasks.deferred[node.Node] = true
	return s.reconcileHealth(now, node, catalog.Critical, outputDeferred)
}

// hasTimedSession reports whether a node has a session with a TTL and no checks.
func hasTimedSession(keys *kv.State, node string) bool {
	list, _ := keys.NodeSessions(node, nil)
	return slices.ContainsFunc(list, (*kv.Session).Timed)
}

// isDeferred reports whether a node is marked for deferred deregistration.
func (s *Server) isDeferred(node *catalog.Node) bool {
	c := s.serfHealth(node.Node)
	return c != nil && c.Output == outputDeferred
}

// requeueDeferred queues the deferred nodes to be reconciled again.
func (d *leaderTasks) requeueDeferred() {
	maps.Copy(d.dirty, d.deferred)
	clear(d.deferred)
}

// proposeRewritten proposes a client's command, as rewritten by rewriteCommand, and
// returns the index and term of the last entry.
func (s *Server) proposeRewritten(now time.Duration, kind state.CommandKind, w *write) (raft.Index, raft.Term, error) {
	cmds := s.rewriteCommand(kind, w.cmd)
	first, term, err := s.proposeAs(now, w.accessor, cmds)
	return first + raft.Index(len(cmds)-1), term, err
}

// rewriteCommand returns the commands to propose in place of a client's command.
// Deregistering a node that has a timed session only marks the node for deferred
// deregistration. Registering a marked node again clears the mark, unless the node is a
// gossip member, whose serfHealth check is left to reconciliation.
func (s *Server) rewriteCommand(kind state.CommandKind, cmd []byte) [][]byte {
	keys := s.machine.View.KV
	if kind != state.KindCatalog || !keys.HasSessions() {
		return [][]byte{cmd}
	}
	c, _ := catalog.DecodeCommand(cmd[state.CommandHeaderSize:]) // propose has checked that it decodes
	switch d, r := c.Deregistration, c.Registration; {
	case c.Op == catalog.OpDeregister && d.ServiceID == "" && d.CheckID == "" && hasTimedSession(keys, d.Node):
		node, _ := s.machine.View.Catalog.Node(d.Node, nil)
		s.tasks.deferred[node.Node] = true
		return [][]byte{state.CatalogCommand(healthCommand(node, catalog.Critical, outputDeferred))}
	case c.Op == catalog.OpRegister:
		node, _ := s.machine.View.Catalog.Node(r.Node.Node, nil)
		if _, isMember := s.Pool.Member(r.Node.Node); node != nil && !isMember && s.isDeferred(node) {
			return [][]byte{
				state.DeregisterCommand(catalog.Deregistration{Node: node.Node, CheckID: catalog.SerfHealth}), cmd,
			}
		}
	}
	return [][]byte{cmd}
}

// checkTxnDeletions returns an error for each operation of a transaction that would
// delete or rename a node with a timed session. A transaction is atomic and cannot be
// deferred, so it has to fail.
func (s *Server) checkTxnDeletions(kind state.CommandKind, payload []byte) (errs []state.OpError) {
	v := s.machine.View
	if kind != state.KindTxn || !v.KV.HasSessions() {
		return nil
	}
	ops, _ := state.DecodeTxn(payload) // propose has checked that it decodes
	for i, op := range ops {
		if op.Row != nil && (op.Verb == state.VerbSet || op.Verb == state.VerbCAS) {
			if err := s.checkRename(op.Row.Node); err != nil {
				errs = append(errs, state.OpError{Op: i, What: err.Error()})
			}
		}
		deletes := op.Verb == state.VerbDelete || op.Verb == state.VerbDeleteCAS
		// Skip everything but the deletion of a whole node.
		if op.Row == nil || !deletes || op.Row.Service != nil || len(op.Row.Checks) > 0 {
			continue
		}
		name := op.Row.Node.Node
		if n, _ := v.Catalog.NodeByID(op.Row.Node.ID, nil); n != nil {
			name = n.Node
		}
		if hasTimedSession(v.KV, name) {
			errs = append(errs, state.OpError{
				Op: i, What: fmt.Sprintf(
					"failed to delete node %q, it has a session with a TTL and no checks: destroy the session first, or deregister the node so that it is removed when the session expires", name),
			})
		}
	}
	return errs
}

// checkRename returns an error if registering n would rename a node that has a timed
// session. A rename removes everything under the old name, including sessions.
func (s *Server) checkRename(n catalog.Node) error {
	v := s.machine.View
	if n.ID == "" || !v.KV.HasSessions() {
		return nil
	}
	old, _ := v.Catalog.NodeByID(n.ID, nil)
	if old == nil || strings.EqualFold(old.Node, n.Node) || !hasTimedSession(v.KV, old.Node) {
		return nil
	}
	return fmt.Errorf("rename node %q to %q: the node has a session with a TTL and no checks; destroy the session, or wait until it expires",
		old.Node, n.Node)
}

// checkRegistration calls checkRename if the command is a registration.
func (s *Server) checkRegistration(kind state.CommandKind, payload []byte) error {
	if kind != state.KindCatalog || !s.machine.View.KV.HasSessions() {
		return nil
	}
	c, _ := catalog.DecodeCommand(payload) // propose has checked that it decodes
	if c.Op != catalog.OpRegister {
		return nil
	}
	return s.checkRename(c.Registration.Node)
}
