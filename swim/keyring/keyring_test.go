package keyring

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func newTestKey(size int, fill byte) Key {
	k, err := NewKey(bytes.Repeat([]byte{fill}, size))
	if err != nil {
		panic(err)
	}
	return k
}

func newTestRing(t testing.TB, keys ...Key) *Ring {
	t.Helper()
	r, err := New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

var (
	keyA, keyB, keyC = newTestKey(16, 1), newTestKey(24, 2), newTestKey(32, 3)
	testContext      = Context{Label: "dc1", Kind: Datagram}
)

// The test covers every key size.
func TestPrimaryEncryptsAndAllKeysDecrypt(t *testing.T) {
	for i, primary := range []Key{keyA, keyB, keyC} {
		n, plain := Nonce{byte(i)}, []byte("hello")
		sealed := newTestRing(t, primary).Seal([]byte("before"), testContext, n, plain)
		sealed = sealed[len("before"):]
		if len(sealed) != len(plain)+Overhead {
			t.Errorf("Seal of %d bytes returned %d bytes, want Overhead more", len(plain), len(sealed))
		}
		got, nonce, err := newTestRing(t, keyA, keyB, keyC).Open(testContext, sealed)
		if err != nil || string(got) != "hello" || nonce != n {
			t.Errorf("Open() = %q, %v, %v; want the original message and nonce", got, nonce, err)
		}
		otherKeys := slices.DeleteFunc([]Key{keyA, keyB, keyC}, func(k Key) bool { return k == primary })
		if _, _, err := newTestRing(t, otherKeys...).Open(testContext, sealed); !errors.Is(err, ErrKey) {
			t.Errorf("Open without the sealing key = %v, want ErrKey", err)
		}
	}
}

// Open detects a flipped bit in the header, nonce, ciphertext or tag.
func TestFlippedBitIsDetected(t *testing.T) {
	r := newTestRing(t, keyA, keyB)
	sealed := r.Seal(nil, testContext, Nonce{7}, []byte("who is alive"))
	for i := range sealed {
		for bit := range 8 {
			forged := slices.Clone(sealed)
			forged[i] ^= 1 << bit
			if _, _, err := r.Open(testContext, forged); err == nil {
				t.Fatalf("Open accepted a message with bit %d of byte %d flipped", bit, i)
			}
		}
	}
	for n := range sealed {
		if _, _, err := r.Open(testContext, sealed[:n]); err == nil {
			t.Fatalf("Open accepted a message truncated to %d bytes", n)
		}
	}
}

// A message cannot be opened in another cluster with the same key, as another kind, or
// as a response to another message.
func TestOpenRequiresMatchingContext(t *testing.T) {
	r := newTestRing(t, keyA)
	sealed := r.Seal(nil, testContext, Nonce{7}, []byte("x"))
	for name, other := range map[string]Context{
		"another label":          {Label: "dc2", Kind: Datagram},
		"no label":               {Kind: Datagram},
		"another kind":           {Label: "dc1", Kind: Exchange},
		"another previous nonce": {Label: "dc1", Kind: Datagram, Previous: Nonce{1}},
	} {
		if plain, _, err := r.Open(other, sealed); err == nil {
			t.Errorf("%s: Open() = %q, want an error", name, plain)
		}
	}
	// Changing the header to the expected kind does not help.
	sealed[1] = byte(Exchange)
	if _, _, err := r.Open(Context{Label: "dc1", Kind: Exchange}, sealed); !errors.Is(err, ErrKey) {
		t.Errorf("Open with a forged kind = %v, want ErrKey", err)
	}
}

// Callers use the error to decide how to handle the message.
func TestOpenErrorIdentifiesCause(t *testing.T) {
	r := newTestRing(t, keyA)
	for in, want := range map[string]error{
		"":                                ErrNotEncrypted,
		"\x01gossip":                      ErrNotEncrypted,
		"\x81":                            ErrNotEncrypted,
		"\x81d too short":                 ErrMalformed,
		"\x81q" + strings.Repeat("x", 40): ErrMalformed,
		"\x81d" + strings.Repeat("x", 40): ErrKey,
	} {
		if _, _, err := r.Open(testContext, []byte(in)); !errors.Is(err, want) {
			t.Errorf("Open(%q) = %v, want %v", in, err, want)
		}
	}
}

// naiveRing is a reference model of a ring: a set of keys and the primary.
type naiveRing struct {
	keys    map[Key]bool
	primary Key
}

func (n *naiveRing) do(req Request) error {
	switch {
	case req.Op == Install && !n.keys[req.Key] && len(n.keys) >= MaxKeys:
		return ErrFull
	case req.Op == Install:
		n.keys[req.Key] = true
	case req.Op == Use && !n.keys[req.Key]:
		return ErrUnknown
	case req.Op == Use:
		n.primary = req.Key
	case req.Op == Remove && req.Key == n.primary:
		return ErrPrimary
	case req.Op == Remove:
		delete(n.keys, req.Key)
	}
	return nil
}

// Random requests have the same effect on a Ring as on the reference model.
func TestRingMatchesReferenceModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	r, model := newTestRing(t, newTestKey(16, 0)), &naiveRing{map[Key]bool{newTestKey(16, 0): true}, newTestKey(16, 0)}
	for range 5000 {
		req := Request{Op(rng.IntN(4)), newTestKey(16, byte(rng.IntN(12)))}
		before := r.Keys()
		next, err := r.Do(req)
		if want := model.do(req); !errors.Is(err, want) {
			t.Fatalf("Do(%v) = %v, want %v", req.Op, err, want)
		}
		if !slices.Equal(before, r.Keys()) {
			t.Fatalf("%v changed the ring in place", req.Op)
		}
		r = next
		if r.Primary() != model.primary || len(r.Keys()) != len(model.keys) || r.Keys()[0] != model.primary {
			t.Fatalf("after %v: %d keys, want %d", req.Op, len(r.Keys()), len(model.keys))
		}
		for _, k := range r.Keys() {
			if !model.keys[k] {
				t.Fatalf("after %v: ring has a key that the model lacks", req.Op)
			}
		}
	}
}

