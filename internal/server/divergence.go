package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/raft"
)

// Raft assumes that a majority remembers its votes. If most servers are restored from
// file backups, they can elect a second leader for a term, and two logs can then hold
// different entries with the same index and term. Raft cannot see that, so the servers
// compare checksums of their logs (checksum.go) and hashes of their states (statecheck.go).
//
// A follower compares its log with each leader's before Raft receives any of that
// leader's entries or its commit index, and about once a second afterward. A follower
// that differs therefore acknowledges nothing, and a leader that differs from a majority
// commits nothing and confirms no read. The first comparison overlaps with the election:
//
//	candidate                   follower
//	vote? --------------------->
//	<--------------------------- CheckRequest, vote
//	CheckReply, append -------->  same log
//	<--------------------------- match
//
// Each request carries the follower's verdict, so the leader knows who is on its side:
//
//	if                                         then
//	a majority differs from the leader         the leader stops
//	a follower differs, a majority agrees      that follower stops
//	a follower differs, no majority is known   it serves no reads and is unhealthy
type divergence struct {
	own     leaderCheck
	reports map[raft.NodeID]*CheckRequest // on a leader, each member's last request
	hashes  stateCheck

	// These outlast the leader that they were found with, until another comparison ends.
	log, state difference
	compared   bool // the log has been compared with a leader's since the start
	unproven   bool // the log from the disk was incomparable, so reads wait for the state hash
	stopped    bool
}

// A difference records where this server differs from a leader. Its zero value means none.
type difference struct {
	leader raft.NodeID
	index  raft.Index
}

// leaderCheck is a follower's comparison of its log with that of one leader or candidate.
type leaderCheck struct {
	leader   raft.NodeID
	term     raft.Term
	since    time.Duration // when it made contact
	leading  bool          // it has sent a message that only leaders send
	followed bool          // Raft has accepted it as the leader
	verdict  verdict
	held     []arrival // its messages, while the verdict is undecided

	requested raft.Position // the end of the range in the last request; zero once it is answered
	required  raft.Index    // see logTail.judge; as of the last request
	done      raft.Index    // the logs have been compared up to here
	nextAt    time.Duration // when the next request is due
}

// An arrival is a message and the time at which it reached this server. A message that has been
// held proves the View to be current only as of that time.
type arrival struct {
	message *raft.Message
	at      time.Duration
}

const (
	checkInterval = time.Second // between a follower's requests
	maxHeld       = 1024        // further messages are dropped, and the leader resends them
)

func (s *Server) logTail() logTail {
	base, entries := s.raft.Entries()
	return logTail{base, entries}
}

// receiveRaft passes a message to Raft, except for what a leader must not tell this
// server until their logs have been compared.
func (s *Server) receiveRaft(now time.Duration, a arrival) {
	c, m := &s.divergence.own, a.message
	switch b := m.Body.(type) {
	case raft.VoteRequest:
		s.raft.Receive(now, *m)
		metLeader := c.term == m.Term && c.leading
		if !b.Pre && s.raft.Leader() == "" && m.Term == s.raft.Term() && !metLeader {
			s.meet(now, m, false)
		}
		return
	case raft.AppendRequest, raft.SnapshotPart, raft.Heartbeat:
		if s.meet(now, m, true) {
			break
		}
		// If the reply is slow or the logs differ, heartbeats still keep this server from
		// campaigning.
		h, isHeartbeat := b.(raft.Heartbeat)
		if !isHeartbeat || c.verdict == undecided && len(c.held) == 0 {
			if c.verdict == undecided && len(c.held) < cmp.Or(s.cfg.Sizes.HeldMessages, maxHeld) {
				c.held = append(c.held, a)
			}
			return
		}
		h.Commit = 0
		m = &raft.Message{From: m.From, To: m.To, Cluster: m.Cluster, Term: m.Term, Body: h}
	}
	s.raft.Receive(now, *m)
	if s.raft.Leader() == m.From {
		s.freshness.observe(a.at, s.raft.Term(), m.Body)
	}
}

// meet starts a comparison with the sender of m if it is a new leader or candidate. It
// reports whether Raft may receive all of m.
func (s *Server) meet(now time.Duration, m *raft.Message, leading bool) bool {
	c, empty := &s.divergence.own, s.raft.LastIndex() == 0
	foreign := m.Cluster != s.raft.Cluster() && !empty
	if s.cfg.Level < comparisonLevel || m.To != s.cfg.ID || m.Term < s.raft.Term() || foreign {
		return true // there is no comparison, or Raft rejects the message
	}
	if c.leader != m.From || c.term != m.Term {
		*c = leaderCheck{leader: m.From, term: m.Term, since: now, nextAt: now}
	}
	if leading && !c.leading {
		c.leading, c.nextAt = true, now
	}
	if c.verdict == undecided && leading && (empty || s.cannotCompare(now)) {
		s.acceptLeader(now, incomparable, false)
	}
	if c.verdict == undecided && now >= c.nextAt && !empty {
		s.requestCheck(now, cmp.Or(c.requested, s.raft.Last())) // repeating a request keeps a slow reply valid
	}
	return c.accepted()
}

