package server

import (
	"fmt"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// A large deletion takes effect immediately. Soon afterward, and without another write,
// the watchers of the keys are woken and the memory is released.
func TestLargeDeletionIsCleanedUpInBackground(t *testing.T) {
	testdepth.SkipIfShort(t, "it writes thousands of keys")
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	const keys = state.WakeBatchSize + 1000
	for i := range keys {
		g.submit(l, fmt.Sprintf("many/%05d", i), "v")
	}
	g.wait(g.nextID)

	var waiters []*radix.Waiter
	for i := 0; i < keys; i += 100 {
		w := radix.NewWaiter(nil)
		l.View().KV.Get(fmt.Sprintf("many/%05d", i), w)
		waiters = append(waiters, w)
	}
	countBlocked := func() (n int) {
		for _, w := range waiters {
			if !w.Fired() {
				n++
			}
		}
		return n
	}
	g.nextID++
	l.Submit(g.now, g.nextID, state.KVCommand(kv.Command{Op: kv.OpDeleteTree, Key: "many/"}))
	g.drain()
	if n := l.View().KV.Len(); n != 0 || countBlocked() == 0 || !l.View().KV.NeedsCompaction() {
		t.Errorf("right after the deletion: %d keys, %d blocked watchers, cleanup pending = %v; want 0, some, true",
			n, countBlocked(), l.View().KV.NeedsCompaction())
	}
	g.waitUntil("all watchers are woken", time.Second, func() bool { return countBlocked() == 0 })
	g.waitUntil("the deleted entries are released", time.Second, func() bool { return !l.View().KV.NeedsCompaction() })
	if l.needsCleanup() || l.View().KV.Tombstones() != keys {
		t.Errorf("needsCleanup() = %v with %d tombstones, want false with %d", l.needsCleanup(), l.View().KV.Tombstones(), keys)
	}
}
