// Package blocking decides when a blocking query responds. It is shared by the HTTP API
// and the simulator, which evaluate the read and do the waiting.
package blocking

import (
	"reflect"
	"time"

	"praetor/internal/state"
)

// Action is the driver's next step for a query.
type Action int

// The actions.
const (
	Respond   Action = iota // evaluate once and respond
	Wait                    // evaluate on each change, until Changed is true or a timeout
	AskLeader               // run a default-mode read barrier for up to LeaderTimeout, then call AfterLeaderCheck
)

// LeaderTimeout limits how long to wait for the leader to confirm whether this server
// is behind. It is short because it adds to the query's ?wait duration, and clients
// time out soon after that duration.
const LeaderTimeout = 200 * time.Millisecond

// Query is a read that waits for a result newer than Index.
type Query struct {
	Index uint64 // index of the client's current result; 0 means do not wait

	clientHasLastResult bool // whether the client is known to have lastResult
	lastResult          any
}

// Begin returns the first action. v is the state after the read barrier that mode
// requires.
//
// If the query's index is ahead of v, it usually dates from before the cluster was
// rebuilt, so the client gets the current state immediately. A stale read has no
// barrier, however, so its index may instead come from a server that was slightly ahead
// of this one. Responding would then show the client an older state than it has already
// seen. Only the leader can distinguish the two cases.
func (q *Query) Begin(mode state.ReadMode, v *state.View) Action {
	switch {
	case q.Index > 0 && !q.isAheadOf(v):
		return Wait
	case q.Index > 0 && mode == state.Stale:
		return AskLeader
	}
	return Respond
}

// AfterLeaderCheck returns the action that follows AskLeader, given the read barrier's
// error and the view after the barrier. If there is no leader, the client waits.
func (q *Query) AfterLeaderCheck(err error, v *state.View) Action {
	if err == nil && q.isAheadOf(v) {
		return Respond
	}
	return Wait
}

// Changed reports whether to respond with a result that was evaluated on v and has the
// given index. A newer index is not enough if the result is unchanged, because a filter
// may hide the change. Conversely, if the caller's permissions have changed, the result
// may differ at the same index.
func (q *Query) Changed(v *state.View, result any, index uint64, permissionsChanged bool) bool {
	newer := index > q.Index || q.clientHasLastResult && permissionsChanged
	changed := newer && !(q.clientHasLastResult && reflect.DeepEqual(q.lastResult, result))
	q.clientHasLastResult, q.lastResult = !q.isAheadOf(v), result // a lagging server cannot know the client's result
	return changed
}

// isAheadOf reports whether the query's index exceeds any index that v could return. An
// empty cluster returns 1.
func (q *Query) isAheadOf(v *state.View) bool { return q.Index > max(v.ClientIndex(), 1) }
