package lookup

import (
	"errors"
	"sync"
)

// The maximum number of pending lookups, per datacenter or query and in total. The
// total is below a DNS server's concurrency limit, so there is always capacity for
// lookups in the local datacenter.
const (
	maxPendingPerKey = 128
	maxPendingTotal  = 512
)

// errTooManyLookups is returned for a lookup that would exceed a limit.
var errTooManyLookups = errors.New("too many pending lookups for the same datacenter or query; try again later")

// limiter limits the number of pending lookups. The zero value is ready to use.
type limiter struct {
	mu      sync.Mutex
	pending map[string]int // by datacenter or query name
	total   int
}

// acquire reserves a slot for key until release is called. It returns false if no slot is
// available.
func (l *limiter) acquire(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total == maxPendingTotal || l.pending[key] == maxPendingPerKey {
		return false
	}
	if l.pending == nil {
		l.pending = map[string]int{}
	}
	l.pending[key]++
	l.total++
	return true
}

func (l *limiter) release(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.pending[key]--; l.pending[key] == 0 {
		delete(l.pending, key)
	}
}
