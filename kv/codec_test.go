package kv

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/lib/wire"
)

var sampleCommand = Command{Op: OpCAS, Key: "a/b", Value: []byte("v"), Flags: 1 << 63, CAS: 300}

func TestCommandEncodingMatchesDocumentedFormat(t *testing.T) {
	want := "\x01\x01\x03a/b\x01v" + "\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01" + "\xac\x02"
	if got := AppendCommand(nil, sampleCommand); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	got, err := DecodeCommand([]byte(want))
	if err != nil || !cmp.Equal(got, sampleCommand) {
		t.Errorf("DecodeCommand() = %+v, %v, want the sample command", got, err)
	}
}

// sampleSession is a session with every optional field set.
var sampleSession = &Session{
	ID: "5b2f6a8e-0c49-4c64-9a55-6a8d2f1f0c11", Name: "deploy", Node: "n1", Behavior: BehaviorDelete,
	LockDelay: 15 * time.Second, TTL: 10 * time.Second, NodeChecks: []string{"serfHealth", "disk"},
	ServiceChecks: []ServiceCheck{{ID: "service:web", Namespace: "default"}},
}

func TestSessionCommandsRoundTrip(t *testing.T) {
	for _, want := range []Command{
		{Op: OpAcquire, Key: "a", Value: []byte("v"), Flags: 3, Session: sampleSession.ID},
		{Op: OpRelease, Key: "a", Value: []byte("v"), Session: sampleSession.ID},
		{Op: OpSessionCreate, Create: sampleSession},
		{Op: OpSessionDestroy, Session: sampleSession.ID},
		{Op: OpDelayOver, Key: "a", CAS: 17},
	} {
		got, err := DecodeCommand(AppendCommand(nil, want))
		if d := cmp.Diff(want, got, cmpopts.EquateEmpty()); err != nil || d != "" {
			t.Errorf("%+v: %v\n%s", want, err, d)
		}
	}
}

