package raft

import (
	"fmt"
	"strings"
	"time"
)

// Message is a message from one server to another. Term is the sender's term, except in
// a pre-vote request or response, where it is the term the candidate would campaign in.
type Message struct {
	From, To NodeID
	Cluster  ClusterID
	Term     Term
	Body     Body
}

// Body is one of the message types of this package.
type Body interface{ body() }

// VoteRequest requests a vote (raft 5.2). If Pre is set, it only asks whether the
// receiver would grant the vote (thesis 9.6). If Transfer is set, the leader initiated
// the election, so the receiver may vote even though it has a current leader (thesis
// 3.10, 4.2.3).
type VoteRequest struct {
	LastIndex Index
	LastTerm  Term
	Pre       bool
	Transfer  bool
}

// VoteResponse is the response to a VoteRequest.
type VoteResponse struct {
	Pre     bool
	Granted bool
}

// AppendRequest sends a follower the entries after PrevIndex and the leader's commit
// index (raft 5.3). A request without entries checks whether the logs match up to
// PrevIndex.
type AppendRequest struct {
	PrevIndex Index
	PrevTerm  Term
	Commit    Index
	Entries   []Entry
}

// AppendAccept reports that the sender's log is durable and matches the leader's up to
// Match.
type AppendAccept struct{ Match Index }

// AppendReject reports that the sender's log differs from the leader's at PrevIndex.
// HintTerm is the term of the sender's entry at that index, and HintIndex is the first
// index of that term in its log (raft 5.3). If the sender's log ends before PrevIndex,
// HintTerm is 0 and HintIndex is the index after its last entry.
type AppendReject struct {
	PrevIndex Index
	HintTerm  Term
	HintIndex Index
}

// Heartbeat tells a follower that its leader is alive. Round numbers the heartbeat
// rounds within the term, and SentAt is the time on the leader's clock; the
// HeartbeatAck echoes both. Commit is the leader's commit index, or 0 if the follower
// has not acknowledged the log that far. It is never an intermediate value, which would
// make a lagging follower believe that it had caught up.
type Heartbeat struct {
	Round  uint64
	SentAt time.Duration
	Commit Index
}

// HeartbeatAck is the response to a Heartbeat. It confirms that the sender knew of no
// newer leader when it received the heartbeat.
type HeartbeatAck struct {
	Round  uint64
	SentAt time.Duration
}

// SnapshotPart carries the chunk of a snapshot that starts at Offset (raft 7). Last
// marks the final chunk.
type SnapshotPart struct {
	Meta   SnapshotMeta
	Offset uint64
	Data   []byte
	Last   bool
}

// SnapshotAck reports how many contiguous bytes of the snapshot at Index the sender has
// received. The final chunk is acknowledged with an AppendAccept instead.
type SnapshotAck struct {
	Index    Index
	Received uint64
}

// TimeoutNow tells the receiver to start an election immediately (thesis 3.10).
type TimeoutNow struct{}

// ReadRequest asks the leader for the index that a read must wait for (thesis 6.4). Seq
// identifies the follower's batch of reads and is echoed in the response.
type ReadRequest struct {
	Seq  uint64
	Mode ReadMode
}

// ReadResponse is the response to a ReadRequest. OK is false if the sender is not the
// leader.
type ReadResponse struct {
	Seq   uint64
	Index Index
	OK    bool
}

// StaleTerm rejects a request from an earlier term. The requester learns the current
// term from Message.Term (raft 5.1).
type StaleTerm struct{}

// Fork tells a follower where the history forked in the latest recovery (see
// [Raft.Recover]). Last is the last entry before the leader's epoch. Fork has no
// response. Release c8ec05a7 ignores this message, and it must not be sent to release
// 5b49a2a.
type Fork struct{ Last Position }

func (Fork) body()          {}
func (VoteRequest) body()   {}
func (VoteResponse) body()  {}
func (AppendRequest) body() {}
func (AppendAccept) body()  {}
func (AppendReject) body()  {}
func (Heartbeat) body()     {}
func (HeartbeatAck) body()  {}
func (SnapshotPart) body()  {}
func (SnapshotAck) body()   {}
func (TimeoutNow) body()    {}
func (ReadRequest) body()   {}
func (ReadResponse) body()  {}
func (StaleTerm) body()     {}

