package catalog

import (
	"fmt"
	"slices"

	"praetor/internal/lib/radix"
)

// A Txn builds the next State from any number of commands. It is not safe for
// concurrent use. After Commit, the caller makes the new State visible to readers and
// then calls Notify. A Txn that is never committed has no effect.
type Txn struct {
	tablesTxn
	viewsTxn
	marks marksTxn

	index uint64 // log index of the current command

	// Work deferred until the current command finishes.
	staleInstances []instanceRef   // instances to rebuild
	tagDeltas      []tagCountDelta // pending changes to the tags view

	losses []Loss // since the last TakeLosses

	observer Observer // may be nil
}

// An Observer is told about each node, service and check that a Txn stores or removes.
type Observer interface {
	// RowChanged reports a change to a row of the named node. An absent row is the zero
	// Row. RowChanged must not use the Txn.
	RowChanged(node string, before, after Row)
}

// Observe makes the transaction report its later changes to o.
func (t *Txn) Observe(o Observer) { t.observer = o }

// report tells the observer about a change to a row of a node, which must be stored.
func (t *Txn) report(node string, before, after Row) {
	if t.observer != nil {
		n, _ := t.nodes.Get(node)
		t.observer.RowChanged(n.Node, before, after)
	}
}

// A Loss is an event that invalidates dependent sessions: the removal of a node, or a
// check that was removed or became critical.
type Loss struct {
	Node  string // name as registered, or in lower case
	Check string // check ID; "" means the whole node
}

// TakeLosses returns and clears the losses recorded since the last call, in order.
func (t *Txn) TakeLosses() []Loss {
	losses := t.losses
	t.losses = nil
	return losses
}

type tablesTxn struct {
	nodes       radix.Txn[*Node]
	services    radix.Txn[*Service]
	checks      radix.Txn[*Check]
	coordinates radix.Txn[*Coordinate]
	queries     radix.Txn[*Query]
}

type viewsTxn struct {
	ids              radix.Txn[string]
	addresses        radix.Txn[string]
	reverseServices  radix.Txn[string]
	reverseNodes     radix.Txn[string]
	nodeMeta         radix.Txn[string]
	instances        [healthTrees]radix.Txn[*Instance]
	traits           radix.Txn[struct{}]
	counts           radix.Txn[int]
	tags             radix.Txn[int]
	statuses         radix.Txn[*Check]
	checksByService  radix.Txn[*Check]
	names            radix.Txn[string]
	templates        radix.Txn[*template]
	queriesBySession radix.Txn[string]
}

// Txn starts a transaction on s. If two transactions start from the same State,
// only one of them may be committed and notified.
func (s *State) Txn() *Txn {
	return &Txn{
		tablesTxn: tablesTxn{
			nodes: s.nodes.Txn(), services: s.services.Txn(), checks: s.checks.Txn(),
			coordinates: s.coordinates.Txn(), queries: s.queries.Txn(),
		},
		viewsTxn: viewsTxn{
			ids:             s.ids.Txn(),
			addresses:       s.addresses.Txn(),
			reverseServices: s.reverseServices.Txn(),
			reverseNodes:    s.reverseNodes.Txn(),
			nodeMeta:        s.nodeMeta.Txn(),
			instances: [...]radix.Txn[*Instance]{
				s.instances[passingTree].Txn(), s.instances[warningTree].Txn(), s.instances[criticalTree].Txn(),
			},
			traits:           s.traits.Txn(),
			counts:           s.counts.Txn(),
			tags:             s.tags.Txn(),
			statuses:         s.statuses.Txn(),
			checksByService:  s.checksByService.Txn(),
			names:            s.names.Txn(),
			templates:        s.templates.Txn(),
			queriesBySession: s.queriesBySession.Txn(),
		},
		marks: marksTxn{live: s.marks.live.Txn(), tombs: s.marks.tombs.Txn(), floor: s.marks.floor},
	}
}

// Commit ends the transaction and returns the State with its changes.
func (t *Txn) Commit() *State {
	return &State{
		tables: tables{
			nodes: t.nodes.Commit(), services: t.services.Commit(), checks: t.checks.Commit(),
			coordinates: t.coordinates.Commit(), queries: t.queries.Commit(),
		},
		views: views{
			ids:             t.ids.Commit(),
			addresses:       t.addresses.Commit(),
			reverseServices: t.reverseServices.Commit(),
			reverseNodes:    t.reverseNodes.Commit(),
			nodeMeta:        t.nodeMeta.Commit(),
			instances: instanceTrees{
				t.instances[passingTree].Commit(), t.instances[warningTree].Commit(),
				t.instances[criticalTree].Commit(),
			},
			traits:           t.traits.Commit(),
			counts:           t.counts.Commit(),
			tags:             t.tags.Commit(),
			statuses:         t.statuses.Commit(),
			checksByService:  t.checksByService.Commit(),
			names:            t.names.Commit(),
			templates:        t.templates.Commit(),
			queriesBySession: t.queriesBySession.Commit(),
		},
		marks: marks{live: t.marks.live.Commit(), tombs: t.marks.tombs.Commit(), floor: t.marks.floor},
	}
}

// Notify wakes the waiters on all results that the transaction changed. Call it once,
// after the new State is visible to readers.
func (t *Txn) Notify() { t.marks.live.Notify() }

// Apply executes c as the log entry at index, which must not be lower than any
// previously applied index. The state retains the slices and maps of c, so the caller
// must not modify them afterward. On error, the state is unchanged and the error wraps
// ErrInvalid, ErrConflict, ErrUnknown or ErrNoQuery.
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
	case OpUpdateCoordinates:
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

// finishCommand completes a command: it updates the views that depend on more than one
// row and then sets the marks.
func (t *Txn) finishCommand() {
	t.rebuildStaleInstances()
	t.flushTagCounts()
	t.flushMarks()
}

// An instanceRef identifies a service on a node, or all of the node's services if
// service is empty.
type instanceRef struct{ node, service string }

// rebuildStaleInstances rebuilds the instances that the command has changed.
func (t *Txn) rebuildStaleInstances() {
	slices.SortFunc(t.staleInstances, compareRefs)
	rebuiltNode := "" // last node rebuilt in full; a node's ref with service "" sorts before its others
	for _, ref := range slices.Compact(t.staleInstances) {
		if ref.node == rebuiltNode {
			continue
		}
		t.rebuildInstances(ref)
		if ref.service == "" {
			rebuiltNode = ref.node
		}
	}
	t.staleInstances = t.staleInstances[:0]
}

// WakeAll wakes all waiters on s. Call it after s has been replaced by a State that was
// not derived from it by a transaction, such as a restored one.
func (s *State) WakeAll() { s.marks.live.WakeAll() }
