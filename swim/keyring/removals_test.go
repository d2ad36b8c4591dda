package keyring

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func letterKey(l byte) Key { return Key{string(bytes.Repeat([]byte{l}, 16))} }

// applySteps starts with key a and returns the ring and removal log after steps such as
// "+b!b-a" (install b, use b, remove a).
func applySteps(t testing.TB, steps string) (r *Ring, h Removals) {
	r, err := New(letterKey('a'))
	for i := 0; i < len(steps) && err == nil; i += 2 {
		req := Request{map[byte]Op{'+': Install, '!': Use, '-': Remove}[steps[i]], letterKey(steps[i+1])}
		r, err = r.Do(req)
		h = h.After(req)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r, h
}

func TestCatchUpAppliesMissedRemovals(t *testing.T) {
	// local and peer are steps for applySteps. want lists the resulting keys, primary
	// first.
	for _, c := range []struct{ local, peer, want string }{
		{"+b!b", "+b!b-a", "b"},
		{"+b", "+b!b-a", "b"},
		{"+b!b-a", "+b!b", "b"},
		{"+b", "+b!b", "ab"},
		{"", "+b", "a"},
		{"+b!b-a", "+b!b-a+a", "ba"},
		{"+b!b-a+a", "+b!b-a", "ba"},
		{"+b!b-a+a", "+b!b-a+a-a", "b"},
		{"+b!b-a", "+b-b", "b"},
	} {
		r, localRemovals := applySteps(t, c.local)
		peer, peerRemovals := applySteps(t, c.peer)
		next, _ := r.CatchUp(localRemovals, peer.Keys(), peerRemovals)
		got := ""
		for _, k := range next.Keys() {
			got += k.secret[:1]
		}
		if got != c.want {
			t.Errorf("case %+v: keys after CatchUp = %s", c, got)
		}
	}
}

func TestFullRemovalLogDropsOldestKey(t *testing.T) {
	nthKey := func(i int) Key { return Key{string(binary.BigEndian.AppendUint64(make([]byte, 8), uint64(i)))} }
	var h Removals
	for i := range maxRecords + 1 {
		h = h.After(Request{Remove, nthKey(i)})
	}
	b := AppendRemovals(nil, h)
	h, err := DecodeRemovals(b)
	if err != nil || len(b) > MaxRemovalsSize || h.Removed(nthKey(0)) || !h.Removed(nthKey(1)) || !h.Removed(nthKey(maxRecords)) {
		t.Errorf("decoded %d records from %d bytes, error %v; want all but the oldest key, within MaxRemovalsSize",
			len(h.records), len(b), err)
	}
}

func FuzzRemovals(f *testing.F) {
	_, h := applySteps(f, "+b!b-a-c+c")
	f.Add(AppendRemovals(nil, h))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := DecodeRemovals(b); err == nil {
			if again, err := DecodeRemovals(AppendRemovals(nil, h)); err != nil || !again.Equal(h) {
				t.Errorf("%x does not round-trip: %v", b, err)
			}
		}
	})
}