func (c *leaderCheck) accepted() bool { return c.verdict == sameLog || c.verdict == incomparable }

// cannotCompare reports whether the leader runs an older release. A leader that gossip
// has not discovered is taken for one if it does not reply in time.
func (s *Server) cannotCompare(now time.Duration) bool {
	c := &s.divergence.own
	_, known := s.memberOf(c.leader)
	return s.levelOfServer(c.leader) < comparisonLevel && (known || now >= c.since+s.startupElectionWait())
}

// requestCheck asks the leader for a checksum of the entries up to last that have not
// been compared yet.
func (s *Server) requestCheck(now time.Duration, last raft.Position) {
	d, c := &s.divergence, &s.divergence.own
	c.requested, c.nextAt = last, now+checkInterval
	if c.verdict == undecided {
		c.nextAt = now + s.heartbeatInterval()
	}
	switch {
	case c.term.Epoch() != s.raft.Epoch():
		c.required = 0 // a recovery may have dropped committed entries; see raft.Recover
	case last.Term == c.term:
		c.required = last.Index // a leader has all entries of its own term
	default:
		c.required = min(last.Index, s.raft.Committed()) // raft 5.4.3
	}
	req := &CheckRequest{
		CheckHeader: CheckHeader{checkVersion, s.raft.Cluster(), c.term},
		Log:         LogRange{From: max(s.raft.FirstIndex(), c.done+1), To: last},
		State:       d.hashes.own, Verdict: c.verdict, WantsCompare: s.wantsStateCheck(),
	}
	if c.verdict == differentLog {
		req.Log.From, req.DiffersAt = last.Index+1, d.log.index
	} else if d.state.leader == c.leader {
		req.DiffersAt = d.state.index
	}
	if !s.cannotCompare(now) {
		s.send(c.leader, PeerBody{Check: req})
	}
}

// runChecks sends the periodic requests. It needs no timer, because heartbeats keep a
// follower busy.
func (s *Server) runChecks(now time.Duration) {
	d, c := &s.divergence, &s.divergence.own
	switch leader := s.raft.Leader(); {
	case leader == s.cfg.ID:
		d.log, d.state, d.unproven, d.compared = difference{}, difference{}, false, true
	case leader != "" && leader == c.leader && c.term == s.raft.Term():
		c.followed = true
		manyNew := c.accepted() && c.requested.Index == 0 && s.raft.LastIndex() >= c.done+maxSumEntries/4
		if c.verdict != undecided && s.raft.LastIndex() > 0 && (now >= c.nextAt || manyNew) {
			s.requestCheck(now, s.raft.Last())
		}
	case c.followed:
		*c = leaderCheck{} // if the leader returns, it may have been restored in the meantime
	}
}

// receiveCheckReply handles a reply from the leader or candidate under comparison.
func (s *Server) receiveCheckReply(now time.Duration, from raft.NodeID, r *CheckReply) {
	d, c := &s.divergence, &s.divergence.own
	if from != c.leader || r.Term != c.term || r.Cluster != s.raft.Cluster() {
		return
	}
	if r.Version != checkVersion {
		if c.verdict == undecided {
			s.acceptLeader(now, incomparable, false)
		}
		return
	}
	if r.Requested == c.requested && c.requested.Index > 0 && c.verdict != differentLog {
		s.compareLogChecksum(now, r)
	}
	if c.verdict == differentLog {
		s.stopIfMajority("log", d.log.index, r.SameLog)
	} else if c.accepted() {
		s.compareStateHash(now, r)
	}
}

// compareLogChecksum acts on the leader's checksum.
func (s *Server) compareLogChecksum(now time.Duration, r *CheckReply) {
	d, c := &s.divergence, &s.divergence.own
	v, at := s.logTail().compare(c.required, r.Log, r.LogSum)
	c.requested = raft.Position{}
	switch {
	case v == undecided:
		s.requestCheck(now, at)
	case v == differentLog && !c.leading: // a candidate that will lose may lack committed entries
	case v == differentLog:
		c.verdict, c.held, c.nextAt = v, nil, now
		d.log = difference{c.leader, at.Index}
		s.warn(now, "divergence: %s", s.divergenceReason())
		s.requestCheck(now, s.raft.Last())
	case c.verdict == undecided:
		c.done = at.Index
		s.acceptLeader(now, v, true)
	default:
		c.done = r.Requested.Index
	}
}

// acceptLeader ends the first comparison with a leader, and passes the held messages to
// Raft. canCompare reports whether the leader will compare states.
func (s *Server) acceptLeader(now time.Duration, v verdict, canCompare bool) {
	d, c := &s.divergence, &s.divergence.own
	held := c.held
	c.verdict, c.held, c.nextAt = v, nil, now
	inDoubt := v == incomparable && (!d.compared || d.log.index > 0)
	d.unproven = canCompare && (d.unproven || inDoubt)
	d.log, d.compared = difference{}, true
	if !canCompare {
		d.state = difference{}
	}
	for _, a := range held {
		s.receiveRaft(now, a)
	}
}

