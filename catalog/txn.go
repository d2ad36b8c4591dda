package catalog

import (
	"fmt"
	"slices"

	"praetor/internal/lib/radix"
)

// A Txn builds the next State from any number of commands. Only one goroutine
// may use it. After Commit, the caller publishes the new State and then calls
// Notify. A Txn without a Commit has no effect.
type Txn struct {
	tablesTxn
	viewsTxn
	queryTxn
	marks marksTxn

	index uint64 // of the current command

	// Work that the current command leaves for its end.
	stale  []instanceRef // instances to rebuild
	counts []tagCount    // changes in the number of names and tags

	losses []Loss // since the last TakeLosses
}

// Loss is something that sessions may depend on and that has failed: a node
// that was removed, or a check that was removed or has become critical.
type Loss struct {
	Node  string // spelled as it was registered, or folded
	Check string // its ID; "" means the node itself with everything on it
}

// TakeLosses returns the losses since the last call, in order, and forgets
// them.
func (t *Txn) TakeLosses() []Loss {
	losses := t.losses
	t.losses = nil
	return losses
}

type tablesTxn struct {
	nodes    radix.Txn[*Node]
	services radix.Txn[*Service]
	checks   radix.Txn[*Check]

	coordinates radix.Txn[*Coordinate]
}

type viewsTxn struct {
	ids       radix.Txn[string]
	addresses radix.Txn[string]
	hosts     radix.Txn[string]
	reverse   radix.Txn[string]
	instances radix.Txn[*Instance]
	tags      radix.Txn[int]
	statuses  radix.Txn[*Check]
	owned     radix.Txn[*Check]
}

// Txn starts a transaction on s. If two transactions start from the same State,
// only one of them may be committed and notified.
func (s *State) Txn() *Txn {
	return &Txn{
		tablesTxn: tablesTxn{
			nodes: s.nodes.Txn(), services: s.services.Txn(), checks: s.checks.Txn(), coordinates: s.coordinates.Txn(),
		},
		viewsTxn: viewsTxn{
			ids:       s.ids.Txn(),
			addresses: s.addresses.Txn(),
			hosts:     s.hosts.Txn(),
			reverse:   s.reverse.Txn(),
			instances: s.instances.Txn(),
			tags:      s.tags.Txn(),
			statuses:  s.statuses.Txn(),
			owned:     s.owned.Txn(),
		},
		queryTxn: s.queryTables.txn(),

		marks: marksTxn{live: s.marks.live.Txn(), tombs: s.marks.tombs.Txn(), floor: s.marks.floor},
	}
}

// Commit ends the transaction and returns the State with its changes.
func (t *Txn) Commit() *State {
	return &State{
		tables: tables{
			nodes: t.nodes.Commit(), services: t.services.Commit(), checks: t.checks.Commit(), coordinates: t.coordinates.Commit(),
		},
		views: views{
			ids:       t.ids.Commit(),
			addresses: t.addresses.Commit(),
			hosts:     t.hosts.Commit(),
			reverse:   t.reverse.Commit(),
			instances: t.instances.Commit(),
			tags:      t.tags.Commit(),
			statuses:  t.statuses.Commit(),
			owned:     t.owned.Commit(),
		},
		queryTables: t.queryTxn.commit(),

		marks: marks{live: t.marks.live.Commit(), tombs: t.marks.tombs.Commit(), floor: t.marks.floor},
	}
}

// Notify fires the waiters of all answers that the transaction changed. Call it
// once, after the new State is published.
func (t *Txn) Notify() { t.marks.live.Notify() }

// Apply executes one command as the log entry with this index. The index must
// not be lower than any before. The state keeps the slices and maps of c, so
// the caller must not modify them afterwards. If there is an error, nothing has
// changed. The error wraps ErrInvalid, ErrConflict, ErrUnknown or ErrNoQuery.
func (t *Txn) Apply(index uint64, c Command) error {
	t.index = index
	var err error
	switch c.Op {
	case OpRegister:
		err = t.register(c.Registration)
	case OpDeregister:
		t.deregister(c.Deregistration)
	case OpReap:
		t.marks.reap(c.UpTo)
	case OpLocate:
		err = t.updateCoordinates(c.Coordinates)
	case OpCreateQuery:
		err = t.createQuery(c.Query)
	case OpUpdateQuery:
		err = t.updateQuery(c.Query)
	case OpDeleteQuery:
		err = t.deleteQuery(c.QueryID)
	default:
		err = fmt.Errorf("%w: unknown operation %d", ErrInvalid, c.Op)
	}
	if err != nil {
		return fmt.Errorf("catalog: %w", err)
	}
	t.finishCommand()
	return nil
}

// finishCommand ends a command. It updates the views that depend on more than one row,
// and then sets the marks.
func (t *Txn) finishCommand() {
	t.rebuildStale()
	t.flushTagCounts()
	t.flushMarks()
}

// instanceRef names a service on a node. If service is "", it names all of
// them.
type instanceRef struct{ node, service string }

// rebuildStale rebuilds the instances that the command has changed.
func (t *Txn) rebuildStale() {
	slices.SortFunc(t.stale, compareRefs)
	rebuiltNode := "" // the node whose instances were all rebuilt; its ref with service "" sorts first
	for _, ref := range slices.Compact(t.stale) {
		if ref.node == rebuiltNode {
			continue
		}
		t.rebuildInstances(ref)
		if ref.service == "" {
			rebuiltNode = ref.node
		}
	}
	t.stale = t.stale[:0]
}

// Abandon wakes all waiters on s. Call it when s was replaced by a State that
// was not made from it by a transaction, such as a restored one.
func (s *State) Abandon() { s.marks.live.WakeAll() }
