package server

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// checkDerived recomputes the derived state of a server that has just returned the effects e,
// and fails the test if any of it has drifted. The costly checks run only if their inputs
// have changed.
func (g *serverGroup) checkDerived(n *node, e *Effects) {
	if e.Fatal != nil {
		return
	}
	err := cmp.Or(n.checkWrites(), n.checkBarriers(), n.checkDeadline())
	if st := n.Status(); err == nil && (st != n.checkedStatus || len(e.Events) > 0 || len(e.Writes) > 0) {
		old := n.checkedStatus
		n.checkedStatus = st
		err = cmp.Or(n.checkStatus(g.now, old), n.checkLeaderTimers())
	}
	if err == nil && len(e.Events) > 0 {
		err = n.checkMembers()
	}
	if err == nil && n.View() != n.machine.View && len(e.Writes) > 0 {
		err = errors.New("readers do not see the newest View")
	}
	if err != nil {
		g.t.Fatalf("%s at %v: %v", n.cfg.Name, g.now, err)
	}
}

// eachReadList calls f for every list of pending reads.
func (b *barriers) eachReadList(f func([]pendingRead)) {
	for i := range b.queues {
		f(b.queues[i].next)
	}
	for _, rd := range b.rounds {
		f(rd.readers)
	}
	for _, rd := range b.ready {
		f(rd.readers)
	}
}

// checkWrites checks that each unfinished write is listed once, in the table for its stage.
func (s *Server) checkWrites() error {
	t := &s.writes
	if len(t.all)+t.numPending+len(t.forwarded)+len(t.proposed)+len(t.transfers) == 0 {
		return nil
	}
	listed := map[*write][]writeStage{}
	add := func(stage writeStage, ws ...*write) {
		for _, w := range ws {
			listed[w] = append(listed[w], stage)
		}
	}
	add(stageWaiting, t.waiting...)
	add(stageTransferring, t.transfers...)
	s.barriers.eachReadList(func(reads []pendingRead) {
		for _, p := range reads {
			if p.renewal != nil {
				add(stageWaiting, p.renewal.write)
			}
		}
	})
	for id, w := range t.forwarded {
		if add(stageForwarded, w); w.stage != stageForwarded || w.forward != id || w.from != "" {
			return fmt.Errorf("the table of forwarded writes has %+v under %d", w, id)
		}
	}
	for index, w := range t.proposed {
		for ; w != nil; w = w.sameIndex {
			if add(stageProposed, w); w.index != index || uint64(index) <= s.machine.View.Index {
				return fmt.Errorf("%+v waits for entry %d, but %d is applied", w, index, s.machine.View.Index)
			}
		}
	}
	pending := 0
	for i, w := range t.all {
		switch {
		case i > 0 && w.deadline < t.all[i-1].deadline:
			return errors.New("the writes are not in deadline order")
		case w.stage == stageDone && w.cmd != nil:
			return fmt.Errorf("the finished write %d retains its command", w.id)
		case w.stage == stageDone:
		case !slices.Equal(listed[w], []writeStage{w.stage}):
			return fmt.Errorf("write %d is in stage %d, but is listed for the stages %v", w.id, w.stage, listed[w])
		default:
			pending++
		}
	}
	if pending != t.numPending {
		return fmt.Errorf("numPending = %d, but %d writes are unfinished", t.numPending, pending)
	}
	return nil
}

// checkBarriers checks that the table of rounds holds exactly the rounds in progress.
func (s *Server) checkBarriers() error {
	b, current := &s.barriers, 0
	for mode := range b.queues {
		if rd := b.queues[mode].current; rd != nil {
			if current++; int(rd.mode) != mode || !slices.Contains(slices.Collect(maps.Values(b.rounds)), rd) {
				return fmt.Errorf("the current round of mode %d is not in the table", mode)
			}
		}
	}
	if current != len(b.rounds) {
		return fmt.Errorf("the table has %d rounds, but %d are in progress", len(b.rounds), current)
	}
	for mode := range b.queues {
		// Renewals have the deadlines of their writes, which may have waited for a leader.
		byDeadline := func(p, q pendingRead) int { return cmp.Compare(p.deadline, q.deadline) }
		if state.ReadMode(mode) != renewalMode && !slices.IsSortedFunc(b.queues[mode].next, byDeadline) {
			return fmt.Errorf("the reads of mode %d are not in deadline order", mode)
		}
	}
	return nil
}

// checkDeadline checks that the server asks to be woken for everything that it waits for.
func (s *Server) checkDeadline() (err error) {
	deadline := s.Deadline()
	need := func(waiting bool, at time.Duration, what string) {
		if waiting && at < deadline {
			err = fmt.Errorf("Deadline() = %v, but %s is due at %v", deadline, what, at)
		}
	}
	for _, w := range s.writes.all {
		need(w.stage != stageDone, w.deadline, "the timeout of a write")
	}
	s.barriers.eachReadList(func(reads []pendingRead) {
		for _, p := range reads {
			need(true, p.deadline, "the timeout of a read")
		}
	})
	renewals, leading := &s.barriers.queues[renewalMode], s.isLeader() && s.tasks.viewCurrent
	need(len(renewals.next) > 0 && renewals.current == nil && s.mayStartReads(), renewals.notBefore, "a round of renewals")
	need(len(s.writes.waiting) > 0 && s.leaving == nil, s.retryAt, "a retry")
	need(s.writes.oldLeaderDeadline > 0, s.writes.oldLeaderDeadline, "the reply of a former leader")
	need(len(s.coordinates.pending) > 0, s.coordinates.nextWrite, "a write of coordinates")
	need(s.freshness.resumeAt > 0, s.freshness.resumeAt, "serving from disk")
	need(len(s.loading.backlog) > 0 && s.loading.task == nil, 0, "the backlog")
	need(len(s.machine.PendingWakeups) > 0, s.nextCleanup, "waking watchers")
	need(leading, min(s.tasks.nextFullReconcile, s.tasks.nextHealthCheck, s.tasks.nextSample), "a leader task")
	need(leading, s.tasks.timers.deadline(), "a timer")
	if s.shutdown != nil {
		need(true, s.shutdown.deadline, "the shutdown")
	}
	if s.leaving != nil {
		need(true, s.leaving.giveUpAt, "the timeout of leaving")
		need(s.leaving.command == nil, s.leaving.retryAt, "an attempt to leave")
	}
	if s.recovery != nil {
		need(true, s.recovery.nextSurvey, "a survey")
	}
	return err
}

