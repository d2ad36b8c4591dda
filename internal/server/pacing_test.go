package server

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/sizes"
	"praetor/internal/state"
	"praetor/kv"
)

// deliverHeld delivers the held messages. Their responses are held in turn.
func (g *serverGroup) deliverHeld() {
	held := g.held
	g.held = nil
	for _, h := range held {
		g.deliver(h.from, h.m)
	}
	g.drain()
}

// If a round trip takes longer than the intervals between heartbeats, retries and requests,
// every kind of request still succeeds within a few round trips.
func TestSlowNetworkStarvesNoRequest(t *testing.T) {
	g, l, a, _ := trio(t)
	g.createSession(l, kv.Session{ID: "s", TTL: time.Second})
	g.holdMessages = true
	term, started := l.raft.Term(), map[RequestID]int{}
	for hop := range 60 {
		for _, n := range []*node{l, a} {
			for _, id := range []RequestID{
				g.submit(n, "k", ""), g.send(n, RenewCommand("s")), g.barrier(n, state.Default), g.barrier(n, state.Consistent),
			} {
				started[id] = hop
			}
		}
		g.advance(60 * time.Millisecond)
		g.deliverHeld()
		for id, at := range started {
			resp := g.responses[id]
			if len(resp) == 0 && hop-at < 8 {
				continue
			}
			if len(resp) != 1 || resp[0].Err != nil || resp[0].Result.Err != "" {
				t.Fatalf("request %d has %+v after %d hops", id, resp, hop-at+1)
			}
			delete(started, id)
		}
	}
	if l.raft.Term() != term || !g.sessionExists("s") || !l.health(g.now).Healthy {
		t.Errorf("term %d, was %d; timers %v; %+v", l.raft.Term(), term, l.View().KV.Timers(), l.health(g.now))
	}
}

// A lease answers only default reads. Other requests wait for a round that starts after they arrive.
func TestRequestsWaitForTheirOwnRound(t *testing.T) {
	g, l, _, _ := trio(t)
	g.holdMessages = true
	lease, first, second := g.barrier(l, state.Default), g.barrier(l, state.Consistent), g.barrier(l, state.Consistent)
	for _, want := range [][]RequestID{{lease}, {lease, first}, {lease, first, second}} {
		answered := slices.DeleteFunc([]RequestID{lease, first, second}, func(id RequestID) bool { return g.responses[id] == nil })
		if !slices.Equal(answered, want) {
			t.Fatalf("answered %v, want %v", answered, want)
		}
		g.deliverHeld()
		g.deliverHeld()
	}
	g.holdMessages = false
	start := g.now
	g.wait(g.send(l, RenewCommand("s")))
	g.expectAt(start+renewalRoundInterval, g.send(l, RenewCommand("s")), nil)
}

// Timers that are due together expire in batches, and starting one again restarts it.
func TestTimersExpireAtTheirDeadline(t *testing.T) {
	ts, keys := newTimers(sizes.Overrides{ExpiryBatch: 2}), kv.New()
	for i := range uint64(4) {
		session := &kv.Session{ID: fmt.Sprint(i), Node: "n", TTL: 2 * time.Second, Behavior: kv.BehaviorRelease}
		keys = applyKVCommand(t, keys, i+1, kv.Command{Op: kv.OpSessionCreate, Create: session}, func(k []kv.Timer) { ts.start(0, k) })
	}
	ts.start(time.Second, keys.Timers()[:1])
	var got []int
	for _, at := range []time.Duration{3*time.Second - 1, 3 * time.Second, 3 * time.Second, 4*time.Second - 1, 4 * time.Second} {
		got = append(got, len(ts.popExpired(at, keys)))
	}
	if want := []int{0, 2, 1, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("expired %v, want %v", got, want)
	}

	// The end of an old timer leaves the timer of a new session with the same ID alone.
	old := ts.bySession["0"]
	ts.start(0, []kv.Timer{{Session: "0", Index: 9, After: time.Second}})
	if ts.forget(old); ts.bySession["0"] == nil || ts.bySession["0"] == old {
		t.Errorf("the new session has the timer %+v", ts.bySession["0"])
	}
}

