package raft

import (
	"bytes"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/lib/wire"
)

// sampleMessages returns a message of each kind with all fields set.
func sampleMessages() []Message {
	c := configOf("n1", "n2")
	c.Learners, c.Outgoing = peersOf("n4"), peersOf("n1", "n3", "n4")
	config := AppendConfiguration(nil, c)
	var all []Message
	for _, b := range []Body{
		VoteRequest{LastIndex: 1 << 40, LastTerm: 6, Pre: true, Transfer: true},
		VoteResponse{Pre: true},
		AppendRequest{PrevIndex: 4, PrevTerm: 2, Commit: 3, Entries: []Entry{
			{Index: 5, Term: 2, Data: []byte("x")}, {Index: 6, Term: 5, Kind: EntryNoop, Data: []byte{}},
			{Index: 7, Term: 5, Kind: EntryConfig, Data: config}}},
		AppendRequest{},
		AppendAccept{Match: 9},
		AppendReject{PrevIndex: 9, HintTerm: 3, HintIndex: 7},
		Heartbeat{Round: 1 << 63, SentAt: 7, Commit: 8},
		HeartbeatAck{Round: 9, SentAt: 10},
		SnapshotPart{Meta: SnapshotMeta{Index: 9, Term: 3, Config: c}, Offset: 1 << 50, Data: []byte("data"), Last: true},
		SnapshotAck{Index: 9, Received: 100},
		TimeoutNow{},
		ReadRequest{Seq: 1 << 63, Mode: ReadLease},
		ReadResponse{Seq: 1, Index: 2, OK: true},
		StaleTerm{},
		Fork{Position{4, 2}},
		VoteRequest{LastIndex: 1<<63 - 1, Transfer: true},
		VoteResponse{Granted: true},
		ReadRequest{},
		ReadResponse{Seq: 1},
		SnapshotPart{Meta: SnapshotMeta{Index: 1, Term: 7, Config: c}, Data: []byte("data")},
		AppendRequest{PrevTerm: 7, Entries: []Entry{{Index: 1, Term: 7, Data: []byte{}}, {Index: 2, Term: 7, Data: []byte{}}}},
	} {
		all = append(all, Message{From: "n1", To: "n2", Cluster: 1 << 63, Term: 7, Body: b})
	}
	return all
}

func TestMessageRoundTrip(t *testing.T) {
	for _, m := range sampleMessages() {
		b := AppendMessage([]byte("prefix"), m)
		got, err := DecodeMessage(b[len("prefix"):])
		if err != nil {
			t.Fatalf("%v: %v", m, err)
		}
		if diff := cmp.Diff(m, got); diff != "" {
			t.Errorf("%v (-want +got):\n%s", m, diff)
		}
	}
}

func TestDecodeMessageRejectsWrongLength(t *testing.T) {
	for _, m := range sampleMessages() {
		b := AppendMessage(nil, m)
		for n := range b {
			if got, err := DecodeMessage(b[:n]); err == nil {
				t.Errorf("DecodeMessage(%v truncated to %d of %d bytes) = %v, want error", m, n, len(b), got)
			}
		}
		if _, err := DecodeMessage(append(b, 0)); !errors.Is(err, wire.ErrTrailing) {
			t.Errorf("DecodeMessage(%v plus one byte) error = %v, want ErrTrailing", m, err)
		}
	}
}

func TestDecodeMessageRejectsInvalidMessages(t *testing.T) {
	entry := func(e Entry) Message {
		return Message{From: "n1", To: "n2", Term: 7, Body: AppendRequest{Entries: []Entry{e}}}
	}
	encode := func(b Body) []byte { return AppendMessage(nil, Message{From: "n1", To: "n2", Term: 7, Body: b}) }
	config, read := configOf("n1"), encode(ReadRequest{})
	badVersion := AppendMessage(nil, sampleMessages()[0])
	badVersion[0] = 9
	badKind := AppendMessage(nil, sampleMessages()[0])
	badKind[1] = 99
	for name, b := range map[string][]byte{
		"read mode 2":                  encode(ReadRequest{Mode: 2}),
		"read mode 256":                wire.AppendUvarint(read[:len(read)-1], 256),
		"snapshot of a future term":    encode(SnapshotPart{Meta: SnapshotMeta{Index: 1, Term: 8, Config: config}}),
		"snapshot at index 0":          encode(SnapshotPart{Meta: SnapshotMeta{Term: 1, Config: config}}),
		"snapshot of term 0":           encode(SnapshotPart{Meta: SnapshotMeta{Index: 1, Config: config}}),
		"snapshot without voters":      encode(SnapshotPart{Meta: SnapshotMeta{Index: 1, Term: 1}}),
		"oversized chunk":              encode(SnapshotPart{Meta: SnapshotMeta{1, 1, config}, Data: make([]byte, MaxSnapshotPart+1)}),
		"future second entry":          encode(AppendRequest{Entries: makeEntries(1, 4, 8)}),
		"decreasing terms":             encode(AppendRequest{Entries: makeEntries(1, 4, 3)}),
		"negative time":                encode(HeartbeatAck{SentAt: -1}),
		"version":                      badVersion,
		"kind":                         badKind,
		"entry of a future term":       AppendMessage(nil, entry(Entry{Index: 1, Term: 8})),
		"entry of term 0":              AppendMessage(nil, entry(Entry{Index: 1})),
		"entry of an unknown kind":     AppendMessage(nil, entry(Entry{Index: 1, Term: 1, Kind: 3})),
		"noop with data":               AppendMessage(nil, entry(Entry{Index: 1, Term: 1, Kind: EntryNoop, Data: []byte("x")})),
		"configuration without voters": AppendMessage(nil, entry(Entry{Index: 1, Term: 1, Kind: EntryConfig, Data: []byte{1, 0, 0, 0}})),
		"duplicate voter": AppendMessage(nil,
			entry(Entry{Index: 1, Term: 1, Kind: EntryConfig, Data: AppendConfiguration(nil, configOf("n1", "n1"))})),
		"index exceeds 63 bits": AppendMessage(nil, Message{From: "n1", To: "n2", Term: 7, Body: AppendAccept{Match: 1 << 63}}),
	} {
		if m, err := DecodeMessage(b); err == nil {
			t.Errorf("%s: DecodeMessage() = %v, want error", name, m)
		}
	}
}

