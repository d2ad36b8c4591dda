package server

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/raft"
)

// A survey is what n2 learns from n1 and n3 after it was asked to recover.
type survey struct {
	name    string
	voters  string                 // the digits of the listed voters
	reports map[byte]func(*Report) // by the sender's digit; each edits a report that equals that of n2

	blocker  string          // the reason why n2 keeps waiting, or
	outcome  RecoveryOutcome // how it ends without recovering, or
	recovers string          // the digits of the new voters
	after    time.Duration   // and when, if not after emptyPoolWait
}

func surveys() []survey {
	type reports = map[byte]func(*Report)
	const laterEpoch = raft.Epoch(1 << 32)
	equal := func(*Report) {}
	asked := func(r *Report) { r.Recovering = true }
	newer := func(r *Report) { r.Last.Index++ }
	return []survey{
		{name: "alone", voters: "2", recovers: "2"},
		{name: "equal logs", voters: "2", reports: reports{'1': equal, '3': equal}, recovers: "2"},
		{name: "a newer log", voters: "2", reports: reports{'1': equal, '3': newer}, blocker: "id-3 has a newer log"},
		{name: "a shorter log of a later term", voters: "2", blocker: "id-1 has a newer log",
			reports: reports{'1': func(r *Report) { r.Last.Index, r.Last.Term = 1, r.Last.Term+1 }}},
		{name: "a lower ID was asked too", voters: "2", reports: reports{'1': asked}, blocker: "waiting for id-1, which was also asked"},
		{name: "a higher ID was asked too", voters: "2", reports: reports{'3': asked}, recovers: "2"},
		{name: "a newer log was asked too", voters: "2",
			reports: reports{'3': func(r *Report) { asked(r); newer(r) }}, blocker: "waiting for id-3"},
		{name: "an older log was asked too", voters: "2",
			reports: reports{'1': func(r *Report) { asked(r); r.Last.Index-- }}, recovers: "2"},
		{name: "another cluster", voters: "23",
			reports: reports{'3': func(r *Report) { newer(r); r.Cluster, r.HasLeader = 1, true }}, recovers: "2"},
		{name: "a lost log", voters: "123", reports: reports{'1': func(r *Report) { r.LostLog = true }, '3': equal}, recovers: "23"},
		{name: "half of the voters", voters: "23", reports: reports{'1': equal}, blocker: "waiting for 2 of the 2"},
		{name: "a straggler", voters: "234", reports: reports{'3': equal}, recovers: "234", after: stragglerWait},
		{name: "the same voters", voters: "123", reports: reports{'1': equal, '3': equal}, outcome: RecoveryIgnored},
		{name: "the same voters and a later epoch", voters: "123", recovers: "123",
			reports: reports{'1': func(r *Report) { r.Term = laterEpoch.FirstTerm() }, '3': equal}},
		{name: "not listed", voters: "13", outcome: RecoveryIgnored},
		{name: "a leader", voters: "2", reports: reports{'3': func(r *Report) { r.HasLeader = true }}, outcome: RecoveryIgnored},
		{name: "a leader of a later epoch", voters: "2", outcome: RecoveryApplied,
			reports: reports{'3': func(r *Report) { r.HasLeader, r.Term = true, laterEpoch.FirstTerm() }}},
	}
}

func votersOf(digits string) (c raft.Configuration) {
	for _, d := range digits {
		c.Voters = append(c.Voters, raft.Peer{ID: raft.NodeID("id-" + string(d)), Addr: "10.0.0." + string(d) + ":8300"})
	}
	return c
}

// startSurvey starts n2 alone from a copy of the disk d, with a request to recover.
func startSurvey(t *testing.T, d diskLog, voters string) (*serverGroup, *node) {
	g := &serverGroup{t: t, nodes: []*node{{}}, responses: map[RequestID][]Response{}}
	d.stored.Entries = slices.Clone(d.stored.Entries)
	return g, g.start(1, func(_ int, c *Config) { c.Recovery = &Recovery{Members: votersOf(voters), Unix: g.unix()} }, d)
}

