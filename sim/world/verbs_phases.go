package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/scenario"
)

var (
	ruleElects = check.NewRule("a quorum elects a leader", "raft 2",
		"A majority of servers that are running and connected elects a leader, regardless of the state of the others.")
	ruleProgress = check.NewRule("a quorum makes progress", "raft 2",
		"A majority of servers that are running and connected commits client writes.")
	ruleQuorumAlive = check.NewRule("quorum members see each other alive", "swim 4.2",
		"Members that are running and connected consider each other alive, regardless of gossip from other members.")
	ruleQuorumCatalog = check.NewRule("quorum members are passing in the catalog", "praetor, reconciliation",
		"The leader marks the members that it sees alive as healthy in the catalog.")
)

// After injecting its faults, a random run has two recovery phases. In the first, a
// quorum of servers and the links between them recover while all other faults remain.
// That quorum must provide all of the cluster's guarantees. In the second, all servers
// recover. A simulator that heals everything at the same time never finds a cluster
// that is stuck because of a faulty minority. The idea comes from TigerBeetle.

// recover clears the faults of the selected hosts and of the links between them. The
// faults of all other hosts remain.
func (r *runner) recover(st scenario.Step) error {
	hs, err := r.hostsToRecover(st.Args[0])
	if err != nil {
		return err
	}
	hs = slices.DeleteFunc(hs, func(h *host) bool { return h.proc == nil && h.faults.bitRot != nil })
	r.quorum = hs
	r.cancelTriggers()
	r.healCount++
	if len(hs) == 0 {
		r.logf("--", "no quorum is left")
		return nil
	}
	r.recordImpairments()
	for _, h := range hs {
		h.clearFaults()
		for _, other := range hs {
			if h != other {
				h.link(other).clearFaults()
			}
		}
	}
	r.logf("--", "recovered: %s", joinNames(hs))
	if st.Args[0] == "all" && !r.canElect(hs) {
		r.quorum, r.quorumLost = nil, true
		r.logf("--", "too many disks were lost to form a quorum")
	}
	return nil
}

// canElect reports whether the hosts form a majority of the latest configuration that
// they know. It is called after "recover all", which restarts even the servers that
// left, so a server can be missing only because it lost its disk.
func (r *runner) canElect(hs []*host) bool {
	var latest server.Status
	for _, h := range hs {
		if st := h.status(); st != nil && st.ConfigIndex > latest.ConfigIndex {
			latest = *st
		}
	}
	return latest.ConfigIndex == 0 || isMajority([]raft.Configuration{latest.Config}, hs)
}

// cancelTriggers cancels all triggers that have not run, whether they are waiting for a
// condition or for their delay.
func (r *runner) cancelTriggers() {
	r.ledger.Cancel(r.pendingTriggers())
	for _, t := range r.triggers {
		t.canceled = true
	}
	r.triggers = nil
}

func (r *runner) hostsToRecover(selector string) ([]*host, error) {
	if selector == "quorum" {
		return r.pickQuorum(), nil
	}
	return r.selectHosts(selector)
}

func joinNames(hs []*host) string {
	var list []string
	for _, h := range hs {
		list = append(list, h.name)
	}
	return strings.Join(list, ",")
}

// pickQuorum picks a random minimal set of servers that can elect a leader. The set
// must be a majority of every configuration that some server considers the latest. At
// least one of its servers must also have a configuration, because a server without one
// cannot start an election. Until a configuration is committed, a majority of its
// servers may not have received it.
//
// The result is empty if too many servers have lost their disks, or if nothing has been
// committed yet, because bootstrapping requires all servers.
func (r *runner) pickQuorum() []*host {
	hasCommitted := func(h *host) bool { st := h.status(); return st != nil && st.Commit > 0 }
	if !slices.ContainsFunc(r.groupHosts(), hasCommitted) {
		return nil
	}
	var configs []raft.Configuration
	var hs []*host
	for _, h := range r.groupHosts() {
		if st := h.status(); st != nil && len(st.Config.Voters) > 0 {
			configs = append(configs, st.Config)
		}
		if !h.spec.client && h.faults.bitRot == nil {
			hs = append(hs, h)
		}
	}
	rng := r.stepRand("quorum", r.step)
	rng.Shuffle(len(hs), func(i, j int) { hs[i], hs[j] = hs[j], hs[i] })
	isQuorum := func(hs []*host) bool {
		return isMajority(configs, hs) && slices.ContainsFunc(hs, func(h *host) bool {
			st := h.status()
			return st != nil && len(st.Config.Voters) > 0
		})
	}
	if !isQuorum(hs) {
		return nil
	}
	for i := 0; i < len(hs); {
		if fewer := slices.Concat(hs[:i], hs[i+1:]); isQuorum(fewer) {
			hs = fewer
		} else {
			i++
		}
	}
	slices.SortFunc(hs, func(a, b *host) int { return a.num - b.num })
	return hs
}

