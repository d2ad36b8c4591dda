package raft

import (
	"cmp"
	"fmt"
	"time"

	"praetor/internal/lib/tracepoint"
)

// Each kind of identifier has its own type so that the compiler catches mix-ups.
type (
	// NodeID identifies a server. It stays the same when the server's address changes.
	NodeID string
	// Term numbers an election period (raft 5.1).
	Term uint64
	// Index is a position in the log. The first entry has index 1.
	Index uint64
	// ClusterID identifies a cluster. A server whose ClusterID is 0 has no cluster yet
	// and joins the cluster of the first leader that contacts it. Once its log has an
	// entry, it ignores all other clusters.
	ClusterID uint64
	// WriteID numbers a server's writes sequentially, starting at 1.
	WriteID uint64
	// ReadID identifies a linearizable read. It is chosen by the caller.
	ReadID uint64
)

// EntryKind determines how an entry's data is interpreted.
type EntryKind uint8

const (
	EntryCommand EntryKind = iota // opaque bytes for the state machine
	EntryNoop                     // the first entry of a leader's term (raft 8)
	EntryConfig                   // an encoded Configuration, effective as soon as it is appended (raft 6)
)

// Entry is an entry in the replicated log.
type Entry struct {
	Index Index
	Term  Term
	Kind  EntryKind
	Data  []byte
}

// Position identifies an entry. If two logs in a cluster contain the same position,
// they are identical up to it (raft 5.3).
type Position struct {
	Index Index
	Term  Term
}

// Compare returns +1 if a log that ends at p is more up-to-date than one that ends
// at q (raft 5.4.1), -1 if it is less so, and 0 if they are equal.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// String returns "5/2": the index and the term.
func (p Position) String() string { return fmt.Sprintf("%d/%d", p.Index, p.Term) }

// HardState is the state, other than the log, that must survive a crash (raft figure 2,
// persistent state).
type HardState struct {
	Cluster ClusterID
	Term    Term
	Vote    NodeID // candidate voted for in Term, or ""; see Newcomer
}

// Peer is a member of a configuration: its ID and last known address. The address is
// "host:port" by convention; this package does not interpret it.
type Peer struct {
	ID   NodeID
	Addr string
}

// Configuration is the set of members of a cluster. An EntryConfig holds one.
// During joint consensus Outgoing holds the old voters, and a decision needs a
// majority of Voters and a majority of Outgoing (raft 6). At other times Outgoing
// is empty.
type Configuration struct {
	Voters   []Peer
	Learners []Peer // receive the log, but have no vote
	Outgoing []Peer
}

// SnapshotMeta describes a snapshot: the index and term of the last entry it covers,
// and the configuration in effect at that entry.
type SnapshotMeta struct {
	Index  Index
	Term   Term
	Config Configuration
}

// Stored is the state that a server loads from disk at startup. If it is empty, the
// server starts out recovering; see recovering.go.
type Stored struct {
	Hard     HardState
	Snapshot SnapshotMeta // zero if there is none
	Entries  []Entry      // contiguous; the first index is at most Snapshot.Index+1

	// Incomplete means that the caller knows of durable entries that are missing. The
	// server then starts out recovering too.
	Incomplete bool
}

// A Write is a set of changes that the driver must persist. The driver performs writes
// in ID order, and each must be atomic with respect to crashes. Once a Write is
// durable, the driver calls Persisted.
//
//   - Hard replaces the stored HardState. It is nil if nothing changed.
//   - Snapshot is a received snapshot whose data was delivered in
//     Effects.SnapshotParts. It replaces the stored snapshot and the entire log, which
//     resumes after the snapshot's index.
//   - Entries are written last. They replace the log starting at their first index.
type Write struct {
	ID       WriteID
	Hard     *HardState
	Snapshot *SnapshotMeta
	Entries  []Entry
}

// Role is a server's role in the current term (raft 5.1).
type Role uint8

const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

// String returns the name of the role as used in the paper.
func (r Role) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[r]
}

// ReadMode selects how a leader ensures that a read is not stale.
type ReadMode uint8

const (
	// ReadQuorum confirms leadership with a heartbeat round acknowledged by a majority
	// (thesis 6.4).
	ReadQuorum ReadMode = iota
	// ReadLease relies on the leader's lease and sends no heartbeats (thesis 6.4.1).
	// Without a lease, it falls back to ReadQuorum.
	ReadLease
)

// ReadResult is the result of a read. Once the state machine has applied Index, it
// reflects every write that was acknowledged before the read started. Err is nil,
// ErrNotLeader or ErrLeadershipLost.
type ReadResult struct {
	ID    ReadID
	Index Index
	Err   error
}

// Effects is the work that the driver must do after an event. Any field may be empty.
//
// The driver may send Messages immediately, because a message that depends on a write
// is returned only after Persisted. Messages may be lost, reordered or duplicated. The
// driver must process the other fields in the order in which they are declared.
type Effects struct {
	Messages      []Message
	SnapshotParts []SnapshotPart // chunks to store in order until a Write.Snapshot completes them
	Write         *Write
	Restore       *SnapshotMeta  // the received snapshot to load into the state machine
	Committed     []Entry        // entries to apply in order, exactly once
	Reads         []ReadResult   // the results of Read
	SnapshotReads []SnapshotRead // requests to complete with SnapshotData
}

// SnapshotRead asks the driver for at most Max bytes of a snapshot, starting at Offset,
// to be sent to the follower To. The driver responds by calling SnapshotData.
type SnapshotRead struct {
	To     NodeID
	Meta   SnapshotMeta
	Offset uint64
	Max    int
}

// TraceEvent is an event for the server's diagnostic log, such as "becomes leader",
// "votes for n2" or "truncates from 7".
type TraceEvent struct {
	At   time.Duration
	Node NodeID
	Term Term
	Step *tracepoint.Kind // the kind of event, for programmatic use
	What string           // a one-line, human-readable description
}
