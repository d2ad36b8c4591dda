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

// A claim is what one member says about another or about itself: an update as
// it travels. Its byte slices share memory with the message that it came in.
type claim struct {
	versionedState
	Name    []byte
	accuser []byte // not in Alive: the name of the member that says so
	idHash  uint32 // not in Alive, which has the ID itself: hashID of the member's ID

	// Only in an Alive and in a record: the description of the member.
	ID   []byte
	Addr netip.AddrPort
	Tags []byte
	Protocols
}

// A record is the entry of a member in a push-pull: its description and its
// state.
type record struct {
	claim
	age time.Duration // how long ago the member failed or left, in whole seconds
	// In a Suspect, claim.accuser is the first member that suspected it.
}

// maxAge bounds the age in a record: ten years.
const maxAge = 10 * 365 * 24 * time.Hour

// minRecordSize is the size of the shortest record. It shows whether a message can
// hold as many records as it says.
const minRecordSize = 15

// appendClaim appends what this Pool believes about m. accuser is the member
// that says so.
func appendClaim(dst []byte, m *member, accuser string) []byte {
	if m.State == Alive {
		return appendSection(dst, kindAlive, appendDescription(nil, m))
	}
	body := wire.AppendUvarint(nil, uint64(m.Incarnation))
	body = wire.AppendString(body, m.Name)
	body = binary.BigEndian.AppendUint32(body, hashID(m.ID))
	body = wire.AppendString(body, accuser)
	return appendSection(dst, kindAlive+sectionKind(m.State), body)
}

// appendDescription appends the description of m.
func appendDescription(dst []byte, m *member) []byte {
	dst = wire.AppendUvarint(dst, uint64(m.Incarnation))
	dst = appendNode(dst, m.Name, m.ID, m.Addr)
	dst = append(dst, m.Protocols.Min, m.Protocols.Max)
	return wire.AppendString(dst, m.tags)
}

// appendNode appends the body of a join or a refusal.
func appendNode(dst []byte, name, id string, addr netip.AddrPort) []byte {
	dst = wire.AppendString(dst, name)
	dst = wire.AppendString(dst, id)
	return appendAddr(dst, addr)
}

// appendRecord appends the entry of a member in a push-pull.
func appendRecord(dst []byte, m *member, now time.Duration) []byte {
	dst = append(dst, byte(m.State))
	age := time.Duration(0)
	if !m.State.Live() {
		age = min(max(now-m.changed, 0), maxAge)
	}
	dst = wire.AppendUvarint(dst, uint64(age/time.Second))
	dst = appendDescription(dst, m)
	if m.State == Suspect {
		dst = wire.AppendString(dst, m.suspicion.accusers[0])
	}
	return dst
}

// decodeAlive reads a description.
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

// hashID shortens a node's ID for accusations. Two nodes may have one name,
// and a claim about one must not be taken for a claim about the other.
func hashID(id string) uint32 { return crc32.Checksum([]byte(id), castagnoli) }

// decodeAccusation reads the body of a suspect, dead, left or pruned section.
func decodeAccusation(kind sectionKind, r *wire.Reader) claim {
	var c claim
	c.versionedState = versionedState{State(kind - kindAlive), decodeIncarnation(r)}
	c.Name = decodeName(r)
	if b := r.Take(4); b != nil {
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
	i := r.Uvarint()
	if i > maxIncarnation {
		r.Fail(fmt.Errorf("%w: incarnation %d", wire.ErrValue, i))
	}
	return Incarnation(i)
}

// decodeRecords reads the body of a members section.
func decodeRecords(r *wire.Reader) []record {
	n := r.Count(minRecordSize)
	if n > MaxMembers {
		r.Fail(fmt.Errorf("%w: %d members, at most %d", wire.ErrTooLong, n, MaxMembers))
		return nil
	}
	records := make([]record, 0, n)
	for range n {
		state, age := State(r.Byte()), r.Uvarint()
		if state > Pruned || age > uint64(maxAge/time.Second) {
			r.Fail(fmt.Errorf("%w: state %d for %d s", wire.ErrValue, state, age))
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

var errTagsTooLarge = errors.New("swim: set tags: more than 512 bytes as they travel")

// encodeTags returns the tags as they travel: keys and values, sorted by key.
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

// checkTags returns an error if encodeTags could not have made b.
func checkTags(b []byte) error {
	r := wire.NewReader(b)
	var last []byte
	for first := true; r.Len() > 0; first = false {
		key := r.Bytes(MaxTags)
		if !first && bytes.Compare(key, last) <= 0 {
			return fmt.Errorf("%w: tag keys are not in order", wire.ErrValue)
		}
		last = key
		r.Bytes(MaxTags)
	}
	return r.Close()
}

// decodeTags returns the map of tags that were encoded. checkTags has checked
// b.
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

// maxIncarnation is the largest incarnation that is accepted. A member raises
// its own by one for each refutation, so a larger one must be corrupt. A
// member also has to be able to exceed each incarnation, or it could not
// refute.
const maxIncarnation = 1 << 48

// A versionedState is a state of a member at one of its incarnations.
type versionedState struct {
	state       State
	incarnation Incarnation
}

// supersedes reports whether news of a member replaces what was known of it.
//
// The higher incarnation wins, whatever the states are. Only the member itself
// raises it, so that news is newer. At the same incarnation the later state
// wins, in the order of the constants (swim 4.2):
//
//	          known:  Alive(j)  Suspect(j)  Dead(j)  Left(j)  Pruned(j)
//	news: Alive(i)     i > j      i > j      i > j    i > j     i > j
//	      Suspect(i)   i >= j     i > j      never    never     never
//	      Dead(i)      i >= j     i >= j     i > j    i > j     i > j
//	      Left(i)      i >= j     i >= j     i >= j   i > j     i > j
//	      Pruned(i)    i >= j     i >= j     i >= j   i >= j    i > j
//
// There are reasons for the less obvious entries:
//
//   - If others say that a live member is dead, the table applies, but the
//     member is only suspected here: see applyDeadClaim.
//   - A suspicion never brings a member back, because it does not contain the
//     member's address. The Alive(i) that came before the suspicion does.
//   - Left outranks Dead so that a failed member can be made to leave.
//   - Pruned outranks both. So a member that has not heard of the pruning
//     cannot bring the pruned one back into the lists.
func supersedes(incoming, known versionedState) bool {
	if incoming.state == Suspect && !known.state.Live() {
		return false
	}
	if incoming.incarnation != known.incarnation {
		return incoming.incarnation > known.incarnation
	}
	return incoming.state > known.state
}

// Live reports whether a member in this state is part of the group. A suspect
// is part of it until it is declared dead.
func (s State) Live() bool { return s == Alive || s == Suspect }
