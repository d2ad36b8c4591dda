package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"praetor/raft"
)

// parseLog parses entries such as "a1 b2", each one byte of data and a term. The first
// has index 1. Entries before a "|" have been compacted.
func parseLog(text string) (l logTail) {
	index := raft.Index(0)
	for _, word := range strings.Fields(text) {
		if word == "|" {
			l = logTail{base: raft.Position{Index: index, Term: l.entry(index).Term}}
			continue
		}
		index++
		l.entries = append(l.entries, raft.Entry{Index: index, Term: raft.Term(word[1] - '0'), Data: []byte(word[:1])})
	}
	return l
}

func TestLogComparison(t *testing.T) {
	for _, c := range []struct {
		name, leader, follower string
		required               raft.Index
		want                   verdict
		at                     raft.Index
	}{
		{"equal", "a1 b1 c2", "a1 b1 c2", 3, sameLog, 3},
		{"follower is behind", "a1 b1 c2", "a1 b1", 2, sameLog, 2},
		{"uncommitted tail", "a1 b1 c3", "a1 b1 x1 y1", 2, sameLog, 2},
		{"interleaved terms", "a1 b2 c4 d4", "a1 x1 y3 z5", 1, sameLog, 1},
		{"different snapshots", "a1 | b1 c1 d1", "a1 b1 | c1", 3, sameLog, 3},
		{"follower needs a snapshot", "a1 b1 c1 | d1", "a1 b1", 2, incomparable, 2},
		{"follower has only a snapshot", "a1 b1 c1", "a1 b1 |", 2, incomparable, 2},
		{"follower ends at the leader's snapshot", "a1 b1 | c1", "a1 b1", 2, incomparable, 2},
		{"tail conflicts with a snapshot", "a1 b3 c3 | d3", "a1 x2 y2 z2", 1, incomparable, 3},
		{"two leaders in a term", "a1 b2 c2", "a1 x2 c2", 1, differentLog, 3},
		{"swapped entries", "a1 b1", "b1 a1", 0, differentLog, 2},
		{"difference before a conflict", "a1 b2 c4", "a1 x2 y3", 1, differentLog, 2},
		{"leader lacks committed entries", "a1 b2", "a1 b2 c2", 3, differentLog, 3},
		{"leader lacks a snapshot's entries", "a1 b2", "a1 b2 c2 |", 3, differentLog, 3},
		{"committed entry has an earlier term", "a1 b3 c3", "a1 x2", 2, differentLog, 2},
		{"committed entry has a later term", "a1 b1 c4", "a1 x2", 2, differentLog, 2},
	} {
		leader, follower := parseLog(c.leader), parseLog(c.follower)
		got, at := undecided, follower.seek(raft.Position{Index: 9, Term: 9})
		for n := 0; got == undecided && n < 4; n++ {
			r, sum := leader.answer(LogRange{From: follower.base.Index + 1, To: at})
			got, at = follower.compare(c.required, r, sum)
		}
		if got != c.want || at.Index != c.at {
			t.Errorf("%s: verdict %d at %v, want %d at index %d", c.name, got, at, c.want, c.at)
		}
	}
}

func uniformLog(entries, size int) (l logTail) {
	data := bytes.Repeat([]byte("x"), entries*size)
	for i := range entries {
		l.entries = append(l.entries, raft.Entry{Index: raft.Index(i + 1), Term: 1, Data: data[i*size : (i+1)*size]})
	}
	return l
}

func TestChecksumCoversABoundedRange(t *testing.T) {
	for _, c := range []struct{ entries, size, want int }{{maxSumEntries + 5, 1, maxSumEntries}, {10, 1 << 20, 8}} {
		all := LogRange{1, raft.Position{Index: raft.Index(c.entries), Term: 1}}
		if r, _ := uniformLog(c.entries, c.size).answer(all); r.To != all.To || int(r.To.Index-r.From)+1 != c.want {
			t.Errorf("%d entries of %d bytes: the checksum covers %v, want the last %d", c.entries, c.size, r, c.want)
		}
	}
}

// BenchmarkChecksum measures the cost of comparing one entry with one other server.
func BenchmarkChecksum(b *testing.B) {
	for _, size := range []int{100, 1000} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) {
			const n = 4096
			l := uniformLog(n, size)
			for b.Loop() {
				l.answer(LogRange{1, raft.Position{Index: n, Term: 1}})
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/entry")
		})
	}
}
