package server

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"praetor/internal/security"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
	"praetor/swim/coordinate"
)

// Effects describes the work that the driver must do after an event. Any field may be
// empty. The driver must store SnapshotParts before Writes, which may refer to them.
// Loads in turn may refer to Writes.
type Effects struct {
	SnapshotParts []raft.SnapshotPart // store these chunks of the leader's snapshot next to the log
	SnapshotReads []raft.SnapshotRead // read these from the newest snapshot, then call SnapshotData
	Snapshot      *SnapshotTask       // write a snapshot, then call SnapshotSaved
	Hash          *HashTask           // hash a state, then call Hashed

	Writes       []raft.Write  // persist these in order, then call Persisted
	Loads        []*LoadTask   // load these saved states, then call Loaded
	Wake         []func()      // call these on another goroutine to wake watchers of a replaced state
	Peers        []PeerMessage // send these over the server port; they may be lost
	Responses    []Response    // responses to completed requests
	swim.Effects               // effects of the gossip pool

	Recovery    RecoveryOutcome  // nonzero once Config.Recovery has ended; do not pass it again
	Security    *security.Record // the security mode has changed: enforce it, and store it for Config.Security
	ReadyToStop bool             // PrepareShutdown has finished, and the driver may stop
	Fatal       error            // the server cannot continue; stop it and report the error
}

// Server is the core of one server: Raft, gossip, the replicated state, and the leader
// tasks. A single goroutine drives it. For each event, the driver calls the
// corresponding method, then calls Effects and executes the result. The same applies to
// the methods of the embedded gossip pool. Only View, Current, LastContact, Status,
// CommitMark and Resumed may be called from any goroutine.
type Server struct {
	cfg Config
	*swim.Pool
	raft             *raft.Raft
	machine          state.Machine
	entryBuf         []state.Entry // reused by stateEntries
	writes           writeTable
	barriers         barriers
	tasks            leaderTasks
	boot             bootstrap
	recovery         *recovery   // nil unless Config.Recovery is in progress
	blockedRecoverer raft.NodeID // a server with an older log that has asked to recover since the last leader

	snapshots    snapshotSchedule
	loading      loadState
	backupLoad   *LoadTask // the most recent task that loads a backup
	coordinates  coordinateBuffer
	freshness    freshness
	divergence   divergence
	logTruncated bool           // the log lacks the entry of Config.CommitMark, and has not caught up
	shutdown     *shutdownState // nil unless PrepareShutdown was called
	leaving      *leaveState    // nil unless LeaveCluster was called

	out            Effects
	lastPeers      []PeerMessage // returned by the last call to Effects; retained for reuse
	fatal          error         // once set, Effects returns only this error
	lastLeadership leadership    // as of the last runUntilIdle
	retryAt        time.Duration // when waiting writes are retried; 0 if there are none

	nextCleanup time.Duration // when the next cleanup step is due

	membersChanged    bool          // since Status was last updated
	discoveryDeadline time.Duration // see Config.DiscoveryTimeout; 0 once the wait is over
	epochs            epochEvidence
	security          securityState

	view       atomic.Pointer[state.View]
	leaseUntil atomic.Int64 // lease expiry in nanoseconds; the View is current until then
	status     atomic.Pointer[Status]

	stopwatches Stopwatches
}

// leadership is the part of Raft's state that writes and tasks depend on.
type leadership struct {
	role   raft.Role
	leader raft.NodeID
	term   raft.Term
}

// retryInterval is the time between retries of a write that is known not to have been
// proposed.
const retryInterval = 50 * time.Millisecond

// New creates a server from its configuration and its persisted state. stored is the
// Raft log, and snapshot is the View that LoadView read from the snapshot file, or nil
// if there is none.
func New(now time.Duration, cfg Config, stored raft.Stored, snapshot *state.View) (*Server, error) {
	cfg.setDefaults()
	if err := cmp.Or(cfg.History.Limits.Health.Validate(), cfg.History.Limits.Keys.Validate()); err != nil {
		return nil, fmt.Errorf("server: %w", err)
	}
	var snapshotIndex uint64
	if snapshot != nil {
		snapshotIndex = snapshot.Index
	}
	if want := uint64(stored.Snapshot.Index); snapshotIndex != want {
		return nil, fmt.Errorf("server: the snapshot is at index %d, but the log expects a snapshot at index %d",
			snapshotIndex, want)
	}
	s := &Server{
		cfg:         cfg,
		machine:     state.NewMachine(),
		backupLoad:  new(LoadTask),
		writes:      newWrites(forwardID(cfg.Rand.Uint64() >> 1)),
		barriers:    barriers{rounds: map[raft.ReadID]*readRound{}},
		tasks:       newLeaderTasks(),
		divergence:  divergence{reports: map[raft.NodeID]*CheckRequest{}},
		coordinates: coordinateBuffer{pending: map[string]coordinate.Coordinate{}},
	}
	s.machine.Level, s.machine.WakeBatch = cfg.Level, cfg.Sizes.WakeBatch
	s.freshness.currentAt.Store(never)
	if snapshot != nil {
		s.machine.View = snapshot
		s.snapshots.lastIndex = snapshot.Index
	}
	if err := s.startRaft(now, stored); err != nil {
		return nil, err
	}
	pool, err := swim.New(now, s.gossipConfig())
	if err != nil {
		return nil, fmt.Errorf("server: gossip: %w", err)
	}
	s.Pool = pool
	s.runUntilIdle(now)
	return s, nil
}

