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

// Deregistering a node ends its sessions, and frees their locks at once. But a
// session with a TTL and without checks promises its holder that only time ends
// it. So a holder that is cut off from the cluster knows how long it may go on
// working. The leader therefore keeps such a node until those sessions have
// ended:
//
//	a1 fails          its serfHealth is critical
//	force-leave a1    its serfHealth says outputDeferred
//	22 s later        nobody has renewed the last of those sessions, so it ends, and a1 is deregistered
//
// This needs no command that the first release does not know. The catalog
// itself says which nodes are to go, so the next leader knows, too.

// outputDeferred is the output of serfHealth on a node that will be deregistered
// later.
const outputDeferred = "Agent has left; the node stays until the sessions end that only time can end"

// removalCommand returns the command that deregisters a node now, or the one that marks
// it to be deregistered later, or nil if it is marked already.
func (s *Server) removalCommand(now time.Duration, node *catalog.Node) []byte {
	if !hasTimedSession(s.machine.View.KV, node.Node) {
		if s.isDeferred(node) {
			s.trace(now, "catalog: lets %s go, whose last session has ended", node.Node)
		}
		return state.DeregisterCommand(catalog.Deregistration{Node: node.Node})
	}
	deregistrationDeferred.Hit()
	s.duties.deferred[node.Node] = true
	return s.reconcileHealth(now, node, catalog.Critical, outputDeferred)
}

// hasTimedSession reports whether a node has a session that only time may end.
func hasTimedSession(keys *kv.State, node string) bool {
	list, _ := keys.NodeSessions(node, nil)
	return slices.ContainsFunc(list, (*kv.Session).Timed)
}

// isDeferred reports whether a node is marked to be deregistered later.
func (s *Server) isDeferred(node *catalog.Node) bool {
	c := s.serfHealth(node.Node)
	return c != nil && c.Output == outputDeferred
}

// requeueDeferred marks those nodes to be compared with gossip again.
func (d *duties) requeueDeferred() {
	maps.Copy(d.dirty, d.deferred)
	clear(d.deferred)
}

// proposeRewritten puts a client's command into the log, and returns its index.
func (s *Server) proposeRewritten(now time.Duration, kind state.CommandKind, cmd []byte) (raft.Index, raft.Term, error) {
	cmds := s.rewriteCommand(kind, cmd)
	first, term, err := s.proposeCommands(now, cmds...)
	return first + raft.Index(len(cmds)-1), term, err
}

// rewriteCommand returns the commands to write in place of a client's command. If a
// client deregisters a node that has to stay for a while, the node is marked.
// If a client registers a marked node again, the mark is removed.
func (s *Server) rewriteCommand(kind state.CommandKind, cmd []byte) [][]byte {
	keys := s.machine.View.KV
	if kind != state.KindCatalog || !keys.HasSessions() {
		return [][]byte{cmd}
	}
	c, _ := catalog.DecodeCommand(cmd[state.CommandHeader:]) // propose has checked that it decodes
	switch d, r := c.Deregistration, c.Registration; {
	case c.Op == catalog.OpDeregister && d.ServiceID == "" && d.CheckID == "" && hasTimedSession(keys, d.Node):
		node, _ := s.machine.View.Catalog.Node(d.Node, nil)
		s.duties.deferred[node.Node] = true
		return [][]byte{state.CatalogCommand(healthCommand(node, catalog.Critical, outputDeferred))}
	case c.Op == catalog.OpRegister:
		node, _ := s.machine.View.Catalog.Node(r.Node.Node, nil)
		if _, isMember := s.Pool.Member(r.Node.Node); node != nil && !isMember && s.isDeferred(node) {
			return [][]byte{state.DeregisterCommand(catalog.Deregistration{Node: node.Node, CheckID: catalog.SerfHealth}), cmd}
		}
	}
	return [][]byte{cmd}
}

// checkTxnDeletions returns errors for a transaction that deletes or renames a node which has
// to stay for a while. A transaction takes effect as a whole and at once, so it
// must fail.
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
		if op.Row == nil || op.Verb != state.VerbDelete && op.Verb != state.VerbDeleteCAS || op.Row.Service != nil || len(op.Row.Checks) > 0 {
			continue
		}
		name := op.Row.Node.Node
		if n, _ := v.Catalog.NodeByID(op.Row.Node.ID, nil); n != nil {
			name = n.Node
		}
		if hasTimedSession(v.KV, name) {
			errs = append(errs, state.OpError{Op: i, What: fmt.Sprintf("failed to delete node %q, it has a session that only time can end: destroy that first, or deregister the node, which then goes by itself", name)})
		}
	}
	return errs
}

// checkRename returns an error if registering n would rename a node that has to stay for
// a while. A rename removes everything under the old name, including its sessions.
func (s *Server) checkRename(n catalog.Node) error {
	v := s.machine.View
	if n.ID == "" || !v.KV.HasSessions() {
		return nil
	}
	old, _ := v.Catalog.NodeByID(n.ID, nil)
	if old == nil || strings.EqualFold(old.Node, n.Node) || !hasTimedSession(v.KV, old.Node) {
		return nil
	}
	return fmt.Errorf("rename node %q to %q: it has a session that only its TTL can end; destroy that session, or wait until it expires", old.Node, n.Node)
}

// checkRegistration is checkRename for a command of any kind.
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
