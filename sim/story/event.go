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
	Say           // the server logged a trace line
	Start         // the server started
	Crash         // the power failed
	Stop          // the process stopped
	Stand         // the server became a candidate
	Vote          // the server voted for another server
	Lead          // the server became leader
	Yield         // the leader stepped down
	Follow        // the server started following a leader
	Truncate      // the log was truncated from About.First
	Append        // entries were appended up to About.Last
	Commit        // entries were committed up to About.Last
	Apply         // entries were applied up to About.Last
	Snapshot      // a snapshot at About.Last was taken or restored
	Cut           // the link to Peer was cut
	Heal          // the link to Peer was healed
	Ask           // a client request arrived
	Answer        // a client request got its response
	Broken        // an invariant was violated
)

var kindNames = [...]string{
	"other", "step", "send", "receive", "drop", "stall", "tick", "sync", "say", "start", "crash", "stop", "stand", "vote",
	"lead", "yield", "follow", "truncate", "append", "commit", "apply", "snapshot", "cut", "heal", "ask", "answer", "broken",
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
}

// World is the Host of an event that did not happen on any host.
const World = -1

// About holds an event's details. Fields that do not apply are zero.
type About struct {
	Term        uint64 // Raft term
	First, Last uint64 // log indexes
	Key         string // key of a client request
	Topic       string // message category: "raft", "heartbeat", "forward", "gossip", or "exchange"
	Asked       int    // for a client response (Answer), the ID of its request (Ask)
	Failed      bool   // the response was not "ok", or the trace line reports a problem
	Label       string // diagram label; set only in a detailed record
}

// State is the state of a host.
type State struct {
	Up           bool
	Role         Role
	Term         uint64
	Commit, Last uint64 // log indexes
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
