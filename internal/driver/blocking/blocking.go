// Package blocking decides when a blocking query responds. The HTTP API and the
// simulator share it. They evaluate the read and do the waiting.
package blocking

import (
	"reflect"
	"time"

	"praetor/internal/state"
)

// Action is what a driver does with a query next.
type Action int

// The actions.
const (
	Respond   Action = iota // evaluate once and respond
	Wait                    // evaluate on each change, until Changed or a timeout
	AskLeader               // run a default barrier for up to LeaderTimeout, then call Confirmed
)

// LeaderTimeout limits how long the leader is asked whether this server is behind.
// The time comes on top of ?wait, and clients give up soon after ?wait.
const LeaderTimeout = 200 * time.Millisecond

// Query is one read, which waits for a result newer than Index.
type Query struct {
	Index uint64 // of the result that the client has; 0: do not wait

	clientHasLast bool // the client has last
	last          any
}

// Begin returns the first action, given the view after the read's barrier.
//
// An index beyond the view usually comes from before the cluster was rebuilt, and
// the client gets the present state at once. But a stale read has no barrier, so
// its index may come from a server that was a moment ahead of this one. Responding
// would show the client an older state than it has seen. The leader knows which it is.
func (q *Query) Begin(mode state.ReadMode, v *state.View) Action {
	switch {
	case q.Index > 0 && !q.isAheadOf(v):
		return Wait
	case q.Index > 0 && mode == state.Stale:
		return AskLeader
	}
	return Respond
}

// Confirmed returns the action after AskLeader, given the barrier's error and the
// view after it. While there is no leader, the client waits.
func (q *Query) Confirmed(err error, v *state.View) Action {
	if err == nil && q.isAheadOf(v) {
		return Respond
	}
	return Wait
}

// Changed takes a result and its index, evaluated on v, and reports whether to respond.
// A newer index is not enough if the result is the same: a filter may hide the change.
// If the caller's permissions have changed, the result may differ at the same index.
func (q *Query) Changed(v *state.View, result any, index uint64, permissionsChanged bool) bool {
	newer := index > q.Index || q.clientHasLast && permissionsChanged
	changed := newer && !(q.clientHasLast && reflect.DeepEqual(q.last, result))
	q.clientHasLast, q.last = !q.isAheadOf(v), result // a server that is behind cannot know what the client has
	return changed
}

// isAheadOf reports whether the index is larger than any that the view could respond
// with. An empty cluster responds with 1.
func (q *Query) isAheadOf(v *state.View) bool { return q.Index > max(v.ClientIndex(), 1) }
