package raft

import (
	"fmt"
	"slices"
	"time"
)

// membership holds the configuration in force, and the earlier ones that a
// truncation of the log could bring back: "a server always uses the latest
// configuration in its log, regardless of whether the entry is committed" (raft
// 6).
type membership struct {
	history     []indexedConfig // in the order of the log; the last one is in force
	provisional Configuration   // in force while history is empty; see Bootstrap
	quorum      quorum          // of the configuration in force
}

// indexedConfig is a configuration and the index of its entry, or of the
// snapshot that holds it.
type indexedConfig struct {
	index  Index
	config Configuration
}

func newMembership(s SnapshotMeta, entries []Entry) (membership, error) {
	var m membership
	if s.Index > 0 {
		if err := s.Config.Validate(); err != nil {
			return m, fmt.Errorf("raft: start from snapshot %d: %w", s.Index, err)
		}
		m.add(s.Index, s.Config)
	}
	for _, e := range entries {
		if e.Kind != EntryConfig || e.Index <= s.Index {
			continue
		}
		c, err := DecodeConfiguration(e.Data)
		if err != nil {
			return m, fmt.Errorf("raft: start from stored log: entry %d: %w", e.Index, err)
		}
		m.add(e.Index, c)
	}
	return m, nil
}

// current returns the configuration in force; it is zero on an empty server.
func (m *membership) current() Configuration {
	if len(m.history) == 0 {
		return m.provisional
	}
	return m.history[len(m.history)-1].config
}

// index returns where the configuration in force stands in the log, or 0.
func (m *membership) index() Index {
	if len(m.history) == 0 {
		return 0
	}
	return m.history[len(m.history)-1].index
}

// at returns the configuration in force as of the entry at i.
func (m *membership) at(i Index) Configuration {
	for _, p := range slices.Backward(m.history) {
		if p.index <= i {
			return p.config
		}
	}
	return Configuration{}
}

// setProvisional puts c in force until the log holds a configuration. The zero
// configuration takes a proposed one back.
//
// A founder needs the votes of all. Two servers that see different parts of a
// new group may both try to found a cluster, and majorities of two different
// configurations need not overlap. But if the configurations have a common
// member, only one founder can get all votes: that member votes once in a term,
// and its first entry ties it to one cluster for good. The founder also needs
// all of them to commit its configuration. It forgets that it founded the
// cluster when it restarts or follows a leader. Majorities then suffice.
func (m *membership) setProvisional(c Configuration) {
	m.provisional = c
	m.quorum = c.quorum()
	m.quorum.unanimous = true
}

// endBootstrapIfCommitted ends the founding once the configuration is committed. From then on
// majorities decide.
func (m *membership) endBootstrapIfCommitted(commit Index) {
	if i := m.index(); i > 0 && i <= commit {
		m.quorum.unanimous = false
	}
}

// endBootstrap ends the founding because this server follows another leader, whom a
// majority has elected.
func (m *membership) endBootstrap() {
	if m.index() > 0 {
		m.quorum.unanimous = false
	}
}

// add puts c in force as of index.
func (m *membership) add(index Index, c Configuration) {
	m.history = append(m.history, indexedConfig{index: index, config: c})
	m.provisional = Configuration{}
	m.quorum = c.quorum()
}

// truncate forgets the configurations from from on.
func (m *membership) truncate(from Index) {
	m.history = slices.DeleteFunc(m.history, func(p indexedConfig) bool { return p.index >= from })
	m.quorum = m.current().quorum()
}

// compact forgets the configurations that no truncation can bring back, given
// that everything up to index is in a snapshot.
func (m *membership) compact(index Index) {
	n := 0
	for n+1 < len(m.history) && m.history[n+1].index <= index {
		n++
	}
	m.history = slices.Delete(m.history, 0, n)
}

// Config returns the configuration in force: the latest in the log, committed
// or not; a provisional one before the first; zero if there is none.
func (r *Raft) Config() Configuration { return r.members.current().Clone() }

// ConfigIndex returns the index of the entry of the configuration in force, or
// 0. It is committed once Committed has reached that index.
func (r *Raft) ConfigIndex() Index { return r.members.index() }

// ConfigTerm returns the term of that entry, or 0 if the log no longer has the
// entry. Until the entry is committed, another one may replace it at the same
// index.
func (r *Raft) ConfigTerm() Term {
	t, _ := r.log.term(r.members.index())
	return t
}

// ChangeMembers makes target the configuration. It appends the change and
// returns its index and term, so that the caller can wait until it is
// committed. Target must not be joint.
//
// If at most one voter comes or goes, the target is in force at once (thesis
// 4.1). Otherwise a joint configuration comes first. Once that is committed,
// the leader appends the target by itself (raft 6).
//
// Make a new server a learner first, and a voter only when Status shows that its
// match is near the leader's last index (thesis 4.2.1).
//
// The error is ErrNotLeader, ErrTransferring, ErrConfiguration, ErrChanging
// while a change is not committed, or ErrNotReady while the leader has
// committed nothing in its term: without that, two leaders' changes could
// decide with majorities that do not overlap (Ongaro, raft-dev, 10 July 2015).
func (r *Raft) ChangeMembers(now time.Duration, target Configuration) (Index, Term, error) {
	r.advanceClock(now)
	err := target.Validate()
	switch {
	case r.role != Leader:
		err = ErrNotLeader
	case r.lead.transfer != nil:
		err = ErrTransferring
	case err != nil:
	case target.Joint():
		err = fmt.Errorf("%w: it is joint", ErrConfiguration)
	case !r.lead.committedInTerm(&r.log):
		err = ErrNotReady
	case r.members.index() > r.log.commit || r.members.current().Joint():
		rejectsMemberChange.Hit()
		err = ErrChanging
	}
	if err != nil {
		return 0, 0, fmt.Errorf("change members to %s: %w", target, err)
	}
	next := target.Clone()
	if old := r.members.current(); votersChanged(old, next) > 1 {
		next.Outgoing = old.Voters
	}
	return r.appendAsLeader(EntryConfig, AppendConfiguration(nil, next)), r.hard.Term, nil
}

// advanceConfigChange takes the next step of a change once the configuration in force
// is committed. After a joint configuration comes the target. A leader that is no
// voter of the target steps down.
func (r *Raft) advanceConfigChange() {
	c := r.members.current()
	if r.members.index() > r.log.commit || !r.lead.committedInTerm(&r.log) {
		return
	}
	r.members.endBootstrapIfCommitted(r.log.commit)
	if c.Joint() {
		c.Outgoing = nil
		r.appendAsLeader(EntryConfig, AppendConfiguration(nil, c))
		return
	}
	if !contains(c.Voters, r.cfg.ID) {
		// "The leader steps down (returns to follower state) once it has committed
		// the C_new log entry" (raft 6). It tells a successor to campaign, so that
		// nobody waits for an election timeout.
		r.trace(leavesConfiguration)
		r.replicate()
		if p := r.mostUpToDateVoter(c); p != nil {
			r.send(p.id, TimeoutNow{})
		}
		r.becomeFollower(r.hard.Term)
	}
}

// votersChanged returns how many voters come or go between old and target.
func votersChanged(old, target Configuration) int {
	n := 0
	for _, p := range old.Voters {
		if !contains(target.Voters, p.ID) {
			n++
		}
	}
	for _, p := range target.Voters {
		if !contains(old.Voters, p.ID) {
			n++
		}
	}
	return n
}
