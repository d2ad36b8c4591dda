package lookup

import (
	"errors"
	"sync"
)

// How many questions may wait at a time, for one datacenter or query and in all.
// That is less than a DNS server answers at a time, so that questions about the own
// datacenter always have room.
const (
	maxPendingPerKey = 128
	maxPendingTotal  = 512
)

// errBusy refuses a question that would be one too many.
var errBusy = errors.New("too many questions wait for the same datacenter or query: try again later")

// limiter limits how many questions wait. The zero value has nobody waiting.
type limiter struct {
	mu      sync.Mutex
	pending map[string]int // by what is waited for
	total   int
}

// acquire takes a place, until leave is called. ok is false if there is none left.
func (l *limiter) acquire(key string) (release func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total == maxPendingTotal || l.pending[key] == maxPendingPerKey {
		return nil, false
	}
	if l.pending == nil {
		l.pending = map[string]int{}
	}
	l.pending[key]++
	l.total++
	return func() { l.release(key) }, true
}

func (l *limiter) release(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.pending[key]--; l.pending[key] == 0 {
		delete(l.pending, key)
	}
}