// String formats the message on one line, as it appears in the test scripts.
func (m Message) String() string {
	return fmt.Sprintf("%s->%s term %d %v", m.From, m.To, m.Term, m.Body)
}

// String returns "vote? last 4/2", "pre-vote? ..." or "transfer-vote? ...".
func (b VoteRequest) String() string {
	kind := "vote?"
	switch {
	case b.Pre:
		kind = "pre-vote?"
	case b.Transfer:
		kind = "transfer-vote?"
	}
	return fmt.Sprintf("%s last %d/%d", kind, b.LastIndex, b.LastTerm)
}

// String returns "vote yes" or "pre-vote no".
func (b VoteResponse) String() string {
	kind, result := "vote", "no"
	if b.Pre {
		kind = "pre-vote"
	}
	if b.Granted {
		result = "yes"
	}
	return kind + " " + result
}

// String returns "append after 4/2 commit 3: 5/2 x, 6/2 y".
func (b AppendRequest) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "append after %d/%d commit %d", b.PrevIndex, b.PrevTerm, b.Commit)
	for i, e := range b.Entries {
		// Write ": " before the first entry and ", " before the others.
		s.WriteString([]string{", ", ": "}[min(1, max(0, 1-i))])
		s.WriteString(e.String())
	}
	return s.String()
}

// String returns "match 5".
func (b AppendAccept) String() string { return fmt.Sprintf("match %d", b.Match) }

// String returns "no 4, have term 2 from 3" or "no 9, have nothing from 5".
func (b AppendReject) String() string {
	if b.HintTerm == 0 {
		return fmt.Sprintf("no %d, have nothing from %d", b.PrevIndex, b.HintIndex)
	}
	return fmt.Sprintf("no %d, have term %d from %d", b.PrevIndex, b.HintTerm, b.HintIndex)
}

// String returns "heartbeat 3 commit 5".
func (b Heartbeat) String() string { return fmt.Sprintf("heartbeat %d commit %d", b.Round, b.Commit) }

// String returns "heartbeat-ack 3".
func (b HeartbeatAck) String() string { return fmt.Sprintf("heartbeat-ack %d", b.Round) }

// String returns "snapshot 9/3 bytes 0..100", followed by " end" for the final chunk.
func (b SnapshotPart) String() string {
	s := fmt.Sprintf("snapshot %d/%d bytes %d..%d", b.Meta.Index, b.Meta.Term, b.Offset, b.Offset+uint64(len(b.Data)))
	if b.Last {
		s += " end"
	}
	return s
}

// String returns "snapshot-ack 9 has 100".
func (b SnapshotAck) String() string {
	return fmt.Sprintf("snapshot-ack %d has %d", b.Index, b.Received)
}

// String returns "timeout-now".
func (TimeoutNow) String() string { return "timeout-now" }

// String returns "read?" or "lease-read?".
func (b ReadRequest) String() string {
	if b.Mode == ReadLease {
		return "lease-read?"
	}
	return "read?"
}

// String returns "read at 5" or "read refused".
func (b ReadResponse) String() string {
	if !b.OK {
		return "read refused"
	}
	return fmt.Sprintf("read at %d", b.Index)
}

// String returns "stale term".
func (StaleTerm) String() string { return "stale term" }

// String returns "fork after 4/2".
func (b Fork) String() string { return fmt.Sprint("fork after ", b.Last) }

// String returns the index, term and data, as in "5/2 x". For entries other than
// commands, "noop" or the configuration replaces the data.
func (e Entry) String() string {
	content := string(e.Data)
	switch e.Kind {
	case EntryNoop:
		content = "noop"
	case EntryConfig:
		c, err := DecodeConfiguration(e.Data)
		if content = c.String(); err != nil {
			content = err.Error()
		}
	}
	return fmt.Sprintf("%d/%d %s", e.Index, e.Term, content)
}
