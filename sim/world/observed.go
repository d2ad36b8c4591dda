package world

import (
	"slices"
	"time"

	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/history"
	"praetor/swim"
)

// This file implements the interfaces through which the checkers observe a world. The
// methods are documented in full in package check.

var (
	_ check.World = (*world)(nil)
	_ check.Host  = (*host)(nil)
	_ check.Agent = (*process)(nil)
)

func (w *world) Now() time.Duration  { return w.now }
func (w *world) Hosts() []check.Host { return w.checkHosts }

// Disturbed returns when a fault last fired or had an effect.
func (w *world) Disturbed() time.Duration { return w.disturbedAt }

// Expelled reports whether a step deregistered the node from the catalog.
func (w *world) Expelled(node string) bool     { return slices.Contains(w.deregistered, node) }
func (w *world) At(t time.Duration, do func()) { w.at(t, do) }
func (w *world) Failed() bool                  { return w.failed != nil }

// Early reports whether the current "quiet" step is too short to check an invariant
// that needs the required time to converge. It always returns false once a "progress"
// step has passed, because that step has already waited for convergence.
func (w *world) Early(rule *check.Rule, required time.Duration) bool {
	if w.quietFor == 0 || w.progressPassed || required <= w.quietFor {
		return false
	}
	if !slices.Contains(w.uncheckedRules, rule.Name) {
		w.uncheckedRules = append(w.uncheckedRules, rule.Name)
		w.logf("--", "not checked: %s: needs quiet %v", rule.Name, required)
	}
	return true
}

func (h *host) Name() string            { return h.name }
func (h *host) Num() int                { return h.num }
func (h *host) ID() raft.NodeID         { return h.id }
func (h *host) Group() int              { return h.group }
func (h *host) Pool() int               { return h.gossipPool }
func (h *host) SnapshotEvery() int      { return h.spec.snapshotEntries }
func (h *host) Starts() int             { return h.generation }
func (h *host) Changed() time.Duration  { return h.changedAt }
func (h *host) Leaving() bool           { return h.leaving }
func (h *host) Left() bool              { return h.left }
func (h *host) Returned() time.Duration { return h.returnedAt }
func (h *host) Demoted() bool           { return h.removedByOperator }

// Datacenter implements check.Host.
func (h *host) Datacenter() string {
	if h.world.datacenters == 0 {
		return ""
	}
	return h.datacenter()
}

// Well reports whether the host is healthy: its agent is running, it has not been
// impaired or restarted since the given time, and its disk has no faults.
func (h *host) Well(since time.Duration) bool {
	f := &h.faults
	return h.proc != nil && h.TroubledAt() < since && h.storage.slowCause == nil && f.failNextSync == nil &&
		f.rates == [fault.LastDiskRate + 1]fault.PPM{}
}

func (h *host) Agent() check.Agent {
	if h.proc == nil {
		return nil
	}
	return h.proc
}

// TroubledAt returns when the host was last impaired or its agent last started or
// stopped, whichever is later.
func (h *host) TroubledAt() time.Duration {
	h.recordImpairment()
	return max(h.impairedAt, h.changedAt)
}

func (h *host) Instances() []check.Instance {
	list := make([]check.Instance, len(h.apps))
	for i, a := range h.apps {
		list[i] = check.Instance{
			Host: h, Definition: a.def, Status: a.status, Silent: a.silent, Since: a.since, Registered: a.registeredAt,
			Maintained: h.inMaintenance[""] || h.inMaintenance[a.def.Spec.ID],
		}
	}
	return list
}

func (p *process) Host() check.Host { return p.host }

// Life returns the process's generation: the number of times its agent has started.
func (p *process) Life() int          { return p.generation }
func (p *process) Now() time.Duration { return p.now() }

// Asleep reports whether the machine is suspended.
func (p *process) Asleep() bool                           { return p.cpu != nil && p.cpu.suspended != nil }
func (p *process) Self() swim.Member                      { return p.core.Self() }
func (p *process) Member(name string) (swim.Member, bool) { return p.core.Member(name) }

// Abroad returns a member of the WAN gossip pool.
func (p *process) Abroad(name string) (swim.Member, bool) { return p.wan.core.Member(name) }
func (p *process) Members() []swim.Member                 { return p.core.Members() }
func (p *process) LiveMembers() int                       { return p.core.Alive() }
func (p *process) GossipStats() swim.Stats                { return p.core.Stats() }
func (p *process) Gossip() *swim.Config                   { return &p.gossip }