func (s *Server) startRaft(now time.Duration, stored raft.Stored) (err error) {
	s.view.Store(s.machine.View)
	stored.Incomplete = s.cfg.CommitMark.provesTruncation(stored)
	s.raft, err = raft.New(now, s.raftConfig(), stored)
	if err != nil {
		return fmt.Errorf("server: raft: %w", err)
	}
	s.security = securityState{State: security.State{Record: s.cfg.Security}, startedEmpty: !s.inCluster(), stale: true}
	s.epochs = newEpochEvidence(stored, s.raft.Epoch())
	s.boot = s.newBootstrap()
	s.startRecovery(now)
	s.resumeFromDisk(now, stored)
	return nil
}

// Tick runs the timers that are due. Call it when the time returned by Deadline is
// reached.
func (s *Server) Tick(now time.Duration) {
	if s.raft.Deadline() <= now {
		s.raft.Tick(now)
	}
	if s.Pool.Deadline() <= now {
		s.Pool.Tick(now)
	}
	s.expireWrites(now)
	s.expireForwards(now)
	s.expireReads(now)
	s.writeCoordinates(now)
	s.cleanUp(now)
}

// Deadline returns when Tick is next due. Zero means immediately.
func (s *Server) Deadline() time.Duration {
	if s.fatal != nil {
		return raft.Never
	}
	if s.hasBacklog() {
		return 0
	}
	d := min(s.raft.Deadline(), s.Pool.Deadline(), s.tasks.deadline(s.isLeader()))
	d = min(d, s.writes.nextExpiry(), s.barriers.nextExpiry())
	if at, ok := s.barriers.nextRound(); ok && s.mayStartReads() {
		d = min(d, at)
	}
	if len(s.coordinates.pending) > 0 {
		d = min(d, s.coordinates.nextWrite)
	}
	if s.writes.oldLeaderDeadline > 0 {
		d = min(d, s.writes.oldLeaderDeadline)
	}
	if s.retryAt > 0 {
		d = min(d, s.retryAt)
	}
	if s.shutdown != nil {
		d = min(d, s.shutdown.deadline)
	}
	if s.needsCleanup() {
		d = min(d, s.nextCleanup)
	}
	if s.recovery != nil {
		d = min(d, s.recovery.nextSurvey)
	}
	if s.freshness.resumeAt > 0 {
		d = min(d, s.freshness.resumeAt)
	}
	if s.leaving != nil {
		d = min(d, s.leaving.deadline())
	}
	return d
}

// ReceivePeer handles a message from another server.
func (s *Server) ReceivePeer(now time.Duration, from raft.NodeID, b PeerBody) {
	switch {
	case b.Raft != nil && !s.admitsMessage(now, b.Raft):
	case b.Raft != nil:
		s.receiveRaft(now, arrival{b.Raft, now})
	case b.Forward != nil:
		s.receiveForward(now, from, b.Forward)
	case b.Reply != nil:
		s.receiveReply(now, from, b.Reply)
	case b.Report != nil:
		s.receiveReport(now, from, b.Report)
	case b.Check != nil:
		s.receiveCheckRequest(now, from, b.Check)
	case b.CheckReply != nil:
		s.receiveCheckReply(now, from, b.CheckReply)
	}
}

// Persisted reports that a Write and all earlier Writes are durable.
func (s *Server) Persisted(now time.Duration, id raft.WriteID) { s.raft.Persisted(now, id) }

// DropLease reports that the server's clock may have been paused. See raft.DropLease.
func (s *Server) DropLease(now time.Duration) { s.raft.DropLease(now) }

// Effects returns and clears the pending effects. The Peers slice is valid only until
// the next call, but the driver may retain the messages that it points to. After a
// fatal error, Effects returns only that error.
func (s *Server) Effects(now time.Duration) Effects {
	if s.fatal != nil {
		return Effects{Fatal: s.fatal}
	}
	s.runUntilIdle(now)
	out := s.out
	s.fatal = out.Fatal
	clear(s.lastPeers)
	s.out, s.lastPeers = Effects{Peers: s.lastPeers[:0]}, out.Peers
	return out
}

// runUntilIdle runs the server's components repeatedly until none of them makes
// progress. It does nothing after a fatal error, because the state is missing the entry
// that could not be applied.
func (s *Server) runUntilIdle(now time.Duration) {
	s.applyBacklog(now)
	for s.out.Fatal == nil {
		s.updateEpochs(now)
		s.updateSecurity(now)
		s.runRecovery(now)
		s.updateAbstention(now)
		s.checkLeadership(now)
		s.runChecks(now)
		s.finishTransfers()
		s.advanceShutdown(now)
		s.advanceLeave(now)
		s.startRounds(now)
		s.runBootstrap(now)
		s.runLeaderTasks(now)
		progress := s.drainGossip()
		progress = s.drainRaft(now) || progress
		if !progress {
			break
		}
	}
	s.out.Fatal = cmp.Or(s.out.Fatal, s.raft.Err())
	s.publishFreshness(now)
}

