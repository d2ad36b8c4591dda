package server

import (
	"container/heap"
	"math"
	"time"

	"praetor/internal/state"
	"praetor/kv"
)

// timers measures how long sessions go without a renewal, and how long
// lock-delays last. The log has no clock, so the leader measures, and proposes
// the ends (kv.Timer). None of this is in the log. A new leader restarts every
// timer, so a time may be longer than it should be, but never shorter.
//
//	client            leader a                        leader b
//	renew  --------->  TTL restarts
//	       <---------  renewed
//	                   x                               is elected: TTL restarts
//	                                                   1.5 TTL later: destroys it
//
// A renewal promises that the session lives for one more TTL. Only a leader
// that had not been replaced when it was asked may promise that: any later
// leader starts to count later. A lease would prove that, too, but a lease
// depends on a clock, and the clock of a suspended machine may have stood
// still. One outdated read does little harm, but a lock with two holders does.
// So a renewal waits for a round of heartbeats, as a consistent read does, and
// many renewals share one round (renewalRoundInterval). A leader that has proposed the
// end of a session no longer renews it, because the entry may still be applied.
//
// A session ends one and a half TTLs after its last renewal. Consul promises a
// time between one and two TTLs. The middle leaves equal room on both sides:
// for the client's clock and a renewal that an election delays, and for the
// entry that ends the session.
type timers struct {
	heap     timerHeap
	ttls     map[string]*timer // session ID -> its timer
	expiring []*timer          // their ends are in the log, in this order, and not applied yet
	sweepAt  int               // the length of the heap at which ended timers are removed
}

// timer is a kv.Timer that this leader measures.
type timer struct {
	kv.Timer
	due       time.Duration
	heapIndex int  // in the heap; -1: not in it
	expiring  bool // its end is in the log
}

// maxExpiryBatch bounds how many ends are proposed at once. A new leader's timers may
// all be due at the same time; the rest follow later.
const maxExpiryBatch = 256

// minSweep is the least length of the heap at which ended timers are removed.
const minSweep = 1024

func newTimers() timers { return timers{ttls: map[string]*timer{}, sweepAt: minSweep} }

// start starts timers, or restarts them.
func (ts *timers) start(now time.Duration, started []kv.Timer) {
	for _, k := range started {
		if t := ts.ttls[k.Session]; t != nil && t.Timer == k {
			ts.restart(now, t)
			continue
		}
		t := &timer{Timer: k, due: now + duration(k)}
		if k.Session != "" {
			ts.ttls[k.Session] = t
		}
		heap.Push(&ts.heap, t)
	}
}

// duration returns how long a timer runs: a lock-delay as long as it says, and a
// session half its TTL longer.
func duration(k kv.Timer) time.Duration {
	if k.Session != "" {
		return k.After + k.After/2
	}
	return k.After
}

// restart restarts a timer whose end is not in the log.
func (ts *timers) restart(now time.Duration, t *timer) {
	if !t.expiring {
		t.due = now + duration(t.Timer)
		heap.Fix(&ts.heap, t.heapIndex)
	}
}

// deadline returns when the next timer is due.
func (ts *timers) deadline() time.Duration {
	if len(ts.heap) == 0 {
		return math.MaxInt64
	}
	return ts.heap[0].due
}

// popExpired removes due timers from the heap, at most maxExpiryBatch, and returns those
// that have not ended in another way.
func (ts *timers) popExpired(now time.Duration, state *kv.State) (due []*timer) {
	for len(due) < maxExpiryBatch && ts.deadline() <= now {
		if t := heap.Pop(&ts.heap).(*timer); state.Running(t.Timer) {
			due = append(due, t)
		} else {
			ts.forget(t)
		}
	}
	return due
}

// forget forgets a timer that has ended and is not in the heap.
func (ts *timers) forget(t *timer) {
	if ts.ttls[t.Session] == t {
		delete(ts.ttls, t.Session)
	}
}

// sweep forgets timers that have ended: those whose end was applied, and,
// whenever the heap has doubled, those that ended in another way. Otherwise a
// session that a client destroys would use memory until its TTL is over.
func (ts *timers) sweep(state *kv.State) {
	for len(ts.expiring) > 0 && !state.Running(ts.expiring[0].Timer) {
		ts.forget(ts.expiring[0])
		ts.expiring = ts.expiring[1:]
	}
	if len(ts.heap) < ts.sweepAt {
		return
	}
	var kept timerHeap
	for _, t := range ts.heap {
		if state.Running(t.Timer) {
			t.heapIndex = len(kept)
			kept = append(kept, t)
		} else {
			ts.forget(t)
		}
	}
	heap.Init(&kept)
	ts.heap, ts.sweepAt = kept, max(minSweep, 2*len(kept))
}

// expireTimers proposes the ends of due timers. This server leads, and its View is
// current.
func (s *Server) expireTimers(now time.Duration) {
	ts := &s.duties.timers
	ts.sweep(s.machine.View.KV)
	due := ts.popExpired(now, s.machine.View.KV)
	if len(due) == 0 {
		return
	}
	cmds := make([][]byte, len(due))
	for i, t := range due {
		cmds[i] = state.KVCommand(t.End())
	}
	if _, _, err := s.proposeCommands(now, cmds...); err != nil { // busy, or handing over
		for _, t := range due {
			t.due = now + retryInterval
			heap.Push(&ts.heap, t)
		}
		return
	}
	for _, t := range due {
		t.expiring = true
		if t.Session != "" {
			s.trace(now, "session: %s ends, not renewed for %v", t.Session, duration(t.Timer))
		}
	}
	ts.expiring = append(ts.expiring, due...)
}

// renewal is a session renewal that waits for a round of heartbeats.
type renewal struct {
	write   *write
	session string
}

// renew restarts the TTL of a session after the next round of heartbeats has
// shown that no other leader has replaced this one.
func (s *Server) renew(w *write, id string) {
	q := &s.barriers.modes[renewalMode]
	q.next = append(q.next, pendingRead{renewal: &renewal{w, id}, deadline: w.deadline})
}

// finishRenewal ends a renewal after its round. By now the View has everything that
// was committed when the round began.
func (s *Server) finishRenewal(now time.Duration, r *renewal) {
	if !s.isLeader() || !s.duties.ready {
		renewalDeferred.Hit()
		s.hold(r.write) // the new leader measures the TTL
		return
	}
	session, _ := s.machine.View.KV.Session(r.session, nil)
	t := s.duties.timers.ttls[r.session]
	switch {
	case session == nil:
		s.finish(r.write, state.Result{}, nil)
		return
	case t == nil: // it has no TTL
	case t.expiring:
		renewalWhileExpiring.Hit()
		s.hold(r.write) // until the session has ended
		return
	default:
		s.duties.timers.restart(now, t)
	}
	s.finish(r.write, state.Result{OK: true, Data: kv.AppendSession(nil, session)}, nil)
}

// timerHeap is a heap.Interface with the earliest timer at its root.
type timerHeap []*timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].due < h[j].due }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.heapIndex = len(*h)
	*h = append(*h, t)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	t.heapIndex = -1
	return t
}
