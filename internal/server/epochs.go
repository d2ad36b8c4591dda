package server

import (
	"fmt"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/lib/shell"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/swim"
)

// After a recovery, the servers that were presumed lost may return with the old history, and
// must not serve it. But a recovery drill on a copy of the data produces the same evidence: agents
// of this cluster that are in a later epoch. A server therefore weighs a report by its source:
//
//	a later epoch is reported by     this server
//	one of its voters                does not campaign, and follows Raft messages of that epoch
//	another agent or datacenter      does not campaign until it has had a leader since it started
//
// Only live agents count: the entry of a failed one may be all that is left of a drill.
// No report makes a leader step down; only Raft messages do. And if all voters are alive in this
// server's epoch, none of them has recovered the cluster, so reports are ignored. Throughout, the
// voters include those that the last recovery removed, because any of them can start another.

// An epochReport is a claim that the cluster has been recovered.
type epochReport struct {
	epoch  raft.Epoch
	source string // a member's name, or "" for another datacenter
	server bool   // the source is a server
}

// epochEvidence is what a server knows about recoveries that it has not taken part in.
type epochEvidence struct {
	voter     epochReport // the latest from a voter that is not also alive in this server's epoch
	other     epochReport // the latest from any other live agent
	remote    raft.Epoch  // see SetRemoteEpoch
	allVoters bool        // all voters are alive in this server's epoch
	hadLeader bool        // this server has had a leader since it started

	voters, formerVoters []raft.Peer // now, and before the log's epoch began

	stale bool          // gossip has changed since voter, other and allVoters were computed
	basis raft.Position // the configuration index and the log's epoch at that time
}

// latest returns the report with the latest epoch.
func (e *epochEvidence) latest() epochReport {
	return later(later(e.voter, e.other), epochReport{epoch: e.remote})
}

// later returns the later of two reports. In a tie, it prefers the one from a server.
func later(a, b epochReport) epochReport {
	if b.epoch > a.epoch || b.epoch == a.epoch && b.server && !a.server {
		return b
	}
	return a
}

// holdsBack reports whether a server whose log is in the given epoch must not campaign or serve.
func (e *epochEvidence) holdsBack(own raft.Epoch, hasLeader bool) bool {
	if hasLeader {
		return false
	}
	trustsAnyServer := !e.hadLeader && !e.allVoters
	return e.voter.epoch > own || trustsAnyServer && e.latest().epoch > own
}

// hasVoter reports whether match holds for a current or former voter.
func (e *epochEvidence) hasVoter(match func(raft.Peer) bool) bool {
	return slices.ContainsFunc(e.voters, match) || slices.ContainsFunc(e.formerVoters, match)
}

// newEpochEvidence returns the evidence of a server that starts with the given log, which is in
// epoch own. The former voters are unknown if the log has been compacted since the recovery.
func newEpochEvidence(stored raft.Stored, own raft.Epoch) epochEvidence {
	e := epochEvidence{stale: true, basis: raft.Position{Term: own.FirstTerm()}}
	first := slices.IndexFunc(stored.Entries, func(e raft.Entry) bool { return e.Term.Epoch() == own })
	if first >= 0 && stored.Snapshot.Term.Epoch() < own {
		stored.Entries = stored.Entries[:first]
		former, _ := raft.StoredConfiguration(stored)
		e.formerVoters = former.Voters
	}
	return e
}

// SetRemoteEpoch records the latest epoch in which another datacenter has seen this
// server's cluster.
func (s *Server) SetRemoteEpoch(e raft.Epoch) { s.epochs.remote, s.epochs.stale = e, true }

// updateEpochs brings the evidence up to date. It runs after every event, so it must be cheap
// if nothing has changed.
func (s *Server) updateEpochs(now time.Duration) {
	e, own := &s.epochs, s.raft.Epoch()
	e.hadLeader = e.hadLeader || s.raft.Leader() != ""
	basis := raft.Position{Index: s.raft.ConfigIndex(), Term: own.FirstTerm()}
	if !e.stale && basis == e.basis {
		return
	}
	if basis.Term != e.basis.Term {
		e.formerVoters = e.voters
	}
	old := e.latest()
	e.voters = s.raft.Config().Voters
	e.stale, e.basis, e.voter, e.other = false, basis, epochReport{}, epochReport{}
	for _, m := range s.Pool.Members() {
		a, id := agenttags.ParseAgent(m), raft.NodeID(m.ID)
		report := epochReport{a.Epoch, m.Name, a.Server}
		switch {
		case a.Cluster != s.raft.Cluster() || a.Epoch <= own || !m.State.Live():
		case a.Server && s.mayHaveRecovered(id):
			e.voter = later(e.voter, report)
		default:
			e.other = later(e.other, report)
		}
	}
	e.allVoters = !e.hasVoter(func(p raft.Peer) bool { return s.mayHaveRecovered(p.ID) })
	if r := e.other; r.epoch > old.epoch && e.voter.epoch < r.epoch && s.raft.Leader() != "" {
		s.warn(now, "cluster: ignoring %s, which reports a recovery (epoch %v) that none of the voters took part in. "+
			"If it comes from a recovery drill, stop it; otherwise two clusters are serving, and this one is out of date",
			r.source, r.epoch)
	}
}

