package history

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// A model remembers the index of every record that was ever appended, by stream.
type model map[string][]uint64

// check fails the test unless each stream of l holds the newest of the model's records, a
// mark covers the others, and all limits hold. It notes in crossed which limits have evicted records.
func (m model) check(t *testing.T, l *Log, crossed map[string]bool) {
	t.Helper()
	total := 0
	for name, indexes := range m {
		group := name[:strings.Index(name, "/")+1]
		ofAll, _ := l.gaps.Get("", nil)
		ofGroup, _ := l.gaps.Get(group, nil)
		lost, size := later(ofAll.Mark, ofGroup.Mark), 0
		if s := l.Stream(name); s != nil {
			size = Size(name, 0, 0)
			for i, r := range s.Records {
				if want := indexes[len(indexes)-len(s.Records)+i]; r.Index != want {
					t.Fatalf("record %d of %s has index %d, want %d", i, name, r.Index, want)
				}
				size += r.size()
			}
			if len(s.Records) > l.limits.Records || len(s.Records) > 1 && size > l.limits.StreamBytes {
				t.Fatalf("%s has %d records and %d bytes, limits are %+v", name, len(s.Records), size, l.limits)
			}
			indexes, lost = indexes[:len(indexes)-len(s.Records)], later(lost, s.Lost)
			crossed["stream by "+s.Lost.Reason.String()] = true
		}
		if n := len(indexes); n > 0 && indexes[n-1] > lost.Index {
			t.Fatalf("%s lost the record at index %d, but its marks end at %d", name, indexes[n-1], lost.Index)
		}
		total += size
		crossed["group by "+ofGroup.Reason.String()] = true
		crossed["merged gaps"] = crossed["merged gaps"] || ofAll.Reason != 0
	}
	if total != l.Bytes() || total > l.limits.TotalBytes || l.gaps.Len() > maxGaps {
		t.Fatalf("the log counts %d bytes and holds %d, with %d gaps", l.Bytes(), total, l.gaps.Len())
	}
}

func TestEveryEvictionLeavesMark(t *testing.T) {
	for _, aging := range []Aging{Events, Versions} {
		rng := rand.New(rand.NewPCG(1, uint64(aging)))
		l, m, crossed := testLog{Log: New(testLimits, aging)}, model{}, map[string]bool{}
		for i := range 4 * maxGaps {
			name := fmt.Sprint(rng.IntN(2), "/", rng.IntN(3))
			if i/100%2 == 0 && rng.IntN(4) > 0 { // a group that gets one record, and later a gap
				name = fmt.Sprint("once", i, "/")
			}
			l.add(name, rng.IntN([]int{10, 10, 1500}[i/50%3]))
			m[name] = append(m[name], l.at.Index)
			if i%200 == 190 {
				l.sweepAfter(testLimits.Age - 15*time.Second)
			}
			if i%32 > 0 {
				continue
			}
			var saved bytes.Buffer
			err := l.Save(&saved)
			if err == nil {
				l.Log, err = Load(&saved)
			}
			if err != nil {
				t.Fatal(err)
			}
			m.check(t, &l.Log, crossed)
		}
		limits := []string{
			"stream by count", "stream by bytes", "stream by age", "group by bytes", "group by age", "merged gaps",
		}
		for _, limit := range limits {
			if !crossed[limit] {
				t.Errorf("aging %d: the run never reached %q", aging, limit)
			}
		}
	}
}
