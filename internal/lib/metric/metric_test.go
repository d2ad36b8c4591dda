package metric

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The reference implementation stores every sample and sorts them.
func TestQuantilesMatchSortedSamples(t *testing.T) {
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var d Distribution
		var all []time.Duration
		sum := time.Duration(0)
		for range 1 + rnd.IntN(2000) {
			v := time.Duration(math.Exp(rnd.Float64() * 30)) // 1 ns to 3 h
			d.Add(v)
			all = append(all, v)
			sum += v
		}
		slices.Sort(all)
		s := d.Summary()
		if s.Count != uint64(len(all)) || s.Sum != sum || s.Min != all[0] || s.Max != all[len(all)-1] {
			t.Fatalf("seed %d: %d samples, sum %v, %v to %v; want %d, %v, %v to %v",
				seed, s.Count, s.Sum, s.Min, s.Max, len(all), sum, all[0], all[len(all)-1])
		}
		for _, q := range []float64{0, 0.01, 0.5, 0.9, 0.99, 1} {
			want := all[max(int(math.Ceil(q*float64(len(all)))), 1)-1]
			if got := s.Quantile(q); got < want || got > want+want/bucketsPerRow {
				t.Errorf("seed %d: Quantile(%v) = %v, want %v", seed, q, got, want)
			}
		}
		squares := 0.0
		for _, v := range all {
			squares += math.Pow(float64(v-s.Mean()), 2)
		}
		want := math.Sqrt(squares / float64(len(all)))
		if got := float64(s.Stddev()); math.Abs(got-want) > want/bucketsPerRow+float64(s.Mean())/bucketsPerRow+1 {
			t.Errorf("seed %d: Stddev() = %v, want %v", seed, s.Stddev(), time.Duration(want))
		}
	}
}

func TestEmptyDistributionIsZero(t *testing.T) {
	s := new(Distribution).Summary()
	if s.Count != 0 || s.Mean() != 0 || s.Stddev() != 0 || s.Quantile(0.5) != 0 || s.Min != 0 || s.Max != 0 {
		t.Errorf("Summary() = %+v, want all zeros", s)
	}
}

func TestBucketsAreContiguous(t *testing.T) {
	const buckets = numRows * bucketsPerRow
	for b := range buckets - 1 {
		if last := upperBound(b); bucketOf(last) != b || bucketOf(last+1) != b+1 {
			t.Fatalf("%d ns is in bucket %d and the next duration in %d, want %d and %d", last, bucketOf(last), bucketOf(last+1), b, b+1)
		}
	}
	if got := bucketOf(math.MaxInt64); got != buckets-1 {
		t.Errorf("bucketOf(MaxInt64) = %d, want the last of %d buckets", got, buckets)
	}
}

func BenchmarkAdd(b *testing.B) {
	var d Distribution
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			d.Add(123 * time.Microsecond)
		}
	})
}
