package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/raft"
)

func TestHealthCriteriaAreInclusive(t *testing.T) {
	g, l := soleLeader(t)
	for _, threshold := range []time.Duration{time.Second, time.Millisecond} {
		g.setAutopilot(func(c *state.AutopilotConfig) { c.LastContactThreshold, c.MaxTrailingLogs = threshold, 10 })
		contact := max(threshold, 2*l.heartbeatInterval())
		for h, want := range map[ServerHealth]bool{
			{Gossip: "alive", LastIndex: 90, LastContact: contact}:     true,
			{Gossip: "alive", LastIndex: 90, LastContact: contact + 1}: false,
			{Gossip: "alive", LastIndex: 89}:                           false,
			{Gossip: "alive", LastIndex: 200}:                          true,
			{Gossip: "failed", LastIndex: 100}:                         false,
			{Gossip: "left", LastIndex: 100}:                           false,
			{Gossip: "none", LastIndex: 100}:                           false,
		} {
			if got := l.isHealthy(h, 100); got != want {
				t.Errorf("isHealthy(%+v) = %t", h, got)
			}
		}
	}
	if l.isHealthy(ServerHealth{Gossip: "alive"}, 1) {
		t.Error("a server without any entry is healthy")
	}
}

// Any sign of life restarts the time for which a server has been dead.
func TestHealthRecordFollowsReports(t *testing.T) {
	_, l := soleLeader(t)
	const s = time.Second
	silent := l.electionTimeout() + 1
	for _, step := range []struct {
		at     time.Duration
		report ServerHealth
		want   healthRecord
	}{
		{1 * s, ServerHealth{Gossip: "alive", Healthy: true}, healthRecord{true, 1 * s, 0}},
		{2 * s, ServerHealth{Gossip: "none", LastContact: silent}, healthRecord{false, 2 * s, 0}},
		{3 * s, ServerHealth{Gossip: "failed", LastContact: silent - 1}, healthRecord{false, 2 * s, 0}},
		{4 * s, ServerHealth{Gossip: "failed", LastContact: silent}, healthRecord{false, 2 * s, 4 * s}},
		{5 * s, ServerHealth{Gossip: "none", LastContact: silent}, healthRecord{false, 2 * s, 4 * s}},
		{6 * s, ServerHealth{Gossip: "alive", LastContact: silent}, healthRecord{false, 2 * s, 0}},
		{7 * s, ServerHealth{Gossip: "alive", Healthy: true}, healthRecord{true, 7 * s, 0}},
		{StartupGrace, ServerHealth{Gossip: "none", LastContact: silent}, healthRecord{false, StartupGrace, StartupGrace}},
	} {
		if got := *l.recordHealth(step.at, step.report); got != step.want {
			t.Errorf("at %v: the record is %+v, want %+v", step.at, got, step.want)
		}
	}
	if l.health(time.Minute); len(l.tasks.healthRecords) != 1 {
		t.Error("the record of a server outside the configuration remains")
	}
}

// healthOf builds a report and the leader's records from a letter for each server: v is a
// healthy voter, d a dead one, u one that is only unhealthy, l a healthy learner and x a dead one.
// The first server is n itself.
func healthOf(n *node, servers string) (h Health) {
	for i, c := range servers {
		id := raft.NodeID("id-" + string(rune('1'+i)))
		sh := ServerHealth{ID: id, Address: string(id), Gossip: "alive", Voter: c != 'l' && c != 'x', Healthy: c == 'v' || c == 'l'}
		if n.tasks.healthRecords[id] = new(healthRecord); c == 'd' || c == 'x' {
			sh.Gossip, n.tasks.healthRecords[id].deadSince = "failed", 1
		}
		h.Servers = append(h.Servers, sh)
	}
	return h
}

func TestWhenTheLastServerIsRemoved(t *testing.T) {
	g, l := soleLeader(t)
	for _, c := range []struct {
		servers      string
		expect       int
		minQuorum    uint64
		now, waiting bool // before and at deadServerTimeout
	}{
		{"vvd", 0, 0, false, true}, {"vvvd", 0, 0, true, true}, {"vvvvd", 0, 0, false, true}, {"vvvdd", 0, 0, true, true},
		{"vvvdd", 5, 0, false, true}, {"vvvd", 4, 0, true, true}, {"vvvvvd", 5, 0, true, true}, {"vvdd", 0, 0, false, true},
		{"vvld", 0, 0, false, true}, {"vvud", 0, 0, true, true}, {"vvvu", 0, 0, false, false}, {"vvvdx", 0, 0, false, true},
		{"vvvd", 0, 3, true, true}, {"vvud", 0, 3, false, false}, {"vvld", 0, 3, false, false}, {"vvx", 0, 3, false, true},
	} {
		l.cfg.Expect = 0
		g.setAutopilot(func(a *state.AutopilotConfig) { a.MinQuorum = c.minQuorum })
		l.cfg.Expect = c.expect
		h := healthOf(l, c.servers)
		removed := func(at time.Duration) bool { return l.removalReason(at, h, h.Servers[len(h.Servers)-1]) != "" }
		if now, waiting := removed(deadServerTimeout), removed(deadServerTimeout+1); now != c.now || waiting != c.waiting {
			t.Errorf("%+v: removed at once %t, after the timeout %t", c, now, waiting)
		}
	}
	for servers, want := range map[string]bool{"vvd": true, "vld": false} {
		h := healthOf(l, servers)
		if h.Servers[1].Address = h.Servers[2].Address; h.isReplaced(h.Servers[2]) != want {
			t.Errorf("%s, the last two at one address: isReplaced() = %t", servers, !want)
		}
	}
}

