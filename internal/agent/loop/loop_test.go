package loop

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

// A queued event will run, so its caller must wait for the outcome even if its context
// is canceled. Otherwise a client disconnect could leave a service deregistered with
// its file still on disk, and the service would reappear after a restart.
func TestCallWaitsForQueuedEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(NewClock())
		l.Tick, l.Flush = func(time.Duration) {}, func(time.Duration) {}
		l.Deadline = func() time.Duration { return math.MaxInt64 }
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go l.Run(ctx)
		busy := make(chan struct{})
		if err := l.Post(ctx, func(time.Duration) { <-busy }); err != nil {
			t.Fatal(err)
		}
		callCtx, cancelCall := context.WithCancel(ctx)
		ran, result := false, make(chan error, 1)
		go func() { result <- l.Call(callCtx, func(time.Duration) { ran = true }) }()
		synctest.Wait()
		cancelCall()
		synctest.Wait()
		close(busy)
		if err := <-result; err != nil || !ran {
			t.Errorf("Call() = %v, ran = %v; want nil, true", err, ran)
		}
	})
}

// Slow events must not delay the core's outgoing messages.
func TestSlowEventsDoNotDelayEffects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(NewClock())
		l.Tick = func(time.Duration) {}
		l.Deadline = func() time.Duration { return time.Hour }
		pending, maxPending := 0, 0
		l.Flush = func(time.Duration) { maxPending, pending = max(maxPending, pending), 0 }
		for range 20 {
			l.TryPost(func(time.Duration) { pending++; time.Sleep(burstTime / 2) }) // virtual time
		}
		ctx, cancel := context.WithCancel(t.Context())
		go l.Run(ctx)
		time.Sleep(time.Minute)
		cancel()
		<-l.Done
		if maxPending != 2 {
			t.Errorf("up to %d events ran between flushes, want 2", maxPending)
		}
	})
}

// A loop that has fallen behind must see its peers' messages before it decides that they
// are silent, however many other events are queued.
func TestUrgentEventsRunBeforeBacklogAndTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(NewClock())
		ctx, cancel := context.WithCancel(t.Context())
		others, urgent := 0, 0
		l.Flush = func(time.Duration) {}
		l.Deadline = func() time.Duration { return 0 }
		l.Tick = func(time.Duration) {
			if ctx.Err() == nil && (urgent != 10 || others > burstSize+1) {
				t.Errorf("%d urgent and %d other events ran before Tick, want 10 and at most one burst", urgent, others)
			}
			cancel()
		}
		for l.TryPost(func(time.Duration) { others++ }) {
		}
		for range 10 {
			if err := l.PostUrgent(ctx, func(time.Duration) { urgent++ }); err != nil {
				t.Fatal(err)
			}
		}
		l.Run(ctx)
	})
}
