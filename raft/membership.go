package raft

import (
	"fmt"
	"slices"
	"time"
)

// membership holds the current configuration and the earlier ones that a log truncation
// could restore: "a server always uses the latest configuration in its log, regardless
// of whether the entry is committed" (raft 6).
type membership struct {
	configs     []indexedConfig // in log order; the last is current
	provisional Configuration   // used while configs is empty; see Bootstrap
	quorum      quorum          // derived from the current configuration
}

// indexedConfig is a configuration and the index of the entry or snapshot that contains
// it.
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

// current returns the configuration in effect, which is zero on an empty server.
func (m *membership) current() Configuration {
	if len(m.configs) == 0 {
		return m.provisional
	}
	return m.configs[len(m.configs)-1].config
}

// index returns the log index of the current configuration, or 0 if there is none.
func (m *membership) index() Index {
	if len(m.configs) == 0 {
		return 0
	}
	return m.configs[len(m.configs)-1].index
}

// at returns the configuration that was in effect at index i.
func (m *membership) at(i Index) Configuration {
	for _, p := range slices.Backward(m.configs) {
		if p.index <= i {
			return p.config
		}
	}
	return Configuration{}
}

// setProvisional makes c the current configuration until the log contains one. Passing
// the zero configuration clears it.
//
// A bootstrapping server needs a unanimous vote. Two servers that see different subsets
// of a new cluster may both try to bootstrap it, and majorities of two different
// configurations need not overlap. If the configurations share a member, however, only
// one server can win unanimously: the shared member votes once per term, and its first
// entry binds it permanently to one cluster. Committing the initial configuration also
// requires every voter. The requirement is dropped, and a majority suffices, once the
// bootstrapping server restarts or follows another leader.
func (m *membership) setProvisional(c Configuration) {
	m.provisional = c
	m.quorum = c.quorum()
	m.quorum.unanimous = true
}

// endBootstrapIfCommitted switches from unanimous to majority decisions once the
// configuration is committed.
func (m *membership) endBootstrapIfCommitted(commit Index) {
	if i := m.index(); i > 0 && i <= commit {
		m.quorum.unanimous = false
	}
}

// endBootstrap switches to majority decisions when this server starts following another
// leader.
func (m *membership) endBootstrap() {
	if m.index() > 0 {
		m.quorum.unanimous = false
	}
}

// add makes c the current configuration as of index.
func (m *membership) add(index Index, c Configuration) {
	m.configs = append(m.configs, indexedConfig{index: index, config: c})
	m.provisional = Configuration{}
	m.quorum = c.quorum()
}

// truncate removes the configurations at or after index from.
func (m *membership) truncate(from Index) {
	m.configs = slices.DeleteFunc(m.configs, func(p indexedConfig) bool { return p.index >= from })
	m.quorum = m.current().quorum()
}

// compact removes the configurations that no truncation can restore now that a snapshot
// covers the log up to index.
func (m *membership) compact(index Index) {
	n := 0
	for n+1 < len(m.configs) && m.configs[n+1].index <= index {
		n++
	}
	m.configs = slices.Delete(m.configs, 0, n)
}

// Config returns the current configuration, which is the latest one in the log whether
// or not it is committed. If the log has none, Config returns the configuration passed
// to Bootstrap, or the zero value.
func (r *Raft) Config() Configuration { return r.members.current().Clone() }

// ConfigIndex returns the log index of the current configuration, or 0 if there is
// none. The configuration is committed once Committed reaches that index.
func (r *Raft) ConfigIndex() Index { return r.members.index() }

// ConfigTerm returns the term of the entry at ConfigIndex, or 0 if the log no longer
// has that entry. Until the entry is committed, it may be replaced by another at the
// same index.
func (r *Raft) ConfigTerm() Term {
	t, _ := r.log.term(r.members.index())
	return t
}

// ChangeMembers starts a change to the configuration target, which must not be joint.
// It returns the index and term of the appended entry so that the caller can wait for
// it to commit.
//
// If at most one voter is added or removed, target takes effect immediately (thesis
// 4.1). Otherwise the leader appends a joint configuration and, once that commits,
// automatically appends target (raft 6).
//
// Add a new server as a learner first, and promote it only when Status shows that its
// match index is close to the leader's last index (thesis 4.2.1).
//
// The error is ErrNotLeader, ErrTransferring, ErrConfiguration, ErrChanging if an
// earlier change is uncommitted, or ErrNotReady if the leader has not committed an
// entry in its term. Without the last check, changes made by two leaders could produce
// majorities that do not overlap (Ongaro, raft-dev, 10 July 2015).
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
		err = fmt.Errorf("%w: the target must not be a joint configuration", ErrConfiguration)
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
	if old := r.members.current(); countVoterChanges(old, next) > 1 {
		next.Outgoing = old.Voters
	}
	return r.appendAsLeader(EntryConfig, AppendConfiguration(nil, next)), r.hard.Term, nil
}

// advanceConfigChange continues a membership change once the current configuration is
// committed. A joint configuration is followed by the target configuration, and a
// leader that is not a voter in the target steps down.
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
		// "The leader steps down (returns to follower state) once it has committed the
		// C_new log entry" (raft 6). It first tells a successor to campaign so that the
		// cluster does not have to wait for an election timeout.
		r.trace(leavesConfiguration)
		r.replicate()
		if p := r.mostUpToDateVoter(c); p != nil {
			r.send(p.id, TimeoutNow{})
		}
		r.becomeFollower(r.hard.Term)
	}
}

// countVoterChanges returns the number of voters added or removed between old and
// target.
func countVoterChanges(old, target Configuration) int {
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
