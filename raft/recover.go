package raft

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// When a majority of the voters is permanently lost, an operator must bypass the
// majority requirement. One survivor unilaterally appends a new configuration in a new
// Epoch, and the history forks at that point:
//
//	           1  2  3  4  5
//	survivor   a  b  c  C  x      C is the new configuration; the fork is 3
//	n2         a  b               has no extra entries: it rejoins
//	n3         a  b  c  d  e      d and e may have been acknowledged: it stops
//
// Two rules keep the histories separate:
//
//   - A server whose term is in a later epoch than its log is fenced and does not
//     campaign. Terms are durable and travel with every message, so a single contact
//     with the new history ends the old one, even across restarts.
//   - A fenced server lets the leader replace its entries only if its log is no more
//     up-to-date than the fork point (raft 5.4.1), which means that the survivor had
//     every entry committed on this server. Otherwise it stops and leaves its log
//     intact.

// ErrNoConfiguration is returned by Recover for a server that has never been a member
// of a cluster.
var ErrNoConfiguration = errors.New("raft: the log holds no configuration")

// ErrDiverged is wrapped by [Raft.Err] when the server has encountered a different
// history of its cluster and following that history could lose acknowledged writes.
var ErrDiverged = errors.New("raft: the histories of the cluster have diverged")

// fork is the point at which an epoch branched from the previous history.
type fork struct {
	epoch Epoch
	last  Position // last entry before the epoch
}

// NextEpoch returns the epoch for a recovery by this server at the given Unix time. The
// result is greater than both seen and this server's epoch, even if the clock is wrong.
func (r *Raft) NextEpoch(seen Epoch, unix int64) Epoch {
	position, _ := slices.BinarySearch(r.members.current().memberIDs(), r.cfg.ID)
	return max(seen, r.hard.Term.Epoch()).next(unix, position)
}

// Recover starts epoch e with configuration c, without the agreement of a majority of
// the old configuration. Every entry in this server's log will be committed, and
// entries that only other servers have will not. Call it on only one server, the
// survivor with the most up-to-date log. The other voters in c only need to be running.
//
// The error is ErrConfiguration, ErrNoConfiguration or ErrNotVoter.
func (r *Raft) Recover(now time.Duration, c Configuration, e Epoch) error {
	r.advanceClock(now)
	err := c.Validate()
	switch {
	case err != nil:
	case r.members.index() == 0:
		err = ErrNoConfiguration
	case !contains(c.Voters, r.cfg.ID) || c.Joint():
		err = ErrNotVoter
	case e.FirstTerm().Epoch() <= r.hard.Term.Epoch():
		err = fmt.Errorf("%w: epoch %v is not later than %v", ErrConfiguration, e, r.hard.Term.Epoch())
	}
	if err != nil {
		return fmt.Errorf("recover with %s: %w", c, err)
	}
	r.becomeFollower(e.FirstTerm())
	r.setTerm(e.FirstTerm(), "") // even a recovering server votes: the operator accepts the loss
	r.trace(recovers, e, r.log.last())
	r.overwrite([]Entry{
		{Index: r.log.last() + 1, Term: e.FirstTerm(), Kind: EntryConfig, Data: AppendConfiguration(nil, c)},
	})
	r.campaign()
	return nil
}

// Fenced reports whether the server knows of a recovery that is not yet in its log. A
// fenced server does not campaign.
func (r *Raft) Fenced() bool { return r.log.last() > 0 && r.hard.Term.Epoch() > r.Epoch() }

// recordFork finds and records the point where the log's current epoch starts. It must
// be called before the log is compacted.
func (r *Raft) recordFork() {
	if e := r.Epoch(); e > r.fork.epoch {
		index := r.log.firstOfTerm(e.FirstTerm()) - 1
		if term, ok := r.log.term(index); ok && term.Epoch() < e {
			r.fork = fork{e, Position{index, term}}
		}
	}
}