// mayHaveRecovered reports whether a server is another voter, and gossip does not show it alive in
// this server's epoch.
func (s *Server) mayHaveRecovered(id raft.NodeID) bool {
	m, known := s.memberOf(id)
	return id != s.cfg.ID && s.epochs.hasVoter(func(p raft.Peer) bool { return p.ID == id }) &&
		!(known && m.State.Live() && agenttags.ParseAgent(m).Identity == s.identity())
}

// isForeign reports whether a member belongs to another cluster, or to a later epoch of this one.
func (s *Server) isForeign(m swim.Member) bool {
	a := agenttags.ParseAgent(m)
	return a.Cluster != 0 && (a.Cluster != s.raft.Cluster() || a.Epoch > s.raft.Term().Epoch())
}

// knownEpoch returns the latest epoch known from Raft, gossip or another datacenter.
func (s *Server) knownEpoch() raft.Epoch { return max(s.raft.Term().Epoch(), s.epochs.latest().epoch) }

// missedRecovery reports whether this server must assume that its log predates a recovery. Raft
// persists a later epoch that it learns from a peer. A report is not persisted, because any
// member of the gossip pool could make one.
func (s *Server) missedRecovery() bool {
	return s.inCluster() && (s.raft.Fenced() || s.epochs.holdsBack(s.raft.Epoch(), s.raft.Leader() != ""))
}

// usableLeader returns the current leader, or "" if a recovery has superseded this server's log.
func (s *Server) usableLeader() raft.NodeID {
	if s.missedRecovery() {
		return ""
	}
	return s.raft.Leader()
}

// epochAwareLevel is the first command level whose servers understand epochs, and so
// stop using their old history after a recovery.
const epochAwareLevel state.Level = 4

// admitsMessage reports whether a message may be passed to Raft, which would adopt its term.
func (s *Server) admitsMessage(now time.Duration, m *raft.Message) bool {
	switch term := s.raft.Term(); {
	case m.Term <= term || !s.inCluster():
	case m.Term.Epoch() > term.Epoch():
		// A voter's own message is enough, because gossip may be down.
		return s.epochs.voter.epoch >= m.Term.Epoch() || s.recovery != nil || s.mayHaveRecovered(m.From)
	case s.isLeader() && s.raft.Epoch() > 0 && s.levelOfServer(m.From) < epochAwareLevel &&
		!s.raft.Config().IsVoter(m.From):
		// Such a server adopts the leader's term, and then campaigns with the old history.
		s.warnRejected(now, swim.Member{ID: string(m.From), Name: s.nameOf(m.From), Addr: s.addrOf(m.From)},
			"runs an older release and has a log from before the recovery; stop it and remove its raft directory")
		return false
	}
	return true
}

// missedRecoveryReason explains why missedRecovery is true, and what to do.
func (s *Server) missedRecoveryReason() string {
	r := s.epochs.latest()
	source, drill := "another datacenter", ""
	switch {
	case r.epoch < s.knownEpoch():
		source = "its Raft term" // Raft has stored the epoch, and gossip does not show it
	case r == s.epochs.other && !s.raft.Fenced():
		drill = fmt.Sprintf("If %s comes from a recovery drill, stop %[1]s. ", r.source)
		fallthrough
	case r.source != "":
		source = r.source
	}
	reason := fmt.Sprintf("the cluster was recovered without this server (epoch %v), according to %s. %s",
		s.knownEpoch(), source, drill)
	switch {
	case r.server && drill != "":
		return reason + "Otherwise, this server may have writes that the recovered cluster lacks. To join that cluster, " +
			"stop this server, copy its data directory to a safe place, and " + s.wipeAdvice()
	case r.server:
		return reason + fmt.Sprintf("Check that %s can reach this server's server port", r.source)
	}
	return reason + "Start the recovered servers; if they are lost too, stop this server and " + s.recoverAdvice()
}

func (s *Server) wipeAdvice() string {
	return fmt.Sprintf("run 'rm -r %s'", shell.Quote(s.cfg.DataDir+"/raft"))
}

func (s *Server) recoverAdvice() string {
	return fmt.Sprintf("run 'praetor operator raft recover -data-dir=%s'", shell.Quote(s.cfg.DataDir))
}
