package swim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/lib/wire"
)

// A claim is a decoded membership update: one member's statement about a peer or about
// itself. Its byte slices alias the message that it was decoded from.
type claim struct {
	versionedState
	Name    []byte
	accuser []byte // name of the member making the claim; unset for Alive
	idHash  uint32 // hashID of the member's ID; unset for Alive, which has the full ID

	// The member's description, set only in Alive claims and in records.
	ID   []byte
	Addr netip.AddrPort
	Tags []byte
	Protocols
}

// A record is a member's entry in a push-pull: its description and its state.
type record struct {
	claim
	age time.Duration // how long ago the member failed or left, in whole seconds
	// For a Suspect record, claim.accuser is the member that raised the suspicion.
}

// maxAge is the largest age that a record can hold: ten years.
const maxAge = 10 * 365 * 24 * time.Hour

// minRecordSize is the size of the shortest record. It is used to check that a message
// is long enough for the record count that it declares.
const minRecordSize = 15

// appendClaim appends a claim with the current state of m. accuser is the member making
// the claim.
func appendClaim(dst []byte, m *member, accuser string) []byte {
	if m.State == Alive {
		return appendSection(dst, kindAlive, appendDescription(nil, m))
	}
	body := wire.AppendUvarint(nil, uint64(m.Incarnation))
	body = wire.AppendString(body, m.Name)
	body = binary.BigEndian.AppendUint32(body, hashID(m.ID))
	body = wire.AppendString(body, accuser)
	// The section kinds for claims are numbered in the same order as the states.
	return appendSection(dst, kindAlive+sectionKind(m.State), body)
}

// appendDescription appends the description of m.
func appendDescription(dst []byte, m *member) []byte {
	dst = wire.AppendUvarint(dst, uint64(m.Incarnation))
	dst = appendNode(dst, m.Name, m.ID, m.Addr)
	dst = append(dst, m.Protocols.Min, m.Protocols.Max)
	return wire.AppendString(dst, m.encodedTags)
}

// appendNode appends the body of a join or rejection section.
func appendNode(dst []byte, name, id string, addr netip.AddrPort) []byte {
	dst = wire.AppendString(dst, name)
	dst = wire.AppendString(dst, id)
	return appendAddr(dst, addr)
}

// appendRecord appends the push-pull record for m.
func appendRecord(dst []byte, m *member, now time.Duration) []byte {
	dst = append(dst, byte(m.State))
	age := time.Duration(0)
	if !m.State.Live() {
		age = min(max(now-m.stateChangedAt, 0), maxAge)
	}
	dst = wire.AppendUvarint(dst, uint64(age/time.Second))
	dst = appendDescription(dst, m)
	if m.State == Suspect {
		dst = wire.AppendString(dst, m.suspicion.accusers[0])
	}
	return dst
}

// decodeAlive decodes a description and returns it as an Alive claim.
func decodeAlive(r *wire.Reader) claim {
	incarnation := decodeIncarnation(r)
	c := decodeNode(r)
	c.versionedState = versionedState{Alive, incarnation}
	c.Protocols = Protocols{Min: r.Byte(), Max: r.Byte()}
	if c.Protocols.Min == 0 || c.Protocols.Max < c.Protocols.Min {
		r.Fail(fmt.Errorf("%w: protocols %d to %d", wire.ErrValue, c.Protocols.Min, c.Protocols.Max))
	}
	c.Tags = r.Bytes(MaxTags)
	if err := checkTags(c.Tags); err != nil {
		r.Fail(err)
	}
	return c
}

// hashID returns the short form of a node ID, which is sent in suspect, dead, left and
// pruned sections. Two nodes can have the same name, and the hash keeps a claim about
// one from being applied to the other.
func hashID(id string) uint32 { return crc32.Checksum([]byte(id), castagnoli) }

// decodeAccusation reads the body of a suspect, dead, left or pruned section.
func decodeAccusation(kind sectionKind, r *wire.Reader) claim {
	var c claim
	c.versionedState = versionedState{State(kind - kindAlive), decodeIncarnation(r)}
	c.Name = decodeName(r)
	if b := r.Next(4); b != nil {
		c.idHash = binary.BigEndian.Uint32(b)
	}
	c.accuser = decodeName(r)
	return c
}