// isMajority reports whether the hosts are a majority of each configuration.
func isMajority(configs []raft.Configuration, hs []*host) bool {
	for _, c := range configs {
		n := 0
		for _, v := range c.Voters {
			if slices.ContainsFunc(hs, func(h *host) bool { return h.id == v.ID }) {
				n++
			}
		}
		if n <= len(c.Voters)/2 {
			return false
		}
	}
	return len(configs) > 0
}

// progress checks that the recovered quorum works again: it has a leader, it accepts a
// write, its servers see each other alive, and the catalog lists them as healthy.
func (r *runner) progress(scenario.Step) error {
	if len(r.quorum) == 0 {
		return nil
	}
	r.workloads().StopClients()
	// Before the election's time limit starts, allow time for the servers to find each
	// other's addresses.
	r.runUntil(r.now+check.BoundRediscovery, func() bool {
		r.restartQuorum()
		return r.quorumHasLeader() || r.quorumKnowsAddresses()
	})
	for _, stage := range []struct {
		rule    *check.Rule
		timeout time.Duration
		holds   func() bool
	}{
		{ruleElects, check.BoundLeader, r.quorumHasLeader},
		{ruleProgress, check.BoundProgress, r.quorumWriter()},
		{ruleQuorumAlive, check.BoundGossip, r.quorumAlive()},
		{ruleQuorumCatalog, check.BoundCatalog, r.quorumPassing()},
	} {
		start := r.now
		holds := func() bool { r.restartQuorum(); return stage.holds() }
		ok := r.runUntil(r.now+stage.timeout, holds)
		if !ok && stage.timeout == check.BoundGossip {
			// each reconnect attempt picks one dead member at random, so allow BoundGossip for each
			ok = r.runUntil(r.now+time.Duration(r.maxDeadMembers()-1)*check.BoundGossip, holds)
		}
		if !ok {
			r.Fail(stage.rule, hostNames(r.quorum), "did not happen within %v", (r.now - start).Round(time.Second))
			return nil
		}
		r.trace.line(r.now, "--", "%s: after %v", stage.rule.Name, (r.now - start).Round(time.Millisecond))
	}
	r.progressPassed = true
	return nil
}

// restartQuorum restarts the quorum's servers that were still shutting down or leaving
// when the quorum recovered.
func (r *runner) restartQuorum() {
	for _, h := range r.quorum {
		h.boot() // no-op if it is running
	}
}

func hostNames(hs []*host) []string { return strings.Split(joinNames(hs), ",") }

// quorumHasLeader reports whether there is a leader that at least one server in the
// quorum knows about.
func (r *runner) quorumHasLeader() bool {
	l := r.leader()
	return l != nil && slices.ContainsFunc(r.quorum, func(h *host) bool {
		return h.proc != nil && h.proc.server != nil && h.proc.server.Status().Leader == l.id
	})
}

// quorumKnowsAddresses reports whether each server in the quorum knows the addresses of
// the quorum's other voters. Until then, an election may have to wait for gossip.
func (r *runner) quorumKnowsAddresses() bool {
	for _, h := range r.quorum {
		for _, other := range r.quorum {
			if h != other && h.proc != nil && h.proc.server != nil && other.proc != nil &&
				!h.proc.knowsAddressOf(other) {
				return false
			}
		}
	}
	return true
}

