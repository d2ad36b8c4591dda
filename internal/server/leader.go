package server

import (
	"math"
	"net/netip"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// leaderTasks is the state for the work that a leader does besides replication:
// reconciling the catalog with gossip (reconcile.go), adding and removing servers
// (autopilot.go), expiring sessions and lock-delays (timers.go), and collecting garbage
// (cleanup.go). Every server maintains this state, so that a new leader can start
// immediately, but only the leader acts on it.
type leaderTasks struct {
	addrs             map[raft.NodeID]netip.AddrPort // server port addresses, according to gossip
	dirty             map[string]bool                // names of members and nodes to reconcile
	reaped            map[string]string              // name -> ID of catalog nodes that gossip has reaped
	deferred          map[string]bool                // names of nodes that stay until their sessions end
	unknownSince      map[string]time.Duration       // name -> when the leader first found the node missing from gossip
	pending           map[string]pendingChange       // name -> the last change proposed for the node
	nextFullReconcile time.Duration                  // when all members are next reconciled
	serversChanged    bool                           // servers joined, left or moved; check the Raft configuration

	rejected      map[string]string // ID -> why the server was not added
	indexSamples  []indexSample     // used to find old tombstones
	nextSample    time.Duration
	restore       restoreProgress
	viewCurrent   bool        // an entry of this leader's term has been applied
	proposedLevel state.Level // the highest command level that this leader has proposed

	trackingChangedAt raft.Index    // the last entry of this leader that may change the tracked prefixes
	nextAgeCheck      time.Duration // when the history is next checked for old records

	timers    timers    // session TTLs and lock-delays
	isolation isolation // whether this leader is cut off from gossip

	autopilotState
}

// A pendingChange is a change to a node that has been proposed but may not have been
// applied yet.
type pendingChange struct {
	index   raft.Index
	command []byte
}

func newLeaderTasks() leaderTasks {
	return leaderTasks{
		addrs:  map[raft.NodeID]netip.AddrPort{},
		dirty:  map[string]bool{},
		reaped: map[string]string{},

		deferred:     map[string]bool{},
		pending:      map[string]pendingChange{},
		unknownSince: map[string]time.Duration{},

		rejected: map[string]string{},
		autopilotState: autopilotState{
			healthRecords: map[raft.NodeID]*healthRecord{}, readdAfter: map[raft.NodeID]time.Duration{},
		},
	}
}

// reset is called when this server becomes the leader.
func (d *leaderTasks) reset(now time.Duration) {
	d.nextFullReconcile, d.serversChanged, d.viewCurrent, d.proposedLevel = now, true, false, 0
	d.trackingChangedAt = 0
	clear(d.pending)
	clear(d.unknownSince)
	d.isolation.reset(now)
	d.autopilotState.reset(now)
}

// deadline returns when the next periodic leader duty is due.
func (d *leaderTasks) deadline(leading bool) time.Duration {
	if !leading || !d.viewCurrent {
		return math.MaxInt64
	}
	return min(d.nextFullReconcile, d.nextSample, d.nextHealthCheck, d.timers.deadline())
}

// runLeaderTasks runs the tasks that are due, if this server is the leader and its View is
// current. The View is current once an entry of the leader's own term has been applied,
// because no entry of an earlier term can follow it.
func (s *Server) runLeaderTasks(now time.Duration) {
	d := &s.tasks
	s.sampleIndex(now)
	if !s.isLeader() {
		d.viewCurrent, d.timers = false, timers{}
		return
	}
	if !d.viewCurrent {
		// A lease proves that an entry of this term is committed. The entry must also
		// be applied: an outdated View might happen to match gossip, and the difference
		// that appears later would not be reconciled.
		if s.raft.LeaseUntil() == 0 || raft.Index(s.machine.View.Index) < s.raft.Committed() {
			return
		}
		d.viewCurrent = true
		d.nextFullReconcile = now
		d.timers = newTimers(s.cfg.Sizes)
		d.timers.start(now, s.machine.View.KV.Timers())
		if s.cfg.History.Disabled && s.machine.View.History.Recording() {
			s.warn(now, "history: enabled = false does not stop the history, because the cluster has already started recording")
		}
	}
	if d.nextFullReconcile <= now {
		s.markAllDirty()
		d.nextFullReconcile = now + s.cfg.ReconcileInterval
		d.serversChanged = true
	}
	s.reconcileMembers(now)
	s.reconcileVoters(now)
	s.reapTombstones(now)
	s.abortIdleRestore(now)
	s.expireTimers(now)
	s.sweepHistory(now)
	s.recordSecurity(now)
}
