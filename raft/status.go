package raft

import (
	"fmt"
	"strings"
	"time"
)

// Status describes a server's state, for display and for tests in other packages. It
// shares no memory with the server.
type Status struct {
	ID     NodeID
	Role   Role
	Leader NodeID // "" if unknown
	Hard   HardState
	Log    LogStatus
	Config Configuration

	// These fields are set only on a leader, except for Reads.
	Lease     time.Duration // the result of LeaseUntil
	Transfer  NodeID        // target of the leadership transfer in progress, or ""
	Unsettled int           // bytes of entries that are uncommitted or not locally durable
	Reads     int           // pending linearizable reads
	Peers     []PeerStatus  // all other members, sorted by ID
	Quorum    string        // bar chart of the voters' match indexes
}

// LogStatus describes a server's log.
type LogStatus struct {
	First, Last Index // range of entries in memory; First is Last+1 if there are none
	LastTerm    Term
	Stable      Index // last entry that is durable on this server
	Committed   Index
	HandedOut   Index // last entry returned in Effects.Committed
	Snapshot    Index // last entry covered by the latest snapshot
}

// PeerStatus is the leader's view of another member.
type PeerStatus struct {
	ID       NodeID
	State    string        // "probe", "replicate" or "snapshot"
	Match    Index         // last entry known to be durable on the peer
	Missing  Index         // index that the peer must reach after its latest rejection, or 0 if it has
	Next     Index         // the next entry to send
	InFlight int           // unacknowledged AppendRequests
	Silent   time.Duration // time since the peer last responded
	Sending  uint64        // bytes of the snapshot that the peer has received, in state "snapshot"
}

// Status returns the server's current status.
func (r *Raft) Status() Status {
	s := Status{
		ID: r.cfg.ID, Role: r.role, Leader: r.leader, Hard: r.hard, Config: r.Config(),
		Log: LogStatus{
			First: r.log.base + 1, Last: r.log.last(), LastTerm: r.log.lastTerm(), Stable: r.log.stable,
			Committed: r.log.commit, HandedOut: r.log.delivered, Snapshot: r.snapshot.Index,
		},
		Reads: r.forwarded.count,
	}
	if r.lead == nil {
		return s
	}
	s.Lease, s.Unsettled, s.Reads = r.LeaseUntil(), r.lead.unsettledBytes, len(r.lead.reads)
	if t := r.lead.transfer; t != nil {
		s.Transfer = t.to
	}
	s.Peers = r.Peers()
	s.Quorum = r.members.quorum.describe(func(id NodeID) Index {
		if p := r.lead.peer(id); p != nil {
			return p.match
		}
		return r.log.stable
	})
	return s
}

// Peers returns the leader's view of every other member, sorted by ID. It returns nil
// if this server is not the leader.
func (r *Raft) Peers() []PeerStatus {
	if r.lead == nil {
		return nil
	}
	list := make([]PeerStatus, 0, len(r.lead.peers))
	for _, p := range r.lead.peers {
		ps := PeerStatus{
			ID: p.id, State: p.state.String(), Match: p.match, Missing: p.catchUpTarget, Next: p.next,
			InFlight: len(p.window.requests), Silent: r.now - p.lastHeard,
		}
		if p.snapshot != nil {
			ps.Sending = p.snapshot.offset
		}
		list = append(list, ps)
	}
	return list
}

// String formats the status like this:
//
//	n1 leader in term 2, log 1..7/2, durable 7, committed 7, handed out 7
//	voters n1 n2 n3
//	n2 replicate  match 7 next 8 in flight 0 silent 10ms
//	n3 probe      match 0 next 7 in flight 0 silent 2s
//	     idx
//	x>   7   n1
//	x>   7   n2
//	>    0   n3
//	reached 7
func (s Status) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s in term %d", s.ID, s.Role, s.Hard.Term)
	if s.Leader != "" && s.Leader != s.ID {
		fmt.Fprintf(&b, " of %s", s.Leader)
	}
	fmt.Fprintf(&b, ", log %d..%d/%d, durable %d, committed %d, handed out %d",
		s.Log.First, s.Log.Last, s.Log.LastTerm, s.Log.Stable, s.Log.Committed, s.Log.HandedOut)
	if s.Log.Snapshot > 0 {
		fmt.Fprintf(&b, ", snapshot %d", s.Log.Snapshot)
	}
	fmt.Fprintf(&b, "\n%s", s.Config)
	if s.Transfer != "" {
		fmt.Fprintf(&b, "\ntransfer to %s", s.Transfer)
	}
	for _, p := range s.Peers {
		fmt.Fprintf(&b, "\n%s %-9s  match %d next %d in flight %d silent %v",
			p.ID, p.State, p.Match, p.Next, p.InFlight, p.Silent)
		if p.Sending > 0 {
			fmt.Fprintf(&b, " has %d bytes", p.Sending)
		}
	}
	if s.Quorum != "" {
		fmt.Fprintf(&b, "\n%s", s.Quorum)
	}
	return b.String()
}

// Leader returns the leader of this server's term, or "" if it is unknown.
func (r *Raft) Leader() NodeID { return r.leader }

// Role returns the server's current role.
func (r *Raft) Role() Role { return r.role }

// Term returns the server's current term.
func (r *Raft) Term() Term { return r.hard.Term }

// Cluster returns the cluster that this server belongs to, or 0.
func (r *Raft) Cluster() ClusterID { return r.hard.Cluster }

// Committed returns the index of the last entry that is known to be committed.
func (r *Raft) Committed() Index { return r.log.commit }

// LastIndex returns the index of the last entry of the log, or 0.
func (r *Raft) LastIndex() Index { return r.log.last() }

// Last returns the position of the last entry of the log.
func (r *Raft) Last() Position { return Position{r.log.last(), r.log.lastTerm()} }

// Newcomer reports whether this server is recovering, meaning that it may have lost
// entries or votes; see recovering.go.
func (r *Raft) Newcomer() bool { return r.hard.Newcomer() }

// FirstIndex returns the index of the first retained entry, or LastIndex+1 if there is
// none.
func (r *Raft) FirstIndex() Index { return r.log.base + 1 }

// TermAt returns the term of the entry at index i, which must be between FirstIndex and
// LastIndex.
func (r *Raft) TermAt(i Index) Term { return r.log.slice(i, i)[0].Term }

// Stable returns the index of the last entry that is durable on this server.
func (r *Raft) Stable() Index { return r.log.stable }

// Entries returns the retained entries, which the caller must not modify, and the
// position before the first of them. The term of that position is 0 if it is unknown.
func (r *Raft) Entries() (base Position, entries []Entry) {
	return Position{r.log.base, r.log.baseTerm}, r.log.slice(r.log.base+1, r.log.last())
}