// knowsAddressOf reports whether this server has the current address of another voter,
// either from gossip or, failing that, from the Raft configuration.
func (p *process) knowsAddressOf(other *host) bool {
	voters := p.server.Status().Config.Voters
	i := slices.IndexFunc(voters, func(v raft.Peer) bool { return v.ID == other.id })
	m, known := p.core.Member(other.name)
	switch {
	case i < 0 && len(voters) > 0, other.spec.client:
		return true // other takes no part in this server's elections
	case known && m.ID == string(other.id):
		return m.Addr == other.gossip
	}
	return i >= 0 && voters[i].Addr == other.address().String()
}

// quorumWriter returns a condition that writes a key through each of the quorum's
// servers in turn until a write succeeds. If the leader is outside the quorum, some of
// the quorum's servers may be unable to reach it, but at least one can.
func (r *runner) quorumWriter() func() bool {
	attempts, busy, done := 0, false, false
	return func() bool {
		if len(r.quorum) == 0 {
			return true
		}
		via := r.quorum[attempts%len(r.quorum)]
		if !busy && via.spec.client {
			attempts++
		} else if !busy && via.proc != nil {
			busy = true
			r.put(via, "progress", fmt.Sprintf("progress.%d.%d", r.step.Line, attempts), func(op *history.Op) {
				done = done || op.Outcome == history.Acked
				r.after(100*time.Millisecond, func() { busy = false })
			})
			attempts++
		}
		return done
	}
}

// quorumAlive returns a condition that holds once each server in the quorum has seen
// each of the others alive, not necessarily at the same time. Requiring the same time
// would be too strict: a member outside the quorum may be able to send but not receive,
// so it keeps declaring a quorum server dead, and that server refutes the claim each
// time. The catalog follows gossip, so it flaps in the same way.
func (r *runner) quorumAlive() func() bool {
	return r.everyPairOnce(func(h, other *host) bool { return h.proc != nil && h.proc.seesAlive(other) })
}

// maxDeadMembers returns the largest number of members that any server in the quorum
// considers dead. The result is at least 1.
func (r *runner) maxDeadMembers() int {
	highest := 1
	for _, h := range r.quorum {
		dead := 0
		for _, other := range r.hosts {
			if h.proc != nil && h.proc.memberState(other) == "dead" {
				dead++
			}
		}
		highest = max(highest, dead)
	}
	return highest
}

// everyPairOnce returns a condition that holds once pred has been true at least once
// for each pair of servers in the quorum.
func (r *runner) everyPairOnce(pred func(h, other *host) bool) func() bool {
	type pair struct{ h, other *host }
	var missing []pair
	for _, h := range r.quorum {
		for _, other := range r.quorum {
			missing = append(missing, pair{h, other})
		}
	}
	return func() bool {
		missing = slices.DeleteFunc(missing, func(m pair) bool {
			inQuorum := slices.Contains(r.quorum, m.h) && slices.Contains(r.quorum, m.other)
			return !inQuorum || pred(m.h, m.other)
		})
		return len(missing) == 0
	}
}

// seesAlive reports whether this agent considers the agent on another host alive.
func (p *process) seesAlive(other *host) bool {
	m, known := p.core.Member(other.name)
	return known && m.ID == string(other.id) && m.State.Live()
}

// quorumPassing returns a condition that holds once the leader's catalog has listed
// each server in the quorum as healthy. A leader outside the quorum is exempt, because
// it may not be able to reach the quorum's servers.
func (r *runner) quorumPassing() func() bool {
	return r.everyPairOnce(func(_, other *host) bool {
		l := r.leader()
		return l != nil && (!slices.Contains(r.quorum, l) ||
			check.Health(l.proc.server.View(), other.name) == catalog.Passing)
	})
}

// status returns the latest status of the host's server, or nil if it has never run a
// server.
func (h *host) status() *server.Status {
	if h.proc != nil && h.proc.server != nil {
		return h.proc.server.Status()
	}
	return h.lastStatus
}
