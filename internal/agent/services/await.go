package services

import (
	"context"
	"slices"
	"time"
)

// syncTimeout is how long a registration request waits for the catalog to be updated.
const syncTimeout = time.Second

// syncWaiters holds the requests that are waiting for the catalog. Only the loop
// accesses it.
type syncWaiters struct {
	list     []syncWaiter
	timedOut bool // a wait timed out; skip waiting until a server responds
}

type syncWaiter struct {
	service string
	done    chan struct{}
}

// awaitCatalog waits until the catalog is in sync for a service, or for the node if
// service is "". Programs written for Consul often register a service and look it up
// immediately. If no server is reachable, awaitCatalog gives up after syncTimeout. The
// agent has stored the registration, and anti-entropy delivers it later.
func (r *Registry) awaitCatalog(ctx context.Context, service string) {
	w := syncWaiter{service, make(chan struct{})}
	if r.loop.Post(ctx, func(time.Duration) { r.waiters.list = append(r.waiters.list, w) }) != nil {
		return
	}
	select {
	case <-w.done:
	case <-ctx.Done():
	case <-time.After(syncTimeout):
		r.loop.Post(r.ctx, func(time.Duration) { r.waiters.timedOut = true })
	}
}

// releaseWaiters wakes the requests that no longer need to wait.
func (r *Registry) releaseWaiters() {
	r.waiters.list = slices.DeleteFunc(r.waiters.list, func(w syncWaiter) bool {
		if r.state.Syncing(w.service) && !r.waiters.timedOut && !r.leaving {
			return false
		}
		close(w.done)
		return true
	})
}
