package server

import (
	"errors"
	"slices"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// soleLeader returns a cluster of one server.
func soleLeader(t *testing.T, configure ...func(*Config)) (*serverGroup, *node) {
	g := newGroup(t, 1, func(_ int, c *Config) {
		c.Bootstrap = true
		for _, f := range configure {
			f(c)
		}
	})
	return g, g.leader()
}

// trio returns a cluster of three servers, the leader first.
func trio(t *testing.T) (g *serverGroup, l, a, b *node) {
	g = newGroup(t, 3, withExpect(3))
	l = g.leader()
	g.advance(time.Second)
	others := slices.DeleteFunc(slices.Clone(g.nodes), func(n *node) bool { return n == l })
	return g, l, others[0], others[1]
}

// barrier starts a read on n without waiting for the response.
func (g *serverGroup) barrier(n *node, mode state.ReadMode) RequestID {
	g.nextID++
	n.Barrier(g.now, g.nextID, mode)
	g.drain()
	return g.nextID
}

// expectAt checks that a request gets its response at exactly the given time, with the error want.
func (g *serverGroup) expectAt(at time.Duration, id RequestID, want error) {
	g.t.Helper()
	if g.advance(at - 1 - g.now); len(g.responses[id]) > 0 {
		g.t.Fatalf("request %d got %+v before %v", id, g.responses[id], at)
	}
	if g.advance(1); len(g.responses[id]) != 1 || g.responses[id][0].Err != want {
		g.t.Fatalf("request %d has %+v at %v, want the error %v", id, g.responses[id], at, want)
	}
}

func TestReadsOverTheLimitAreRejected(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.MaxRequests, c.HoldTimeout = 2, time.Second })
	for _, mode := range []state.ReadMode{state.Stale, state.Default, state.Consistent} {
		start, first := g.now, g.barrier(g.nodes[0], mode)
		g.advance(time.Millisecond)
		second, third := g.barrier(g.nodes[0], mode), g.barrier(g.nodes[0], mode)
		if resp := g.wait(third); resp.Err != state.ErrBusy {
			t.Errorf("mode %v: the third read got %+v, want ErrBusy", mode, resp)
		}
		g.expectAt(start+time.Second, first, state.ErrNoLeader)
		g.expectAt(start+time.Second+time.Millisecond, second, state.ErrNoLeader)
	}
}

func TestForwardedWritesOverLimitsAreRejected(t *testing.T) {
	g, l, a, _ := trio(t)
	l.cfg.MaxRequests, g.holdMessages = 2, true
	set := state.KVCommand(kv.Command{Op: kv.OpSet, Key: "k"})
	for id, cmd := range [][]byte{make([]byte, state.MaxCommandSize), make([]byte, state.MaxCommandSize+1), set, set, set} {
		l.ReceivePeer(g.now, a.cfg.ID, PeerBody{Forward: &Forward{ID: forwardID(id), Cmd: cmd}})
	}
	g.drain()
	var got [][2]int
	for _, h := range g.held {
		if r := h.m.Body.Reply; r != nil {
			got = append(got, [2]int{int(r.ID), int(r.Code)})
		}
	}
	// The first command is rejected in its Result, because it does not decode.
	if want := [][2]int{{0, int(codeOK)}, {1, int(codeTooLarge)}, {4, int(codeBusy)}}; !slices.Equal(got, want) || l.WritesInFlight() != 2 {
		t.Errorf("IDs and codes of the replies = %v with %d writes in flight, want %v with 2", got, l.WritesInFlight(), want)
	}
}

// Writes that a former leader has not answered fail soon after the election. Those sent to
// the new leader keep waiting.
func TestWritesForwardedToFormerLeaderFailEarly(t *testing.T) {
	g, l, a, b := trio(t)
	g.holdMessages = true
	first, second := g.submit(a, "a", ""), g.submit(a, "b", "")
	a.PeerLost(g.now, b.cfg.ID) // not the connection that they used
	g.held, g.holdMessages = nil, false
	g.mustApply(l, TransferCommand(b.cfg.ID))
	g.holdMessages = true
	third := g.submit(a, "c", "")
	g.held, g.holdMessages = nil, false
	if n := a.WritesInFlight(); n != 3 {
		t.Errorf("WritesInFlight() = %d, want 3", n)
	}

	g.advance(a.heartbeatInterval()) // a reply shows that the former leader is working through them
	a.ReceivePeer(g.now, l.cfg.ID, PeerBody{Reply: &Reply{ID: a.writes.all[0].forward, Code: codeNotLeader}})
	if g.drain(); len(g.responses[first]) != 1 || !g.responses[first][0].Result.OK {
		t.Errorf("the write that was turned away got %+v, want it sent to the new leader at once", g.responses[first])
	}
	g.expectAt(g.now+oldLeaderHeartbeats*a.heartbeatInterval(), second, state.ErrTimeout)
	if a.PeerLost(g.now, b.cfg.ID); len(g.responses[third]) > 0 || !errors.Is(g.wait(third).Err, state.ErrLeadershipLost) {
		t.Errorf("the write to the new leader got %+v, want ErrLeadershipLost", g.responses[third])
	}
	if err := a.checkIdle(); err != nil {
		t.Error(err)
	}
}

