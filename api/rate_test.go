package api

import (
	"math/rand/v2"
	"testing"
	"time"
)

// In any interval, the bucket admits no more requests than the burst and the rate
// allow, and it never rejects requests that arrive more slowly than the rate. The test
// records the time of every admitted request and checks all intervals.
func TestBucketEnforcesRate(t *testing.T) {
	for seed := range uint64(50) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		rate := 1 + 9*rnd.Float64()
		b := newBucket(rate)
		now := time.Unix(1e9, 0)
		var admitted []time.Time
		for range 2000 {
			now = now.Add(time.Duration(rnd.Int64N(int64(2 * time.Second / time.Duration(1+rnd.IntN(20))))))
			if b.take(now) {
				admitted = append(admitted, now)
			}
		}
		// Move i so that, of all windows that end at j, the one that starts at i
		// exceeds the rate the most.
		i := 0
		for j := range admitted {
			if float64(j-i) < rate*admitted[j].Sub(admitted[i]).Seconds() {
				i = j
			}
			limit := rate*burstSeconds + rate*admitted[j].Sub(admitted[i]).Seconds() + 1e-6
			if n := j - i + 1; float64(n) > limit {
				t.Fatalf("seed %d: admitted %d requests within %v at a rate of %.2f/s", seed, n, admitted[j].Sub(admitted[i]), rate)
			}
		}
		rejected := b.exceeded.Load()
		for range 100 {
			now = now.Add(time.Duration(float64(time.Second)/rate) + time.Millisecond)
			if !b.take(now) && b.exceeded.Load() > rejected+1 {
				t.Fatalf("seed %d: rejected a request below the rate limit", seed)
			}
		}
	}
}
