package history

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/lib/radix"
)

// contents is everything that a Log holds.
type contents struct {
	summary
	streams map[string]*Stream
	gaps    map[string]Gap
}

func contentsOf(l *Log) contents {
	return contents{l.summary, maps.Collect(l.Streams("", nil)), maps.Collect(l.Gaps("", nil))}
}

// checkDerived fails the test unless the sizes, the sequence number and the oldest time
// agree with the records.
func (c contents) checkDerived(t *testing.T) {
	t.Helper()
	total, seen := 0, map[uint64]bool{}
	for name, s := range c.streams {
		data := 0
		for _, r := range s.Records {
			if data += len(r.Data) + len(r.Accessor); seen[r.Seq] || r.Seq > c.seq {
				t.Fatalf("%s has a record with the duplicate or future sequence number %d", name, r.Seq)
			}
			seen[r.Seq] = true
		}
		if total += s.bytes; s.bytes != Size(name, len(s.Records), data) || name[:s.groupLen] != name[:2] {
			t.Fatalf("%s counts %d bytes, want %d; its group has %d bytes", name, s.bytes, Size(name, len(s.Records), data), s.groupLen)
		}
		if from := c.agesFrom(s.Records, 0); from < c.oldest {
			t.Fatalf("%s ages from %d, but the oldest time is %d", name, from, c.oldest)
		}
		if len(s.Records) > c.limits.Records || len(s.Records) > 1 && s.bytes > c.limits.StreamBytes {
			t.Fatalf("%s has %d records and %d bytes, limits are %+v", name, len(s.Records), s.bytes, c.limits)
		}
	}
	if total != c.bytes || total > c.limits.TotalBytes {
		t.Fatalf("the log counts %d bytes and holds %d, limits are %+v", c.bytes, total, c.limits)
	}
}

// checkChanges fails the test unless exactly the streams that changed since before have
// the given index, and no mark has moved backward.
func (c contents) checkChanges(t *testing.T, before contents, index uint64) {
	t.Helper()
	for name, s := range c.streams {
		old := before.streams[name]
		if changed := old == nil || !slices.Equal(old.Records, s.Records); changed != (s.Modified == index) {
			t.Fatalf("index %d: %s was modified at %d; changed: %v", index, name, s.Modified, changed)
		}
	}
	for prefix, g := range c.gaps {
		if old := before.gaps[prefix]; g.Index < old.Index || g != old && g.Modified != index {
			t.Fatalf("index %d: the gap on %q went from %+v to %+v", index, prefix, old, g)
		}
	}
}

// randomChange makes one change of any kind.
func randomChange(rng *rand.Rand, t *Txn, at Stamp) {
	name := fmt.Sprint(rng.IntN(3), "/", rng.IntN(4))
	record := func() *Record {
		return &Record{Stamp: at, Kind: byte(rng.IntN(4)), Flags: rng.Uint64N(3), Data: make([]byte, 1+rng.IntN(300))}
	}
	switch rng.IntN(20) {
	case 0:
		t.Sweep(at, Limits{1 + rng.IntN(5), 500 + rng.IntN(1500), 2000 + rng.IntN(8000), time.Duration(5+rng.IntN(60)) * time.Second})
	case 1:
		t.Delete(name[:rng.IntN(4)], func(other string) bool { return other == name })
	case 2:
		t.MarkGap(at, name[:rng.IntN(4)], Mark{rng.Uint64N(at.Index), at.Time, ByRestore})
	case 3, 4:
		t.Append(name, 2, record(), record())
	default:
		t.Append(name, 2, record())
	}
}

func TestChangesKeepLogConsistent(t *testing.T) {
	for _, aging := range []Aging{Events, Versions} {
		rng, l := rand.New(rand.NewPCG(2, uint64(aging))), New(testLimits, aging)
		for index := uint64(1); index < 1000; index++ {
			at := Stamp{index, Time(1000 * (index + rng.Uint64N(8))), strings.Repeat("a", rng.IntN(2)*MaxAccessor)}
			before, txn, onStreams, onGaps := contentsOf(&l), l.Txn(), radix.NewWaiter(nil), radix.NewWaiter(nil)
			l.Streams("", onStreams)
			l.Gaps("1/", onGaps)
			randomChange(rng, &txn, at)
			txn.Enforce(at)
			l = txn.Commit()
			txn.Notify()
			now := contentsOf(&l)
			now.checkDerived(t)
			now.checkChanges(t, before, index)
			if !maps.Equal(now.streams, before.streams) && !onStreams.Fired() || !maps.Equal(now.gaps, before.gaps) && !onGaps.Fired() {
				t.Fatalf("index %d: a change did not wake its waiter", index)
			}
			onStreams.Stop()
			onGaps.Stop()
			if index%10 != 0 {
				continue
			}
			var saved bytes.Buffer
			err := l.Save(&saved)
			if err == nil {
				l, err = Load(&saved)
			}
			if err != nil || !reflect.DeepEqual(contentsOf(&l), now) {
				t.Fatalf("index %d: loaded %+v, %v, want %+v", index, contentsOf(&l), err, now)
			}
		}
	}
}

