package services

import (
	"context"
	"slices"
	"time"
)

// syncTimeout is how long the answer to a registration waits for the catalog.
const syncTimeout = time.Second

// syncWaiters are the requests that wait for the catalog. Only the loop uses
// them.
type syncWaiters struct {
	list     []syncWaiter
	timedOut bool // one has waited in vain: nobody waits until a server answers
}

type syncWaiter struct {
	service string
	done    chan struct{}
}

// awaitCatalog waits until the catalog agrees about a service, or about the node
// if service is "". Programs for Consul register a service and look it up at
// once. An agent without servers does not make them wait: the registration is
// kept, and anti-entropy delivers it later.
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

// releaseWaiters ends the waits that have no reason any more.
func (r *Registry) releaseWaiters() {
	r.waiters.list = slices.DeleteFunc(r.waiters.list, func(w syncWaiter) bool {
		if r.state.Syncing(w.service) && !r.waiters.timedOut && !r.leaving {
			return false
		}
		close(w.done)
		return true
	})
}