func TestSurveyDecidesRecovery(t *testing.T) {
	stopped, _, _, _ := trio(t)
	for _, c := range surveys() {
		g, n := startSurvey(t, stopped.nodes[1].log, c.voters)
		for n.isSurveying() && g.now < 12*time.Second {
			for digit, edit := range c.reports {
				report := Report{Cluster: n.raft.Cluster(), Term: n.raft.Term(), Last: n.raft.Last()}
				edit(&report)
				n.ReceivePeer(g.now, raft.NodeID("id-"+string(digit)), PeerBody{Report: &report})
			}
			g.advance(surveyInterval)
		}
		reason := n.Status().BlockedReason
		switch {
		case c.blocker != "":
			if !strings.Contains(reason, c.blocker) || n.raft.Epoch() != 0 {
				t.Errorf("%s: epoch %v, blocked by %q; want %q", c.name, n.raft.Epoch(), reason, c.blocker)
			}
		case c.outcome != 0:
			if n.recoveryOutcome != c.outcome || n.recovery != nil || n.raft.Epoch() != 0 {
				t.Errorf("%s: outcome %d in epoch %v, want %d", c.name, n.recoveryOutcome, n.raft.Epoch(), c.outcome)
			}
		default:
			got, at := n.raft.Config(), cmp.Or(c.after, emptyPoolWait)
			asWanted := sameVoters(got, votersOf(c.recovers)) && len(got.Voters)+len(got.Learners) == len(c.voters)
			if !asWanted || n.raft.Epoch() == 0 || g.now != at {
				t.Errorf("%s: %v in epoch %v at %v (%s); want %s at %v", c.name, got, n.raft.Epoch(), g.now, reason, c.recovers, at)
			}
			// The request stays in force until the recovery is committed.
			if g.advance(2 * time.Second); (n.recoveryOutcome == RecoveryApplied) != (c.recovers == "2") {
				t.Errorf("%s: outcome %d", c.name, n.recoveryOutcome)
			}
		}
	}
}

// A server that was also asked blocks a recovery only while it keeps reporting. The wait then
// starts again.
func TestRecoveryProceedsOnceItsRivalIsSilent(t *testing.T) {
	stopped, _, _, _ := trio(t)
	g, n := startSurvey(t, stopped.nodes[1].log, "2")
	n.ReceivePeer(g.now, "id-1", n.reportMessage())
	g.advance(n.startupElectionWait())
	if reason := n.Status().BlockedReason; reason != "" {
		t.Errorf("still blocked: %s", reason)
	}
	g.waitUntil("it recovers", time.Minute, func() bool { return n.raft.Epoch() > 0 })
	if want := n.startupElectionWait() - surveyInterval + emptyPoolWait; g.now != want {
		t.Errorf("recovered at %v, want %v", g.now, want)
	}
}

// A server answers a survey, and advises recovering from its own log if that is newer, until
// it has a leader.
func TestSurveyedServerReportsItsLog(t *testing.T) {
	g, l, a, b := trio(t)
	g.setUp(false, l, b)
	g.advance(2 * time.Second)
	own := Report{Cluster: a.raft.Cluster(), Term: a.raft.Term(), Last: a.raft.Last()}
	for _, c := range []struct {
		report           Report
		replies, advises bool
	}{
		{Report{Cluster: own.Cluster}, false, false},
		{Report{Cluster: own.Cluster, Last: own.Last, Recovering: true}, true, false},
		{Report{Cluster: 1, Recovering: true}, true, false},
		{Report{Cluster: own.Cluster, Recovering: true}, true, true},
	} {
		a.ReceivePeer(g.now, b.cfg.ID, PeerBody{Report: &c.report})
		isOwn := func(m PeerMessage) bool { return m.Body.Report != nil && *m.Body.Report == own }
		replies := slices.ContainsFunc(a.Effects(g.now).Peers, isOwn)
		if reason := a.Status().BlockedReason; replies != c.replies || strings.Contains(reason, "has a newer log") != c.advises {
			t.Errorf("%+v: replied %t, blocked by %q", c.report, replies, reason)
		}
	}
	g.setUp(true, l, b)
	if g.put(a, "a", ""); a.Status().BlockedReason != "" || !a.reportMessage().Report.HasLeader {
		t.Errorf("with a leader: blocked by %q, reports %+v", a.Status().BlockedReason, a.reportMessage().Report)
	}
}

// A sole voter may be a copy, so it does not lead in its old epoch.
func TestSoleVoterRecoversInNewEpoch(t *testing.T) {
	g, l := soleLeader(t)
	n := g.recoverAlone(0, l.cfg.ID, l.log, g.unix())
	if g.put(n, "a", ""); n.recoveryOutcome != RecoveryApplied || raft.Term(n.View().Term).Epoch() == 0 {
		t.Errorf("outcome %d, and a write in term %d", n.recoveryOutcome, n.View().Term)
	}
}

func TestEpochFromAnotherDatacenterHoldsBackStartingServer(t *testing.T) {
	g, l, a, b := trio(t)
	g.setUp(false, l, b)
	n := g.start(slices.Index(g.nodes, a), nil, a.log)
	for _, epoch := range []raft.Epoch{5, 0} {
		n.SetRemoteEpoch(epoch)
		g.drain()
		if reason := n.Status().BlockedReason; strings.Contains(reason, "according to another datacenter") != (epoch > 0) {
			t.Errorf("remote epoch %d: blocked by %q", epoch, reason)
		}
	}
}