func decodeNode(r *wire.Reader) claim {
	var c claim
	c.Name = decodeName(r)
	c.ID = r.Bytes(MaxID)
	if len(c.ID) == 0 {
		r.Fail(fmt.Errorf("%w: empty ID", wire.ErrValue))
	}
	c.Addr = decodeAddr(r)
	return c
}

func decodeIncarnation(r *wire.Reader) Incarnation {
	return Incarnation(decodeNumber(r, "incarnation", maxIncarnation))
}

// decodeRecords reads the body of a members section.
func decodeRecords(r *wire.Reader) []record {
	n := r.CountUpTo(minRecordSize, MaxMembers, "members")
	records := make([]record, 0, n)
	for range n {
		state, age := State(r.Byte()), r.Uvarint()
		if state > Pruned || age > uint64(maxAge/time.Second) {
			r.Fail(fmt.Errorf("%w: record with state %d and age %d s", wire.ErrValue, state, age))
		}
		c := decodeAlive(r)
		if c.state = state; state == Suspect {
			c.accuser = decodeName(r)
		}
		if r.Err() != nil {
			return nil
		}
		records = append(records, record{claim: c, age: time.Duration(age) * time.Second})
	}
	return records
}

var errTagsTooLarge = errors.New("swim: set tags: encoded tags exceed 512 bytes")

// encodeTags returns the wire encoding of tags: keys and values, sorted by key.
func encodeTags(tags map[string]string) (string, error) {
	var b []byte
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		b = wire.AppendString(wire.AppendString(b, k), tags[k])
		if len(b) > MaxTags {
			return "", errTagsTooLarge
		}
	}
	return string(b), nil
}

// checkTags returns an error unless b is valid output of encodeTags.
func checkTags(b []byte) error {
	r := wire.NewReader(b)
	var last []byte
	for first := true; r.Len() > 0; first = false {
		key := r.Bytes(MaxTags)
		if !first && bytes.Compare(key, last) <= 0 {
			return fmt.Errorf("%w: tag keys are not sorted", wire.ErrValue)
		}
		last = key
		r.Bytes(MaxTags)
	}
	return r.Close()
}

// decodeTags decodes tags that have passed checkTags.
func decodeTags(b string) map[string]string {
	if b == "" {
		return nil
	}
	tags := make(map[string]string)
	for r := wire.NewReader([]byte(b)); r.Len() > 0; {
		key := r.String(MaxTags)
		tags[key] = r.String(MaxTags)
	}
	return tags
}

// maxIncarnation is the largest accepted incarnation. An incarnation grows by only one
// per refutation, so a larger value must be corrupt. The limit also prevents overflow
// when a member increments an incarnation to refute a claim.
const maxIncarnation = 1 << 48

// A versionedState is a member's state at a given incarnation.
type versionedState struct {
	state       State
	incarnation Incarnation
}

// supersedes reports whether the incoming state of a member replaces the known one.
//
// The higher incarnation wins regardless of state: only the member itself raises
// its incarnation, so a higher one is always newer. If the incarnations are equal,
// the state that comes later in the list of constants wins (swim 4.2):
//
//	              known:  Alive(j)  Suspect(j)  Dead(j)  Left(j)  Pruned(j)
//	incoming: Alive(i)     i > j      i > j      i > j    i > j     i > j
//	          Suspect(i)   i >= j     i > j      never    never     never
//	          Dead(i)      i >= j     i >= j     i > j    i > j     i > j
//	          Left(i)      i >= j     i >= j     i >= j   i > j     i > j
//	          Pruned(i)    i >= j     i >= j     i >= j   i >= j    i > j
//
// Notes on the less obvious entries:
//
//   - A Dead claim about a live member follows the table, but only makes the
//     member a suspect locally; see applyDeadClaim.
//   - A Suspect claim never revives a member, because it lacks the member's
//     address. The Alive(i) that preceded the suspicion revives it instead.
//   - Left outranks Dead so that a failed member can be forced to leave.
//   - Pruned outranks both, so that a peer that missed the pruning cannot put
//     the pruned member back into the member lists.
func supersedes(incoming, known versionedState) bool {
	if incoming.state == Suspect && !known.state.Live() {
		return false
	}
	if incoming.incarnation != known.incarnation {
		return incoming.incarnation > known.incarnation
	}
	return incoming.state > known.state
}

// Live reports whether a member in this state is part of the pool. A suspect counts as
// live until it is declared dead.
func (s State) Live() bool { return s == Alive || s == Suspect }