// A key stays hidden with every fmt verb and log handler, even inside a struct.
func TestKeyIsNeverPrinted(t *testing.T) {
	k := newTestKey(16, 'S')
	var out bytes.Buffer
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d"} {
		fmt.Fprintf(&out, verb+" ", k)
		fmt.Fprintf(&out, verb+" ", struct{ K Key }{k})
		fmt.Fprintf(&out, verb+" ", []Key{k})
	}
	slog.New(slog.NewTextHandler(&out, nil)).Info("x", "key", k, "ring", Request{Use, k})
	slog.New(slog.NewJSONHandler(&out, nil)).Info("x", "key", k, "ring", Request{Use, k})
	json.NewEncoder(&out).Encode(Request{Use, k})
	// The key's bytes as text, base64, hexadecimal and decimal.
	for _, form := range []string{"SSSS", "U1NT", "5353", "83 83"} {
		if strings.Contains(out.String(), form) {
			t.Errorf("key material %q appears in output %s", form, out.String())
		}
	}
	if _, err := ParseKey("not base64 but SECRET"); err == nil || strings.Contains(err.Error(), "SECRET") {
		t.Errorf("ParseKey error = %v, want an error that omits the input", err)
	}
	if parsed, err := ParseKey(k.Encode()); parsed != k || err != nil {
		t.Errorf("ParseKey(k.Encode()) did not return k: %v", err)
	}
}

// A replay is detected as long as its nonce is retained, and the number of retained
// nonces is bounded.
func TestReplayIsDetected(t *testing.T) {
	var r Recent
	nonce := func(i int) Nonce { return Nonce{byte(i), byte(i >> 8), byte(i >> 16)} }
	for i := range 3 * recentSize {
		if !r.Add(nonce(i)) {
			t.Fatalf("new message %d was reported as a replay", i)
		}
		if r.Add(nonce(i)) || r.Add(nonce(max(0, i-recentSize+1))) {
			t.Fatalf("a replay after message %d was not recognized", i)
		}
	}
	if len(r.seen) != recentSize || len(r.order) != recentSize {
		t.Errorf("len(seen) = %d, len(order) = %d; want recentSize", len(r.seen), len(r.order))
	}
}

// Open never panics and accepts only genuine messages.
func FuzzOpen(f *testing.F) {
	r := newTestRing(f, keyA, keyB, keyC)
	n := Nonce{9}
	genuine := newTestRing(f, keyC).Seal(nil, testContext, n, []byte("genuine"))
	f.Add(genuine)
	f.Add([]byte{version, byte(Datagram)})
	f.Fuzz(func(t *testing.T, in []byte) {
		if plain, _, err := r.Open(testContext, in); err == nil && !bytes.Equal(in, genuine) {
			t.Fatalf("%x opened as %q", in, plain)
		}
	})
}

// FuzzRequest and FuzzReply check that decoding never panics and that decoded values
// round-trip.
func FuzzRequest(f *testing.F) {
	f.Add(AppendRequest(nil, Request{Op: List}))
	f.Add(AppendRequest(nil, Request{Install, keyB}))
	f.Fuzz(func(t *testing.T, in []byte) {
		req, err := DecodeRequest(in)
		if err != nil {
			return
		}
		if again, err := DecodeRequest(AppendRequest(nil, req)); err != nil || again != req {
			t.Fatalf("round trip of %v = %v, %v", req, again, err)
		}
	})
}

func FuzzReply(f *testing.F) {
	f.Add(AppendReply(nil, Reply{Keys: []Key{keyA, keyB, keyC}}))
	f.Add(AppendReply(nil, Reply{Err: "no"}))
	f.Fuzz(func(t *testing.T, in []byte) {
		reply, err := DecodeReply(in)
		if err != nil {
			return
		}
		out := AppendReply(nil, reply)
		if again, err := DecodeReply(out); err != nil || again.Err != reply.Err ||
			!slices.Equal(again.Keys, reply.Keys) || len(out) > MaxControl {
			t.Fatalf("round trip of %v = %v, %v", reply, again, err)
		}
	})
}