func TestWhenALearnerIsPromoted(t *testing.T) {
	_, l := soleLeader(t)
	wait := state.DefaultAutopilot.ServerStabilizationTime
	for servers, need := range map[string]time.Duration{"vvl": 0, "vvll": 0, "vvvl": wait, "vvdl": wait} {
		h := healthOf(l, servers)
		ready, early := ServerHealth{Healthy: true, StableFor: need}, ServerHealth{Healthy: true, StableFor: need - 1}
		if !l.promotable(h, ready) || l.promotable(h, early) || l.promotable(h, ServerHealth{StableFor: wait}) {
			t.Errorf("%s: a learner is not promoted after exactly %v of health", servers, need)
		}
	}
}

func TestWhoIsRemovedSoThatAServerCanLeave(t *testing.T) {
	g, l := soleLeader(t)
	for servers, want := range map[string]raft.NodeID{
		"": "", "v": "", "vv": "id-1", "vvv": "id-1", "vvd": "id-3", "vvu": "id-1", "vvx": "id-1", "lvd": "id-1",
		"vvvd": "id-1", "vvvvd": "id-1", "vvvdd": "id-4", "vvld": "id-4",
	} {
		if got := l.nextToRemove(healthOf(l, servers)); got != want {
			t.Errorf("%q: nextToRemove() = %q, want %q", servers, got, want)
		}
	}
	g.setAutopilot(func(c *state.AutopilotConfig) { c.CleanupDeadServers = false })
	if got := l.nextToRemove(healthOf(l, "vvd")); got != "id-1" {
		t.Errorf("without CleanupDeadServers: nextToRemove() = %q", got)
	}
}

func TestServerThatHasReturnedIsNotRemovedAsFailed(t *testing.T) {
	g, l, a, _ := trio(t)
	g.wantRejected(l, removeFailedCommand(a.cfg.ID), "has not failed")
}

// After a long isolation the leader needs time to rediscover the members.
func TestIsolationEndsWithReconciliation(t *testing.T) {
	g, l, _, _ := trio(t)
	i := &l.tasks.isolation
	for lasted, grace := range map[time.Duration]time.Duration{isolationTimeout - 1: 0, isolationTimeout: StartupGrace} {
		now := g.now + time.Minute
		*i = isolation{since: now - lasted, logged: true}
		l.checkIsolation(now)
		endsOnTime := !i.suppressesFailures(now+grace) && (grace == 0 || i.suppressesFailures(now+grace-1))
		if i.logged || !endsOnTime || l.tasks.nextFullReconcile != now+grace {
			t.Errorf("after %v: %+v, reconciling at %v; want a grace period of %v", lasted, *i, l.tasks.nextFullReconcile, grace)
		}
	}
	limit := i.lastPacketAt + maxSilentPeriods*l.cfg.Gossip.ProbeInterval
	for _, at := range []time.Duration{limit, limit + 1, limit + 2} {
		l.checkIsolation(at)
	}
	if i.since != limit+1 {
		t.Errorf("isolated since %v, want %v", i.since, limit+1)
	}
	due := i.since + isolationTimeout
	if l.transferIfIsolated(due - 1); i.lastTransfer != 0 {
		t.Error("leadership was transferred too early")
	}
	for _, at := range []time.Duration{due, due + isolationTransferBackoff - 1} {
		if l.transferIfIsolated(at); i.lastTransfer != due {
			t.Errorf("at %v: the last transfer was at %v, want %v", at, i.lastTransfer, due)
		}
	}
}