// sendFork sends the fork point, if known. It is called before sending any message that
// could replace entries from an earlier epoch.
func (r *Raft) sendFork(to NodeID) {
	if r.recordFork(); r.fork.epoch != 0 && r.fork.epoch == r.Epoch() {
		r.send(to, Fork{r.fork.last})
	}
}

// maxIgnoredBeforeFork is the number of messages a fenced server ignores while waiting
// for a Fork. The wait is limited because the Fork may never come: a leader that has
// compacted its log and restarted no longer knows the fork point.
const maxIgnoredBeforeFork = 5

// mayDiscard reports whether the leader may replace this server's uncommitted entries
// starting at from. If not, it stops the server, unless a Fork may still arrive.
func (r *Raft) mayDiscard(leader NodeID, from Index) bool {
	if !r.Fenced() || from > r.log.last() || r.rejoinedEpoch == r.hard.Term.Epoch() {
		return true
	}
	f := r.fork
	// Discarding is safe if the leader's epoch forked from this server's epoch at or
	// after the end of this server's log.
	if f.epoch == r.hard.Term.Epoch() && f.last.Term.Epoch() == r.Epoch() && r.Last().Compare(f.last) <= 0 {
		return true
	}
	if r.ignoredBeforeFork++; f.epoch != r.hard.Term.Epoch() && r.ignoredBeforeFork <= maxIgnoredBeforeFork {
		return false // the Fork may have been lost; the leader resends both messages
	}
	r.stopDiverged("the cluster was recovered without this server (epoch %v, leader %s), and this server's log, which ends at %v, may have writes that the cluster lacks",
		r.hard.Term.Epoch(), leader, r.Last())
	return false
}

// agreesOnCommitted reports whether the leader's entry at p is consistent with this
// server's committed entries, and stops the server if it is not. A correct leader has
// every committed entry (raft 5.4.3).
func (r *Raft) agreesOnCommitted(leader NodeID, p Position) bool {
	if p.Index > r.log.commit {
		return true
	}
	// The term of a compacted entry is unknown, but it cannot exceed the snapshot's
	// term.
	if term, known := r.log.term(p.Index); known && term == p.Term || !known && p.Term <= r.snapshot.Term {
		return true
	}
	r.stopDiverged("leader %s has entry %v, which conflicts with this server's log, committed up to index %d",
		leader, p, r.log.commit)
	return false
}

// acceptCommitted acknowledges a message whose entries, up to index, are already
// committed on this server. Unless a recovery has intervened, the leader also has the
// later committed entries, so those are acknowledged too.
func (r *Raft) acceptCommitted(leader NodeID, index Index) {
	if !r.Fenced() {
		index = r.log.commit
	}
	r.sendDurable(leader, AppendAccept{Match: index})
}

// stopDiverged permanently stops a server whose history has diverged from the
// cluster's. It leaves the log unchanged.
func (r *Raft) stopDiverged(format string, args ...any) {
	r.stopReason = fmt.Sprintf(format, args...)
	r.trace(diverges, r.stopReason)
	r.becomeFollower(r.hard.Term)
}

// Err returns an error wrapping ErrDiverged if the server has stopped. A stopped server
// ignores all messages, and an operator must decide which history to keep. Err returns
// nil until the term is durable, so that the server is still fenced after a restart.
func (r *Raft) Err() error {
	if r.stopReason == "" || r.disk.durable < r.disk.lastHardWrite {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrDiverged, r.stopReason)
}

// StoredConfiguration returns the current configuration in a stopped server's stored
// state.
func StoredConfiguration(s Stored) (Configuration, error) {
	m, err := newMembership(s.Snapshot, s.Entries)
	if err == nil && m.index() == 0 {
		err = ErrNoConfiguration
	}
	if err != nil {
		return Configuration{}, fmt.Errorf("recover: %w", err)
	}
	return m.current(), nil
}
