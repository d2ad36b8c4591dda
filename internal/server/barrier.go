package server

import (
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// barriers delays reads until this server's View is fresh enough. Reads of the same
// mode are batched into rounds. While one round is waiting for the leader's response,
// new reads queue for the next. The cost of reading on a follower therefore depends on
// the number of round trips, not on the number of readers. To be linearizable, a read
// only joins a round that starts after the read arrived (thesis 6.4).
type barriers struct {
	queues [3]readQueue // indexed by ReadMode: Default, Consistent, renewalMode
	rounds map[raft.ReadID]*readRound
	ready  []*readRound // confirmed by the leader, but the read index is not applied yet
	nextID raft.ReadID
}

// renewalMode is the read mode of session renewals. Stale reads have no rounds of their
// own, so their slot in barriers.queues is free for renewals. A renewal needs the same
// guarantee as a consistent read, but is less urgent. Renewal rounds start at least
// renewalRoundInterval apart, so that any number of renewals costs no more than
// heartbeats do.
const (
	renewalMode          = state.Stale
	renewalRoundInterval = 50 * time.Millisecond
)

// readQueue holds the pending reads of one mode.
type readQueue struct {
	next      []pendingRead // reads waiting for the next round
	current   *readRound    // the round in progress, or nil
	notBefore time.Duration // earliest start of the next round
}

type pendingRead struct {
	id       RequestID
	deadline time.Duration
	stale    bool     // the read only needs a View of known age
	renewal  *renewal // non-nil for a session renewal
}

// A readRound is a single read index request to the leader on behalf of many reads.
type readRound struct {
	mode    state.ReadMode
	readers []pendingRead
	started time.Duration
	index   uint64 // the read index returned by the leader
}

// Barrier requests a Response as soon as the View is fresh enough for mode. A stale
// read accepts any View whose age is known. While the age is unknown, it waits like a
// default read.
func (s *Server) Barrier(now time.Duration, id RequestID, mode state.ReadMode) {
	stale := mode == state.Stale
	if stale && s.LastContact(now) != UnknownAge {
		s.respond(Response{ID: id})
		return
	} else if stale {
		staleReadWaits.Hit()
		mode = state.Default
	}
	q := &s.barriers.queues[mode]
	if len(q.next) >= s.cfg.MaxRequests {
		s.respond(Response{ID: id, Err: state.ErrBusy})
		return
	}
	q.next = append(q.next, pendingRead{id: id, deadline: now + s.cfg.HoldTimeout, stale: stale})
}

// releaseStaleReads completes the stale reads that are waiting for a leader. It is called
// when the age of the View becomes known.
func (s *Server) releaseStaleReads() {
	q := &s.barriers.queues[state.Default]
	q.next = slices.DeleteFunc(q.next, func(p pendingRead) bool {
		if p.stale {
			s.respond(Response{ID: p.id})
		}
		return p.stale
	})
}

// startRounds starts a round for each mode that has queued reads and no round in
// progress.
func (s *Server) startRounds(now time.Duration) {
	if !s.mayStartReads() {
		return
	}
	b := &s.barriers
	for mode := range b.queues {
		q := &b.queues[mode]
		if q.current != nil || len(q.next) == 0 || now < q.notBefore {
			continue
		}
		if state.ReadMode(mode) == renewalMode {
			q.notBefore = now + renewalRoundInterval
		}
		b.nextID++
		rd := &readRound{mode: state.ReadMode(mode), readers: q.next, started: now}
		if err := s.raft.Read(now, b.nextID, raftMode(rd.mode)); err != nil {
			continue // the leader is unknown or busy, so the reads stay queued
		}
		q.next, q.current = nil, rd
		b.rounds[b.nextID] = rd
	}
}

func raftMode(m state.ReadMode) raft.ReadMode {
	if m == state.Default {
		return raft.ReadLease
	}
	return raft.ReadQuorum
}

// finishRound handles the leader's response to a round. A failed round is retried without
// notifying the callers, which is safe because reads have no side effects.
func (s *Server) finishRound(r raft.ReadResult) {
	b := &s.barriers
	rd, ok := b.rounds[r.ID]
	if !ok {
		return
	}
	delete(b.rounds, r.ID)
	q := &b.queues[rd.mode]
	q.current = nil
	if r.Err != nil {
		readRoundFailed.Hit()
		q.next = append(rd.readers, q.next...)
		return
	}
	rd.index = uint64(r.Index)
	b.ready = append(b.ready, rd)
}

// releaseReads completes the rounds whose read index has been applied.
func (s *Server) releaseReads(now time.Duration) {
	if s.divergence.suspect() {
		return
	}
	applied := s.machine.View.Index
	s.barriers.ready = slices.DeleteFunc(s.barriers.ready, func(rd *readRound) bool {
		if rd.index > applied {
			readWaitsForApply.Hit()
			return false
		}
		// The View now has every write committed before the round started. If the
		// View's age was unknown, measure it from that time.
		s.freshness.currentAt.CompareAndSwap(never, int64(rd.started))
		for _, p := range rd.readers {
			if p.renewal != nil {
				s.finishRenewal(now, p.renewal)
			} else {
				s.respond(Response{ID: p.id})
			}
		}
		return true
	})
}

// expireReads fails the reads whose deadline has passed because there was no leader,
// the leader did not respond, or this server did not catch up in time.
func (s *Server) expireReads(now time.Duration) {
	expire := func(list []pendingRead) []pendingRead {
		return slices.DeleteFunc(list, func(p pendingRead) bool {
			if p.deadline > now {
				return false
			}
			if p.renewal != nil {
				return true // a renewal is also a write, so expireWrites responds to it
			}
			readTimedOut.Hit()
			s.respond(Response{ID: p.id, Err: state.ErrNoLeader})
			return true
		})
	}
	for mode := range s.barriers.queues {
		q := &s.barriers.queues[mode]
		q.next = expire(q.next)
		if q.current != nil {
			q.current.readers = expire(q.current.readers)
		}
	}
	for _, rd := range s.barriers.ready {
		rd.readers = expire(rd.readers)
	}
}

// nextExpiry returns the earliest read deadline. It includes reads whose round is in
// progress: if the followers' disks hang, a new leader cannot commit an entry in its
// term, so it confirms no reads but remains the leader.
func (b *barriers) nextExpiry() time.Duration {
	at := raft.Never
	consider := func(list []pendingRead) {
		// Each list is in order of arrival, so its first read expires first.
		if len(list) > 0 {
			at = min(at, list[0].deadline)
		}
	}
	for mode := range b.queues {
		consider(b.queues[mode].next)
		if rd := b.queues[mode].current; rd != nil {
			consider(rd.readers)
		}
	}
	for _, rd := range b.ready {
		consider(rd.readers)
	}
	return at
}

// nextRound returns when the queued renewals can start a round, and whether any
// renewals are waiting for one.
func (b *barriers) nextRound() (at time.Duration, ok bool) {
	q := &b.queues[renewalMode]
	return q.notBefore, len(q.next) > 0 && q.current == nil
}
