package server

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/lib/wire"
	"praetor/raft"
)

// Recovery is an operator's request to continue with the given servers after the
// cluster has lost its quorum. Operators make this request under stress, often on
// several servers or on the wrong one. The server therefore first surveys all other
// servers that it knows of from its log, from the request and from gossip:
//
//	if a report shows        this server
//	a leader                 drops the request and follows that leader
//	a newer log              waits, and logs where to recover instead
//	an equal log and the     waits if the other server has the lower ID
//	  same request
//	none of these            calls raft.Recover
//
// Among servers that can reach each other, at most one recovers, and it has the newest
// log. If servers cannot reach each other, package raft keeps their histories separate.
type Recovery struct {
	Members raft.Configuration
	Unix    int64 // wall-clock time, used to order recoveries
	// RequestedUnix is when the operator made the request, or 0 if that is unknown.
	RequestedUnix int64
}

func (r *Recovery) peers() []raft.Peer {
	if r == nil {
		return nil
	}
	return slices.Concat(r.Members.Voters, r.Members.Learners)
}

// RecoveryOutcome is the result of a Recovery.
type RecoveryOutcome uint8

const (
	RecoveryApplied RecoveryOutcome = iota + 1 // this or another server has started a new epoch
	RecoveryIgnored                            // the cluster did not need recovery
)

// A Report describes a server's log. A server that wants to recover the cluster sends
// its report to all other servers, and each responds with its own. Older releases
// ignore this message.
type Report struct {
	Cluster    raft.ClusterID
	Term       raft.Term
	Last       raft.Position
	Recovering bool // the sender wants to recover and requests the receiver's report
	HasLeader  bool
	LostLog    bool // the sender has lost its log and cannot vote
}

func (r *Report) append(dst []byte) []byte {
	dst = wire.AppendUvarints(dst, uint64(r.Cluster), uint64(r.Term), uint64(r.Last.Index), uint64(r.Last.Term))
	return wire.AppendBool(wire.AppendBool(wire.AppendBool(dst, r.Recovering), r.HasLeader), r.LostLog)
}

func readReport(r *wire.Reader) *Report {
	return &Report{
		Cluster: raft.ClusterID(r.Uvarint()), Term: raft.Term(r.Uvarint()),
		Last:       readPosition(r),
		Recovering: r.Bool(), HasLeader: r.Bool(), LostLog: r.Bool(),
	}
}

// recovery is the state of a Recovery in progress.
type recovery struct {
	epoch      raft.Epoch // the log's epoch at startup
	reports    map[raft.NodeID]receivedReport
	nextSurvey time.Duration
	blockedAt  time.Duration // when recovery was last blocked
	// blockedBy is the last result of recoveryBlocker.
	blockedBy string
	applied   bool // raft.Recover was called, and its entry is not committed yet
}

type receivedReport struct {
	Report
	at time.Duration
}

const (
	surveyInterval = 200 * time.Millisecond
	// emptyPoolWait is how long a recovery waits while the gossip pool has no other
	// members. All servers named in this log may have been replaced, and the agent
	// tries to join only one of them per second.
	emptyPoolWait = 6 * time.Second
	// stragglerWait is how long a recovery waits for an unresponsive server that the
	// operator has listed or that is alive in gossip.
	stragglerWait = 10 * time.Second
)

// startupElectionWait returns how long a newly started server waits for the others to respond
// and elect a leader.
func (s *Server) startupElectionWait() time.Duration { return 4 * s.electionTimeout() }

// startRecovery starts the wait for discovery (see Config.DiscoveryTimeout), and the
// recovery if one was requested.
func (s *Server) startRecovery(now time.Duration) {
	if s.inCluster() && s.cfg.DiscoveryTimeout > 0 {
		s.discoveryDeadline = now + s.cfg.DiscoveryTimeout
	}
	if s.cfg.Recovery != nil {
		s.recovery = &recovery{
			epoch: s.raft.Epoch(), reports: map[raft.NodeID]receivedReport{}, nextSurvey: now, blockedAt: now,
		}
	}
}

// isSurveying reports whether this server is collecting reports and may still call
// raft.Recover.
func (s *Server) isSurveying() bool {
	return s.recovery != nil && !s.recovery.applied && s.cfg.Recovery.Members.IsVoter(s.cfg.ID)
}

func (s *Server) reportMessage() PeerBody {
	return PeerBody{Report: &Report{
		Cluster: s.identity().Cluster, Term: s.raft.Term(), Last: s.raft.Last(),
		Recovering: s.isSurveying(), HasLeader: s.raft.Leader() != "", LostLog: s.raft.Newcomer(),
	}}
}

