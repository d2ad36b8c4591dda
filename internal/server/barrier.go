package server

import (
	"slices"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// barriers lets reads wait until this server's View is fresh enough. Reads of
// one mode share rounds. While a round is on its way to the leader and back,
// all new reads gather for the next one. So the cost of reading at a follower
// depends on round trips, not on the number of readers. A read only joins a
// round that begins after it, which makes the read linearizable (thesis 6.4).
type barriers struct {
	modes  [3]readQueue // by ReadMode: Default, Consistent, renewing
	rounds map[raft.ReadID]*round
	ready  []*round // the leader has answered, and its index is not applied yet
	nextID raft.ReadID
}

// renewing is the mode of session renewals. It takes the place of Stale, which
// needs no rounds. A renewal needs what a consistent read needs, but can wait.
// A new round begins at least renewalRoundInterval after the last one, so that many
// renewals cost no more than heartbeats do.
const (
	renewalMode          = state.Stale
	renewalRoundInterval = 50 * time.Millisecond
)

// readQueue holds the reads of one mode.
type readQueue struct {
	next      []pendingRead // reads that wait for the next round
	current   *round        // the round under way, or nil
	notBefore time.Duration // no round begins before that
}

type pendingRead struct {
	id       RequestID
	deadline time.Duration
	stale    bool     // it needs only a View of known age
	renewal  *renewal // not nil: this is a session renewal
}

// round is one question to the leader on behalf of many reads.
type round struct {
	mode    state.ReadMode
	readers []pendingRead
	started time.Duration
	index   uint64 // the leader's answer
}

// Barrier asks for an Answer as soon as View is fresh enough for the mode.
// A stale read accepts any View whose age is known. Until there is one, it waits
// like a default read.
func (s *Server) Barrier(now time.Duration, id RequestID, mode state.ReadMode) {
	stale := mode == state.Stale
	if stale && s.LastContact(now) != UnknownAge {
		s.respond(Response{ID: id})
		return
	} else if stale {
		staleReadWaits.Hit()
		mode = state.Default
	}
	q := &s.barriers.modes[mode]
	if len(q.next) >= s.cfg.MaxRequests {
		s.respond(Response{ID: id, Err: state.ErrBusy})
		return
	}
	q.next = append(q.next, pendingRead{id: id, deadline: now + s.cfg.HoldTimeout, stale: stale})
}

// releaseStale ends the stale reads that wait for a leader. The View's age has
// just become known.
func (s *Server) releaseStale() {
	q := &s.barriers.modes[state.Default]
	q.next = slices.DeleteFunc(q.next, func(p pendingRead) bool {
		if p.stale {
			s.respond(Response{ID: p.id})
		}
		return p.stale
	})
}

// startRounds begins a round in each mode that has waiting reads and no round
// under way.
func (s *Server) startRounds(now time.Duration) {
	if s.usableLeader() == "" {
		return
	}
	b := &s.barriers
	for mode := range b.modes {
		q := &b.modes[mode]
		if q.current != nil || len(q.next) == 0 || now < q.notBefore {
			continue
		}
		if state.ReadMode(mode) == renewalMode {
			q.notBefore = now + renewalRoundInterval
		}
		b.nextID++
		rd := &round{mode: state.ReadMode(mode), readers: q.next, started: now}
		if err := s.raft.Read(now, b.nextID, raftMode(rd.mode)); err != nil {
			continue // there is no leader after all, or it is busy: the reads go on waiting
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

// roundDone takes in the leader's answer to a round. A failed round begins
// again: reads change nothing, so nobody needs to know.
func (s *Server) roundDone(r raft.ReadResult) {
	b := &s.barriers
	rd, ok := b.rounds[r.ID]
	if !ok {
		return
	}
	delete(b.rounds, r.ID)
	q := &b.modes[rd.mode]
	q.current = nil
	if r.Err != nil {
		readRoundFailed.Hit()
		q.next = append(rd.readers, q.next...)
		return
	}
	rd.index = uint64(r.Index)
	b.ready = append(b.ready, rd)
}

// releaseReads answers the rounds whose index has been applied.
func (s *Server) releaseReads(now time.Duration) {
	applied := s.machine.View.Index
	s.barriers.ready = slices.DeleteFunc(s.barriers.ready, func(rd *round) bool {
		if rd.index > applied {
			readWaitsForApply.Hit()
			return false
		}
		s.contact.currentAt.CompareAndSwap(never, int64(rd.started))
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

// expireReads answers the reads whose deadline has passed. There was no leader,
// or it did not answer, or this server did not catch up in time.
func (s *Server) expireReads(now time.Duration) {
	expire := func(list []pendingRead) []pendingRead {
		return slices.DeleteFunc(list, func(p pendingRead) bool {
			if p.deadline > now {
				return false
			}
			if p.renewal != nil {
				return true // a renewal is a write, too: expireWrites answers it
			}
			readTimedOut.Hit()
			s.respond(Response{ID: p.id, Err: state.ErrNoLeader})
			return true
		})
	}
	for mode := range s.barriers.modes {
		q := &s.barriers.modes[mode]
		q.next = expire(q.next)
		if q.current != nil {
			q.current.readers = expire(q.current.readers)
		}
	}
	for _, rd := range s.barriers.ready {
		rd.readers = expire(rd.readers)
	}
}

// nextExpiry returns the earliest deadline of a read. Reads in a round under
// way have one, too: a leader that can commit nothing in its term, because the
// disks of the others hang, answers none and goes on leading.
func (b *barriers) nextExpiry() (at time.Duration, ok bool) {
	consider := func(list []pendingRead) {
		if len(list) > 0 && (!ok || list[0].deadline < at) {
			at, ok = list[0].deadline, true
		}
	}
	for mode := range b.modes {
		consider(b.modes[mode].next)
		if rd := b.modes[mode].current; rd != nil {
			consider(rd.readers)
		}
	}
	for _, rd := range b.ready {
		consider(rd.readers)
	}
	return at, ok
}

// nextRound returns when the waiting renewals may begin a round.
func (b *barriers) nextRound() (at time.Duration, ok bool) {
	q := &b.modes[renewalMode]
	return q.notBefore, len(q.next) > 0 && q.current == nil
}