func TestDecodeCommandRejectsInvalidInput(t *testing.T) {
	good := AppendCommand(nil, sampleCommand)
	longKey := AppendCommand(nil, Command{Op: OpSet, Key: strings.Repeat("k", MaxKey+1)})
	longID := AppendCommand(nil, Command{Op: OpAcquire, Session: strings.Repeat("s", MaxSessionID+1)})
	longTTL := AppendCommand(nil, Command{Op: OpSessionCreate, Create: &Session{TTL: MaxSessionTTL + 1}})
	manyChecks := AppendCommand(nil, Command{Op: OpSessionCreate, Create: &Session{NodeChecks: make([]string, MaxSessionChecks+1)}})
	largeValue := AppendCommand(nil, Command{Op: OpSet, Key: "k", Value: make([]byte, MaxValue+1)})
	for _, tc := range []struct {
		name string
		in   []byte
		want error
	}{
		{"empty input", nil, wire.ErrShort},
		{"an unknown version", append([]byte{2}, good[1:]...), wire.ErrNewer},
		{"an unknown operation", append([]byte{1, 99}, good[2:]...), wire.ErrNewer},
		{"a truncated command", good[:len(good)-1], wire.ErrShort},
		{"trailing bytes", append(good[:len(good):len(good)], 0), wire.ErrTrailing},
		{"a long key", longKey, wire.ErrTooLong},
		{"a large value", largeValue, wire.ErrTooLong},
		{"a long session ID", longID, wire.ErrTooLong},
		{"a TTL of more than a day", longTTL, wire.ErrValue},
		{"too many checks", manyChecks, wire.ErrTooLong},
	} {
		if _, err := DecodeCommand(tc.in); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}

func TestValidate(t *testing.T) {
	for _, tc := range []struct {
		name string
		c    Command
		want error
	}{
		{"the longest key", Command{Key: strings.Repeat("k", MaxKey)}, nil},
		{"a longer key", Command{Key: strings.Repeat("k", MaxKey+1)}, ErrTooLarge},
		{"the largest value", Command{Key: "k", Value: make([]byte, MaxValue)}, nil},
		{"a larger value", Command{Key: "k", Value: make([]byte, MaxValue+1)}, ErrTooLarge},
		{"no key", Command{}, ErrInvalid},
		{"invalid UTF-8", Command{Key: "\xff"}, ErrInvalid},
		{"a control character", Command{Key: "a\nb"}, ErrInvalid},
		{"a parent segment", Command{Key: "a/../b"}, ErrInvalid},
		{"a parent segment at the end", Command{Key: "a/.."}, ErrInvalid},
		{"a dot segment", Command{Key: "./a"}, ErrInvalid},
		{"dots in a segment", Command{Key: "a/...b/.c"}, nil},
		{"a unicode key", Command{Key: "größe/値"}, nil},
		{"an empty prefix", Command{Op: OpDeleteTree}, nil},
		{"a prefix that is not a valid key", Command{Op: OpDeleteTree, Key: "a/."}, nil},
		{"a long prefix", Command{Op: OpDeleteTree, Key: strings.Repeat("k", MaxKey+1)}, ErrTooLarge},
		{"the longest prefix", Command{Op: OpDeleteTree, Key: strings.Repeat("k", MaxKey)}, nil},
		{"a reap", Command{Op: OpReap}, nil},
		{"an unknown operation", Command{Op: 99, Key: "k"}, ErrInvalid},
		{"create with a session", Command{Op: OpSessionCreate, Create: sampleSession}, nil},
		{"create without a session", Command{Op: OpSessionCreate}, ErrInvalid},
		{"destroy without a session", Command{Op: OpSessionDestroy}, ErrInvalid},
		{"destroy with a session", Command{Op: OpSessionDestroy, Session: "s"}, nil},
		{"release without a session", Command{Op: OpRelease, Key: "k"}, ErrInvalid},
		{"release without a key", Command{Op: OpRelease, Session: "s"}, ErrInvalid},
		{"end of a lock-delay without a key", Command{Op: OpDelayOver}, ErrInvalid},
	} {
		err := tc.c.Validate()
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
		if _, applyErr := New().Txn().Apply(1, tc.c); (applyErr == nil) != (err == nil) {
			t.Errorf("%s: Validate returned %v, but Apply returned %v", tc.name, err, applyErr)
		}
	}
}

func TestApplyCopiesValue(t *testing.T) {
	b := AppendCommand(nil, Command{Op: OpSet, Key: "k", Value: []byte("old")})
	c, _ := DecodeCommand(b)
	txn := New().Txn()
	txn.Apply(1, c)
	copy(b, bytes.Repeat([]byte("x"), len(b)))
	if e, _ := txn.Commit().Get("k", nil); string(e.Value) != "old" {
		t.Errorf("stored value changed to %q when the message buffer was overwritten", e.Value)
	}
}

func TestLoadRejectsCorruptSnapshot(t *testing.T) {
	txn := New().Txn()
	for i, c := range commandsForAllFrameKinds() {
		txn.Apply(uint64(i+1), c)
	}
	var b bytes.Buffer
	if err := txn.Commit().Save(&b); err != nil {
		t.Fatal(err)
	}
	for n := range b.Len() {
		if _, err := Load(bytes.NewReader(b.Bytes()[:n])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("truncated to %d bytes: got %v, want io.ErrUnexpectedEOF", n, err)
		}
	}
	frames := func(payloads ...string) io.Reader {
		var b []byte
		for _, p := range payloads {
			b = wire.AppendFrame(b, []byte(p))
		}
		return bytes.NewReader(b)
	}
	const entry = "\x01a\x00\x00\x00\x00\x01\x01" // the key a, created and modified at 1
	for name, src := range map[string]io.Reader{
		"another kind of snapshot": frames("cat\x01\x00\x00\x00"),
		"an older version":         frames("kv\x01\x00\x00\x00"),
		"a duplicate key":          frames("kv\x02\x00\x02\x00\x00\x00\x00\x00\x00\x00", entry, entry),
		"a live key's tombstone":   frames("kv\x02\x00\x01\x01\x00\x00\x00\x00\x00\x00", entry, "\x01a\x02"),
		"a tombstone at the floor": frames("kv\x02\x05\x00\x01\x00\x00\x00\x00\x00\x00", "\x01a\x05"),
		"an unknown lock holder":   frames("kv\x02\x00\x01\x00\x00\x00\x00\x00\x00\x00", "\x01a\x00\x00\x01\x01s\x01\x01"),
		"a zero lock-delay":        frames("kv\x02\x00\x00\x00\x00\x01\x00\x00\x00\x00", "\x01a\x00\x05"),
		"an excessive lock-delay": frames("kv\x02\x00\x00\x00\x00\x01\x00\x00\x00\x00",
			string(appendDelay(nil, Delay{"a", MaxLockDelay + 1, 5}))),
		"a session without a node": frames("kv\x02\x00\x00\x00\x01\x00\x00\x00\x00\x00", string(AppendSession(nil, &Session{ID: "s"}))),
		"an oversized frame":       strings.NewReader("\xff\xff\xff\xff"),
	} {
		if _, err := Load(src); !errors.Is(err, wire.ErrValue) && !errors.Is(err, wire.ErrTooLong) {
			t.Errorf("%s: got %v, want ErrValue or ErrTooLong", name, err)
		}
	}
	if _, err := Load(frames("kv\x03\x00\x00\x00")); !errors.Is(err, wire.ErrNewer) {
		t.Errorf("a newer version: got %v, want ErrNewer", err)
	}
	if _, err := Load(frames("kv\x02\x00\x01\x00\x00\x00\x00\x00\x00\x00", entry)); err != nil {
		t.Errorf("loading a valid snapshot: %v", err)
	}
}

// commandsForAllFrameKinds returns commands that build a state whose snapshot has a
// frame of every kind.
func commandsForAllFrameKinds() []Command {
	s1, s2 := *sampleSession, Session{ID: "s2", Node: "n2", Behavior: BehaviorRelease, LockDelay: time.Second}
	return []Command{
		{Key: "a"}, {Key: "b"}, {Key: "a", Op: OpDelete},
		{Op: OpSessionCreate, Create: &s1}, {Op: OpSessionCreate, Create: &s2},
		{Op: OpAcquire, Key: "c", Session: s1.ID}, {Op: OpAcquire, Key: "d", Session: s2.ID},
		{Op: OpSessionDestroy, Session: s2.ID},
	}
}

func FuzzDecodeSession(f *testing.F) {
	f.Add(AppendSession(nil, sampleSession))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeSession(b)
		if err != nil {
			return
		}
		decoded, err := DecodeSession(AppendSession(nil, s))
		if d := cmp.Diff(s, decoded, cmpopts.EquateEmpty()); err != nil || d != "" {
			t.Fatalf("round trip: %v\n%s", err, d)
		}
	})
}

func FuzzDecodeCommand(f *testing.F) {
	f.Add(AppendCommand(nil, sampleCommand))
	for _, c := range commandsForAllFrameKinds() {
		f.Add(AppendCommand(nil, c))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := DecodeCommand(b)
		if err != nil {
			return
		}
		decoded, err := DecodeCommand(AppendCommand(nil, c))
		if d := cmp.Diff(c, decoded, cmpopts.EquateEmpty()); err != nil || d != "" {
			t.Fatalf("round trip: %v\n%s", err, d)
		}
		New().Txn().Apply(1, c)
	})
}

func FuzzLoad(f *testing.F) {
	txn := New().Txn()
	for i, c := range commandsForAllFrameKinds() {
		txn.Apply(uint64(i+1), c)
	}
	var b bytes.Buffer
	txn.Commit().Save(&b)
	f.Add(b.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Load(bytes.NewReader(b))
		if err != nil {
			return
		}
		s.checkInvariants(t)
		if loaded := snapshottest.Reload(t, s, Load); loaded.Hash() != s.Hash() {
			t.Fatal("hash changed after Save and Load")
		}
	})
}
