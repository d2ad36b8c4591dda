package history

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

var testLimits = Limits{Records: 10, StreamBytes: 4000, TotalBytes: 20_000, Age: time.Hour}

// A testLog applies one change per log entry, a second apart.
type testLog struct {
	Log
	at Stamp
}

func (l *testLog) change(f func(t *Txn)) {
	l.at.Index, l.at.Time = l.at.Index+1, l.at.Time.Add(time.Second)
	t := l.Txn()
	f(&t)
	t.Enforce(l.at)
	l.Log = t.Commit()
}

// add appends a record of size bytes. The group is the name up to its first slash.
func (l *testLog) add(name string, size int) {
	l.change(func(t *Txn) {
		t.Append(name, strings.Index(name, "/")+1, &Record{Stamp: l.at, Data: make([]byte, size)})
	})
}

func (l *testLog) sweepAfter(d time.Duration) {
	l.at.Time = l.at.Time.Add(d)
	l.change(func(t *Txn) { t.Sweep(l.at, l.limits) })
}

func (l *testLog) gap(prefix string) Mark {
	g, _ := l.gaps.Get(prefix, nil)
	return g.Mark
}

func TestStreamLimits(t *testing.T) {
	l := testLog{Log: New(testLimits, Events)}
	for range 25 {
		l.add("a/many", 1)
	}
	if s := l.Stream("a/many"); len(s.Records) != 10 || s.Lost != (Mark{15, 15_000, ByCount}) {
		t.Errorf("got %d records and %+v, want 10 and a loss by count at 15", len(s.Records), s.Lost)
	}
	l.add("a/large", 3000)
	l.add("a/large", 5000)
	if s := l.Stream("a/large"); len(s.Records) != 1 || s.Lost.Index != 26 || s.Lost.Reason != ByBytes {
		t.Errorf("got %d records and %+v, want 1 and a loss by bytes at 26", len(s.Records), s.Lost)
	}
}

func TestChurningGroupEvictsOnlyItself(t *testing.T) {
	l := testLog{Log: New(testLimits, Events)}
	for range 10 {
		l.add("quiet/db", 100) // larger and older than any other stream
	}
	for i := range 1000 {
		if l.add(fmt.Sprint("jobs/", i), 10); l.Bytes() > testLimits.TotalBytes {
			t.Fatalf("the log has %d bytes", l.Bytes())
		}
	}
	if s := l.Stream("quiet/db"); len(s.Records) != 10 || l.gap("quiet/").Reason != 0 {
		t.Errorf("the quiet group has %d records, want all 10", len(s.Records))
	}
	if l.Stream("jobs/0") != nil || l.Stream("jobs/999") == nil || l.gap("jobs/").Reason != ByBytes {
		t.Errorf("want the oldest jobs replaced by a gap, got %+v", l.gap("jobs/"))
	}
}

func TestLargestStreamOfGroupLosesFirst(t *testing.T) {
	l := testLog{Log: New(testLimits, Events)}
	for range 3 {
		l.add("a/small", 1)
	}
	for i := range 200 {
		l.add(fmt.Sprint("a/", i%8), 200)
	}
	if s := l.Stream("a/small"); len(s.Records) != 3 {
		t.Errorf("the smallest stream has %d records, want all 3", len(s.Records))
	}
}

func TestAging(t *testing.T) {
	for aging, want := range map[Aging]int{Events: 1, Versions: 2} {
		l := testLog{Log: New(testLimits, aging)}
		l.add("a/x", 1)
		l.sweepAfter(50 * time.Minute)
		l.add("a/x", 1)
		if l.Overdue(l.at.Time) || !l.Overdue(l.at.Time.Add(20*time.Minute)) {
			t.Errorf("aging %d: want a sweep to be due after 70 minutes, but not after 50", aging)
		}
		l.sweepAfter(20 * time.Minute)
		if got := len(l.Stream("a/x").Records); got != want || l.Overdue(l.at.Time) {
			t.Errorf("aging %d: got %d records, want %d and no sweep due", aging, got, want)
		}
		l.sweepAfter(time.Hour)
		if m := l.gap("a/"); l.Bytes() != 0 || m.Index != 3 || m.Reason != ByAge {
			t.Errorf("aging %d: got %d bytes and %+v, want only a gap by age at 3", aging, l.Bytes(), m)
		}
	}
}

func TestMergedGapsStillCoverEveryLoss(t *testing.T) {
	l := testLog{Log: New(testLimits, Events)}
	for i := range 2 * maxGaps {
		l.change(func(t *Txn) { t.MarkGap(l.at, fmt.Sprint(i, "/"), Mark{Index: l.at.Index, Reason: ByPurge}) })
	}
	for i := range 2 * maxGaps {
		if got := max(l.gap("").Index, l.gap(fmt.Sprint(i, "/")).Index); got <= uint64(i) || l.gaps.Len() > maxGaps {
			t.Fatalf("%d gaps cover prefix %d up to index %d", l.gaps.Len(), i, got)
		}
	}
}

func FuzzLoad(f *testing.F) {
	l := testLog{Log: New(Limits{2, 1000, 1500, time.Hour}, Versions)}
	for i := range 20 {
		l.add(fmt.Sprint("a/", i/3), 3)
	}
	var seed bytes.Buffer
	l.Save(&seed)
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		loaded, err := Load(bytes.NewReader(b))
		if err != nil {
			return
		}
		l := testLog{Log: loaded}
		l.add("a/1", 1)
		l.sweepAfter(0)
		var saved bytes.Buffer
		l.Save(&saved)
		if again, err := Load(&saved); err != nil || again.summary != l.summary {
			t.Fatalf("reloaded %+v, %v, want %+v", again.summary, err, l.summary)
		}
	})
}