// The leader pauses between rounds in proportion to the time that hashing takes.
func TestStateChecksAreSpacedOut(t *testing.T) {
	g, l := soleLeader(t)
	h, wanted := &l.divergence.hashes, &CheckRequest{WantsCompare: true}
	starts := func(at time.Duration, req *CheckRequest) bool {
		round := h.own.Round
		l.maybeStartStateCheck(at, req)
		return h.own.Round == round+1
	}
	now := g.now
	starts(now, wanted)
	for _, c := range []struct {
		took, pause time.Duration
		req         *CheckRequest
	}{
		{0, stateCheckInterval, new(CheckRequest)}, {time.Second, stateCheckFactor * time.Second, new(CheckRequest)},
		{0, wantedCheckInterval, wanted}, {time.Second, wantedFactor * time.Second, wanted},
	} {
		if starts(now+time.Hour, wanted) {
			t.Fatal("a round started while the last is being hashed")
		}
		l.Hashed(now+c.took, l.out.Hash, 0)
		if now += c.took + c.pause; h.own.Sum == 0 || starts(now-1, c.req) || !starts(now, c.req) {
			t.Fatalf("after hashing for %v, the next round does not start after exactly %v", c.took, c.pause)
		}
	}
	outdated := l.out.Hash
	l.joinStateCheck(now, StateHash{Round: 9, At: raft.Position{Index: 1000, Term: l.raft.Term()}})
	if l.Hashed(now, outdated, 5); h.hashing || h.own.Sum != 0 {
		t.Errorf("after the hash of an earlier round: %+v", *h)
	}
}

func TestIndexSamplesCoverOneTTL(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.TombstoneTTL = 2 * indexSampleInterval })
	n := g.nodes[0]
	for i := range time.Duration(6) {
		n.sampleIndex(i*indexSampleInterval - 1)
		n.sampleIndex(i * indexSampleInterval)
		if got := n.tasks.indexSamples; got[0].at != max(0, i-2)*indexSampleInterval || len(got) != int(min(i, 2))+1 {
			t.Fatalf("after %d intervals the samples are %v", i, got)
		}
	}
}

// Reconciliation repairs each part of a member's registration, and keeps what its agent has set.
func TestEveryDifferenceFromGossipIsReconciled(t *testing.T) {
	g, l := soleLeader(t)
	service := func() catalog.Service {
		_, services, _ := l.View().Catalog.NodeServices("n1", nil)
		return *services[0]
	}
	good := service()
	for name, edit := range map[string]func(*catalog.Registration){
		"address": func(r *catalog.Registration) { r.Node.Address = "10.9.9.9" },
		"port":    func(r *catalog.Registration) { r.Service.Port++ },
		"version": func(r *catalog.Registration) {
			r.Service.Meta = map[string]string{"version": "old", "server_port": "8300"}
		},
		"health": func(r *catalog.Registration) { r.Checks = []catalog.Check{serfHealthCheck("n1", catalog.Warning, "")} },
	} {
		set := map[string]string{"set": name}
		r := catalog.Registration{Service: new(good)}
		r.Node = catalog.Node{ID: "id-1", Node: "n1", Address: "10.0.0.1", Meta: set, TaggedAddresses: set}
		edit(&r)
		g.mustApply(l, state.RegisterCommand(r))
		l.tasks.dirty["n1"] = true
		g.drain()
		n, _ := l.View().Catalog.Node("n1", nil)
		repaired := n.Address == "10.0.0.1" && service().Port == 8300 && service().Meta["version"] == "test" &&
			nodeStatus(l, "n1") == catalog.Passing
		if !repaired || n.Meta["set"] != name || n.TaggedAddresses["set"] != name || len(l.tasks.dirty)+len(l.tasks.pending) > 0 {
			t.Errorf("%s: node %+v, service %+v, pending %v", name, n, service(), l.tasks.pending)
		}
	}
}

func (g *serverGroup) registerAgent(l *node, name, id string) {
	g.t.Helper()
	g.mustApply(l, state.RegisterCommand(catalog.Registration{
		Node:   catalog.Node{ID: id, Node: name, Address: "10.9.9.9"},
		Checks: []catalog.Check{serfHealthCheck(name, catalog.Passing, outputAlive)},
	}))
}

// A node is removed after ReapAfter without a break, and only if gossip has not reaped another
// node of the same name instead.
func TestAbsenceFromGossipIsTimed(t *testing.T) {
	g, l := soleLeader(t)
	g.registerAgent(l, "n2", "id-9")
	l.tasks.reaped["n2"] = "id-8"
	deregister := state.DeregisterCommand(catalog.Deregistration{Node: "n2"})
	removes := func(at time.Duration) bool { return slices.Equal(l.reconcileCommand(at, "n2"), deregister) }
	if l.reconcileCommand(StartupGrace-1, "n2") != nil || l.tasks.nextFullReconcile != StartupGrace {
		t.Errorf("the node is not left alone until %v", StartupGrace)
	}
	end := StartupGrace + l.cfg.Gossip.ReapAfter
	if removes(StartupGrace) || removes(end-1) || !removes(end) || removes(end+1) {
		t.Errorf("the node is not removed at exactly %v, with a new wait afterward", end)
	}

	g.join(1) // takes over the name
	g.advance(time.Second)
	if n, _ := l.View().Catalog.Node("n2", nil); n.ID != "id-2" || len(l.tasks.unknownSince)+len(l.tasks.reaped) > 0 {
		t.Errorf("the node is %+v; absent %v, reaped %v", n, l.tasks.unknownSince, l.tasks.reaped)
	}
}