// checkStatus compares the published Status, which reuses parts of its predecessor old, with
// one that is built from scratch.
func (s *Server) checkStatus(now time.Duration, old *Status) error {
	got, r := *s.Status(), s.raft
	want := Status{
		Leading: s.isLeader(), Leader: r.Leader(), LeaderSince: now, Term: r.Term(), Role: r.Role(), Identity: s.identity(),
		Config: r.Config(), ConfigIndex: r.ConfigIndex(), configTerm: r.ConfigTerm(),
		Applied: s.machine.View.Index, Commit: r.Committed(), Last: r.LastIndex(),
		Level: s.clusterLevel(), BlockedReason: s.blockedReason(),
	}
	if old == nil {
		want.LeaderSince = got.LeaderSince
	} else if old.Leader == want.Leader && old.Term == want.Term {
		want.LeaderSince = old.LeaderSince
	}
	if a := s.addrOf(r.Leader()); r.Leader() != "" && a.IsValid() {
		want.Address = a.String()
	}
	if got.Members = nil; !reflect.DeepEqual(&got, &want) {
		return fmt.Errorf("Status() = %+v, want %+v", got, want)
	}
	return nil
}

// checkMembers compares the members in the Status and the cached addresses with gossip.
func (s *Server) checkMembers() error {
	got, members := s.Status(), s.Pool.Members()
	if len(members) != len(got.Members) {
		return fmt.Errorf("Status lists %d members, want %d", len(got.Members), len(members))
	}
	for i, m := range members {
		p := got.Members[i]
		same := p.Name == m.Name && p.Addr == m.Addr && p.State.Live() == m.State.Live() && maps.Equal(p.Tags, m.Tags)
		if !same && m.Name != s.cfg.Name { // gossip has no events about the server itself
			return fmt.Errorf("Status lists the member %+v, want %+v", p, m)
		}
	}
	for id, addr := range s.tasks.addrs {
		m, _ := s.memberOf(id)
		if a := agenttags.ParseAgent(m); a.Server && m.State.Live() && a.Addr != addr {
			return fmt.Errorf("the address of %s is %v, but gossip has %v", id, addr, a.Addr)
		}
	}
	return nil
}

// checkLeaderTimers checks that a leader runs all timers of its View, and no other server any.
func (s *Server) checkLeaderTimers() error {
	ts := &s.tasks.timers
	switch {
	case !s.isLeader() && (s.tasks.viewCurrent || len(ts.heap)+len(ts.bySession)+len(ts.expiring) > 0):
		return errors.New("a server that is not the leader runs timers")
	case !s.tasks.viewCurrent || len(ts.heap) > 100:
		return nil
	}
	return ts.check(s.machine.View.KV)
}

// check recomputes the heap positions and the index by session, and looks for every timer of keys.
func (ts *timers) check(keys *kv.State) error {
	known := map[kv.Timer]*timer{}
	for i, t := range ts.heap {
		if known[t.Timer] = t; t.heapIndex != i || t.expiring || t.deadline < ts.heap[(i-1)/2].deadline {
			return fmt.Errorf("position %d of the heap has the timer %+v", i, t)
		}
	}
	for _, t := range ts.expiring {
		if known[t.Timer] = t; t.heapIndex != -1 || !t.expiring {
			return fmt.Errorf("the timer %+v is listed as expiring", t)
		}
	}
	for id, t := range ts.bySession {
		if id == "" || t.Session != id || known[t.Timer] != t {
			return fmt.Errorf("session %q has the timer %+v, which is not running", id, t)
		}
	}
	for _, k := range keys.Timers() {
		if t := known[k]; t == nil || k.Session != "" && ts.bySession[k.Session] != t {
			return fmt.Errorf("the timer %+v is not running", k)
		}
	}
	return nil
}

// checkIdle checks that no request has left anything behind.
func (s *Server) checkIdle() error {
	t, reads := &s.writes, 0
	s.barriers.eachReadList(func(list []pendingRead) { reads += len(list) })
	if t.nextExpiry() != raft.Never || len(t.waiting)+len(t.transfers)+len(t.forwarded)+len(t.proposed)+s.WritesInFlight() > 0 {
		return fmt.Errorf("writes remain: %+v", *t)
	}
	if reads+len(s.barriers.rounds)+len(s.barriers.ready) > 0 {
		return fmt.Errorf("reads remain: %+v", s.barriers)
	}
	if s.retryAt+t.oldLeaderDeadline > 0 || len(s.tasks.timers.expiring)+len(s.loading.backlog) > 0 || s.loading.task != nil {
		return fmt.Errorf("work remains: retry at %v, %+v, %+v, %+v", s.retryAt, *t, s.tasks.timers, s.loading)
	}
	return nil
}
