package raft

import (
	"cmp"
	"fmt"
	"time"

	"praetor/internal/lib/tracepoint"
)

// Each kind of number has a type of its own, so that the compiler notices when
// two are mixed up.
type (
	// NodeID names a server. It stays the same when the server's address changes.
	NodeID string
	// Term numbers an election period (raft 5.1).
	Term uint64
	// Index numbers a place in the log; the first entry has index 1.
	Index uint64
	// ClusterID names a cluster. A server with 0 belongs to none yet. It joins the
	// cluster of the first leader that it hears from. Once its log has an entry, it
	// ignores every other cluster.
	ClusterID uint64
	// WriteID numbers a server's writes from 1 on, in order.
	WriteID uint64
	// ReadID names a linearizable read. The caller chooses it.
	ReadID uint64
)

// EntryKind says what the data of an entry means.
type EntryKind uint8

const (
	EntryCommand EntryKind = iota // opaque bytes for the state machine
	EntryNoop                     // the first entry of a leader's term (raft 8)
	EntryConfig                   // an encoded Configuration, in force as soon as it is in the log (raft 6)
)

// Entry is one place of the replicated log.
type Entry struct {
	Index Index
	Term  Term
	Kind  EntryKind
	Data  []byte
}

// Position identifies an entry: two logs of a cluster that both have it are equal
// up to there (raft 5.3).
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

// HardState is what a server must remember after a crash, apart from its log
// (raft figure 2, persistent state).
type HardState struct {
	Cluster ClusterID
	Term    Term
	Vote    NodeID // whom the server voted for in Term, or ""; see Newcomer
}

// Peer is a member of a configuration: its ID and its last known address. The
// address is "host:port" by convention; this package never looks at it.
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

// SnapshotMeta describes a snapshot: the index and term of the last entry that it
// covers, and the configuration in force at that entry.
type SnapshotMeta struct {
	Index  Index
	Term   Term
	Config Configuration
}

// Stored is what a server finds on its disk when it starts. If the disk is empty,
// the server starts as a newcomer; see recovering.go.
type Stored struct {
	Hard     HardState
	Snapshot SnapshotMeta // zero if there is none
	Entries  []Entry      // without a gap; the first index is at most Snapshot.Index+1
}

// A Write is what the driver must write to disk. It carries out the writes in the
// order of their IDs. After a crash, the disk must hold all of a Write or nothing
// of it. Once a Write is durable, the driver calls Persisted.
//
//   - Hard replaces the stored HardState. It is nil if nothing changed.
//   - Snapshot is a received snapshot; its data came in Effects.SnapshotParts. It
//     replaces the snapshot on disk and the whole log, which goes on after it.
//   - Entries are written last. They replace the log from their first index on.
type Write struct {
	ID       WriteID
	Hard     *HardState
	Snapshot *SnapshotMeta
	Entries  []Entry
}

// Role is a server's part in its term (raft 5.1).
type Role uint8

const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

// String returns the name that the paper gives to the role.
func (r Role) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[r]
}

// ReadMode says how a leader makes sure that a read is not stale.
type ReadMode uint8

const (
	// ReadQuorum asks a majority, by a round of heartbeats, whether this server
	// still leads (thesis 6.4).
	ReadQuorum ReadMode = iota
	// ReadLease relies on the leader's lease and asks nobody (thesis 6.4.1). If
	// there is no lease, it does the same as ReadQuorum.
	ReadLease
)

// ReadResult is the result of a read. Once the state machine has applied Index,
// its state holds every write that was acknowledged before the read began. Err is
// nil, ErrNotLeader or ErrLeadershipLost.
type ReadResult struct {
	ID    ReadID
	Index Index
	Err   error
}

// Effects is what the driver must do after an event. Any part may be empty.
//
// The driver may send Messages at once, because those that depend on a write come
// only after Persisted. Messages may be lost, reordered or delivered twice. The
// driver carries out the other parts in the order of the fields.
type Effects struct {
	Messages      []Message
	SnapshotParts []SnapshotPart // to store, in order, until a Write.Snapshot completes them
	Write         *Write
	Restore       *SnapshotMeta  // the received snapshot to load into the state machine
	Committed     []Entry        // to apply, in order, each once
	Reads         []ReadResult   // the results of Read
	SnapshotReads []SnapshotRead // to answer with SnapshotData
}

// SnapshotRead asks the driver for at most Max bytes of a snapshot, from Offset
// on. This server will send them to the follower To. The driver answers with
// SnapshotData.
type SnapshotRead struct {
	To     NodeID
	Meta   SnapshotMeta
	Offset uint64
	Max    int
}

// TraceEvent reports one step for the server's log: "becomes leader", "votes for
// n2", "truncates from 7".
type TraceEvent struct {
	At   time.Duration
	Node NodeID
	Term Term
	Step *tracepoint.Kind // the kind of step, for programs
	What string           // the step in one line, for people
}
