package server

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
	"praetor/swim/coordinate"
)

// Effects is what the driver must do after an event. Any part may be empty.
// SnapshotParts go to disk before Writes, which may refer to them, and Loads may
// refer to Writes.
type Effects struct {
	SnapshotParts []raft.SnapshotPart // of a snapshot that the leader sends, to store beside the log
	SnapshotReads []raft.SnapshotRead // read these from the newest snapshot, then call SnapshotData
	Snapshot      *SnapshotTask       // write a snapshot, then call SnapshotSaved

	Writes       []raft.Write  // make durable in this order, then call Persisted
	Loads        []*LoadTask   // read these saved states, then call Loaded
	Wake         []func()      // call these on another goroutine: they wake readers of a replaced state
	Peers        []PeerMessage // send these over the server port; they may be lost
	Responses    []Response    // the requests that have ended
	swim.Effects               // of gossip

	Recovery    RecoveryOutcome // not 0: Config.Recovery has ended, and must not be passed again
	ReadyToStop bool            // a Resign is complete: the driver may stop
	Fatal       error           // the server cannot continue: stop it and show the error
}

// Server is the core of one server: Raft, gossip, the replicated state, and the
// duties of a leader. One goroutine drives it: after each event it calls the
// method for that event, then Effects, and does what Effects returns. The
// methods of the gossip pool are among those for events. Only View, Current,
// LastContact and Status may be called from any goroutine.
type Server struct {
	cfg Config
	*swim.Pool
	raft     *raft.Raft
	machine  state.Machine
	entryBuf []state.Entry // by the last call of commands
	writes   writes
	barriers barriers
	duties   duties
	boot     bootstrap
	recovery *recovery // nil unless Config.Recovery is under way

	snapshots   snapshots
	loading     loading
	backupLoad  *LoadTask // the last task that read a complete backup
	coordinates coordinates
	contact     contact
	shutdown    *shutdownState // nil unless Resign was called
	leaving     *leaveState    // nil unless Withdraw was called

	out       Effects
	lastPeers []PeerMessage // returned by the last call of Effects; kept to reuse its memory
	fatal     error         // returned by Effects; the server does nothing any more
	lastSeen  leadership    // as of the last settle
	retryAt   time.Duration // when waiting writes are tried again; 0: none wait

	nextCleanup time.Duration // when the next slice of a cleanup is due

	membersChanged    bool          // since the last Status
	discoveryDeadline time.Duration // see Config.DiscoveryTimeout; 0 once the wait is over
	gossipEpoch       raft.Epoch    // the highest that gossip shows for this cluster
	remoteEpoch       raft.Epoch    // see SetRemoteEpoch

	published atomic.Pointer[state.View]
	lease     atomic.Int64 // nanoseconds: View is current until then
	status    atomic.Pointer[Status]
}

// leadership is the part of Raft's state that writes and duties depend on.
type leadership struct {
	role   raft.Role
	leader raft.NodeID
	term   raft.Term
}

// retryInterval is the time between two attempts to send a write whose server
// did nothing with it.
const retryInterval = 50 * time.Millisecond

