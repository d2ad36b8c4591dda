package server

import (
	"cmp"
	"container/heap"
	"math"
	"time"

	"praetor/internal/lib/sizes"
	"praetor/internal/state"
	"praetor/kv"
)

// timers tracks session TTLs and lock-delays. The log has no clock, so the leader
// measures the time and proposes an entry when a timer expires (see kv.Timer). The
// timers themselves are not replicated. A new leader restarts all of them, so a timer
// may expire late but never early.
//
//	client            leader a                        leader b
//	renew  --------->  TTL restarts
//	       <---------  renewed
//	                   crashes                         is elected: TTL restarts
//	                                                   1.5 TTL later: destroys the session
//
// A renewal guarantees that the session lasts for one more TTL. A leader can give that
// guarantee only if it was still the leader when the request arrived, because every
// later leader then restarts the TTL after that moment. A lease would also prove
// leadership, but leases depend on the clock, which may stop while a machine is
// suspended. That risk is acceptable if it causes one stale read, but not if it gives a
// lock two holders. A renewal therefore waits for a round of heartbeats, like a
// consistent read, and many renewals share one round (see renewalRoundInterval). Once
// the leader has proposed a session's expiry, it no longer renews the session, because
// the entry may still be applied.
//
// A session expires 1.5 TTLs after its last renewal. Consul guarantees a time between
// one and two TTLs, and the midpoint leaves an equal margin on both sides. The first
// margin allows for client clock drift and for renewals delayed by an election. The
// second allows time to commit the expiry.
type timers struct {
	heap      timerHeap
	bySession map[string]*timer // session ID -> its timer
	expiring  []*timer          // expiry proposed but not yet applied, in log order
	sweepSize int               // heap size that triggers the next sweep, if above minSweep

	maxBatch, minSweep int // see maxExpiryBatch and minSweepSize
}

// A timer is a kv.Timer that is running on this leader.
type timer struct {
	kv.Timer
	deadline  time.Duration
	heapIndex int  // -1 if not in the heap
	expiring  bool // its expiry has been proposed
}

// maxExpiryBatch limits how many expirations are proposed in one batch. A new leader's
// timers may all be due at the same time; the remainder go in later batches.
const maxExpiryBatch = 256

// minSweepSize is the smallest heap size that triggers a sweep.
const minSweepSize = 1024

func newTimers(z sizes.Overrides) timers {
	return timers{
		bySession: map[string]*timer{},
		maxBatch:  cmp.Or(z.ExpiryBatch, maxExpiryBatch), minSweep: cmp.Or(z.TimerSweep, minSweepSize),
	}
}

// start starts or restarts the given timers.
func (ts *timers) start(now time.Duration, started []kv.Timer) {
	for _, k := range started {
		if t := ts.bySession[k.Session]; t != nil && t.Timer == k {
			ts.restart(now, t)
			continue
		}
		t := &timer{Timer: k, deadline: now + timerDuration(k)}
		if k.Session != "" {
			ts.bySession[k.Session] = t
		}
		heap.Push(&ts.heap, t)
	}
}

// timerDuration returns how long a timer runs: the configured time for a lock-delay, and 1.5
// times the TTL for a session.
func timerDuration(k kv.Timer) time.Duration {
	if k.Session != "" {
		return k.After + k.After/2
	}
	return k.After
}

// restart restarts a timer unless its expiry has already been proposed.
func (ts *timers) restart(now time.Duration, t *timer) {
	if !t.expiring {
		t.deadline = now + timerDuration(t.Timer)
		heap.Fix(&ts.heap, t.heapIndex)
	}
}

// deadline returns when the next timer is due.
func (ts *timers) deadline() time.Duration {
	if len(ts.heap) == 0 {
		return math.MaxInt64
	}
	return ts.heap[0].deadline
}

// popExpired removes due timers from the heap and returns up to maxExpiryBatch of them,
// skipping any that have already ended for another reason.
func (ts *timers) popExpired(now time.Duration, state *kv.State) (expired []*timer) {
	for len(expired) < ts.maxBatch && ts.deadline() <= now {
		if t := heap.Pop(&ts.heap).(*timer); state.Running(t.Timer) {
			expired = append(expired, t)
		} else {
			ts.forget(t)
		}
	}
	return expired
}

// forget drops a timer that has ended and is no longer in the heap.
func (ts *timers) forget(t *timer) {
	if ts.bySession[t.Session] == t {
		delete(ts.bySession, t.Session)
	}
}

// sweep drops the timers whose expiry has been applied. Whenever the heap has doubled
// in size, it also drops timers that ended for another reason. Otherwise a session that
// a client has destroyed would use memory until its TTL ran out.
func (ts *timers) sweep(state *kv.State) {
	for len(ts.expiring) > 0 && !state.Running(ts.expiring[0].Timer) {
		ts.forget(ts.expiring[0])
		ts.expiring = ts.expiring[1:]
	}
	if len(ts.heap) < max(ts.minSweep, ts.sweepSize) {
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
	ts.heap, ts.sweepSize = kept, 2*len(kept)
}

// expireTimers proposes the expiry of all due timers. This server must be the leader,
// and its View must be current.
func (s *Server) expireTimers(now time.Duration) {
	ts := &s.tasks.timers
	ts.sweep(s.machine.View.KV)
	expired := ts.popExpired(now, s.machine.View.KV)
	if len(expired) == 0 {
		return
	}
	cmds := make([][]byte, len(expired))
	for i, t := range expired {
		cmds[i] = state.KVCommand(t.End())
	}
	if _, _, err := s.proposeCommands(now, cmds...); err != nil { // busy, or transferring leadership
		for _, t := range expired {
			t.deadline = now + retryInterval
			heap.Push(&ts.heap, t)
		}
		return
	}
	for _, t := range expired {
		t.expiring = true
		if t.Session != "" {
			s.trace(now, "session: %s expired after %v without a renewal", t.Session, timerDuration(t.Timer))
		}
	}
	ts.expiring = append(ts.expiring, expired...)
}

// A renewal is a session renewal that is waiting for a round of heartbeats.
type renewal struct {
	write   *write
	session string
}

// renew queues a renewal. The session's TTL restarts once the next round of heartbeats
// has confirmed that this server is still the leader.
func (s *Server) renew(w *write, id string) {
	q := &s.barriers.queues[renewalMode]
	q.next = append(q.next, pendingRead{renewal: &renewal{w, id}, deadline: w.deadline})
}

// finishRenewal completes a renewal after its round. At this point the View contains
// everything that was committed when the round started.
func (s *Server) finishRenewal(now time.Duration, r *renewal) {
	if !s.isLeader() || !s.tasks.viewCurrent {
		renewalDeferred.Hit()
		s.queueForRetry(r.write) // the new leader owns the timer
		return
	}
	session, _ := s.machine.View.KV.Session(r.session, nil)
	t := s.tasks.timers.bySession[r.session]
	switch {
	case session == nil:
		s.finish(r.write, state.Result{}, nil)
		return
	case t == nil: // the session has no TTL
	case t.expiring:
		renewalWhileExpiring.Hit()
		s.queueForRetry(r.write) // retry once the session has expired
		return
	default:
		s.tasks.timers.restart(now, t)
	}
	s.finish(r.write, state.Result{OK: true, Data: kv.AppendSession(nil, session)}, nil)
}

// timerHeap is a heap.Interface with the earliest timer at its root.
type timerHeap []*timer

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].deadline < h[j].deadline }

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
