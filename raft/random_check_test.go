package raft

import (
	"slices"
	"testing"
	"time"
)

// checkAll checks the cluster-wide invariants. Those of one server are checked in drain.
func (w *world) checkAll() {
	for _, m := range w.members {
		if m.isLeader() {
			w.checkLeader(m)
		}
	}
	if w.step%20 == 0 {
		w.checkLogMatching()
	}
}

func (w *world) checkLeader(m *worldMember) {
	term := m.raft.Term()
	if other, ok := w.leaders[term]; ok && other != m.id {
		w.fatal("election safety: %s and %s both lead term %d", m.id, other, term)
	}
	if m.leaderTerm == term && m.raft.LastIndex() < m.leaderLastIndex {
		w.fatal("leader append-only: %s's log went from %d to %d in term %d", m.id, m.leaderLastIndex, m.raft.LastIndex(), term)
	}
	m.leaderTerm, m.leaderLastIndex = term, m.raft.LastIndex()
	if _, known := w.leaders[term]; !known {
		w.leaders[term] = m.id
		for _, e := range w.committed {
			if e.Index > m.raft.log.base && !m.raft.log.matches(e.Index, e.Term) {
				w.fatal("leader completeness: %s leads term %d without %v", m.id, term, e)
			}
		}
	}
	if w.clock(m) < m.raft.LeaseUntil() && m.raft.Committed() < Index(len(w.committed)) {
		w.fatal("lease: %s holds a lease in term %d with commit index %d, but %d entries are committed",
			m.id, term, m.raft.Committed(), len(w.committed))
	}
}

// checkLogMatching checks that "if two logs contain an entry with the same index and
// term, then the logs are identical in all entries up through the given index".
func (w *world) checkLogMatching() {
	for i, a := range w.members {
		for _, b := range w.members[i+1:] {
			if a.raft == nil || b.raft == nil {
				continue
			}
			la, lb := &a.raft.log, &b.raft.log
			termsMatched := false
			for index := min(la.last(), lb.last()); index > max(la.base, lb.base); index-- {
				ea, eb := la.entries[index-la.base-1], lb.entries[index-lb.base-1]
				switch {
				case ea.Term == eb.Term && (ea.Kind != eb.Kind || string(ea.Data) != string(eb.Data)):
					w.fatal("log matching: %s has %v, %s has %v", a.id, ea, b.id, eb)
				case ea.Term == eb.Term:
					termsMatched = true
				case termsMatched:
					w.fatal("log matching: %s and %s differ at %d and agree later", a.id, b.id, index)
				}
			}
		}
	}
}

// heal removes all faults, then checks that the cluster recovers and that no committed
// entry was lost.
func (w *world) heal() {
	clear(w.partitioned)
	w.now += time.Second // long enough for every pause to end
	for i := range 4000 {
		w.step++
		w.now += 5 * time.Millisecond
		for _, m := range w.members {
			if m.raft == nil {
				w.start(m)
			}
			w.tick(m)
			for len(m.writes) > 0 {
				m.persist(w.clock(m))
			}
			if m.raft.HasEffects() {
				w.drain(m)
			}
		}
		for n := len(w.network); n > 0; n-- {
			msg := w.network[0]
			w.network = w.network[1:]
			to := w.member(msg.To)
			w.receive(to, msg)
			w.drain(to)
		}
		if i%20 == 0 {
			before := len(w.committed)
			w.propose()
			if i > 200 && before > 0 && w.converged() {
				return
			}
		}
	}
	w.fatal("cluster did not recover after the faults were removed")
}

// converged reports whether there is exactly one leader and all members of its
// configuration have applied nearly every committed entry.
func (w *world) converged() bool {
	leaders := 0
	for _, m := range w.members {
		if m.raft.Role() != Leader {
			continue
		}
		leaders++
		for _, id := range m.raft.Config().memberIDs() {
			// Allow a lag of a few entries, because heal keeps proposing commands.
			if w.member(id).lastApplied()+5 < Index(len(w.committed)) {
				return false
			}
		}
	}
	return leaders == 1
}

// A server's behavior must depend only on its inputs and Config.Rand. The most likely
// mistake is a dependency on map iteration order. This test runs the same schedule
// twice.
func TestEffectsAreDeterministic(t *testing.T) {
	run := func() []string {
		w := newWorld(t, 5, 5)
		for w.step = range 2000 {
			w.randomStep()
		}
		for _, m := range w.network {
			w.log("in flight: %v", m)
		}
		return w.trace
	}
	if first, second := run(), run(); !slices.Equal(first, second) {
		t.Errorf("traces of %d and %d events differ, first at:\n%s", len(first), len(second), firstDifference(first, second))
	}
}

func firstDifference(a, b []string) string {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return a[i] + "\n" + b[i]
		}
	}
	return "one trace is a prefix of the other"
}
