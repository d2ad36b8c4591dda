package api

import (
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Rates limits the number of requests per second that a server serves from the
// replicated state. Zero means no limit.
type Rates struct {
	Read, Write float64
	Count       bool // permissive mode: count requests over the limit, but serve them
}

// burstSeconds is the burst size after an idle period, in seconds' worth of requests.
// Consul uses the same value.
const burstSeconds = 10

// rateLimiter enforces Rates.
type rateLimiter struct {
	read, write *bucket
	rates       Rates
}

// SetRates replaces Config.Rates while the API is serving. Changed limits start with a
// full burst and zeroed counters. Setting the same limits again has no effect.
func (a *API) SetRates(r Rates) {
	if current := a.limiter.Load(); current == nil || current.rates != r {
		a.limiter.Store(&rateLimiter{read: newBucket(r.Read), write: newBucket(r.Write), rates: r})
	}
}

// errRateLimited rejects a request that exceeds the limit. The message matches
// Consul's.
var errRateLimited = &Error{
	http.StatusTooManyRequests, "rate limit exceeded, try again later or against a different server",
}

// admit returns an error if a request is over the limit.
func (l *rateLimiter) admit(method string, now func() time.Time) error {
	b := l.write
	if isRead(method) {
		b = l.read
	}
	if b == nil || b.take(now()) || l.rates.Count {
		return nil
	}
	return errRateLimited
}

// counters returns the number of requests that exceeded each limit, in any order.
func (l *rateLimiter) counters() (list []Sample) {
	mode := "enforcing"
	if l.rates.Count {
		mode = "permissive"
	}
	for limit, b := range map[string]*bucket{"global/read": l.read, "global/write": l.write} {
		if b != nil {
			list = append(list, Count("consul.rpc.rate_limit.exceeded",
				b.exceeded.Load(), map[string]string{"limit_type": limit, "mode": mode}))
		}
	}
	return list
}

// bucket is a token bucket: tokens are added at a constant rate, and each
// request takes one.
//
//	rate 2/s, burst 20:  20 at once, then one each half second
type bucket struct {
	rate, burst float64
	exceeded    atomic.Uint64 // requests that found no token

	mu      sync.Mutex
	tokens  float64
	updated time.Time // when tokens was last computed
}

// newBucket returns a full bucket, or nil if there is no limit.
func newBucket(rate float64) *bucket {
	if rate <= 0 {
		return nil
	}
	burst := max(1, rate*burstSeconds)
	return &bucket{rate: rate, burst: burst, tokens: burst}
}

// take removes one token and reports whether one was available.
func (b *bucket) take(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.updated.IsZero() && now.After(b.updated) {
		b.tokens = min(b.burst, b.tokens+b.rate*now.Sub(b.updated).Seconds())
	}
	b.updated = now
	if b.tokens < 1 {
		b.exceeded.Add(1)
		return false
	}
	b.tokens--
	return true
}