func TestGapsOverlapPrefixInBothDirections(t *testing.T) {
	l := testLog{Log: New(testLimits, Events)}
	for _, prefix := range []string{"", "a/", "a/b/", "a/b/c", "a/c", "b/"} {
		l.change(func(t *Txn) { t.MarkGap(l.at, prefix, Mark{Reason: ByPurge}) })
	}
	onStreams, onGaps := radix.NewWaiter(nil), radix.NewWaiter(nil)
	l.Streams("a/", onStreams)
	got := slices.Sorted(maps.Keys(maps.Collect(l.Gaps("a/b/", onGaps))))
	if l.WakeAll(); !slices.Equal(got, []string{"", "a/", "a/b/", "a/b/c"}) || !onStreams.Fired() || !onGaps.Fired() {
		t.Errorf("the gaps of a/b/ are %q; WakeAll woke: %v, %v", got, onStreams.Fired(), onGaps.Fired())
	}
}

// A log that reaches a limit loses nothing. One that exceeds it loses one record.
func TestLimitsAreExact(t *testing.T) {
	const records = 4
	size := Size("a/x", records, 0)
	for over := range 2 {
		for reason, limits := range map[string]Limits{
			"count":        {records - over, size, size, time.Hour},
			"stream bytes": {records, size - over, size, time.Hour},
			"total bytes":  {records, size, size - over, time.Hour},
			"age":          {records, size, size, records*time.Second - time.Duration(over)*time.Millisecond},
		} {
			l := testLog{Log: New(limits, Events)}
			for range records {
				l.add("a/x", 0)
			}
			if l.sweepAfter(0); len(l.Stream("a/x").Records) != records-over {
				t.Errorf("%d over the limit on %s: got %d records", over, reason, len(l.Stream("a/x").Records))
			}
		}
	}
	l := testLog{Log: New(Limits{maxLimits.Records, 1 << 20, 1 << 20, time.Hour}, Events)}
	l.change(func(t *Txn) {
		for i := range maxGaps {
			t.MarkGap(l.at, fmt.Sprint(i), Mark{Reason: ByPurge})
			t.Append("a/x", len("a/x"), &Record{Stamp: l.at})
		}
	})
	var saved bytes.Buffer
	l.Save(&saved)
	if loaded, err := Load(&saved); err != nil || loaded.gaps.Len() != maxGaps {
		t.Errorf("a log with the most gaps and records was merged, or failed to load: %v", err)
	}
	if due := l.at.Time.Add(time.Hour + time.Hour/32); l.Overdue(due) || !l.Overdue(due+1) {
		t.Error("a sweep is not due exactly 1/32 after the age limit")
	}
}

func TestValidateAcceptsOnlyLimitsInRange(t *testing.T) {
	lowest := Limits{1, 1, 1, time.Second}
	for step, valid := range map[int]Limits{-1: lowest, +1: maxLimits} {
		invalid := [4]Limits{valid, valid, valid, valid}
		invalid[0].Records += step
		invalid[1].StreamBytes += step
		invalid[2].TotalBytes += step
		invalid[3].Age += time.Duration(step)
		for _, l := range invalid {
			if l.Validate() == nil || valid.Validate() != nil {
				t.Errorf("want %+v to be valid and %+v to be invalid", valid, l)
			}
		}
	}
}

// Replicas of different releases must evict the same records.
func TestSweepEvictsInDocumentedOrder(t *testing.T) {
	l := testLog{Log: New(testLimits, Events)}
	for _, name := range []string{"b/1", "a/1", "a/2", "a/1", "a/2", "a/1", "a/2", "a/2", "b/2", "c/1"} {
		l.add(name, 0)
	}
	var order []uint64 // the indexes of the records, as they are evicted
	kept := map[uint64]bool{}
	for total := l.Bytes(); total > 0; total-- {
		txn := l.Txn()
		txn.Sweep(l.at, Limits{10, 4000, total, time.Hour})
		swept, before := txn.Commit(), kept
		kept = map[uint64]bool{}
		for _, s := range swept.Streams("", nil) {
			for _, r := range s.Records {
				kept[r.Index] = true
			}
		}
		for _, index := range slices.Sorted(maps.Keys(before)) {
			if !kept[index] {
				order = append(order, index)
			}
		}
		if len(kept) < 10 && swept.Bytes() > swept.Limits().LowWater() {
			t.Fatalf("a sweep to %d bytes left %d", total, swept.Bytes())
		}
	}
	if want := []uint64{2, 3, 5, 4, 6, 1, 7, 8, 9, 10}; !slices.Equal(order, want) {
		t.Errorf("evicted %v, want %v", order, want)
	}
}
