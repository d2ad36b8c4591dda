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
	value V
	ok    bool
}

// Do returns the result of calling read, or of another caller's read for the same key.
// Callers must not modify a shared value. Errors are not shared, because they may be
// due to one caller's deadline. read must return promptly once ctx is done.
func (g *Group[K, V]) Do(ctx context.Context, key K, read func() (V, error)) (V, error) {
	g.mu.Lock()
	previous := g.latest[key]
	if previous != nil && previous.open {
		g.mu.Unlock()
		select {
		case <-previous.done:
			if previous.ok {
				return previous.value, nil
			}
		case <-ctx.Done():
		}
		return read()
	}
	b := &batch[V]{open: previous != nil, done: make(chan struct{})}
	if g.latest == nil {
		g.latest = map[K]*batch[V]{}
	}
	g.latest[key] = b
	g.mu.Unlock()
	defer g.finish(key, b)
	if previous != nil {
		select {
		case <-previous.done:
		case <-time.After(maxDelay):
		}
		g.mu.Lock()
		b.open = false
		g.mu.Unlock()
	}
	value, err := read()
	b.value, b.ok = value, err == nil
	return value, err
}

// finish releases the callers that wait for b.
func (g *Group[K, V]) finish(key K, b *batch[V]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.latest[key] == b {
		delete(g.latest, key)
	}
	close(b.done)
}