func TestSetTagsReplacesOnlyTheAdditionalTags(t *testing.T) {
	g, l := soleLeader(t, func(c *Config) { c.Tags = map[string]string{"a": "1"} })
	before := len(l.Pool.Self().Tags)
	for _, name := range []string{"b", "c"} {
		l.SetTags(g.now, map[string]string{name: "1"})
		if g.drain(); l.Pool.Self().Tags[name] != "1" || len(l.Pool.Self().Tags) != before {
			t.Errorf("the tags are %v", l.Pool.Self().Tags)
		}
	}
}

func TestWhoCountsTowardBootstrap(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap, c.HoldBootstrap = true, true })
	if g.advance(time.Second); g.nodes[0].inCluster() {
		t.Error("a held server has bootstrapped")
	}
	g.nodes[0].ReleaseBootstrap(g.now)
	g.leader()

	for name, second := range map[string]func(*Config){
		"another datacenter": func(c *Config) { c.Expect, c.Datacenter = 2, "dc2" },
		"another Expect":     func(c *Config) { c.Expect = 3 },
	} {
		g = newGroup(t, 2, func(i int, c *Config) { []func(*Config){func(c *Config) { c.Expect = 2 }, second}[i](c) })
		if g.advance(2 * time.Second); g.nodes[0].inCluster() {
			t.Errorf("a server with %s counts", name)
		}
	}
}

// A failed server of a cluster may return with the data.
func TestFailedServerPreventsBootstrap(t *testing.T) {
	g, old := soleLeader(t)
	old.cfg.Datacenter = "keeps n2 out"
	n := g.startAndJoin(1, func(_ int, c *Config) { c.Bootstrap, c.HoldBootstrap = true, true }, diskLog{})
	old.up = false
	n.ReleaseBootstrap(g.now)
	g.waitUntil("the server explains", time.Minute, func() bool { return strings.Contains(n.Status().BlockedReason, "force-leave n1") })
	if n.inCluster() {
		t.Error("the server has bootstrapped")
	}
}

// A server withdraws its candidacy for a new cluster when it meets one with a better claim.
func TestBootstrapYieldsToAnotherServer(t *testing.T) {
	for name, claim := range map[string]func(*Config){
		"a lower ID": func(c *Config) { c.Expect, c.ID = 2, "id-0" },
		"-bootstrap": func(c *Config) { c.Bootstrap = true },
	} {
		g := newGroup(t, 1, withExpect(2))
		n := g.nodes[0]
		n.noServerPort = true
		if g.startAndJoin(1, withExpect(2), diskLog{}); len(n.boot.peers) != 2 {
			t.Fatalf("the first server campaigns with %v", n.boot.peers)
		}
		g.startAndJoin(2, func(_ int, c *Config) { claim(c); c.HoldBootstrap = true }, diskLog{})
		if n.boot.peers != nil || n.raft.Role() != raft.Follower {
			t.Errorf("%s: the first server is a %v with %v", name, n.raft.Role(), n.boot.peers)
		}
	}
}

func TestFailedServerDoesNotCountTowardBootstrap(t *testing.T) {
	g := newGroup(t, 2, withExpect(3))
	n := g.nodes[0]
	g.nodes[1].up = false
	g.waitUntil("it has failed", time.Minute, func() bool { return !n.isLive("id-2") })
	if g.startAndJoin(2, withExpect(3), diskLog{}); n.boot.peers != nil {
		t.Errorf("the first server campaigns with %v", n.boot.peers)
	}
}

func TestFirstReleaseGetsNoReports(t *testing.T) {
	g := newGroup(t, 3, withLevels(state.NewestLevel, state.FirstLevel, state.FirstLevel+1))
	n := g.nodes[0]
	for to, want := range map[raft.NodeID]bool{"id-2": false, "id-3": true, "unknown": true} {
		for _, b := range []PeerBody{n.reportMessage(), {Raft: &raft.Message{Body: raft.Fork{}}}} {
			n.out.Peers = nil
			if n.send(to, b); (len(n.out.Peers) > 0) != want {
				t.Errorf("to %s: sent %+v", to, n.out.Peers)
			}
		}
	}
}
