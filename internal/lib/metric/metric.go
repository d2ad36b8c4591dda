// Package metric measures latencies. A [Distribution] records durations from any number
// of goroutines without locking, and reports their percentiles.
//
//	var d metric.Distribution
//	d.AddSince(start)
//	d.Summary().Quantile(0.99)
//
// A reported percentile is at most 1/128 above the true value. The design follows G.
// Tene's HdrHistogram.
package metric

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// Buckets are exact up to 255 ns. Above that, each power of two is divided into a row
// of 128 equal-width buckets.
//
//	bucket     0    1  ...  127  128  129 ... 255   256       257     ...
//	from (ns)  0    1  ...  127  128  129 ... 255   256       258     ...
//	row        0                 1                  2
const (
	rowBits       = 7
	bucketsPerRow = 1 << rowBits
	numRows       = 63 - rowBits + 1
)

// row holds the counters of one row of buckets.
type row [bucketsPerRow]atomic.Uint64

// Distribution is a histogram of durations. The zero value is empty. It must not be
// copied. Each nonempty row uses 1 KiB.
type Distribution struct {
	rows     [numRows]atomic.Pointer[row] // allocated on first use
	sum      atomic.Int64                 // nanoseconds
	min, max atomic.Int64                 // nanoseconds; min is stored plus one, so 0 means unset
}

// AddSince records the time elapsed since start.
func (d *Distribution) AddSince(start time.Time) { d.Add(time.Since(start)) }

// Add records a duration. A negative duration, which a clock adjustment can cause,
// counts as 0.
func (d *Distribution) Add(t time.Duration) {
	t = max(t, 0)
	bucket := bucketOf(t)
	d.row(bucket / bucketsPerRow)[bucket%bucketsPerRow].Add(1)
	d.sum.Add(int64(t))
	for {
		old := d.min.Load()
		if old != 0 && old <= int64(t)+1 || d.min.CompareAndSwap(old, int64(t)+1) {
			break
		}
	}
	for {
		old := d.max.Load()
		if old >= int64(t) || d.max.CompareAndSwap(old, int64(t)) {
			break
		}
	}
}

// row returns row i, allocating it if necessary.
func (d *Distribution) row(i int) *row {
	if r := d.rows[i].Load(); r != nil {
		return r
	}
	d.rows[i].CompareAndSwap(nil, new(row))
	return d.rows[i].Load()
}

// bucketOf returns the index of the bucket that holds t.
func bucketOf(t time.Duration) int {
	if t < bucketsPerRow {
		return int(t)
	}
	shift := bits.Len64(uint64(t)) - 1 - rowBits // puts t>>shift in [bucketsPerRow, 2*bucketsPerRow)
	return shift*bucketsPerRow + int(t>>shift)
}

// upperBound returns the longest duration in a bucket.
func upperBound(bucket int) time.Duration {
	if bucket < bucketsPerRow {
		return time.Duration(bucket)
	}
	shift := bucket/bucketsPerRow - 1
	return time.Duration(uint64(bucket-shift*bucketsPerRow+1)<<shift - 1)
}

// Summary is a snapshot of a Distribution.
type Summary struct {
	Count    uint64
	Sum      time.Duration
	Min, Max time.Duration
	counts   []bucketCount // nonempty buckets, in order
}

// bucketCount is the number of samples in one bucket.
type bucketCount struct {
	upperBound time.Duration
	n          uint64
}

// Summary returns a snapshot of the distribution. A duration added concurrently may be
// reflected in only some of its fields.
func (d *Distribution) Summary() *Summary {
	s := &Summary{Sum: time.Duration(d.sum.Load()), Max: time.Duration(d.max.Load())}
	s.Min = time.Duration(max(d.min.Load()-1, 0))
	for i := range d.rows {
		r := d.rows[i].Load()
		if r == nil {
			continue
		}
		for j := range r {
			if n := r[j].Load(); n > 0 {
				s.counts = append(s.counts, bucketCount{min(upperBound(i*bucketsPerRow+j), s.Max), n})
				s.Count += n
			}
		}
	}
	return s
}

// Mean returns the mean duration, or 0 if there are no samples.
func (s *Summary) Mean() time.Duration {
	if s.Count == 0 {
		return 0
	}
	return s.Sum / time.Duration(s.Count)
}

// Stddev returns the standard deviation, to the precision of the buckets.
func (s *Summary) Stddev() time.Duration {
	if s.Count == 0 {
		return 0
	}
	squares, mean := 0.0, float64(s.Mean())
	for _, c := range s.counts {
		squares += float64(c.n) * math.Pow(float64(c.upperBound)-mean, 2)
	}
	return time.Duration(math.Sqrt(squares / float64(s.Count)))
}

// Quantile returns the q-quantile, for q from 0 to 1, or 0 if there are no samples. The
// result is at most 1/128 above the true value.
func (s *Summary) Quantile(q float64) time.Duration {
	rank := max(1, uint64(math.Ceil(q*float64(s.Count))))
	seen := uint64(0)
	for _, c := range s.counts {
		if seen += c.n; seen >= rank {
			return c.upperBound
		}
	}
	return s.Max
}