func TestLargestMessagesRoundTrip(t *testing.T) {
	meta := SnapshotMeta{Index: 1, Term: 1, Config: configOf("n1")}
	for _, body := range []Body{
		AppendRequest{Entries: []Entry{{Index: 1, Term: 1, Data: make([]byte, MaxEntryBytes)}}},
		SnapshotPart{Meta: meta, Data: make([]byte, MaxSnapshotPart)},
	} {
		b := AppendMessage(nil, Message{From: "n1", To: "n2", Term: 1, Body: body})
		if _, err := DecodeMessage(b); err != nil || len(b) > MaxMessageBytes {
			t.Errorf("%T of %d bytes: %v", body, len(b), err)
		}
	}
}

func TestEntryRoundTrip(t *testing.T) {
	want := sampleMessages()[2].Body.(AppendRequest).Entries
	var b []byte
	for _, e := range want {
		b = AppendEntry(b, e)
	}
	got, err := decodeEntries(b)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

// FuzzDecodeMessage checks that the decoder never panics and that any message it
// accepts survives a round trip.
func FuzzDecodeMessage(f *testing.F) {
	for _, m := range sampleMessages() {
		f.Add(AppendMessage(nil, m))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := DecodeMessage(b)
		if err != nil {
			return
		}
		encoded := AppendMessage(nil, m)
		m2, err := DecodeMessage(encoded)
		if err != nil {
			t.Fatalf("decoding re-encoded %v: %v", m, err)
		}
		if diff := cmp.Diff(m, m2); diff != "" {
			t.Fatalf("round trip changed the message (-want +got):\n%s", diff)
		}
		_ = m.String()
	})
}

// FuzzReadEntry checks that ReadEntry never panics and that any entries it accepts
// survive a round trip.
func FuzzReadEntry(f *testing.F) {
	f.Add(AppendEntry(nil, Entry{Index: 5, Term: 2, Data: []byte("x")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		entries, err := decodeEntries(b)
		if err != nil {
			return
		}
		var encoded []byte
		for _, e := range entries {
			encoded = AppendEntry(encoded, e)
		}
		decoded, err := decodeEntries(encoded)
		if diff := cmp.Diff(entries, decoded); diff != "" || err != nil {
			t.Fatalf("%v (-want +got):\n%s", err, diff)
		}
		if len(encoded) > len(b) {
			t.Fatalf("re-encoding grew %d bytes to %d: %x", len(b), len(encoded), bytes.TrimSpace(encoded))
		}
	})
}

// FuzzReceive checks that no sequence of valid messages makes a server panic,
// even if no correct cluster would send them.
func FuzzReceive(f *testing.F) {
	var all []byte
	for _, m := range sampleMessages() {
		b := AppendMessage(nil, m)
		all = wire.AppendBytes(all, b)
		f.Add(wire.AppendBytes(nil, b), true)
	}
	f.Add(all, false)
	f.Fuzz(func(t *testing.T, b []byte, asLeader bool) {
		s := newTestServer(t, nil, 1, 1)
		if asLeader {
			s.makeLeader()
		}
		for r := wire.NewReader(b); r.Len() > 0; {
			m, err := DecodeMessage(r.Bytes(len(b)))
			if r.Err() != nil {
				return
			}
			// Skip invalid messages and terms beyond epoch 0.
			if err != nil || m.Term > 1<<40 {
				continue
			}
			m.To = "n1"
			s.Receive(s.now, m)
			s.Tick(s.Deadline())
			e := s.Effects()
			for _, read := range e.SnapshotReads {
				s.SnapshotData(s.now, read, []byte("part"), false, nil)
			}
			if e.Write != nil {
				s.Persisted(s.now, e.Write.ID)
			}
		}
	})
}

// FuzzDecodeConfiguration checks that DecodeConfiguration never panics and that any
// configuration it accepts is valid and survives a round trip.
func FuzzDecodeConfiguration(f *testing.F) {
	c := configOf("n1", "n2")
	c.Learners, c.Outgoing = peersOf("n4"), peersOf("n1", "n3")
	f.Add(AppendConfiguration(nil, c))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeConfiguration(b)
		if err != nil {
			return
		}
		if err := c.Validate(); err != nil {
			t.Fatalf("DecodeConfiguration accepted invalid configuration %v: %v", c, err)
		}
		decoded, err := DecodeConfiguration(AppendConfiguration(nil, c))
		if err != nil || !decoded.Equal(c) {
			t.Fatalf("round trip of %v = %v, %v", c, decoded, err)
		}
	})
}
