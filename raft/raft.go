package raft

import (
	"fmt"
	"math"
	"time"

	"praetor/internal/lib/tracepoint"
)

// Never is the Deadline of a server that waits for nothing but messages.
const Never = time.Duration(math.MaxInt64)

// longAgo is a time before every time.
const longAgo = time.Duration(math.MinInt64)

// Raft is one server of a cluster. Events change its state, and Effects says what
// the driver must do about them. It is not safe for concurrent use.
type Raft struct {
	cfg      Config
	now      time.Duration // the time of the last event; it never falls
	hard     HardState     // the term and the vote, perhaps not durable yet
	log      log
	members  membership
	snapshot SnapshotMeta // the newest; a received one may not be durable yet
	disk     disk
	out      outbox

	role         Role
	leader       NodeID // the leader of this term, or "" if it is unknown
	election     election
	lead         *leadership       // not nil exactly while role is Leader
	forwarded    forwardedReads    // reads that wait for the leader's answer
	catchUpIndex Index             // a newcomer needs the log up to here; 0 if that is unknown; see recovering.go
	incoming     *incomingSnapshot // a snapshot being received, or nil

	// See recover.go.
	fork          fork   // of the newest epoch for which it is known
	forkWaits     int    // messages that were ignored for lack of it
	rejoinedEpoch Epoch  // the whole log was found in, or received from, a leader of this epoch
	stopReason    string // why the server has stopped, or ""
}

// New returns a server that starts at the time now and found st on its disk. It
// is a follower, unless it is the only voter: then it leads at once. The error
// says what is wrong with cfg or st.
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
	r.election.lastHeard = longAgo
	if st.Hard.Term > 0 {
		restarts.Hit()
		// Before the crash this server may have answered a heartbeat, and the
		// leader's lease may rely on that. So give no vote for a while, as if the
		// leader had been heard just now (thesis 6.4.1).
		r.election.lastHeard = now
	}
	r.forwarded.nextSeq = cfg.Rand.Uint64()
	r.resetElectionTimer()
	if r.members.quorum.isSoleVoter(cfg.ID) && !r.Fenced() {
		r.campaign()
	}
	return r, nil
}

// Bootstrap lets an empty server found a cluster with the given configuration.
// The server campaigns at once. If all voters of the configuration elect it, the
// configuration becomes the first entry of the log. It does no harm to bootstrap
// several of these servers: one is elected, and the others follow.
//
// Before that first entry the configuration is only in memory, so the caller
// must bootstrap again after a crash, perhaps with another ClusterID. A server
// that has an entry of the first attempt then gives no vote to the second.
//
// The error is ErrNotEmpty, ErrConfiguration or ErrNotVoter.
func (r *Raft) Bootstrap(now time.Duration, cluster ClusterID, c Configuration) error {
	r.advanceClock(now)
	if err := c.Validate(); err != nil {
		return err
	}
	switch {
	case r.log.last() > 0 || cluster == 0 || r.hard.Newcomer() && r.hard.Cluster != 0:
		return fmt.Errorf("bootstrap %s for cluster %x: %w", r.cfg.ID, cluster, ErrNotEmpty)
	case !contains(c.Voters, r.cfg.ID) || c.Joint():
		return fmt.Errorf("bootstrap %s with %s: %w", r.cfg.ID, c, ErrNotVoter)
	}
	r.hard.Cluster = cluster
	if r.hard.Newcomer() {
		r.hard.Vote = "" // a founder has every entry from the first one on
	}
	r.disk.hardChanged()
	r.members.setProvisional(c.Clone())
	r.trace(bootstraps, cluster, c)
	if r.role == Follower && r.leader == "" {
		r.campaign()
	}
	return nil
}

