package server

import (
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// A HashTask asks the driver to call View.Hash and pass the result to Hashed. That
// takes time proportional to the size of the state, so the driver does it on another
// goroutine.
type HashTask struct {
	View *state.View

	round   StateHash
	started time.Duration
}

// stateCheck compares the servers' states in rounds. The leader announces its last
// entry, which no follower can have passed. Each server hashes its View when it has
// applied exactly that entry, so a round needs neither a log entry nor a pause in the
// writes. A server that misses the entry skips the round.
type stateCheck struct {
	own            StateHash // the latest round
	pending        bool      // own.At has not been applied yet
	hashing        bool      // a HashTask is in progress
	completedRound bool      // this server has completed a round since it started or skipped one

	// On a leader: when the next periodic round is due, and the earliest time for one
	// that a follower has requested.
	nextAt, notBefore time.Duration
}

// The pause after a round is at least an interval, and at least a multiple of the time
// that the leader took to hash its state.
const (
	stateCheckInterval, stateCheckFactor = time.Minute, 200
	wantedCheckInterval, wantedFactor    = checkInterval / 2, 10
)

// wantsStateCheck reports whether this follower needs a round before the periodic one.
func (s *Server) wantsStateCheck() bool {
	d, h := &s.divergence, &s.divergence.hashes
	busy := h.hashing || h.pending && h.own.At.Term == d.own.term
	unverified := !h.completedRound || d.suspect()
	return unverified && !busy && d.own.accepted() && s.machine.View.Term == uint64(d.own.term)
}

// maybeStartStateCheck starts a round on the leader if one is due or req needs one.
func (s *Server) maybeStartStateCheck(now time.Duration, req *CheckRequest) {
	h := &s.divergence.hashes
	wanted := req.WantsCompare && now >= h.notBefore && (h.own.Round == 0 || !req.State.sameRound(h.own))
	if h.pending || h.hashing || !wanted && now < h.nextAt {
		return
	}
	s.joinStateCheck(now, StateHash{Round: h.own.Round + 1, At: s.raft.Last()})
	s.announceStateCheck()
}

// announceStateCheck tells the followers about the leader's round.
func (s *Server) announceStateCheck() {
	for _, p := range s.raft.Peers() {
		if s.reportOf(p.ID) != nil {
			s.send(p.ID, PeerBody{CheckReply: s.checkReply(p.ID)})
		}
	}
}

func (s *Server) joinStateCheck(now time.Duration, round StateHash) {
	h := &s.divergence.hashes
	h.own, h.pending = StateHash{Round: round.Round, At: round.At}, true
	s.maybeHash(now)
}

// entriesBeforeHash returns how many of entries may be applied in one batch without
// passing the entry of the round.
func (h *stateCheck) entriesBeforeHash(entries []raft.Entry) int {
	if first := entries[0].Index; h.pending && first <= h.own.At.Index {
		return int(min(h.own.At.Index-first+1, raft.Index(len(entries))))
	}
	return len(entries)
}

// maybeHash requests the hash of the View if it has reached the entry of the round.
func (s *Server) maybeHash(now time.Duration) {
	h, v := &s.divergence.hashes, s.machine.View
	if !h.pending || v.Index < uint64(h.own.At.Index) {
		return
	}
	h.pending = false
	if !h.hashing && v.Index == uint64(h.own.At.Index) && v.Term == uint64(h.own.At.Term) {
		h.hashing, s.out.Hash = true, &HashTask{View: v, round: h.own, started: now}
	} else {
		// it asks for another round if it is idle
		h.own.At, h.completedRound = raft.Position{}, h.completedRound && h.hashing
	}
}

// Hashed reports the result of a HashTask.
func (s *Server) Hashed(now time.Duration, t *HashTask, sum uint64) {
	h := &s.divergence.hashes
	h.hashing = false
	if !h.own.sameRound(t.round) {
		return
	}
	h.own.Sum = max(sum, 1)
	if !s.isLeader() {
		s.divergence.own.nextAt = now
		return
	}
	h.completedRound = true
	h.nextAt = now + max(stateCheckInterval, stateCheckFactor*(now-t.started))
	h.notBefore = now + max(wantedCheckInterval, wantedFactor*(now-t.started))
	s.checkOwnStateHash()
	s.announceStateCheck()
}

// compareStateHash joins the leader's round on a follower, and compares the hashes once both
// are known.
func (s *Server) compareStateHash(now time.Duration, r *CheckReply) {
	d, h := &s.divergence, &s.divergence.hashes
	switch {
	case r.State.At.Term != r.Term: // the leader has not started a round
	case !r.State.sameRound(h.own):
		s.joinStateCheck(now, r.State)
	case r.State.Sum == 0 || h.own.Sum == 0:
	case r.State.Sum == h.own.Sum:
		h.completedRound, d.state, d.unproven = true, difference{}, false
	default:
		if diff := (difference{d.own.leader, h.own.At.Index}); d.state != diff {
			h.completedRound, d.state, d.own.nextAt = true, diff, now
			s.warn(now, "divergence: %s", s.divergenceReason())
		}
		s.stopIfMajority("state", d.state.index, r.SameState)
	}
}

// checkOwnStateHash stops a leader if a majority has reported one and the same other hash.
// Followers that also differ from each other prove nothing about the leader.
func (s *Server) checkOwnStateHash() {
	own := s.divergence.hashes.own
	differing := s.reporters(func(r *CheckRequest) bool {
		return own.Sum != 0 && r.State.Sum != 0 && r.State.sameRound(own) && r.State.Sum != own.Sum
	})
	for _, id := range differing {
		theirs := s.reportOf(id).State
		s.stopIfMajority("state", own.At.Index, s.reporters(func(r *CheckRequest) bool { return r.State == theirs }))
	}
}

// startLeading resets the comparison when this server becomes the leader. The first
// round starts at once unless its state is known to be sound.
func (d *divergence) startLeading(now time.Duration) {
	d.own, d.reports = leaderCheck{}, map[raft.NodeID]*CheckRequest{}
	d.hashes = stateCheck{hashing: d.hashes.hashing, completedRound: d.hashes.completedRound && !d.suspect()}
	if d.hashes.completedRound {
		d.hashes.nextAt = now + stateCheckInterval
	}
}
