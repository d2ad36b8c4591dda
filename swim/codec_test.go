package swim

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/lib/wire"
)

// exampleMember returns a member with every field set.
func exampleMember(state State) *member {
	m := &member{
		description: &description{
			Name: "web-1", ID: "2f1c", Addr: netip.MustParseAddrPort("10.1.2.3:8301"),
			Protocols: supportedProtocols, encodedTags: "\x02dc\x03one",
		},
		State: state, Incarnation: 300, stateChangedAt: -90 * time.Second,
	}
	if state == Suspect {
		m.suspicion = &suspicion{accusers: []string{"db-1"}}
	}
	return m
}

// exampleEvent is a user event with every field set.
var exampleEvent = UserEvent{
	Time: 300, ID: EventID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}, Name: "deploy", Payload: []byte("v2"),
	Filter: EventFilter{Node: "n", Service: "web", Tag: "t"},
}

// A single flipped bit can turn one valid message version into another.
func TestChecksumCoversVersion(t *testing.T) {
	b := appendHeader(nil, "lab")
	sum := checksum(b)
	b[0] ^= 1
	if checksum(b) == sum {
		t.Error("checksum did not change when the version was corrupted")
	}
}

// The encoding of each section is part of the protocol and may change only with the
// protocol version.
func TestSectionBytes(t *testing.T) {
	m := exampleMember(Alive)
	for _, c := range []struct {
		name, want string
		got        []byte
	}{
		{"ping", "\x01\x07\x05\x05web-1", appendPing(nil, 5, "web-1")},
		{"ack", "\x02\x02\xac\x02", appendAck(nil, kindAck, 300, nil)},
		{"nack", "\x03\x01\x05", appendAck(nil, kindNack, 5, nil)},
		{"ping-req", "\x04\x0f\x05\x05web-1\x04\x0a\x01\x02\x03\x20\x6d\x01", appendPingReq(nil, 5, m, true)},
		{"alive", "\x10\x1e\xac\x02\x05web-1\x042f1c\x04\x0a\x01\x02\x03\x20\x6d\x01\x01\x07\x02dc\x03one", appendClaim(nil, m, "db-1")},
		{"suspect", "\x11\x11\xac\x02\x05web-1\x1f\xab\xaaH\x04db-1", appendClaim(nil, exampleMember(Suspect), "db-1")},
		{"dead", "\x12\x11\xac\x02\x05web-1\x1f\xab\xaaH\x04db-1", appendClaim(nil, exampleMember(Dead), "db-1")},
		{"left", "\x13\x11\xac\x02\x05web-1\x1f\xab\xaaH\x04db-1", appendClaim(nil, exampleMember(Left), "db-1")},
		{"pruned", "\x14\x11\xac\x02\x05web-1\x1f\xab\xaaH\x04db-1", appendClaim(nil, exampleMember(Pruned), "db-1")},
		{"event", "\x18\x24\xac\x02\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10\x06deploy\x02v2\x01n\x03web\x01t",
			appendEvent(nil, exampleEvent)},
		{"dead record", "\x02\x5a\xac\x02\x05web-1\x042f1c\x04\x0a\x01\x02\x03\x20\x6d\x01\x01\x07\x02dc\x03one",
			appendRecord(nil, exampleMember(Dead), 0)},
		{"message", "\x01\x3fcL[\x03lab\x03\x01\x05", setChecksum(appendAck(appendHeader(nil, "lab"), kindNack, 5, nil))},
	} {
		if string(c.got) != c.want {
			t.Errorf("%s: encoded as %q, want %q", c.name, c.got, c.want)
		}
	}
}

// decode decodes a message with the label "lab".
func decode(b []byte) ([]section, int, error) {
	r, err := openMessage(b, "lab")
	if err != nil {
		return nil, 0, err
	}
	return decodeSections(nil, r)
}

func buildMessage(sections ...[]byte) []byte {
	return setChecksum(append(appendHeader(nil, "lab"), slices.Concat(sections...)...))
}

