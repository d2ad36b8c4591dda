package raft

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// When a majority of the voters is lost for good, an operator must break the rule
// that a majority decides. One survivor appends a new configuration by itself, in
// a new Epoch. The history forks there:
//
//	           1  2  3  4  5
//	survivor   a  b  c  C  x      C is the new configuration; the fork is 3
//	n2         a  b               has nothing else: it rejoins
//	n3         a  b  c  d  e      d and e may have been acknowledged: it stops
//
// Two rules keep the histories apart:
//
//   - A server whose term is in a later epoch than its log is fenced: it does not
//     campaign. Terms are durable and spread with every message, so one contact
//     with the new history ends the old one, also across restarts.
//   - A fenced server lets the leader replace entries only if its log is no more
//     up-to-date than the fork (raft 5.4.1). Then the survivor had every entry
//     that was committed here. Otherwise it stops and keeps its log.

// ErrNoConfiguration is the error of Recover for a server that was never a member
// of a cluster.
var ErrNoConfiguration = errors.New("raft: the log holds no configuration")

// ErrDiverged is wrapped by [Raft.Err]: the server has met another history of its
// cluster, and following it could lose acknowledged writes.
var ErrDiverged = errors.New("raft: the histories of the cluster have diverged")

// fork is where an epoch left the previous history.
type fork struct {
	epoch Epoch
	last  Position // of the previous history
}

// NextEpoch returns the epoch for a recovery by this server at the given Unix
// time. It is above this server's epoch and above seen, whatever the clock says.
func (r *Raft) NextEpoch(seen Epoch, unix int64) Epoch {
	position, _ := slices.BinarySearch(r.members.current().memberIDs(), r.cfg.ID)
	return max(seen, r.hard.Term.Epoch()).next(unix, position)
}

// Recover begins epoch e with the configuration c, without asking a majority of the
// old one. Every entry of this log will be committed, and entries that only other
// servers have will not. So call it on one server only, the survivor with the most
// up-to-date log. The other voters of c need nothing but to be running.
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
		err = fmt.Errorf("%w: epoch %v is not above %v", ErrConfiguration, e, r.hard.Term.Epoch())
	}
	if err != nil {
		return fmt.Errorf("recover with %s: %w", c, err)
	}
	r.becomeFollower(e.FirstTerm())
	r.setTerm(e.FirstTerm(), "") // even a newcomer votes: the operator has given up what it forgot
	r.trace(recovers, e, r.log.last())
	r.overwrite([]Entry{{Index: r.log.last() + 1, Term: e.FirstTerm(), Kind: EntryConfig, Data: AppendConfiguration(nil, c)}})
	r.campaign()
	return nil
}

// Fenced reports whether the server knows of a recovery that its log does not have yet.
func (r *Raft) Fenced() bool { return r.log.last() > 0 && r.hard.Term.Epoch() > r.Epoch() }

// recordFork looks for the beginning of the log's epoch. It is called before
// the log is compacted.
func (r *Raft) recordFork() {
	if e := r.Epoch(); e > r.fork.epoch {
		index := r.log.firstOfTerm(e.FirstTerm()) - 1
		if term, ok := r.log.term(index); ok && term.Epoch() < e {
			r.fork = fork{e, Position{index, term}}
		}
	}
}

// sendFork precedes each message that could replace entries of an earlier epoch.
func (r *Raft) sendFork(to NodeID) {
	if r.recordFork(); r.fork.epoch != 0 && r.fork.epoch == r.Epoch() {
		r.send(to, Fork{r.fork.last})
	}
}

// maxForkWaits is how many messages a fenced server ignores while it waits for a
// Fork. A leader that has compacted its log and restarted has none to send.
const maxForkWaits = 5

// mayDiscard reports whether the leader may replace this server's uncommitted
// entries from index from on. If not, the server stops.
func (r *Raft) mayDiscard(leader NodeID, from Index) bool {
	if !r.Fenced() || from > r.log.last() || r.rejoinedEpoch == r.hard.Term.Epoch() {
		return true
	}
	f := r.fork
	if f.epoch == r.hard.Term.Epoch() && f.last.Term.Epoch() == r.Epoch() && r.Last().Compare(f.last) <= 0 {
		return true
	}
	if r.forkWaits++; f.epoch != r.hard.Term.Epoch() && r.forkWaits <= maxForkWaits {
		return false // the Fork may have been lost; the leader repeats both messages
	}
	r.diverge("the cluster was recovered without this server (epoch %v, leader %s), and this server's log, which ends at %v, may have writes that the cluster lacks",
		r.hard.Term.Epoch(), leader, r.Last())
	return false
}

// agreesOnCommitted checks an entry of the leader against the committed entries.
// A correct leader has them all (raft 5.4.3). If it does not, the server stops.
func (r *Raft) agreesOnCommitted(leader NodeID, p Position) bool {
	if p.Index > r.log.commit {
		return true
	}
	if term, known := r.log.term(p.Index); known && term == p.Term || !known && p.Term <= r.snapshot.Term {
		return true
	}
	r.diverge("leader %s has the entry %v, which contradicts what this server has committed up to index %d", leader, p, r.log.commit)
	return false
}

// acceptCommitted responds to a leader that has sent only committed entries, up
// to index. It has the later committed ones too, unless a recovery came between.
func (r *Raft) acceptCommitted(leader NodeID, index Index) {
	if !r.Fenced() {
		index = r.log.commit
	}
	r.sendDurable(leader, AppendAccept{Match: index})
}

// diverge stops the server for good, without changing its log.
func (r *Raft) diverge(format string, args ...any) {
	r.stopReason = fmt.Sprintf(format, args...)
	r.trace(diverges, r.stopReason)
	r.becomeFollower(r.hard.Term)
}

// Err returns an error that wraps ErrDiverged if the server has stopped. It then
// ignores all messages, and an operator must decide which history to keep. The
// error waits until the term is durable, so that a restart finds the fence.
func (r *Raft) Err() error {
	if r.stopReason == "" || r.disk.durable < r.disk.lastHardWrite {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrDiverged, r.stopReason)
}

// StoredConfiguration returns the configuration in force on a stopped server.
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