// Ticks reports whether the core is handling an expired deadline.
func (p *process) Ticks() bool                           { return p.ticking }
func (p *process) Services() []localcatalog.ServiceState { return p.registry.state.Services() }
func (p *process) Checks() []localcatalog.CheckState     { return p.registry.state.Checks() }

// Later calls do after d, if the process is still running then.
func (p *process) Later(d time.Duration, do func()) { p.after(d, do) }

func (p *process) Server() check.Server {
	if p.server == nil {
		return nil
	}
	return p.server
}

// Waits reports whether a request is still pending.
func (p *process) Waits(id server.RequestID) bool {
	_, waits := p.pending[id]
	return waits
}

// Watches calls do for each blocking query that is waiting for a change.
func (p *process) Watches(do func(op *history.Op, seen uint64)) {
	for _, wt := range p.watches {
		if wt.waiter != nil && !wt.waiter.Fired() {
			do(wt.op, wt.lastIndex)
		}
	}
}

// The rest of this file tracks the health of the hosts and the network. Some invariants
// apply only while there are no faults, or only to members that are not impaired.

// impaired reports whether an agent is running but cannot take part in gossip normally:
// it is paused or slow, is partitioned from at least half of the others, or is
// configured with shorter probe timeouts.
func (h *host) impaired() bool {
	p := h.proc
	if p == nil {
		return false
	}
	if p.cpu != nil && (p.cpu.pauseCause != nil || p.cpu.cost > 0) || p.gossipSpeedup > 1 {
		return true
	}
	others, unreachable := 0, 0
	for _, o := range h.world.runningAgents() {
		if o == h || o.gossipPool != h.gossipPool {
			continue
		}
		if others++; h.link(o).blocksGossip() || o.link(h).blocksGossip() {
			unreachable++
		}
	}
	return unreachable > 0 && 2*unreachable >= others
}

// recordImpairment updates impairedAt if the host is impaired. Call it before any
// change that may end the impairment.
func (h *host) recordImpairment() {
	if h.impaired() {
		h.impairedAt = h.world.now
	}
}

// recordImpairments calls recordImpairment on every host. Call it before a change that
// may let hosts decode each other's gossip again.
func (w *world) recordImpairments() {
	for _, h := range w.hosts {
		h.recordImpairment()
	}
}

// everyLink reports whether accept returns true for the profiles of all links within
// datacenters. It returns false if the topology adds more than 100 ms to any of those
// links.
func (w *world) everyLink(accept func(*profile) bool) bool {
	for _, h := range w.hosts {
		for _, l := range h.links {
			local := l != nil && !l.leavesDatacenter()
			if local && (l.override != nil && !accept(l.override) || l.distance > 100*time.Millisecond) {
				return false
			}
		}
	}
	return accept(&w.net.base)
}

// Clear reports whether the network is fault-free: no link has a fault rate, a
// bandwidth limit, or a high latency.
func (w *world) Clear() bool { return w.everyLink((*profile).isFaultFree) }

func (p *profile) isFaultFree() bool {
	return p.rates == [fault.NetworkRates]fault.PPM{} && p.bandwidth == 0 && p.delay+p.jitter < 100*time.Millisecond
}

// Fair reports whether the network's fault rates, bandwidth, and latency are within the
// limits that gossip is designed to tolerate.
func (w *world) Fair() bool { return w.everyLink((*profile).isFair) }

func (p *profile) isFair() bool {
	for _, r := range fault.NetworkLimits {
		if p.rates[r.Kind] > fault.PPM(r.Percent*fault.Million/100) {
			return false
		}
	}
	return (p.bandwidth == 0 || p.bandwidth >= fault.MinBandwidth) && p.delay+p.jitter < 100*time.Millisecond
}

// Calm reports whether the cluster is stable: it has a leader, and no fault has
// occurred for check.BoundStable.
func (w *world) Calm() bool {
	if w.net.base.isUnreliable() {
		w.disturbedAt = w.now
	}
	return w.now-w.disturbedAt > check.BoundStable && slices.ContainsFunc(w.runningServers(), func(h *host) bool {
		return h.proc.server.Status().Leading
	})
}

// maxStableLoss is the highest loss rate at which a network still counts as calm.
const maxStableLoss = fault.Million / 50

// isUnreliable reports whether a link is too faulty for the guarantees that apply to a
// calm world.
func (p *profile) isUnreliable() bool {
	r := &p.rates
	return r[fault.Loss]+r[fault.Flip] > maxStableLoss ||
		r[fault.Burst]+r[fault.Tail]+r[fault.Garble]+r[fault.Reset] > 0
}
