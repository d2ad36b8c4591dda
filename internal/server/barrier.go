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
	modes  [3]gathering // by ReadMode: Default, Consistent, renewing
	rounds map[raft.ReadID]*round
	ready  []*round // the leader has answered, and its index is not applied yet
	nextID raft.ReadID
}

// renewing is the mode of session renewals. It takes the place of Stale, which
// needs no rounds. A renewal needs what a consistent read needs, but can wait.
// A new round begins at least renewalPause after the last one, so that many
// renewals cost no more than heartbeats do.
const (
	renewing     = state.Stale
	renewalPause = 50 * time.Millisecond
)

// gathering holds the reads of one mode.
type gathering struct {
	next      []pendingRead // reads that wait for the next round
	current   *round        // the round under way, or nil
	notBefore time.Duration // no round begins before that
}

type pendingRead struct {
	id       RequestID
	deadline time.Duration
	stale    bool     // it needs only a View of known age
	renews   *renewal // not nil: this is a session renewal
}

// round is one question to the leader on behalf of many reads.
type round struct {
	mode    state.ReadMode
	readers []pendingRead
	begun   time.Duration
	index   uint64 // the leader's answer
}

// Barrier asks for an Answer as soon as View is fresh enough for the mode.
// A stale read accepts any View whose age is known. Until there is one, it waits
// like a default read.
func (s *Server) Barrier(now time.Duration, id RequestID, mode state.ReadMode) {
	stale := mode == state.Stale
	if stale && s.LastContact(now) != UnknownAge {
		s.answer(Answer{ID: id})
		return
	} else if stale {
		holdsStaleRead.Hit()
		mode = state.Default
	}
	g := &s.barriers.modes[mode]
	if len(g.next) >= s.cfg.MaxRequests {
		s.answer(Answer{ID: id, Err: state.ErrBusy})
		return
	}
	g.next = append(g.next, pendingRead{id: id, deadline: now + s.cfg.HoldTimeout, stale: stale})
}

// releaseStale ends the stale reads that wait for a leader. The View's age has
// just become known.
func (s *Server) releaseStale() {
	g := &s.barriers.modes[state.Default]
	g.next = slices.DeleteFunc(g.next, func(p pendingRead) bool {
		if p.stale {
			s.answer(Answer{ID: p.id})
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
		g := &b.modes[mode]
		if g.current != nil || len(g.next) == 0 || now < g.notBefore {
			continue
		}
		if state.ReadMode(mode) == renewing {
			g.notBefore = now + renewalPause
		}
		b.nextID++
		rd := &round{mode: state.ReadMode(mode), readers: g.next, begun: now}
		if err := s.raft.Read(now, b.nextID, raftMode(rd.mode)); err != nil {
			continue // there is no leader after all, or it is busy: the reads go on waiting
		}
		g.next, g.current = nil, rd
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
	g := &b.modes[rd.mode]
	g.current = nil
	if r.Err != nil {
		failsRound.Hit()
		g.next = append(rd.readers, g.next...)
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
			delaysRead.Hit()
			return false
		}
		s.contact.at.CompareAndSwap(never, int64(rd.begun))
		for _, p := range rd.readers {
			if p.renews != nil {
				s.renewed(now, p.renews)
			} else {
				s.answer(Answer{ID: p.id})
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
			if p.renews != nil {
				return true // a renewal is a write, too: expireWrites answers it
			}
			expiresRead.Hit()
			s.answer(Answer{ID: p.id, Err: state.ErrNoLeader})
			return true
		})
	}
	for mode := range s.barriers.modes {
		g := &s.barriers.modes[mode]
		g.next = expire(g.next)
		if g.current != nil {
			g.current.readers = expire(g.current.readers)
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
	g := &b.modes[renewing]
	return g.notBefore, len(g.next) > 0 && g.current == nil
}
