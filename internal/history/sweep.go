package history

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

// A sweptStream is a stream during a sweep: a private copy, and the stored original.
type sweptStream struct {
	Stream
	name     string
	original *Stream
}

// size returns the bytes that the stream will take once it is stored.
func (s *sweptStream) size() int {
	if len(s.Records) == 0 {
		return 0
	}
	return s.bytes
}

// Sweep sets the limits and drops all records that exceed them. It takes time
// proportional to the number of streams. Call Enforce afterward.
func (t *Txn) Sweep(at Stamp, limits Limits) {
	t.limits = limits
	cutoff := at.Time.Add(-limits.Age)
	streams, total := make([]sweptStream, 0, t.streams.Len()), 0
	for name, original := range t.streams.All("") {
		s := sweptStream{*original, name, original}
		s.fit(limits)
		for len(s.Records) > 0 && t.agesFrom(s.Records, 0) < cutoff {
			s.dropOldest(ByAge)
		}
		streams, total = append(streams, s), total+s.size()
	}
	if total > limits.TotalBytes {
		t.shrinkGroups(streams)
	}
	t.oldest = math.MaxInt64
	for i := range streams {
		s := &streams[i]
		if len(s.Records) > 0 {
			t.oldest = min(t.oldest, t.agesFrom(s.Records, 0))
		}
		if len(s.Records) < len(s.original.Records) {
			t.put(at, s.name, s.original.bytes, new(s.Stream))
		}
	}
}

// agesFrom returns the time at which records[i] started to age.
func (s *summary) agesFrom(records []*Record, i int) Time {
	if s.aging == Versions && i+1 < len(records) {
		i++
	}
	return records[i].Time
}

// A group collects the streams of one group during a sweep.
type group struct {
	streams []*sweptStream
	bytes   int
}

// shrinkGroups shrinks the log to its low-water mark. It finds the highest size such
// that the log fits if no group is larger, and shrinks the larger groups to that size:
//
//	web   ##########|######
//	jobs  ##########|##
//	db    ####      |
func (t *Txn) shrinkGroups(streams []sweptStream) {
	var groups []*group
	byName := map[string]*group{} // never iterated
	for i := range streams {
		s := &streams[i]
		g := byName[s.name[:s.groupLen]]
		if g == nil {
			g = new(group)
			groups, byName[s.name[:s.groupLen]] = append(groups, g), g
		}
		g.streams, g.bytes = append(g.streams, s), g.bytes+s.size()
	}
	target := t.limits.LowWater()
	level := sort.Search(target, func(level int) bool {
		total := 0
		for _, g := range groups {
			total += min(g.bytes, level+1)
		}
		return total > target
	})
	for _, g := range groups {
		if g.bytes > level {
			t.shrink(g, level)
		}
	}
}

// protectedRecords is the number of records that a stream keeps until all streams of its
// group are that short. Two records describe the last change, and are enough to undo it.
const protectedRecords = 2

// shrink drops records until g fits into limit bytes. The largest stream loses records
// first. Protected records go last, the oldest first regardless of size; otherwise a full
// log would never retain a new large value.
func (t *Txn) shrink(g *group, limit int) {
	type candidate struct {
		stream *sweptStream
		weight int // size of the stream when this record is its oldest; 0 if protected
		time   Time
		seq    uint64
	}
	var candidates []candidate
	for _, s := range g.streams {
		remaining := s.bytes
		for i, r := range s.Records {
			c := candidate{s, remaining, t.agesFrom(s.Records, i), r.Seq}
			if len(s.Records)-i <= protectedRecords {
				c.weight = 0
			}
			candidates, remaining = append(candidates, c), remaining-r.size()
		}
	}
	slices.SortFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(a.time, b.time), cmp.Compare(a.seq, b.seq))
	})
	for _, c := range candidates {
		if g.bytes <= limit {
			return
		}
		g.bytes -= c.stream.size()
		c.stream.dropOldest(ByBytes)
		g.bytes += c.stream.size()
	}
}
