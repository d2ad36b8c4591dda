package keyring

import (
	"bytes"
	"encoding/binary"
	"testing"
)

func letterKey(l byte) Key { return Key{string(bytes.Repeat([]byte{l}, 16))} }

// applySteps starts with key a and returns the ring and history after steps such as
// "+b!b-a" (install b, use b, remove a).
func applySteps(t testing.TB, steps string) (r *Ring, h History) {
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
		r, localHistory := applySteps(t, c.local)
		peer, peerHistory := applySteps(t, c.peer)
		next, _ := r.CatchUp(localHistory, peer.Keys(), peerHistory)
		got := ""
		for _, k := range next.Keys() {
			got += k.secret[:1]
		}
		if got != c.want {
			t.Errorf("case %+v: keys after CatchUp = %s", c, got)
		}
	}
}

func TestFullHistoryDropsOldestKey(t *testing.T) {
	nthKey := func(i int) Key { return Key{string(binary.BigEndian.AppendUint64(make([]byte, 8), uint64(i)))} }
	var h History
	for i := range maxRecords + 1 {
		h = h.After(Request{Remove, nthKey(i)})
	}
	b := AppendHistory(nil, h)
	h, err := DecodeHistory(b)
	if err != nil || len(b) > MaxHistory || h.Removed(nthKey(0)) || !h.Removed(nthKey(1)) || !h.Removed(nthKey(maxRecords)) {
		t.Errorf("decoded %d records from %d bytes, error %v; want all but the oldest key, within MaxHistory", len(h.records), len(b), err)
	}
}

func FuzzHistory(f *testing.F) {
	_, h := applySteps(f, "+b!b-a-c+c")
	f.Add(AppendHistory(nil, h))
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := DecodeHistory(b); err == nil {
			if again, err := DecodeHistory(AppendHistory(nil, h)); err != nil || !again.Equal(h) {
				t.Errorf("%x does not round-trip: %v", b, err)
			}
		}
	})
}
