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
		"A majority of servers that run and reach each other is enough for everything, whatever has become of the others.")
	ruleProgress = check.NewRule("a quorum makes progress", "raft 2",
		"A majority of servers that run and reach each other commits what clients ask for.")
	ruleQuorumAlive = check.NewRule("a quorum sees itself alive", "swim 4.2",
		"Members that run and reach each other take each other for alive, whatever is rumoured elsewhere.")
	ruleQuorumCatalog = check.NewRule("a quorum's catalog agrees", "praetor, reconciliation",
		"A leader writes into the catalog that those whom it sees alive are well.")
)

// After its faults, a random run has two phases. In the first phase a quorum of
// servers recovers, with the links between them. All other faults stay. The
// quorum must do everything that the cluster promises. In the second phase all
// servers recover. A simulator that heals everything at once never finds a
// cluster that is stuck because of a minority in trouble. The idea is
// TigerBeetle's.

// recover ends the faults of some hosts and of the links between them. The
// faults of all other hosts stay.
func (p *runner) recover(st scenario.Step) error {
	hs, err := p.hostsToRecover(st.Args[0])
	if err != nil {
		return err
	}
	hs = slices.DeleteFunc(hs, func(h *host) bool { return h.proc == nil && h.faults.bitRot != nil })
	p.quorum = hs
	p.cancelTriggers()
	p.healCount++
	if len(hs) == 0 {
		p.logf("--", "no quorum is left")
		return nil
	}
	p.recordImpairments()
	for _, h := range hs {
		h.clearFaults()
		for _, other := range hs {
			if h != other {
				h.link(other).clearFaults()
			}
		}
	}
	p.logf("--", "well again: %s", joinNames(hs))
	if st.Args[0] == "all" && !p.canElect(hs) {
		p.quorum, p.quorumLost = nil, true
		p.logf("--", "too many disks are lost for a quorum")
	}
	return nil
}

// canElect reports whether the hosts have a majority in the newest configuration
// that they know. Only a lost disk is an excuse for a missing server, because
// servers that had left have returned.
func (p *runner) canElect(hs []*host) bool {
	var latest server.Status
	for _, h := range hs {
		if st := h.status(); st != nil && st.ConfigIndex > latest.ConfigIndex {
			latest = *st
		}
	}
	return latest.ConfigIndex == 0 || isMajority([]raft.Configuration{latest.Config}, hs)
}

// cancelTriggers cancels all triggers that have not run: those that wait for a
// condition, and those that wait for their delay.
func (p *runner) cancelTriggers() {
	p.ledger.CallOff(p.pendingTriggers())
	for _, t := range p.triggers {
		t.canceled = true
	}
	p.triggers = nil
}

func (p *runner) hostsToRecover(word string) ([]*host, error) {
	if word == "quorum" {
		return p.pickQuorum(), nil
	}
	return p.hostsOf(word)
}

func joinNames(hs []*host) string {
	var list []string
	for _, h := range hs {
		list = append(list, h.name)
	}
	return strings.Join(list, ",")
}