func (s *Server) receiveReport(now time.Duration, from raft.NodeID, report *Report) {
	if s.isSurveying() {
		if report.Cluster != s.raft.Cluster() { // the sender has no data from this cluster
			report = &Report{LostLog: true}
		}
		s.recovery.reports[from] = receivedReport{*report, now}
	} else if report.Recovering {
		s.send(from, s.reportMessage())
		if report.Cluster == s.raft.Cluster() && report.Last.Compare(s.raft.Last()) < 0 {
			s.blockedRecoverer = from
		}
	}
}

// blockedRecoveryReason advises a recovery on this server if its log is blocking one elsewhere. Only
// this server knows the command, which names its data directory.
func (s *Server) blockedRecoveryReason() string {
	if s.blockedRecoverer == "" || s.recovery != nil {
		return ""
	}
	return fmt.Sprintf("%s was asked to recover the cluster, but this server has a newer log; to recover from it, "+
		"stop this server and %s", s.nameOf(s.blockedRecoverer), s.recoverAdvice())
}

// runRecovery repeats the survey until the recovery has ended.
func (s *Server) runRecovery(now time.Duration) {
	if s.isSurveying() && s.isLeader() {
		s.raft.StepDown(now) // a sole voter has elected itself at startup
	}
	if s.raft.Leader() != "" {
		s.blockedRecoverer = ""
	}
	r := s.recovery
	if r != nil && r.applied && raft.Term(s.machine.View.Term).Epoch() == s.raft.Epoch() {
		s.endRecovery(RecoveryApplied) // the recovery is committed; a crash before this point would have lost it
	}
	if s.recovery == nil || now < r.nextSurvey {
		return
	}
	r.nextSurvey = now + surveyInterval
	switch {
	case r.applied:
		return
	case s.raft.Leader() != "" || !s.isSurveying():
		s.dropRecovery(now, s.raft.Term())
		return
	}
	others := s.serversToSurvey()
	for _, id := range others {
		if report := r.reports[id]; report.HasLeader {
			s.dropRecovery(now, report.Term)
			return
		}
		s.send(id, s.reportMessage())
	}
	if now > r.blockedAt { // the first survey has no responses yet
		s.decideRecovery(now, others)
	}
}

// serversToSurvey returns the sorted IDs of the other servers that may have a log of
// this cluster.
func (s *Server) serversToSurvey() (ids []raft.NodeID) {
	c := s.raft.Config()
	for _, p := range slices.Concat(c.Voters, c.Learners, c.Outgoing, s.cfg.Recovery.peers()) {
		ids = append(ids, p.ID)
	}
	for _, m := range s.Pool.Members() {
		if a := agenttags.ParseAgent(m); a.Server && a.Cluster == s.raft.Cluster() {
			ids = append(ids, raft.NodeID(m.ID))
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id raft.NodeID) bool {
		m, known := s.memberOf(id)
		return id == s.cfg.ID || known && m.State.Gone()
	})
}

// decideRecovery calls raft.Recover once nothing has blocked the recovery for the
// required waiting time.
func (s *Server) decideRecovery(now time.Duration, others []raft.NodeID) {
	r, members := s.recovery, s.recoveryConfig()
	blocker := s.recoveryBlocker(now, others, members)
	if blocker != "" {
		if blocker != r.blockedBy {
			s.warn(now, "recovery: %s", blocker)
		}
		r.blockedBy, r.blockedAt = blocker, now
		return
	}
	r.blockedBy = ""
	wait, maxEpoch := s.startupElectionWait(), s.knownEpoch()
	for _, m := range s.Pool.Members() { // a failed server may return with its epoch
		if a := agenttags.ParseAgent(m); a.Cluster == s.raft.Cluster() {
			maxEpoch = max(maxEpoch, a.Epoch)
		}
	}
	if len(s.Pool.Members()) == 1 {
		wait = max(wait, emptyPoolWait)
	}
	for _, id := range others {
		report, responded := r.reports[id]
		if !responded && (members.IsVoter(id) || s.isLive(id)) {
			wait = max(wait, stragglerWait)
		}
		maxEpoch = max(maxEpoch, report.Term.Epoch())
	}
	if now-r.blockedAt < wait {
		return
	}
	// A sole voter always starts an epoch. It may be a copy, and nothing else would tell it from
	// the original.
	old := s.raft.Config()
	if sameVoters(members, old) && len(old.Voters) > 1 && !old.Joint() &&
		!s.raft.Newcomer() && maxEpoch <= s.raft.Epoch() {
		s.warn(now, "recovery: not needed because the listed servers are already the voters")
		s.endRecovery(RecoveryIgnored)
	} else if err := s.raft.Recover(now, members, s.raft.NextEpoch(maxEpoch, s.cfg.Recovery.Unix)); err != nil {
		s.out.Fatal = err
	} else {
		r.applied = true
		s.warn(now, "recovery: continuing after index %d in epoch %v with %v; previous configuration: %v",
			s.raft.LastIndex()-1, s.raft.Epoch(), members, old)
	}
}

