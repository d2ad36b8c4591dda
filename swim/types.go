package swim

import (
	"fmt"
	"net/netip"
	"strings"
)

// Incarnation orders the claims about a member. Only the member itself raises
// it (swim 4.2).
type Incarnation uint64

// State is the pool's view of a member's liveness.
type State uint8

const (
	Alive State = iota
	Suspect
	Dead   // failed: neither acked nor refuted the suspicion
	Left   // left gracefully or was forced to; see ForceLeave
	Pruned // like Left, but hidden from member lists by an operator
)

var stateNames = [...]string{Alive: "alive", Suspect: "suspect", Dead: "dead", Left: "left", Pruned: "pruned"}

// String returns the state in lower case.
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// Gone reports whether s is Left or Pruned, meaning that the member has left the pool
// and is not expected to return.
func (s State) Gone() bool { return s == Left || s == Pruned }

// Member describes one member of the pool, as seen by the local member.
type Member struct {
	Name        string // unique in the pool
	ID          string // a UUID that persists across address and name changes
	Addr        netip.AddrPort
	Tags        map[string]string // read-only; the Pool never modifies a map that it has returned
	State       State
	Incarnation Incarnation
	Protocols   Protocols // supported message format versions
}

// Protocols is an inclusive range of message format versions.
type Protocols struct{ Min, Max uint8 }

// supportedProtocols is the range that this package implements.
var supportedProtocols = Protocols{MinProtocol, ProtocolVersion}

// Common returns the newest version that both ranges contain. ok is false if
// there is none.
func (p Protocols) Common(other Protocols) (version uint8, ok bool) {
	version = min(p.Max, other.Max)
	return version, version >= max(p.Min, other.Min)
}

// StreamID identifies a stream exchange that the Pool requested.
type StreamID uint64

// Packet is a datagram to send. The driver may keep or modify Data.
type Packet struct {
	To   netip.AddrPort
	Data []byte
}

// Stream is a request to send over a stream. The driver connects to To, sends
// Data as one frame, reads one frame, and calls StreamReply with that frame or
// with the error.
type Stream struct {
	ID   StreamID
	To   netip.AddrPort
	Data []byte
}

// EventKind identifies a kind of membership change.
type EventKind uint8

const (
	Joined   EventKind = iota // became known, or returned after it had failed or left
	Failed                    // was declared dead
	Departed                  // left, was forced to leave, or was pruned
	Updated                   // changed its address or tags
	Reaped                    // was removed after ReapAfter
	Returned                  // this member refuted a report that it had failed or left
	Conflict                  // Member claimed the name of another live member and was rejected
)

var eventKindNames = [...]string{
	Joined: "joined", Failed: "failed", Departed: "departed", Updated: "updated",
	Reaped: "reaped", Returned: "returned", Conflict: "conflict",
}

// String returns the kind in lower case.
func (k EventKind) String() string {
	if int(k) < len(eventKindNames) {
		return eventKindNames[k]
	}
	return fmt.Sprintf("event %d", uint8(k))
}

// Event reports a membership change. In a Conflict event, Member is the node that
// claims the name and Other is the member that holds it.
type Event struct {
	Kind   EventKind
	Member Member
	Other  Member
}

// JoinResult is the outcome of a Join. Err is nil if the member at Addr responded and
// its state was merged. It is a *ConflictError if another node has this node's name or
// ID.
type JoinResult struct {
	Addr netip.AddrPort
	Err  error
}

// A ConflictError reports that a joining node was rejected, either because a live or
// recently failed member has its name, or because another live member has its ID.
type ConflictError struct {
	Name   string // the joining node's name
	Holder string // the conflicting member's name
	ID     string // the conflicting member's ID
	Addr   netip.AddrPort
}

// Error describes the conflicting member.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("swim: join as %q: %s", e.Name, e.reason())
}

func (e *ConflictError) reason() string {
	switch {
	case !strings.EqualFold(e.Holder, e.Name):
		return fmt.Sprintf("the node's ID %s belongs to member %q at %v", e.ID, e.Holder, e.Addr)
	case e.Holder != e.Name:
		return fmt.Sprintf("the name belongs to node %s at %v, which spells it %q", e.ID, e.Addr, e.Holder)
	}
	return fmt.Sprintf("the name belongs to node %s at %v", e.ID, e.Addr)
}

// Effects lists the actions that the driver must take after a call. Packet delivery
// need not be reliable.
type Effects struct {
	Packets    []Packet
	Streams    []Stream
	Events     []Event
	UserEvents []UserEvent // each event once, in the order of arrival
	Joins      []JoinResult
	Acks       []PingID // acks for calls to Ping; other IDs are late acks and should be ignored
	Left       bool     // the departure has been gossiped; the driver may stop
}

// PingID identifies a ping sent by Ping.
type PingID uint32
