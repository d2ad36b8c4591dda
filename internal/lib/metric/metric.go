// Package metric measures how long things take. A [Distribution] counts times
// from any number of goroutines, without a lock, and gives their percentiles.
//
//	var d metric.Distribution
//	d.Since(begun)
//	d.Summary().Quantile(0.99)
//
// A percentile is at most 1/128 too high. The idea is that of G. Tene's
// HdrHistogram.
package metric

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// The buckets are exact up to 255 ns. Above that, each doubling of the time has
// 128 buckets of the same width, which form a row.
//
//	bucket     0    1  ...  127  128  129 ... 255   256       257     ...
//	from (ns)  0    1  ...  127  128  129 ... 255   256       258     ...
//	row        0                 1                  2
const (
	widthBits = 7
	width     = 1 << widthBits // buckets in a row
	rows      = 63 - widthBits + 1
)

// row counts the times in the buckets of one row.
type row [width]atomic.Uint64

// Distribution counts times. The zero value is empty. It must not be copied.
// Each row that has a time takes 1 KiB.
type Distribution struct {
	rows     [rows]atomic.Pointer[row] // nil until a time falls into the row
	sum      atomic.Int64              // nanoseconds
	min, max atomic.Int64              // nanoseconds; min is one more, so that 0 means none
}

// Since adds the time since begun.
func (d *Distribution) Since(start time.Time) { d.Add(time.Since(start)) }

// Add adds a time. A negative time, which a clock that was set can give, counts
// as 0.
func (d *Distribution) Add(t time.Duration) {
	t = max(t, 0)
	bucket := bucketOf(t)
	d.row(bucket / width)[bucket%width].Add(1)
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

// row returns a row, and makes it first if it does not exist.
func (d *Distribution) row(i int) *row {
	if r := d.rows[i].Load(); r != nil {
		return r
	}
	d.rows[i].CompareAndSwap(nil, new(row))
	return d.rows[i].Load()
}

// bucketOf returns the bucket of a time.
func bucketOf(t time.Duration) int {
	if t < width {
		return int(t)
	}
	shift := bits.Len64(uint64(t)) - 1 - widthBits // so that t>>shift is from width to 2*width-1
	return shift*width + int(t>>shift)
}

// upperBound returns the longest time that falls into a bucket.
func upperBound(bucket int) time.Duration {
	if bucket < width {
		return time.Duration(bucket)
	}
	shift := bucket/width - 1
	return time.Duration(uint64(bucket-shift*width+1)<<shift - 1)
}

// Summary is what a Distribution has counted up to one moment.
type Summary struct {
	Count    uint64
	Sum      time.Duration
	Min, Max time.Duration
	counts   []bucketCount // of the buckets that are not empty, in order
}

// bucketCount is the content of one bucket.
type bucketCount struct {
	upperBound time.Duration
	n          uint64
}

// Summary returns what was counted so far. A time that is added meanwhile may
// show in only some of the figures.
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
				s.counts = append(s.counts, bucketCount{min(upperBound(i*width+j), s.Max), n})
				s.Count += n
			}
		}
	}
	return s
}

// Mean returns the average time, or 0 if there is none.
func (s *Summary) Mean() time.Duration {
	if s.Count == 0 {
		return 0
	}
	return s.Sum / time.Duration(s.Count)
}

// Stddev returns the standard deviation, as exactly as the buckets allow.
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

// Quantile returns a time that the share q of all times, from 0 to 1, does not
// exceed. It is at most 1/128 above the shortest such time, and 0 if there are
// no times.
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