// A leader that cannot propose postpones its own changes. If its log is full, it rejects writes.
func TestBusyLeaderPostponesReconciliation(t *testing.T) {
	g, l, a, _ := trio(t)
	g.mustApply(l, state.DeregisterCommand(catalog.Deregistration{Node: a.cfg.Name}))
	g.holdMessages = true
	g.send(l, TransferCommand(a.cfg.ID))
	l.tasks.dirty[a.cfg.Name] = true
	if g.drain(); !l.tasks.dirty[a.cfg.Name] || len(l.tasks.pending) > 0 {
		t.Errorf("during the transfer: dirty %v, pending %v", l.tasks.dirty, l.tasks.pending)
	}

	g, l = soleLeader(t, func(c *Config) { c.Raft.MaxUncommittedBytes = 2000 })
	for id := range RequestID(2) {
		l.Submit(g.now, id, state.KVCommand(kv.Command{Op: kv.OpSet, Key: fmt.Sprint(id), Value: make([]byte, 1500)}))
	}
	if first, second := g.wait(0), g.wait(1); first.Err != nil || second.Err != state.ErrBusy || g.allHaveKey("1") {
		t.Errorf("got %+v and %+v, want success and ErrBusy", first, second)
	}
}

func TestCoordinatesRespectTheLimits(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.MaxRequests, c.Sizes.CoordinateBatch = 3, 2 })
	n := g.nodes[0]
	for i := range 1 + maxPendingCoordinates {
		n.UpdateCoordinate(g.now, fmt.Sprint(i), coordinateAt(1))
	}
	if n.UpdateCoordinate(g.now, "1", coordinateAt(2)); n.coordinates.pending["1"].Vec[0] != 2 {
		t.Error("a full buffer ignores a newer coordinate of a node that it holds")
	}
	if g.advance(coordinateWriteInterval - 1); n.writes.numPending != 1 {
		t.Errorf("%d writes before the interval has passed, want 1", n.writes.numPending)
	}
	if g.advance(1); n.writes.numPending != 3 || len(n.coordinates.pending) > 0 {
		t.Errorf("%d writes and %d buffered coordinates, want 3 and 0", n.writes.numPending, len(n.coordinates.pending))
	}
}

// Each chunk restarts the timeout of a restore, and a backup that is being read has none.
func TestSlowRestoreIsNotAborted(t *testing.T) {
	for name, commands := range map[string]func([]byte) [][]byte{"legacy": legacyRestoreCommands, "current": restoreCommands} {
		g, l := soleLeader(t)
		cmds := commands(savedState(t, l.View()))
		l.manualLoads = true
		for _, cmd := range cmds[:len(cmds)-1] {
			g.mustApply(l, cmd)
			l.tasks.restore.since -= uploadTimeout - 1
			g.drain()
		}
		if len(l.loads) > 0 {
			l.tasks.restore.since -= 2 * uploadTimeout
			g.drain()
			g.finishLoad(l)
		}
		if g.drain(); l.hasTraced("restore: aborted") || !g.request(l, cmds[len(cmds)-1]).Result.OK {
			t.Errorf("%s: the restore failed: %q", name, l.trace)
		}
	}
}

// A live server that was removed stays out for a time that depends on who asked.
func TestRemovedServerIsAddedAgainAfterDelay(t *testing.T) {
	for _, byItself := range []bool{false, true} {
		g, l, a, _ := trio(t)
		requester, delay := l, 2*time.Second
		if l.cfg.ReconcileInterval = delay; byItself {
			requester, delay = a, leaveGracePeriod
		}
		g.mustApply(requester, RemovePeerCommand(a.cfg.ID, ""))
		if g.advance(delay - 50*time.Millisecond); l.raft.Config().Contains(a.cfg.ID) {
			t.Errorf("the server was added again before %v", delay)
		}
		if g.advance(2 * healthCheckInterval); !l.raft.Config().Contains(a.cfg.ID) || len(l.tasks.readdAfter) > 0 {
			t.Errorf("after %v: %v, and %v wait", delay, l.raft.Config(), l.tasks.readdAfter)
		}
	}
}

