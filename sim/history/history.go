// Package history records the requests and responses of a simulated cluster's clients.
// It is exported only for the project's own commands; import package sim instead.
package history

import (
	"time"

	"praetor/internal/state"
)

// History holds every operation of a run, in start order.
type History struct{ Ops []*Op }

// Begin adds an operation and assigns its ID. For a write, it also encodes the command.
func (h *History) Begin(op *Op) {
	h.Ops = append(h.Ops, op)
	op.ID = len(h.Ops)
	if op.Kind.Writes() {
		op.Command = op.encodeCommand()
	}
}

// Write returns the write with the given ID, or nil.
func (h *History) Write(id int) *Op {
	if id < 1 || id > len(h.Ops) || !h.Ops[id-1].Kind.Writes() {
		return nil
	}
	return h.Ops[id-1]
}

// Last returns the newest acknowledged write of a key, or nil.
func (h *History) Last(key string) (last *Op) {
	for _, op := range h.Ops {
		if op.Key == key && op.RevealsIndex() && (last == nil || op.Index > last.Index) {
			last = op
		}
	}
	return last
}

// Op is one client operation, from its first attempt to its completion.
type Op struct {
	Ask
	Reply
	ID     int    // starts at 1
	Client string // the client that sent the request
	Via    string // the host that received the request
	Group  int    // that host's group
	Begin  time.Duration
	End    time.Duration
	Event  int // number of its start event in the run's record

	// The remaining fields are for the checkers.
	Floor   []Floor  // highest indexes returned for its keys before it started
	Command []byte   // for a write: the encoded log command
	At      uint64   // for a write: its index in the committed log, or 0
	Changed bool     // for a committed write: it modified the store
	Met     bool     // for a committed conditional write: its condition held
	Spares  []string // for the tree delete that models a restore: keys exempt from it
	Repeats int      // for an acknowledged write: deliberate resends not yet seen in the log
}

// Ask is a client's request.
type Ask struct {
	Kind  Kind
	Key   string
	Value string         // for a write
	Want  uint64         // for a conditional write: the expected index, or 0 for an absent key
	Mode  state.ReadMode // for a read
	Past  uint64         // for a blocking query: wait until the index exceeds this; 0 does not block
	Wait  time.Duration  // maximum time to block

	Datacenter string // target datacenter; "" means the agent's own
}

// Reply is the response that the client receives.
type Reply struct {
	Outcome Outcome
	Index   uint64        // for a write, its log index; for a read, X-Consul-Index
	Found   []Row         // for a read: the results, sorted by key
	Known   bool          // for a read: the server knew a leader (X-Consul-KnownLeader)
	Age     time.Duration // for a read: its staleness (X-Consul-LastContact), on the server's clock
	Err     error
}

// Row is a key returned by a read.
type Row struct {
	Key, Value string
	Index      uint64 // index of the write that stored the value
	ID         int    // ID of that write
}

// Floor is a lower bound on a key's index: the highest index that any client has
// received for the key.
type Floor struct {
	Key   string
	Index uint64
}

// Newest returns the highest index that any client had received for the operation's
// keys when the operation started.
func (o *Op) Newest() (index uint64) {
	for _, f := range o.Floor {
		index = max(index, f.Index)
	}
	return index
}

// IndexOf returns the index at which a read saw a key. For an absent key it returns the
// index of the whole response, because every deletion leaves a tombstone with its
// index.
func (o *Op) IndexOf(key string) uint64 {
	for _, f := range o.Found {
		if f.Key == key {
			return f.Index
		}
	}
	if o.Index == 1 {
		return 0 // nothing was ever written
	}
	return o.Index
}

// RevealsIndex reports whether the operation is an acknowledged write whose response reveals
// the new index of its key. The response to a tree deletion does not, because it does
// not list the deleted keys.
func (o *Op) RevealsIndex() bool {
	return o.Changed && o.Kind != DeleteTree && (o.Outcome == Acked || o.Outcome == Unmet)
}
