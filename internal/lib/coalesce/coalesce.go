// Package coalesce lets concurrent identical reads share one request.
//
// A caller never receives the result of a request that began before its call, so
// sharing does not make any result staler. Callers that arrive during a request form
// a batch, which sends the next one:
//
//	A  |--- request 1 ---|
//	B       waits ...    |--- request 2 ---|
//	C            waits ...                 | gets the result of request 2
package coalesce

import (
	"context"
	"sync"
	"time"
)

// maxDelay is how long a batch waits for the previous request, which may have gone to
// an unresponsive server.
const maxDelay = 5 * time.Millisecond

// A Group coalesces reads that have the same key. The zero value is ready to use.
type Group[K comparable, V any] struct {
	mu     sync.Mutex
	latest map[K]*batch[V]
}

// A batch is one request, which the first of its callers sends.
type batch[V any] struct {
	open  bool // the request has not begun, so callers may join; guarded by Group.mu
	done  chan struct{}
	value *V // nil unless the request succeeded
}

// A Turn is a caller's duty to send the request of a batch. The zero value has no batch.
type Turn[K comparable, V any] struct {
	group *Group[K, V]
	key   K
	batch *batch[V]
}

// Join returns the result of another caller's read for the same key, which must not be
// modified. Otherwise the caller must read for itself, and then end the turn:
//
//	shared, turn := g.Join(ctx, key)
//	if shared != nil {
//		return *shared, nil
//	}
//	defer turn.End()
//	value, err := read()
//	if err == nil {
//		turn.Share(value)
//	}
//
// Errors are not shared, because they may be due to one caller's deadline.
func (g *Group[K, V]) Join(ctx context.Context, key K) (shared *V, _ Turn[K, V]) {
	g.mu.Lock()
	previous := g.latest[key]
	if previous != nil && previous.open {
		g.mu.Unlock()
		select {
		case <-previous.done:
			shared = previous.value
		case <-ctx.Done():
		}
		return shared, Turn[K, V]{}
	}
	b := &batch[V]{open: previous != nil, done: make(chan struct{})}
	if g.latest == nil {
		g.latest = map[K]*batch[V]{}
	}
	g.latest[key] = b
	g.mu.Unlock()
	if previous != nil {
		select {
		case <-previous.done:
		case <-time.After(maxDelay):
		}
		g.mu.Lock()
		b.open = false
		g.mu.Unlock()
	}
	return nil, Turn[K, V]{g, key, b}
}

// Share sets the result for the other callers in the batch.
func (t Turn[K, V]) Share(value V) {
	if t.batch != nil {
		t.batch.value = new(value)
	}
}

// End releases the other callers in the batch.
func (t Turn[K, V]) End() {
	if t.batch == nil {
		return
	}
	t.group.mu.Lock()
	defer t.group.mu.Unlock()
	if t.group.latest[t.key] == t.batch {
		delete(t.group.latest, t.key)
	}
	close(t.batch.done)
}