// recoveryConfig returns the requested configuration. Servers that have lost their log
// cannot vote, so they start as learners.
func (s *Server) recoveryConfig() raft.Configuration {
	c := s.cfg.Recovery.Members.Clone()
	for _, p := range s.cfg.Recovery.Members.Voters {
		if s.recovery.reports[p.ID].LostLog {
			deletePeer(&c.Voters, p.ID)
			c.Learners = append(c.Learners, p)
		}
	}
	return c
}

// recoveryBlocker returns the reason why this server must not recover now, or "" if
// there is none. A newer log keeps blocking the recovery after its server stops,
// because the operator may have stopped that server to run the recovery there.
func (s *Server) recoveryBlocker(now time.Duration, others []raft.NodeID, members raft.Configuration) string {
	running := 1
	for _, id := range others {
		report, responded := s.recovery.reports[id]
		name, order := s.nameOf(id), report.Last.Compare(s.raft.Last())
		recovering := report.Recovering && now-report.at < s.startupElectionWait()
		switch {
		case recovering && (order > 0 || order == 0 && id < s.cfg.ID):
			return fmt.Sprintf("waiting for %s, which was also asked to recover and whose log is at least as new", name)
		case order > 0:
			return fmt.Sprintf("refused, because %s has a newer log (%v; this server has %v) and acknowledged writes could be lost. Recover on %[1]s instead, and this server will follow it. To discard those writes, stop %[1]s and restart this server",
				name, report.Last, s.raft.Last())
		case members.IsVoter(id) && (responded || s.isLive(id)):
			running++
		}
	}
	if names := s.recoveredServers(); len(names) > 0 {
		return fmt.Sprintf("refused, because the cluster was already recovered and this server lacks what was written since. Start %s; if it is lost too, stop this server and %s",
			strings.Join(names, ", "), s.recoverAdvice())
	}
	if need := len(members.Voters)/2 + 1; running < need {
		return fmt.Sprintf("waiting for %d of the %d listed voters to be running", need, len(members.Voters))
	}
	return ""
}

func (s *Server) isLive(id raft.NodeID) bool {
	m, known := s.memberOf(id)
	return known && m.State.Live()
}

// dropRecovery ends a recovery that this server will not perform. term is the current
// leader's term.
func (s *Server) dropRecovery(now time.Duration, term raft.Term) {
	if term.Epoch() > s.recovery.epoch {
		s.warn(now, "recovery: another server has recovered the cluster (epoch %v); joining the recovered cluster", term.Epoch())
		s.endRecovery(RecoveryApplied)
		return
	}
	reason := "the cluster has a leader"
	if !s.isSurveying() {
		reason = "the request does not list it as a voter"
	}
	s.warn(now, "recovery: not needed on this server, because %s; nothing was changed", reason)
	s.endRecovery(RecoveryIgnored)
}

func (s *Server) endRecovery(outcome RecoveryOutcome) { s.recovery, s.out.Recovery = nil, outcome }

// recoveredServers returns the names of the servers that have recovered the cluster and stand
// in the way of another recovery: those that are alive, and those that the operator could not
// have known about when requesting this one.
func (s *Server) recoveredServers() (names []string) {
	for _, m := range s.Pool.Members() {
		a := agenttags.ParseAgent(m)
		recovered := a.Server && a.Cluster == s.raft.Cluster() && a.Epoch > s.raft.Epoch() && !m.State.Gone()
		if recovered && (m.State.Live() || s.cfg.Recovery.RequestedUnix <= a.Epoch.Unix()) {
			names = append(names, m.Name)
		}
	}
	return names
}

// updateAbstention prevents this server from campaigning while it is unfit to lead: it
// has missed a recovery, is still discovering the other voters, is surveying them for a
// recovery, or is loading a snapshot.
func (s *Server) updateAbstention(now time.Duration) {
	unknown := func(p raft.Peer) bool { _, known := s.memberOf(p.ID); return !known }
	if s.discoveryDeadline > 0 && (now >= s.discoveryDeadline || s.raft.Leader() != "" || !s.epochs.hasVoter(unknown)) {
		s.discoveryDeadline = 0
	}
	missed := s.missedRecovery()
	loadsSnapshot := s.loading.task != nil && s.loading.task != s.backupLoad
	s.raft.Abstain(missed || s.discoveryDeadline > 0 || s.isSurveying() || loadsSnapshot)
	if missed {
		s.raft.StepDown(now) // ends a campaign; a leader has never missed a recovery
	}
}