// pickQuorum draws a smallest set of servers that can elect a leader. It must
// be a majority of every configuration that some server believes to be the
// newest, and at least one of its servers must know the cluster. A server that
// does not know a configuration cannot elect by it, and before the
// configuration is committed, such servers may be a majority of it.
//
// The result is empty if too many servers have lost their disks, or while
// nothing is committed: founding the cluster takes all servers.
func (p *runner) pickQuorum() []*host {
	if !slices.ContainsFunc(p.members(), func(h *host) bool { st := h.status(); return st != nil && st.Commit > 0 }) {
		return nil
	}
	var configs []raft.Configuration
	var hs []*host
	for _, h := range p.members() {
		if st := h.status(); st != nil && len(st.Config.Voters) > 0 {
			configs = append(configs, st.Config)
		}
		if !h.spec.client && h.faults.bitRot == nil {
			hs = append(hs, h)
		}
	}
	rng := p.stepRand("quorum", p.step)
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

// progress checks that the recovered quorum does its work again: it has a
// leader and accepts a write, its servers see each other alive, and the catalog
// says so.
func (p *runner) progress(scenario.Step) error {
	if len(p.quorum) == 0 {
		return nil
	}
	p.workloads().StopClients()
	p.runUntil(p.now+check.BoundFound, func() bool { p.restartQuorum(); return p.quorumHasLeader() || p.quorumKnowsAddresses() })
	for _, stage := range []struct {
		rule    *check.Rule
		timeout time.Duration
		holds   func() bool
	}{
		{ruleElects, check.BoundLeader, p.quorumHasLeader},
		{ruleProgress, check.BoundProgress, p.quorumWriter()},
		{ruleQuorumAlive, check.BoundGossip, p.quorumAlive()},
		{ruleQuorumCatalog, check.BoundCatalog, p.quorumPassing()},
	} {
		start := p.now
		holds := func() bool { p.restartQuorum(); return stage.holds() }
		ok := p.runUntil(p.now+stage.timeout, holds)
		if !ok && stage.timeout == check.BoundGossip { // one of the dead is looked for, drawn at random
			ok = p.runUntil(p.now+time.Duration(p.maxDeadMembers()-1)*check.BoundGossip, holds)
		}
		if !ok {
			p.Fail(stage.rule, hostNames(p.quorum), "not within %v", (p.now - start).Round(time.Second))
			return nil
		}
		p.trace.line(p.now, "--", "%s: after %v", stage.rule.Name, (p.now - start).Round(time.Millisecond))
	}
	p.progressPassed = true
	return nil
}

// restartQuorum restarts servers of the quorum that were about to resign or leave when
// it recovered.
func (p *runner) restartQuorum() {
	for _, h := range p.quorum {
		h.boot() // unless it runs
	}
}

func hostNames(hs []*host) []string { return strings.Split(joinNames(hs), ",") }

// quorumHasLeader: somebody leads, and one of the quorum knows.
func (p *runner) quorumHasLeader() bool {
	l := p.leader()
	return l != nil && slices.ContainsFunc(p.quorum, func(h *host) bool {
		return h.proc != nil && h.proc.server != nil && h.proc.server.Status().Leader == l.id
	})
}

// quorumKnowsAddresses: each server of the quorum knows where the voters of it are. Until
// then an election may have to wait for gossip.
func (p *runner) quorumKnowsAddresses() bool {
	for _, h := range p.quorum {
		for _, other := range p.quorum {
			if h != other && h.proc != nil && h.proc.server != nil && other.proc != nil && !h.proc.knowsAddressOf(other) {
				return false
			}
		}
	}
	return true
}

// knowsAddressOf reports whether this server would send what is for another voter to
// where that is: gossip tells it, or else the configuration.
func (p *process) knowsAddressOf(other *host) bool {
	voters := p.server.Status().Config.Voters
	i := slices.IndexFunc(voters, func(v raft.Peer) bool { return v.ID == other.id })
	m, known := p.core.Member(other.name)
	switch {
	case i < 0 && len(voters) > 0, other.spec.client:
		return true // it sends nothing there that is for an election
	case known && m.ID == string(other.id):
		return m.Addr == other.gossip
	}
	return i >= 0 && voters[i].Addr == other.address().String()
}

// quorumWriter returns a condition that writes a key through one server of the
// quorum after the other, until one write succeeds. A leader from outside of
// the quorum may be out of reach for some of them, but never for all.
func (p *runner) quorumWriter() func() bool {
	attempts, busy, done := 0, false, false
	return func() bool {
		if len(p.quorum) == 0 {
			return true
		}
		via := p.quorum[attempts%len(p.quorum)]
		if !busy && via.spec.client {
			attempts++
		} else if !busy && via.proc != nil {
			busy = true
			p.put(via, "progress", fmt.Sprintf("progress.%d.%d", p.step.Line, attempts), func(op *history.Op) {
				done = done || op.Outcome == history.Acked
				p.after(100*time.Millisecond, func() { busy = false })
			})
			attempts++
		}
		return done
	}
}

// quorumAlive returns a condition: each of the quorum has taken all others of it
// for alive, not all at one time. Members outside of it may hear nothing of one
// of the quorum, and be heard: they declare it dead for ever, and it can do no
// more than refute each time. So does the catalog, which follows gossip.
func (p *runner) quorumAlive() func() bool {
	return p.everyPairOnce(func(h, other *host) bool { return h.proc != nil && h.proc.seesAlive(other) })
}

// maxDeadMembers returns how many members one of the quorum takes for dead, at most,
// and at least 1.
func (p *runner) maxDeadMembers() int {
	highest := 1
	for _, h := range p.quorum {
		dead := 0
		for _, other := range p.hosts {
			if h.proc != nil && h.proc.memberState(other) == "dead" {
				dead++
			}
		}
		highest = max(highest, dead)
	}
	return highest
}

// everyPairOnce returns a condition: something has been so of each two of the quorum.
func (p *runner) everyPairOnce(pred func(h, other *host) bool) func() bool {
	type pair struct{ h, other *host }
	var missing []pair
	for _, h := range p.quorum {
		for _, other := range p.quorum {
			missing = append(missing, pair{h, other})
		}
	}
	return func() bool {
		missing = slices.DeleteFunc(missing, func(m pair) bool {
			inQuorum := slices.Contains(p.quorum, m.h) && slices.Contains(p.quorum, m.other)
			return !inQuorum || pred(m.h, m.other)
		})
		return len(missing) == 0
	}
}

// seesAlive reports whether this agent takes the one on another host for alive.
func (p *process) seesAlive(other *host) bool {
	m, known := p.core.Member(other.name)
	return known && m.ID == string(other.id) && m.State.Live()
}

// quorumPassing returns a condition: the catalog of the leader has said of each
// of the quorum that it is well. A leader that is not of the quorum says what
// it sees from where it is.
func (p *runner) quorumPassing() func() bool {
	return p.everyPairOnce(func(_, other *host) bool {
		l := p.leader()
		return l != nil && (!slices.Contains(p.quorum, l) || check.Health(l.proc.server.View(), other.name) == catalog.Passing)
	})
}

// status returns the last status of a host's server, or nil if it never had one.
func (h *host) status() *server.Status {
	if h.proc != nil && h.proc.server != nil {
		return h.proc.server.Status()
	}
	return h.lastStatus
}
