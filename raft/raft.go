package raft

import (
	"fmt"
	"math"
	"time"

	"praetor/internal/lib/tracepoint"
)

// Never is the Deadline of a server that has no timer running.
const Never = time.Duration(math.MaxInt64)

// longAgo is earlier than any valid time.
const longAgo = time.Duration(math.MinInt64)

// Raft is one server in a cluster. Events update its state, and Effects returns the
// work that the driver must do as a result. It is not safe for concurrent use.
type Raft struct {
	cfg      Config
	now      time.Duration // time of the last event; never decreases
	hard     HardState     // term and vote; may not be durable yet
	log      log
	members  membership
	snapshot SnapshotMeta // latest snapshot; may not be durable yet if received
	disk     disk
	out      outbox

	role         Role
	leader       NodeID // leader of the current term, or "" if unknown
	election     election
	lead         *leadership       // non-nil if and only if role is Leader
	forwarded    forwardedReads    // reads waiting for the leader's response
	catchUpIndex Index             // index a recovering server must reach, or 0 if unknown
	incoming     *incomingSnapshot // snapshot being received, or nil

	// State for recovery from a lost majority; see recover.go.
	fork              fork   // latest known point where a recovery forked the history
	ignoredBeforeFork int    // messages ignored while waiting for a Fork
	rejoinedEpoch     Epoch  // epoch of the leader that the entire log is known to match
	stopReason        string // why the server has stopped, or "" if it is running
}

// New returns a server that starts at time now from the stored state st. The server
// starts as a follower unless it is the only voter, in which case it becomes leader
// immediately. New returns an error if cfg or st is invalid.
func New(now time.Duration, cfg Config, st Stored) (*Raft, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	l, err := newLog(st)
	if err != nil {
		return nil, err
	}
	members, err := newMembership(st.Snapshot, l.entries)
	if err != nil {
		return nil, err
	}
	r := &Raft{cfg: cfg, now: now, hard: st.Hard, log: l, members: members, snapshot: st.Snapshot}
	if st.isEmpty() {
		r.hard.Vote = unknownVote
	}
	if st.Incomplete {
		r.startRecovering()
	}
	r.election.lastHeard = longAgo
	if st.Hard.Term > 0 {
		honorsLeaseAfterRestart.Hit()
		// Before the crash, this server may have acknowledged a heartbeat that the
		// leader's lease depends on. Withhold votes as if the leader had just been
		// heard from (thesis 6.4.1).
		r.election.lastHeard = now
	}
	r.forwarded.nextSeq = cfg.Rand.Uint64()
	r.resetElectionTimer()
	if r.members.quorum.isSoleVoter(cfg.ID) && !r.Fenced() && !r.hard.Newcomer() {
		r.campaign()
	}
	return r, nil
}

// Bootstrap makes an empty server start a new cluster with the given configuration. The
// server campaigns immediately. If every voter in the configuration votes for it, the
// configuration becomes the first log entry. It is safe to bootstrap several of the
// servers: one is elected and the others follow it.
//
// Until the first entry is written, the configuration exists only in memory, so the
// caller must call Bootstrap again after a crash, possibly with a different ClusterID.
// A server that has an entry from the first attempt will not vote in the second.
//
// The error is ErrNotEmpty, ErrConfiguration or ErrNotVoter.
func (r *Raft) Bootstrap(now time.Duration, cluster ClusterID, c Configuration) error {
	r.advanceClock(now)
	if err := c.Validate(); err != nil {
		return err
	}
	switch {
	case cluster == 0:
		return fmt.Errorf("bootstrap %s: %w: the cluster ID must not be 0", r.cfg.ID, ErrConfiguration)
	case r.log.last() > 0 || r.hard.Newcomer() && r.hard.Cluster != 0:
		return fmt.Errorf("bootstrap %s for cluster %x: %w", r.cfg.ID, cluster, ErrNotEmpty)
	case !contains(c.Voters, r.cfg.ID) || c.Joint():
		return fmt.Errorf("bootstrap %s with %s: %w", r.cfg.ID, c, ErrNotVoter)
	}
	r.hard.Cluster = cluster
	if r.hard.Newcomer() {
		r.hard.Vote = "" // a bootstrapping server has no earlier entries to recover
	}
	r.disk.markHardStateChanged()
	r.members.setProvisional(c.Clone())
	r.trace(bootstraps, cluster, c)
	if r.role == Follower && r.leader == "" {
		r.campaign()
	}
	return nil
}

// RestoreCommit tells a newly started server that the entry at p is committed, so that
// it can apply entries before it has a leader. The caller must have seen the entry
// committed during p.Term. RestoreCommit reports whether the log contains the entry.
func (r *Raft) RestoreCommit(p Position) bool {
	if !r.log.matches(p.Index, p.Term) {
		return false
	}
	r.log.commit = max(r.log.commit, p.Index)
	return true
}

// Deadline returns the time at which Tick should next be called.
func (r *Raft) Deadline() time.Duration {
	switch {
	case r.role == Leader:
		return r.lead.deadline()
	case r.mayCampaign() || r.leader != "":
		return min(r.election.deadline, r.forwarded.deadline())
	}
	return r.forwarded.deadline()
}

// Tick runs the timers that have expired by now. It is safe to call early or late.
func (r *Raft) Tick(now time.Duration) {
	r.advanceClock(now)
	if r.role == Leader {
		r.tickLeader()
		return
	}
	r.forwarded.expire(r)
	if r.now < r.election.deadline {
		return
	}
	r.setLeader("")
	if r.mayCampaign() {
		r.campaign()
	} else {
		r.resetElectionTimer()
	}
}