// New makes a server from its configuration and from what its disk holds: the
// log, and the View that LoadView read from the snapshot, or nil if there is
// none.
func New(now time.Duration, cfg Config, stored raft.Stored, snapshot *state.View) (*Server, error) {
	cfg.setDefaults()
	var got uint64
	if snapshot != nil {
		got = snapshot.Index
	}
	if want := uint64(stored.Snapshot.Index); got != want {
		return nil, fmt.Errorf("server: the snapshot is of index %d, but the log goes on from %d", got, want)
	}
	s := &Server{
		cfg:         cfg,
		machine:     state.NewMachine(),
		backupLoad:  new(LoadTask),
		writes:      newWrites(forwardID(cfg.Rand.Uint64() >> 1)),
		barriers:    barriers{rounds: map[raft.ReadID]*round{}},
		duties:      newDuties(),
		coordinates: coordinates{waiting: map[string]coordinate.Coordinate{}},
	}
	s.machine.Level = cfg.Level
	s.contact.currentAt.Store(never)
	if snapshot != nil {
		s.machine.View = snapshot
		s.snapshots.last = snapshot.Index
	}
	if err := s.restore(now, stored); err != nil {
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

func (s *Server) restore(now time.Duration, stored raft.Stored) (err error) {
	s.published.Store(s.machine.View)
	s.raft, err = raft.New(now, s.raftConfig(), stored)
	if err != nil {
		return fmt.Errorf("server: raft: %w", err)
	}
	s.boot = s.newBootstrap()
	s.startRecovery(now)
	s.resume(now, stored)
	return nil
}

// Tick tells the server that time has passed. Call it when Deadline has come.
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

// Deadline returns when Tick is due next; 0 means at once.
func (s *Server) Deadline() time.Duration {
	if s.fatal != nil {
		return raft.Never
	}
	if s.hasBacklog() {
		return 0
	}
	d := min(s.raft.Deadline(), s.Pool.Deadline(), s.duties.deadline(s.isLeader()))
	if at, ok := s.writes.nextExpiry(); ok {
		d = min(d, at)
	}
	if at, ok := s.barriers.nextExpiry(); ok {
		d = min(d, at)
	}
	if at, ok := s.barriers.nextRound(); ok && s.usableLeader() != "" {
		d = min(d, at)
	}
	if at, ok := s.coordinates.deadline(); ok {
		d = min(d, at)
	}
	if s.writes.orphansAt > 0 {
		d = min(d, s.writes.orphansAt)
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
	if s.contact.resumeAt > 0 {
		d = min(d, s.contact.resumeAt)
	}
	if s.leaving != nil {
		d = min(d, s.leaving.deadline())
	}
	return d
}

// ReceivePeer takes in a message from another server.
func (s *Server) ReceivePeer(now time.Duration, from raft.NodeID, b PeerBody) {
	switch {
	case b.Raft != nil && s.isUnfenced(b.Raft):
		s.warnRejected(now, swim.Member{ID: string(from), Name: s.nameOf(from), Addr: s.addrOf(from)}, "runs an older release with the history from before the recovery; stop it and remove its raft directory")
	case b.Raft != nil:
		s.raft.Receive(now, *b.Raft)
		if s.raft.Leader() == from {
			s.contact.observe(now, s.raft.Term(), b.Raft.Body)
		}
	case b.Forward != nil:
		s.receiveForward(now, from, b.Forward)
	case b.Reply != nil:
		s.receiveReply(now, from, b.Reply)
	case b.Report != nil:
		s.receiveReport(now, from, b.Report)
	}
}

// Persisted tells the server that a Write, and every one before it, is durable.
func (s *Server) Persisted(now time.Duration, id raft.WriteID) { s.raft.Persisted(now, id) }

// DropLease tells the server that its clock may have stood still; see
// raft.DropLease.
func (s *Server) DropLease(now time.Duration) { s.raft.DropLease(now) }

// Effects returns what the driver must do, and forgets it. The slice Peers is
// valid until the next call; the driver may keep what it points to. After a
// Fatal error Effects returns nothing but that error.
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

// runUntilIdle lets the parts of the server react to each other until nothing changes
// any more. After a Fatal error it does nothing: the entry that could not be
// applied is missing from the state.
func (s *Server) runUntilIdle(now time.Duration) {
	s.applyBacklog(now)
	for s.out.Fatal == nil {
		s.runRecovery(now)
		s.updateAbstention(now)
		s.checkLeadership(now)
		s.finishTransfers()
		s.advanceShutdown(now)
		s.advanceLeave(now)
		s.startRounds(now)
		s.runBootstrap(now)
		s.runDuties(now)
		progress := s.drainGossip()
		progress = s.drainRaft(now) || progress
		if !progress {
			break
		}
	}
	s.out.Fatal = cmp.Or(s.out.Fatal, s.raft.Err())
	s.publishFreshness(now)
}

// drainRaft carries out the effects of Raft.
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
	messages := slices.Clone(e.Messages) // Raft reuses the slice, and the driver keeps messages longer
	for i := range messages {
		m := &messages[i]
		s.send(m.To, PeerBody{Raft: m})
	}
	if len(e.Committed) > 0 {
		s.apply(now, e.Committed)
	}
	for _, r := range e.Reads {
		s.roundDone(r)
	}
	s.releaseReads(now)
	s.maybeSnapshot(now)
	return true
}

// apply runs committed entries. It publishes the new View first, and then wakes
// watchers and answers writes, so that a watcher which wakes sees the change.
// While another state is being loaded, the entries wait for it. If there are
// many, some wait for the next turns of the loop.
func (s *Server) apply(now time.Duration, entries []raft.Entry) {
	if s.loading.task != nil || len(s.loading.waiting) > 0 {
		s.loading.waiting = append(s.loading.waiting, entries...)
		return
	}
	before := s.machine.View.Level
	batch := entries[:min(len(entries), maxApplyBatch)]
	results, notify, err := s.machine.Apply(s.stateEntries(batch))
	if err != nil {
		s.out.Fatal = err
		return
	}
	if l := s.machine.View.Level; l > before {
		s.trace(now, "cluster: what the log holds now only servers of level %d understand; there is no way back to older ones", l)
	}
	s.published.Store(s.machine.View)
	notify()
	for i, result := range results {
		s.snapshots.bytes += len(entries[i].Data)
		s.resolveWrite(now, entries[i], result)
	}
	if s.duties.ready {
		s.duties.timers.start(now, s.machine.StartedTimers)
	}
	s.machine.StartedTimers = nil
	for _, old := range s.machine.Replaced {
		s.out.Wake = append(s.out.Wake, old.AbandonKeys)
	}
	s.machine.Replaced = nil
	s.loadBackup(now)
	s.loading.waiting = entries[len(results):]
	if len(results) < len(batch) {
		s.trace(now, "restore: %d entries wait until it has read the backup", len(s.loading.waiting))
		s.loading.task = s.backupLoad
	}
	if s.machine.Restored { // the restored catalog may be wrong about the members of today
		s.machine.Restored, s.duties.nextFullReconcile = false, now
	}
}

// stateEntries converts entries for the state. The result is valid until the next
// call.
func (s *Server) stateEntries(entries []raft.Entry) []state.Entry {
	s.entryBuf = s.entryBuf[:0]
	for _, e := range entries {
		s.entryBuf = append(s.entryBuf, stateEntry(e))
	}
	return s.entryBuf
}

// checkLeadership reacts to a change of role or leader.
func (s *Server) checkLeadership(now time.Duration) {
	l := leadership{s.raft.Role(), s.raft.Leader(), s.raft.Term()}
	if l != s.lastSeen {
		if l.leader != "" && (l.leader != s.lastSeen.leader || l.role != s.lastSeen.role) {
			s.awaitOldLeader(now)
			s.redispatch(now)
		}
		if l.role == raft.Leader && s.lastSeen.role != raft.Leader {
			s.duties.reset(now)
		}
		s.lastSeen = l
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

// publishFreshness publishes how current the View is, for readers on other
// goroutines.
func (s *Server) publishFreshness(now time.Duration) {
	s.contact.advance(s.machine.View)
	lease := s.raft.LeaseUntil()
	if s.machine.View.Term < uint64(s.raft.Term()) {
		lease = 0 // entries that earlier leaders have acknowledged are not applied yet
	}
	s.lease.Store(int64(lease))
	if s.Current(now) {
		s.contact.currentAt.Store(int64(now))
	}
	s.updateViewAge(now)
	s.publishStatus(now)
}