// receiveCheckRequest answers a follower's request, and stops this server if a majority
// has found its log to be different.
func (s *Server) receiveCheckRequest(now time.Duration, from raft.NodeID, req *CheckRequest) {
	d := &s.divergence
	mayLead := s.isLeader() || s.raft.Role() == raft.Candidate
	if req.Cluster != s.raft.Cluster() || req.Term != s.raft.Term() || !mayLead {
		return
	}
	if req.Version == checkVersion && s.isLeader() && s.raft.Config().Contains(from) {
		if old := s.reportOf(from); req.DiffersAt > 0 && (old == nil || old.DiffersAt == 0) {
			s.warn(now, "divergence: the data of %s differs from this server's at or before index %d",
				s.nameOf(from), req.DiffersAt)
		}
		d.reports[from] = req
		if req.Verdict == differentLog {
			differs := func(r *CheckRequest) bool { return r.Verdict == differentLog }
			s.stopIfMajority("log", req.DiffersAt, s.reporters(differs))
		}
		s.checkOwnStateHash()
		s.maybeStartStateCheck(now, req)
	}
	reply := s.checkReply(from)
	reply.Requested = req.Log.To
	reply.Log, reply.LogSum = s.logTail().answer(req.Log)
	s.send(from, PeerBody{CheckReply: reply})
}

// checkReply returns a reply without a checksum of the log.
func (s *Server) checkReply(to raft.NodeID) *CheckReply {
	d := &s.divergence
	reply := &CheckReply{CheckHeader: CheckHeader{checkVersion, s.raft.Cluster(), s.raft.Term()}}
	if !s.isLeader() {
		return reply
	}
	reply.State = d.hashes.own
	if s.hasDiverged(to) {
		follows := func(r *CheckRequest) bool { return r.Verdict == sameLog || r.Verdict == incomparable }
		reply.SameLog = append(s.reporters(follows), s.cfg.ID)
		reply.SameState = append(s.reporters(func(r *CheckRequest) bool { return r.State == reply.State }), s.cfg.ID)
	}
	return reply
}

// reportOf returns a member's last request in this term, or nil.
func (s *Server) reportOf(id raft.NodeID) *CheckRequest {
	if r := s.divergence.reports[id]; r != nil && r.Term == s.raft.Term() {
		return r
	}
	return nil
}

// reporters returns the voters whose last request satisfies match.
func (s *Server) reporters(match func(*CheckRequest) bool) (ids []raft.NodeID) {
	c := s.raft.Config()
	for _, p := range slices.Concat(c.Voters, c.Outgoing) {
		if r := s.reportOf(p.ID); r != nil && match(r) && !slices.Contains(ids, p.ID) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// hasDiverged reports whether a follower has told this leader that they differ.
func (s *Server) hasDiverged(id raft.NodeID) bool {
	r := s.reportOf(id)
	return r != nil && r.DiffersAt > 0 && !s.isBelowLevel(id, comparisonLevel)
}

// stopIfMajority stops this server if others, from which it differs, are a majority of
// the voters.
func (s *Server) stopIfMajority(what string, index raft.Index, others []raft.NodeID) {
	c := s.raft.Config()
	if !isMajority(others, c.Voters) || c.Joint() && !isMajority(others, c.Outgoing) {
		return
	}
	var names []string
	for _, id := range others {
		names = append(names, s.nameOf(id))
	}
	slices.Sort(names)
	s.divergence.stopped = true
	s.out.Fatal = cmp.Or(s.out.Fatal, fmt.Errorf(
		"%w: at or before index %d, this server's %s differs from that of %s, a majority of the voters",
		raft.ErrDiverged, index, what, strings.Join(names, ", ")))
}

func isMajority(ids []raft.NodeID, voters []raft.Peer) bool {
	n := 0
	for _, p := range voters {
		if slices.Contains(ids, p.ID) {
			n++
		}
	}
	return n > len(voters)/2
}

// suspect reports whether this server's data is in doubt, so that it serves no reads.
func (d *divergence) suspect() bool {
	return d.log.index > 0 || d.state.index > 0 || d.unproven || d.stopped
}

// mayStartReads reports whether there is a leader whose read index applies to this
// server's log.
func (s *Server) mayStartReads() bool {
	d, leader := &s.divergence, s.usableLeader()
	checked := leader == s.cfg.ID || s.cfg.Level < comparisonLevel || leader == d.own.leader && d.own.accepted()
	return leader != "" && checked && !d.suspect()
}

// divergenceReason explains why this server serves no reads although it keeps running:
// its log was cut, or it differs from a leader and no majority is known. Otherwise it
// returns "".
func (s *Server) divergenceReason() string {
	what, diff := "log", s.divergence.log
	if diff.index == 0 {
		what, diff = "state", s.divergence.state
	}
	if diff.index == 0 {
		return s.truncatedLogReason()
	}
	return fmt.Sprintf("at or before index %d, this server's %s differs from that of %s, and no majority is known "+
		"to agree with either, so this server serves no reads; start the other servers",
		diff.index, what, s.nameOf(diff.leader))
}