func TestSectionRoundTrip(t *testing.T) {
	for state := Alive; state <= Pruned; state++ {
		m := exampleMember(state)
		list := append(wire.AppendUvarint(nil, 1), appendRecord(nil, m, 0)...)
		got, unknown, err := decode(buildMessage(appendClaim(nil, m, "db-1"), appendSection(nil, 200, []byte("new")),
			appendSection(nil, kindMembers, list)))
		if err != nil || unknown != 1 || len(got) != 2 {
			t.Fatalf("%v: decode = %d sections, %d unknown, error %v; want 2, 1, nil", state, len(got), unknown, err)
		}
		if c := got[0].claim; c.versionedState != m.versionedState() || string(c.Name) != m.Name ||
			state != Alive && string(c.accuser) != "db-1" {
			t.Errorf("%v: decoded claim %+v does not match the member", state, c)
		}
		r := got[1].records[0]
		decoded := newDescription(r.claim)
		if r.versionedState != m.versionedState() || decoded.ID != m.ID || decoded.Addr != m.Addr || decoded.Tags["dc"] != "one" ||
			decoded.Protocols != supportedProtocols {
			t.Errorf("%v: decoded record %+v does not match the member", state, r)
		}
		if want := 90 * time.Second; !state.Live() && r.age != want || state.Live() && r.age != 0 {
			t.Errorf("%v: age = %v, want 0 if live and 90s otherwise", state, r.age)
		}
	}
}

// A message that violates any limit of the format is rejected.
func TestInvalidMessageIsRejected(t *testing.T) {
	long := strings.Repeat("x", 600)
	alive := func(change func(*member)) []byte {
		m := exampleMember(Alive)
		change(m)
		return appendClaim(nil, m, "")
	}
	for _, c := range []struct {
		name string
		body []byte
		want error
	}{
		{"empty name in a ping", appendPing(nil, 1, ""), wire.ErrValue},
		{"long name in a ping", appendPing(nil, 1, long[:MaxName+1]), wire.ErrTooLong},
		{"sequence number over 32 bits", appendSection(nil, kindAck, wire.AppendUvarint(nil, 1<<32)), wire.ErrValue},
		{"bytes after a ping", appendSection(nil, kindPing, []byte("\x05\x05web-1?")), wire.ErrTrailing},
		{"section longer than the message", []byte{byte(kindAck), 9, 1}, wire.ErrShort},
		{"long section of an unknown kind", []byte{200, 9, 1}, wire.ErrShort},
		{"empty ID", alive(func(m *member) { m.ID = "" }), wire.ErrValue},
		{"long ID", alive(func(m *member) { m.ID = long[:MaxID+1] }), wire.ErrTooLong},
		{"incarnation over the limit", alive(func(m *member) { m.Incarnation = maxIncarnation + 1 }), wire.ErrValue},
		{"long tags", alive(func(m *member) { m.encodedTags = long[:MaxTags+1] }), wire.ErrTooLong},
		{"truncated tags", alive(func(m *member) { m.encodedTags = "\x09a" }), wire.ErrShort},
		{"unsorted tags", alive(func(m *member) { m.encodedTags = "\x01b\x00\x01a\x00" }), wire.ErrValue},
		{"inverted protocol range", alive(func(m *member) { m.Protocols = Protocols{2, 1} }), wire.ErrValue},
		{"event without a name", appendEvent(nil, UserEvent{Time: 1}), wire.ErrValue},
		{"event with time 0", appendEvent(nil, UserEvent{Name: "e"}), wire.ErrValue},
		{"event time over the limit", appendEvent(nil, UserEvent{Name: "e", Time: maxLamport + 1}), wire.ErrValue},
		{"event with a long payload",
			appendEvent(nil, UserEvent{Name: "e", Time: 1, Payload: make([]byte, MaxEventPayload+1)}), wire.ErrTooLong},
		{"event with a long filter",
			appendEvent(nil, UserEvent{Name: "e", Time: 1, Filter: EventFilter{Tag: long[:MaxEventFilter+1]}}), wire.ErrTooLong},
		{"clock over the limit", appendSection(nil, kindClock, wire.AppendUvarint(nil, maxLamport+1)), wire.ErrValue},
		{"protocol 0", alive(func(m *member) { m.Protocols = Protocols{0, 1} }), wire.ErrValue},
		{"port 0", alive(func(m *member) { m.Addr = netip.MustParseAddrPort("10.0.0.1:0") }), wire.ErrValue},
		{"unspecified address", alive(func(m *member) { m.Addr = netip.MustParseAddrPort("0.0.0.0:1") }), wire.ErrValue},
		{"more records than bytes", appendSection(nil, kindMembers, []byte{200, 1}), wire.ErrShort},
		// One record, whose state byte is replaced with 5 (Pruned+1).
		{
			"unknown state", appendSection(nil, kindMembers, append([]byte{1, 5}, appendRecord(nil, exampleMember(Alive), 0)[1:]...)),
			wire.ErrValue,
		},
	} {
		if _, _, err := decode(buildMessage(c.body)); !errors.Is(err, c.want) {
			t.Errorf("%s: decode error = %v, want %v", c.name, err, c.want)
		}
	}
	good := buildMessage(appendPing(nil, 1, "web-1"))
	for i := range good {
		bad := slices.Clone(good)
		bad[i] ^= 0x10
		if _, _, err := decode(bad); err == nil {
			t.Errorf("a flipped bit in byte %d was not detected", i)
		}
		if _, _, err := decode(good[:i]); err == nil {
			t.Errorf("message truncated to %d bytes was accepted", i)
		}
	}
}

