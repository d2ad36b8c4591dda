package agent

import (
	"bytes"
	"testing"
	"time"

	"praetor/internal/server"
	"praetor/raft"
)

var sampleMark = server.CommitMark{Cluster: 7, Position: raft.Position{Index: 9, Term: 2}, Age: time.Second, Durable: true}

func TestCommitMarkAgingAndCorruption(t *testing.T) {
	now := time.Unix(1e9, 0)
	b, want := encodeMark(sampleMark, now), sampleMark
	want.Age += time.Hour
	if got := decodeMark(b, now.Add(time.Hour)); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for i := range b {
		corrupt := bytes.Clone(b)
		corrupt[i] ^= 1
		if decodeMark(corrupt, now) != (server.CommitMark{}) || decodeMark(b[:i], now) != (server.CommitMark{}) {
			t.Errorf("decodeMark accepted a mark corrupted or truncated at byte %d", i)
		}
	}
}

func FuzzDecodeMark(f *testing.F) {
	now := time.Unix(1e9, 0)
	f.Add(encodeMark(sampleMark, now))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m := decodeMark(b, now); m != (server.CommitMark{}) && decodeMark(encodeMark(m, now), now) != m {
			t.Errorf("%+v does not round-trip", m)
		}
	})
}