// A read that the leader has confirmed waits until its index is applied, or until its deadline.
func TestConfirmedReadWaitsForTheView(t *testing.T) {
	g, _, loader := newLoadingGroup(t)
	loader.cfg.HoldTimeout = time.Second
	start, early := g.now, g.barrier(loader, state.Default)
	g.advance(900 * time.Millisecond)
	late := []RequestID{g.barrier(loader, state.Default), g.barrier(loader, state.Consistent)}
	g.expectAt(start+time.Second, early, state.ErrNoLeader)
	g.finishLoad(loader)
	g.drain()
	for _, id := range late {
		if got := g.responses[id]; len(got) != 1 || got[0].Err != nil {
			t.Errorf("read %d has %+v after the load, want success", id, got)
		}
	}
}

// A restarted server without a leader serves stale reads from disk after a wait, unless its
// log may have acknowledged writes beyond the mark.
func TestStaleReadsAreServedFromDisk(t *testing.T) {
	g, l, a, b := trio(t)
	g.put(l, "a", "1")
	g.advance(100 * time.Millisecond)
	older := a.CommitMark(g.now)
	g.put(l, "a", "2")
	g.advance(100 * time.Millisecond)
	mark, i := a.CommitMark(g.now), slices.Index(g.nodes, a)
	g.setUp(false, l, b)
	start := func(m CommitMark) *node {
		return g.start(i, func(_ int, c *Config) { c.CommitMark, c.HoldTimeout = m, 3*time.Second }, a.log)
	}
	unknownAge := mark
	unknownAge.Age = -1
	for _, m := range []CommitMark{older, unknownAge} {
		g.expectAt(g.now+3*time.Second, g.barrier(start(m), state.Stale), state.ErrNoLeader)
	}

	mark.Age = 0
	n, started := start(mark), g.now
	stale, strict, another := g.barrier(n, state.Stale), g.barrier(n, state.Default), g.barrier(n, state.Stale)
	g.expectAt(started+n.startupElectionWait(), stale, nil)
	if len(g.responses[another]) != 1 || !n.Resumed() || n.value("a") != "2" || n.LastContact(g.now) != g.now-started {
		t.Errorf("second read %v, resumed %t, value %q, age %v", g.responses[another], n.Resumed(), n.value("a"), n.LastContact(g.now))
	}
	g.expectAt(started+3*time.Second, strict, state.ErrNoLeader)
	if !n.Resumed() {
		t.Error("Resumed() = false without a leader")
	}
	g.setUp(true, l, b)
	g.waitUntil("the server has caught up", 5*time.Second, func() bool { return !n.Resumed() })
}

func TestDroppedLeaseIsNotUsed(t *testing.T) {
	g, l, _, _ := trio(t)
	if until := l.raft.LeaseUntil(); !l.Current(until-1) || l.Current(until) {
		t.Errorf("Current() = %t just before the lease ends and %t when it ends", l.Current(until-1), l.Current(until))
	}
	g.holdMessages = true
	l.DropLease(g.now)
	if id := g.barrier(l, state.Default); l.Current(g.now) || len(g.responses[id]) > 0 {
		t.Errorf("Current() = %t, and a read got %v", l.Current(g.now), g.responses[id])
	}
}

// During a transfer the leader can propose nothing. Timers that are due run afterward.
func TestTimersSurviveFailedTransfer(t *testing.T) {
	g, l, a, b := trio(t)
	for _, id := range []string{"s1", "s2"} {
		g.createSession(l, kv.Session{ID: id, TTL: time.Second})
	}
	g.advance(1490 * time.Millisecond)
	a.noServerPort = true
	transfer := g.send(l, TransferCommand(a.cfg.ID))
	g.wantRejected(l, TransferCommand(b.cfg.ID), "is in progress")
	if g.advance(20 * time.Millisecond); len(l.tasks.timers.heap) != 2 {
		t.Errorf("%d timers are running during the transfer, want 2", len(l.tasks.timers.heap))
	}
	g.wait(transfer)
	g.waitUntil("both sessions expire", 2*time.Second, func() bool { return len(g.leader().View().KV.Timers()) == 0 })
}