// The tag encoding does not depend on map order and enforces the size limit.
func TestTagEncodingIsSortedAndLimited(t *testing.T) {
	tags := map[string]string{}
	for _, k := range []string{"role", "dc", "a", "", "z"} {
		tags[k] = "v" + k
	}
	first, err := encodeTags(tags)
	if err != nil || checkTags([]byte(first)) != nil {
		t.Fatalf("encodeTags error = %v, checkTags error = %v; want nil, nil", err, checkTags([]byte(first)))
	}
	for range 20 {
		if again, _ := encodeTags(tags); again != first {
			t.Fatalf("encodeTags returned %q, then %q; want identical results", first, again)
		}
	}
	if got := decodeTags(first); len(got) != 5 || got[""] != "v" || got["role"] != "vrole" {
		t.Errorf("decodeTags = %v, want the original 5 tags", got)
	}
	if _, err := encodeTags(map[string]string{"k": strings.Repeat("v", MaxTags)}); err == nil {
		t.Error("encodeTags accepted tags larger than MaxTags")
	}
}

// newTestPool returns one member of a converged three-member pool. Its packets are
// never delivered.
func newTestPool(t testing.TB) *Pool {
	c := DefaultLAN()
	c.Name, c.ID, c.Addr, c.Label = "web-1", "2f1c", hostAddr(1), "lab"
	c.Rand = rand.New(rand.NewPCG(1, 1))
	p, err := New(0, c)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []*member{
		{description: &description{Name: "db-1", ID: "aa", Protocols: supportedProtocols, Addr: hostAddr(2)}},
		{description: &description{Name: "db-2", ID: "bb", Protocols: supportedProtocols, Addr: hostAddr(3)}},
	} {
		p.Packet(0, hostAddr(2), buildMessage(appendClaim(nil, m, "")))
	}
	return p
}

