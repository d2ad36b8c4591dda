package story

import "time"

// Kind is the kind of an event.
type Kind uint8

// The kinds of events. Each message produces a Send on the sender, and then either a
// Receive on the receiver or a Drop.
const (
	Other    Kind = iota
	Step          // a scenario step, such as a fault or a recovery
	Send          // a message was sent to Peer
	Receive       // the message sent by event Cause arrived from Peer
	Drop          // the message sent by event Cause was lost; Text says why
	Stall         // the message sent by event Cause is waiting for its link; Text says why
	Tick          // one of the server's deadlines expired
	Sync          // earlier disk writes became durable
	Logged        // the server logged a trace line
	Start         // the server started
	Crash         // the power failed
	Stop          // the process stopped
	Campaign      // the server became a candidate
	Vote          // the server voted for another server
	Lead          // the server became leader
	StepDown      // the leader stepped down
	Follow        // the server started following a leader
	Truncate      // the log was truncated from About.First
	Append        // entries were appended up to About.Last
	Commit        // entries were committed up to About.Last
	Apply         // entries were applied up to About.Last
	Snapshot      // a snapshot at About.Last was taken or restored
	Cut           // the link to Peer was cut
	Heal          // the link to Peer was healed
	Request       // a client request arrived
	Response      // a client request got its response
	Broken        // an invariant was violated
	Wipe          // the disk of a stopped server was erased or replaced
)

var kindNames = [...]string{
	"other", "step", "send", "receive", "drop", "stall", "tick", "sync",
	"say", "start", "crash", "stop", "stand", "vote",
	"lead", "yield", "follow", "truncate", "append", "commit", "apply",
	"snapshot", "cut", "heal", "ask", "answer", "broken",
	"wipe",
}

// String returns the kind's one-word name.
func (k Kind) String() string { return kindNames[k] }

// An Event is one thing that happened in a run.
type Event struct {
	ID    int // sequence number, starting at 1
	Cause int // ID of the event that caused it, or 0
	At    time.Duration
	Host  int // index into Record.Hosts, or World
	Peer  int // the other end of a message or link
	Kind  Kind
	Text  string // one-line description, without the time and host
	About About
	State State // the host's state after the event
	Log   *Log  // the host's log after the event, or nil if it has not changed
}

// World is the Host of an event that did not happen on any host.
const World = -1

// About holds an event's details. Fields that do not apply are zero.
type About struct {
	Term        uint64 // Raft term
	First, Last uint64 // log indexes
	Key         string // key of a client request
	Topic       string // message category: "raft", "heartbeat", "forward", "gossip", or "exchange"
	Asked       int    // for a client response, the ID of its Request event
	Failed      bool   // the response was not "ok", or the trace line reports a problem
	Label       string // diagram label; if empty, a message's label is derived from Text
}

// State is the state of a host.
type State struct {
	Up           bool
	Role         Role
	Term         uint64
	Commit, Last uint64 // log indexes

	// Voters is the number of voters in the server's configuration. It is 0 if the
	// server cannot vote or a membership change is in progress. Only the questions in a
	// View need it.
	Voters int `json:"-"`
}

// A Log describes a server's Raft log by the terms of its entries. The player draws the
// logs as a grid, and takes the commit index from [State].
//
// A producer sets Event.Log on any event of the host, other than a Drop or a Stall,
// after which the log differs: an append, a truncation, a snapshot, or a restart.
// It is simplest to set it wherever Event.State is set, because repeating an unchanged
// log is harmless. While a host is down, its log is the one on its disk, so set it on a
// Crash too. A host without any Log has no row in the grid.
//
//	e.Log = story.NewLog(0, []uint64{1, 1, 2}) // entries 1 and 2 in term 1, entry 3 in term 2
//
// Events may share a Log, so it must not change once it is recorded.
type Log struct {
	Compacted uint64    // a snapshot has replaced the entries up to this index
	Runs      []TermRun // the entries after Compacted, in order
	Corrupt   bool      // the server is down and its log cannot be read
}

// A TermRun is a sequence of consecutive entries with the same term. It starts after the
// previous run.
type TermRun struct {
	Term uint64
	Last uint64 // index of its last entry
}

// NewLog returns the log whose entries after index compacted have the given terms.
func NewLog(compacted uint64, terms []uint64) *Log {
	l := &Log{Compacted: compacted}
	for i, term := range terms {
		if i == 0 || term != terms[i-1] {
			l.Runs = append(l.Runs, TermRun{Term: term})
		}
		l.Runs[len(l.Runs)-1].Last = compacted + uint64(i) + 1
	}
	return l
}

// Role is a server's Raft role (raft 5.1).
type Role uint8

// The roles. A server that is requesting pre-votes also counts as a candidate.
const (
	Follower Role = iota
	Candidate
	Leader
)

// String returns the role's name as used in the Raft paper.
func (r Role) String() string { return [...]string{"follower", "candidate", "leader"}[r] }

// A Record holds all events of a run.
type Record struct {
	Hosts       []string // host names, indexed by Event.Host
	Datacenters []string // each host's datacenter; "" unless the run has several
	Events      []Event  // the event with ID n is at index n-1
	Detailed    bool     // also includes gossip, lock requests, and DNS lookups
}

// Event returns the event with the given ID, which must be in the record.
func (r *Record) Event(id int) *Event { return &r.Events[id-1] }

// HostName returns the name of a host, or "" for World.
func (r *Record) HostName(host int) string {
	if host == World {
		return ""
	}
	return r.Hosts[host]
}