// RestoreCommit tells a server that has just started that the entry at p is
// committed, so that it can apply entries before it has a leader. The caller must
// have seen it committed in p's own term. RestoreCommit reports whether the log
// has the entry.
func (r *Raft) RestoreCommit(p Position) bool {
	if !r.log.matches(p.Index, p.Term) {
		return false
	}
	r.log.commit = max(r.log.commit, p.Index)
	return true
}

// Deadline returns when Tick is due next.
func (r *Raft) Deadline() time.Duration {
	switch {
	case r.role == Leader:
		return r.lead.deadline()
	case r.mayCampaign() || r.leader != "":
		return min(r.election.deadline, r.forwarded.deadline())
	}
	return r.forwarded.deadline()
}

// Tick does what is due at now. It does no harm to call it early or late.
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

// Receive handles a message. Messages may be lost, late, repeated or reordered,
// or come from another cluster or a removed server: none of that does harm.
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

// shouldAccept reports whether the message is for this server and from its cluster.
// A server belongs to a cluster for good once its log has an entry.
func (r *Raft) shouldAccept(m Message) bool {
	if m.To != r.cfg.ID || m.From == r.cfg.ID || r.stopReason != "" {
		return false
	}
	if m.Cluster != 0 && r.hard.Cluster != 0 && m.Cluster != r.hard.Cluster && r.log.last() > 0 {
		r.trace(ignoresOtherCluster, m.From, m.Cluster)
		return false
	}
	b, ok := m.Body.(VoteRequest)
	if !ok || m.Term.Epoch() < r.hard.Term.Epoch() { // the response fences such a candidate
		return true
	}
	if !b.Transfer && r.inLeaderLease() {
		ignoresVoteRequest.Hit()
		return false
	}
	return b.LastTerm.Epoch() == m.Term.Epoch() // older releases campaign although they are fenced
}

// isFromLeader reports whether only leaders send such a message.
func isFromLeader(b Body) bool {
	switch b.(type) {
	case AppendRequest, Heartbeat, SnapshotPart:
		return true
	}
	return false
}

// adoptCluster joins the leader's cluster, if this server has no cluster or an
// empty log. A server that wanted to found a cluster itself gives that up: it was
// not elected, or its log would have an entry.
func (r *Raft) adoptCluster(c ClusterID) {
	if c == 0 || c == r.hard.Cluster || r.hard.Cluster != 0 && r.log.last() > 0 {
		return
	}
	if !r.members.provisional.IsZero() {
		r.Withdraw(r.now)
	}
	r.hard.Cluster = c
	r.disk.hardChanged()
	r.trace(joinsCluster, c)
}

// Withdraw takes a Bootstrap back, so that another server can found the cluster.
// It does nothing once the log has an entry.
func (r *Raft) Withdraw(now time.Duration) {
	r.advanceClock(now)
	if r.members.provisional.IsZero() {
		return
	}
	r.trace(withdrawsBootstrap)
	r.members.setProvisional(Configuration{})
	r.becomeFollower(r.hard.Term)
}

// checkTerm moves the server to the term of the message if that is newer, and
// reports whether the message must be handled. "If one server's current term is
// smaller than the other's, then it updates its current term to the larger
// value. [...] If a server receives a request with a stale term number, it
// rejects the request" (raft 5.1).
func (r *Raft) checkTerm(m Message) bool {
	switch b := m.Body.(type) {
	case VoteRequest:
		if b.Pre && m.Term > r.hard.Term {
			return true // nobody is in that term yet (thesis 9.6)
		}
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

// dispatch hands a message of this term to its handler.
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

// advanceClock moves the clock. Time never runs backwards here.
func (r *Raft) advanceClock(now time.Duration) { r.now = max(r.now, now) }

// trace tells the caller's Trace of a step.
func (r *Raft) trace(point *tracepoint.Kind, args ...any) {
	point.Hit()
	if r.cfg.Trace != nil {
		r.cfg.Trace(TraceEvent{At: r.now, Node: r.cfg.ID, Term: r.hard.Term, Step: point, What: point.Sentence(args...)})
	}
}