// addSeeds adds a message of every kind to the seed corpus.
func addSeeds(f *testing.F) {
	m := exampleMember(Alive)
	f.Add(buildMessage(appendPing(nil, 1, "web-1")))
	f.Add(buildMessage(appendAck(nil, kindAck, 1, nil), appendAck(nil, kindNack, 1, nil)))
	f.Add(buildMessage(appendPingReq(nil, 1, m, true)))
	for state := Alive; state <= Pruned; state++ {
		f.Add(buildMessage(appendClaim(nil, exampleMember(state), "db-1")))
		list := append(wire.AppendUvarint(nil, 1), appendRecord(nil, exampleMember(state), 0)...)
		f.Add(buildMessage(appendSection(nil, kindMembers, list)))
	}
	f.Add(buildMessage(appendEvent(nil, exampleEvent)))
	f.Add(buildMessage(appendSection(nil, kindMembers, append(wire.AppendUvarint(nil, 1), appendRecord(nil, m, 0)...)),
		appendSection(nil, kindClock, wire.AppendUvarint(nil, 300)), appendEvent(nil, exampleEvent)))
	f.Add(buildMessage(appendSection(nil, kindJoin, appendNode(nil, "x", "y", hostAddr(4)))))
	f.Add(buildMessage(appendSection(nil, kindRejection, appendNode(nil, "x", "y", hostAddr(4)))))
}

// FuzzMessage checks that decoding never panics and that a decoded message is within
// the protocol limits.
func FuzzMessage(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		sections, _, err := decode(withValidChecksum(b))
		if err != nil {
			return
		}
		for _, s := range sections {
			for _, r := range append(s.records, record{claim: s.claim}) {
				if len(r.Name) > MaxName || len(r.ID) > MaxID || len(r.Tags) > MaxTags ||
					r.incarnation > maxIncarnation || r.state > Pruned {
					t.Fatalf("decoded record exceeds a limit: %+v", r)
				}
			}
		}
	})
}

// FuzzPacket and FuzzStream pass arbitrary bytes to a Pool, which must not panic, must
// preserve its invariants, and must keep working. Input that fails to decode must not
// change the member list.
func FuzzPacket(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		b = withValidChecksum(b)
		checkFuzzInput(t, b, func(p *Pool) { p.Packet(1, hostAddr(9), b) })
	})
}

func FuzzStream(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		b = withValidChecksum(b)
		checkFuzzInput(t, b, func(p *Pool) {
			reply, err := p.StreamRequest(1, hostAddr(9), b)
			if err == nil {
				if _, _, err := decode(reply); err != nil {
					t.Fatalf("the reply does not decode: %v", err)
				}
			}
			p.Join(1, hostAddr(2))
			p.StreamReply(2, p.lastStreamID, b, nil)
			p.StreamReply(3, p.lastStreamID, b, nil)
		})
	})
}

// withValidChecksum returns a copy of b with a correct checksum. Without it, nearly
// every fuzz input would be dropped before it is decoded.
func withValidChecksum(b []byte) []byte {
	if len(b) < fixedHeaderSize {
		return b
	}
	return setChecksum(slices.Clone(b))
}

func checkFuzzInput(t *testing.T, b []byte, deliver func(*Pool)) {
	p := newTestPool(t)
	before := p.Members()
	self := p.Self()
	deliver(p)
	if _, _, err := decode(b); err != nil {
		same := func(a, b Member) bool {
			return a.Name == b.Name && a.State == b.State && a.Incarnation == b.Incarnation
		}
		if !slices.EqualFunc(before, p.Members(), same) {
			t.Fatalf("a message that does not decode changed the members: %v to %v", before, p.Members())
		}
	}
	if got := p.Self(); got.Name != self.Name || got.ID != self.ID || got.Addr != self.Addr || got.State != Alive {
		t.Fatalf("Self() = %+v, want it unchanged and alive", got)
	}
	for i := range 100 {
		due := p.Deadline()
		p.Tick(due)
		if i > 0 && p.Deadline() == due {
			t.Fatalf("Tick did not advance the deadline %v", due)
		}
		for _, pk := range p.Effects().Packets {
			if _, _, err := decode(pk.Data); err != nil || len(pk.Data) > p.cfg.PacketSize {
				t.Fatalf("sent an oversized or invalid packet of %d bytes: %v", len(pk.Data), err)
			}
		}
	}
	p.now = 0
	checkPool(t, p)
}