// drainRaft applies Raft's effects and reports whether there were any.
func (s *Server) drainRaft(now time.Duration) bool {
	if !s.raft.HasEffects() {
		return false
	}
	e := s.raft.Effects()
	s.out.SnapshotParts = append(s.out.SnapshotParts, e.SnapshotParts...)
	s.out.SnapshotReads = append(s.out.SnapshotReads, e.SnapshotReads...)
	if e.Restore != nil {
		s.installSnapshot(now, e.Restore)
	}
	if e.Write != nil {
		s.out.Writes = append(s.out.Writes, *e.Write)
	}
	messages := slices.Clone(e.Messages) // Raft reuses the slice, but the driver retains the messages
	for i := range messages {
		m := &messages[i]
		s.send(m.To, PeerBody{Raft: m})
	}
	if len(e.Committed) > 0 {
		s.apply(now, e.Committed)
	}
	for _, r := range e.Reads {
		s.finishRound(r)
	}
	s.releaseReads(now)
	s.maybeSnapshot(now)
	return true
}

// apply applies committed entries. It makes the new View visible to readers before it
// wakes watchers and responds to writes, so that a woken watcher sees the change. While
// a snapshot or backup is loading, the entries are buffered. Entries beyond
// maxApplyBatch are left for later iterations of the event loop.
func (s *Server) apply(now time.Duration, entries []raft.Entry) {
	if s.loading.task != nil || len(s.loading.backlog) > 0 {
		s.loading.backlog = append(s.loading.backlog, entries...)
		return
	}
	if n := s.divergence.hashes.entriesBeforeHash(entries); n < len(entries) {
		if s.apply(now, entries[:n:n]); s.out.Fatal == nil {
			s.apply(now, entries[n:])
		}
		return
	}
	oldLevel := s.machine.View.Level
	batch := entries[:min(len(entries), cmp.Or(s.cfg.Sizes.ApplyBatch, maxApplyBatch))]
	s.stopwatches.Apply.set(true)
	results, notify, err := s.machine.Apply(s.stateEntries(batch))
	s.stopwatches.Apply.set(false)
	if err != nil {
		s.out.Fatal = err
		return
	}
	if l := s.machine.View.Level; l > oldLevel {
		s.trace(now, "cluster: the log now contains commands of level %d; downgrading to an older level is no longer possible", l)
	}
	s.view.Store(s.machine.View)
	notify()
	for i, result := range results {
		s.snapshots.bytes += len(entries[i].Data)
		s.resolveWrite(now, entries[i], result)
	}
	if s.tasks.viewCurrent {
		s.tasks.timers.start(now, s.machine.StartedTimers)
	}
	s.machine.StartedTimers = nil
	for _, old := range s.machine.ReplacedKV {
		s.out.Wake = append(s.out.Wake, old.WakeKeyWaiters)
	}
	s.machine.ReplacedKV = nil
	s.maybeHash(now)
	s.loadBackup(now)
	if len(results) < len(entries) { // even an empty slice would keep the compacted log in memory
		s.loading.backlog = entries[len(results):]
	}
	// Apply stopped early at a restore whose backup is still loading.
	if len(results) < len(batch) {
		s.trace(now, "restore: %d entries are waiting for the backup to load", len(s.loading.backlog))
		s.loading.task = s.backupLoad
	}
	if s.machine.Restored { // the restored catalog may not match the current members
		s.machine.Restored, s.tasks.nextFullReconcile = false, now
	}
}

// stateEntries converts log entries for the state machine. The result is valid until
// the next call.
func (s *Server) stateEntries(entries []raft.Entry) []state.Entry {
	s.entryBuf = s.entryBuf[:0]
	for _, e := range entries {
		s.entryBuf = append(s.entryBuf, stateEntry(e))
	}
	return s.entryBuf
}

// checkLeadership handles a change of role or leader, and retries waiting writes.
func (s *Server) checkLeadership(now time.Duration) {
	l := leadership{s.raft.Role(), s.raft.Leader(), s.raft.Term()}
	if l != s.lastLeadership {
		if l.leader != "" && (l.leader != s.lastLeadership.leader || l.role != s.lastLeadership.role) {
			s.awaitOldLeader(now)
			s.redispatch(now)
		}
		if l.role == raft.Leader && s.lastLeadership.role != raft.Leader {
			s.divergence.startLeading(now)
			s.tasks.reset(now)
		}
		s.lastLeadership = l
	}
	if len(s.writes.waiting) == 0 {
		s.retryAt = 0
		return
	}
	switch {
	case s.retryAt == 0:
		s.retryAt = now + retryInterval
	case s.retryAt <= now:
		s.redispatch(now)
		s.retryAt = now + retryInterval
	}
}

func (s *Server) isLeader() bool { return s.raft.Role() == raft.Leader }

func (s *Server) respond(resp Response) { s.out.Responses = append(s.out.Responses, resp) }