// A transfer fails if its command times out or another server wins.
func TestTransferEndsWithoutItsTarget(t *testing.T) {
	g, l, a, b := trio(t)
	l.cfg.HoldTimeout, a.noServerPort = 10*time.Millisecond, true
	g.expectAt(g.now+l.cfg.HoldTimeout, g.send(l, TransferCommand(a.cfg.ID)), state.ErrTimeout)
	if len(l.writes.transfers) > 0 {
		t.Error("the transfer is still listed")
	}
	g.nextID++
	w := &write{id: g.nextID, stage: stageTransferring, to: a.cfg.ID, deadline: g.now + time.Hour}
	b.writes.all, b.writes.transfers, b.writes.numPending = []*write{w}, []*write{w}, 1
	if resp := g.wait(w.id); resp.Result.OK || resp.Result.Err == "" {
		t.Errorf("a transfer that another server won got %+v", resp)
	}
}

// Writes of several terms may wait for one index. Only the one whose term is applied succeeds.
func TestWritesAtOneIndexAreResolvedByTerm(t *testing.T) {
	for applied := range raft.Term(3) {
		s := newGroup(t, 1, nil).nodes[0]
		var ws []*write
		for term := range raft.Term(4) {
			w := &write{id: RequestID(term)}
			ws, s.writes.numPending = append(ws, w), s.writes.numPending+1
			s.markProposed(w, 5, term)
		}
		s.finish(ws[3], state.Result{}, state.ErrTimeout)
		s.resolveWrite(0, raft.Entry{Index: 5, Term: applied}, state.Result{OK: true})
		wrong := func(w *write) bool { return w == ws[applied] || w == ws[3] || w.sameIndex != nil }
		retried := slices.ContainsFunc(s.writes.waiting, wrong)
		if got := s.out.Responses; len(got) != 2 || got[1].ID != RequestID(applied) || len(s.writes.waiting) != 2 || retried {
			t.Errorf("term %d applied: responses %+v, and %d writes are retried", applied, got, len(s.writes.waiting))
		}
	}
}

func TestSnapshotFailsOnlyTheWritesThatItCovers(t *testing.T) {
	s := newGroup(t, 1, nil).nodes[0]
	for index := range raft.Index(3) {
		w := &write{id: RequestID(index)}
		s.writes.all, s.writes.numPending = append(s.writes.all, w), s.writes.numPending+1
		s.markProposed(w, 4+index, 1)
	}
	s.failWritesThrough(5)
	if err := s.checkWrites(); err != nil || len(s.out.Responses) != 2 || len(s.writes.proposed) != 1 {
		t.Errorf("responses %+v, waiting %v, %v; want only the write at 6 to wait", s.out.Responses, s.writes.proposed, err)
	}
}

func TestShorterLeaveTimeoutAppliesToAllRequests(t *testing.T) {
	g, _, a, _ := trio(t)
	a.partitioned = true
	for i, timeout := range []time.Duration{3 * time.Second, time.Second, 2 * time.Second} {
		a.LeaveCluster(g.now, RequestID(100+i), timeout)
	}
	g.expectAt(g.now+time.Second, 100, nil)
	for id := range RequestID(3) {
		if got := g.responses[100+id]; len(got) != 1 || got[0].Result.OK {
			t.Errorf("request %d has %+v, want a rejection", id, got)
		}
	}
}

func TestCorruptPeerMessageIsRejected(t *testing.T) {
	b := AppendPeer(nil, PeerBody{Forward: &Forward{ID: 1, Cmd: []byte("command")}})
	for i := range b {
		flipped := slices.Clone(b)
		flipped[i] ^= 1
		for _, bad := range [][]byte{flipped, b[:i]} {
			if _, err := DecodePeer(bad); err == nil {
				t.Errorf("DecodePeer(%x) succeeded", bad)
			}
		}
	}
	if _, err := DecodePeer(AppendPeer(nil, PeerBody{Reply: &Reply{Code: numCodes}})); err == nil {
		t.Error("DecodePeer accepted an unknown reply code")
	}
}
