package server

import (
	"math"
	"net/netip"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// duties are what a leader does besides replicating. It keeps the catalog in
// step with gossip (reconcile.go), adds and removes servers (autopilot.go),
// ends sessions and lock-delays (timers.go), and removes what nobody needs any
// more (cleanup.go). Every server keeps this state, so that a new leader can
// begin at once, but only the leader acts.
type duties struct {
	addrs             map[raft.NodeID]netip.AddrPort // of the servers' ports, as gossip knows them
	dirty             map[string]bool                // names of members and nodes to compare with the catalog
	reaped            map[string]string              // name -> ID of nodes that are still in the catalog, but no longer in gossip
	deferred          map[string]bool                // names of nodes that stay until their sessions have ended
	unknownSince      map[string]time.Duration       // name -> since when the leader has known a node that gossip does not know
	pending           map[string]pendingChange       // name -> the last change of the node that was put into the log
	nextFullReconcile time.Duration                  // when all members are compared with the catalog again
	serversChanged    bool                           // servers joined, left or moved: compare them with Raft's configuration

	rejected      map[string]string // ID -> why the server was not added
	indexSamples  []indexSample     // of log entries, to find old tombstones
	nextSample    time.Duration
	idle          idleUpload
	ready         bool        // an entry of this leader's term has been applied, so the View is current
	proposedLevel state.Level // the highest level of a command that this leader has put into the log

	timers    timers    // of sessions and delays
	isolation isolation // of this leader from gossip

	autopilotState
}

// pendingChange is a change of a node that is in the log and may not be applied
// yet.
type pendingChange struct {
	index   raft.Index
	command []byte
}

func newDuties() duties {
	return duties{
		addrs:  map[raft.NodeID]netip.AddrPort{},
		dirty:  map[string]bool{},
		reaped: map[string]string{},

		deferred:     map[string]bool{},
		pending:      map[string]pendingChange{},
		unknownSince: map[string]time.Duration{},

		rejected:       map[string]string{},
		autopilotState: autopilotState{healthRecords: map[raft.NodeID]*healthRecord{}, removed: map[raft.NodeID]time.Duration{}},
	}
}

// reset is called when this server becomes the leader.
func (d *duties) reset(now time.Duration) {
	d.nextFullReconcile, d.serversChanged, d.ready, d.proposedLevel = now, true, false, 0
	clear(d.pending)
	clear(d.unknownSince)
	d.isolation.reset(now)
	d.autopilotState.reset(now)
}

// deadline returns when the leader has something to do even if nothing happens.
func (d *duties) deadline(leading bool) time.Duration {
	if !leading || !d.ready {
		return math.MaxInt64
	}
	return min(d.nextFullReconcile, d.nextSample, d.nextHealthCheck, d.timers.deadline())
}

// runDuties does what is due, if this server leads and its View is current. The
// View is current once an entry of the leader's own term has been applied,
// because nothing older can follow.
func (s *Server) runDuties(now time.Duration) {
	d := &s.duties
	s.sampleIndex(now)
	if !s.isLeader() {
		d.ready, d.timers = false, timers{}
		return
	}
	if !d.ready {
		// A lease proves that an entry of this term is committed. It must also be
		// applied: an older View might agree with gossip by chance, and nobody would
		// compare them again.
		if s.raft.LeaseUntil() == 0 || raft.Index(s.machine.View.Index) < s.raft.Committed() {
			return
		}
		d.ready = true
		d.nextFullReconcile = now
		d.timers = newTimers()
		d.timers.start(now, s.machine.View.KV.Timers())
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
}