// A response counts if it is recent, and arrived more than a heartbeat after the request for a change.
func TestWhenAServerCountsAsResponsive(t *testing.T) {
	g, l, a, b := trio(t)
	a.partitioned = true
	g.put(l, "a", "")
	silence := func() time.Duration { return l.health(g.now).entryFor(a).LastContact }
	if to, _ := l.successor(); to != b.cfg.ID {
		t.Errorf("the successor is %q, want the voter with the longer log", to)
	}
	a.partitioned = false
	g.advance(time.Second)
	g.holdMessages = true
	responded, interval := g.now-silence(), l.heartbeatInterval()
	if !l.isResponsive(g.now, a.cfg.ID, responded-interval-1) || l.isResponsive(g.now, a.cfg.ID, responded-interval) {
		t.Error("the limit is not one heartbeat interval after the request")
	}
	for _, want := range []bool{true, false} {
		g.advance(max(1, responded+responsiveHeartbeats*interval-1-g.now))
		l.raft.Tick(g.now)
		if voters, _ := l.countResponsiveVoters(); l.isResponsive(g.now, a.cfg.ID, 0) != want || (voters > 0) != want {
			t.Errorf("after %v of silence: %d responsive voters", silence(), voters)
		}
	}
}

func TestRepeatedShutdownKeepsItsDeadline(t *testing.T) {
	g := newGroup(t, 1, nil)
	n := g.nodes[0]
	g.submit(n, "a", "") // waits for a leader
	n.PrepareShutdown(g.now)
	g.advance(2*n.electionTimeout() - 1)
	n.PrepareShutdown(g.now)
	early := n.readyToStop
	if g.advance(1); early || !n.readyToStop {
		t.Errorf("ready to stop: %t before the deadline, %t at it", early, n.readyToStop)
	}
}

// Restarted servers campaign once gossip has found every voter, or after DiscoveryTimeout.
func TestRestartedServersWaitForDiscovery(t *testing.T) {
	stopped, _, _, _ := trio(t)
	for running, waits := range map[int]bool{2: true, 3: false} {
		g := &serverGroup{t: t, responses: map[RequestID][]Response{}}
		for i := range running {
			d := stopped.nodes[i].log
			d.stored.Entries = slices.Clone(d.stored.Entries)
			g.startAndJoin(i, func(_ int, c *Config) { c.DiscoveryTimeout = 3 * time.Second }, d)
		}
		if g.advance(3*time.Second - 1); (g.nodes[0].raft.Leader() == "") != waits {
			t.Errorf("%d servers have the leader %q before the timeout", running, g.nodes[0].raft.Leader())
		}
		g.leader()
	}
}

// The leader's own commands are proposed once, however long they take to commit.
func TestLeaderDoesNotRepeatUncommittedCommands(t *testing.T) {
	g, l, _, _ := trio(t)
	g.waitForHistory()
	g.holdMessages = true
	last := l.raft.LastIndex()
	l.cfg.History.Limits.Health.Age += time.Hour
	if g.advance(2 * healthCheckInterval); l.raft.LastIndex() != last+1 {
		t.Errorf("new limits took %d entries, want 1", l.raft.LastIndex()-last)
	}
	g.holdMessages = false
	if g.deliverHeld(); l.View().History.Limits() != l.cfg.History.Limits || l.raft.LastIndex() != last+1 {
		t.Errorf("after %d entries the limits are %+v", l.raft.LastIndex()-last, l.View().History.Limits())
	}
}

// A command leaves room for the envelope that names its author.
func TestCommandSizeLimitIsExact(t *testing.T) {
	g := newGroup(t, 1, nil)
	cmd := make([]byte, state.MaxCommandSize+1)
	for accessor, limit := range map[string]int{"": state.MaxCommandSize, "alice": state.MaxCommandSize - state.MaxStampSize} {
		for _, size := range []int{limit, limit + 1} {
			g.nextID++
			g.nodes[0].SubmitAs(g.now, g.nextID, cmd[:size], accessor)
			g.drain()
			if rejected := len(g.responses[g.nextID]) > 0; rejected != (size > limit) {
				t.Errorf("%d bytes by %q: %+v", size, accessor, g.responses[g.nextID])
			}
		}
	}
}