// Receive handles a message. It tolerates messages that are lost, delayed, duplicated
// or reordered, and messages from another cluster or a removed server.
func (r *Raft) Receive(now time.Duration, m Message) {
	r.advanceClock(now)
	if r.shouldAccept(m) && r.checkTerm(m) {
		if isFromLeader(m.Body) {
			r.adoptCluster(m.Cluster)
		}
		r.dispatch(m)
		r.maybeFinishRecovering()
	}
}

// shouldAccept reports whether m should be processed. It filters out messages for other
// servers or clusters, and disruptive vote requests. A server is permanently bound to a
// cluster once its log has an entry.
func (r *Raft) shouldAccept(m Message) bool {
	if m.To != r.cfg.ID || m.From == r.cfg.ID || r.stopReason != "" {
		return false
	}
	if m.Cluster != 0 && r.hard.Cluster != 0 && m.Cluster != r.hard.Cluster && r.log.last() > 0 {
		r.trace(ignoresOtherCluster, m.From, m.Cluster)
		return false
	}
	b, ok := m.Body.(VoteRequest)
	if !ok || m.Term.Epoch() < r.hard.Term.Epoch() {
		// a candidate from an old epoch learns of the recovery from the response
		return true
	}
	if !b.Transfer && r.inLeaderLease() {
		ignoresVoteRequest.Hit()
		return false
	}
	return b.LastTerm.Epoch() == m.Term.Epoch() // older releases campaign even when fenced; see Fenced
}

// isFromLeader reports whether b is a type of message that only leaders send.
func isFromLeader(b Body) bool {
	switch b.(type) {
	case AppendRequest, Heartbeat, SnapshotPart:
		return true
	}
	return false
}

// adoptCluster joins the leader's cluster if this server has no cluster or an empty
// log. It cancels any bootstrap in progress: the empty log shows that this server was
// not elected.
func (r *Raft) adoptCluster(c ClusterID) {
	if c == 0 || c == r.hard.Cluster || r.hard.Cluster != 0 && r.log.last() > 0 {
		return
	}
	if !r.members.provisional.IsZero() {
		r.CancelBootstrap(r.now)
	}
	r.hard.Cluster = c
	r.disk.markHardStateChanged()
	r.trace(joinsCluster, c)
}

// CancelBootstrap cancels a Bootstrap so that another server can bootstrap the cluster. It
// does nothing once the log has an entry.
func (r *Raft) CancelBootstrap(now time.Duration) {
	r.advanceClock(now)
	if r.members.provisional.IsZero() {
		return
	}
	r.trace(withdrawsBootstrap)
	r.members.setProvisional(Configuration{})
	r.becomeFollower(r.hard.Term)
}

// checkTerm advances to the term of m if it is newer, and reports whether m should be
// dispatched. "If one server's current term is smaller than the other's, then it
// updates its current term to the larger value. [...] If a server receives a request
// with a stale term number, it rejects the request" (raft 5.1).
func (r *Raft) checkTerm(m Message) bool {
	switch b := m.Body.(type) {
	case VoteRequest:
		if b.Pre && m.Term > r.hard.Term {
			return true // a pre-vote does not start the term (thesis 9.6)
		}
		// A pre-vote that reaches this point is for a term that has already started.
		if m.Term < r.hard.Term || b.Pre {
			rejectsStaleCandidate.Hit()
			r.send(m.From, StaleTerm{})
			return false
		}
	case VoteResponse:
		if b.Pre {
			return r.role == PreCandidate && m.Term == r.hard.Term+1
		}
	case AppendRequest, Heartbeat, SnapshotPart, ReadRequest:
		if m.Term < r.hard.Term {
			rejectsStaleLeader.Hit()
			r.send(m.From, StaleTerm{})
			return false
		}
	}
	if m.Term > r.hard.Term {
		r.becomeFollower(m.Term)
	}
	return m.Term == r.hard.Term
}

// dispatch passes a message from the current term to its handler.
func (r *Raft) dispatch(m Message) {
	switch b := m.Body.(type) {
	case VoteRequest:
		r.handleVoteRequest(m, b)
	case VoteResponse:
		r.handleVoteResponse(m.From, b)
	case AppendRequest:
		r.handleAppendRequest(m.From, b)
	case AppendAccept:
		r.handleAppendAccept(m.From, b)
	case AppendReject:
		r.handleAppendReject(m.From, b)
	case Heartbeat:
		r.handleHeartbeat(m.From, b)
	case HeartbeatAck:
		r.handleHeartbeatAck(m.From, b)
	case SnapshotPart:
		r.handleSnapshotPart(m.From, b)
	case SnapshotAck:
		r.handleSnapshotAck(m.From, b)
	case TimeoutNow:
		r.handleTimeoutNow(m.From)
	case ReadRequest:
		r.handleReadRequest(m.From, b)
	case ReadResponse:
		r.handleReadResponse(m.From, b)
	case Fork:
		r.fork = fork{m.Term.Epoch(), b.Last}
	}
}

// Persisted tells the server that all writes up to id are durable.
func (r *Raft) Persisted(now time.Duration, id WriteID) {
	r.advanceClock(now)
	r.log.stable = r.disk.markDurable(id, r.log.stable)
	r.out.messages = r.disk.release(r.out.messages)
	if r.role == Leader {
		r.advanceCommit()
	}
}

// advanceClock moves r.now forward to now. It ignores earlier times.
func (r *Raft) advanceClock(now time.Duration) { r.now = max(r.now, now) }

// trace counts a hit on the tracepoint and reports the event to Config.Trace.
func (r *Raft) trace(point *tracepoint.Kind, args ...any) {
	point.Hit()
	if r.cfg.Trace != nil {
		r.cfg.Trace(TraceEvent{
			At: r.now, Node: r.cfg.ID, Term: r.hard.Term, Step: point, What: point.Sentence(args...),
		})
	}
}
