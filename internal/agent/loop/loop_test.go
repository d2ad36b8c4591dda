package loop

import (
	"context"
	"math"
	"strings"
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

// Each batch waits for HoldUntil and no longer, keeps its order, and delays nothing else.
func TestBatchesWaitUntilHoldEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(NewClock())
		var log []string
		record := func(name string) func(time.Duration) {
			return func(now time.Duration) { log = append(log, name+"@"+now.String()) }
		}
		hold, deadline := 2*time.Second, 3*time.Second
		l.Tick = func(now time.Duration) { record("tick")(now); deadline = time.Hour }
		l.Flush = func(time.Duration) {}
		l.Deadline, l.HoldUntil = func() time.Duration { return deadline }, func() time.Duration { return hold }
		ctx, cancel := context.WithCancel(t.Context())
		go l.Run(ctx)
		l.PostBatched(ctx, record("a"))
		l.PostBatched(ctx, record("b"))
		time.Sleep(time.Second)
		l.Post(ctx, record("plain"))
		l.PostBatched(ctx, func(now time.Duration) { record("c")(now); hold = 5 * time.Second })
		time.Sleep(1500 * time.Millisecond)
		l.PostBatched(ctx, record("d"))
		time.Sleep(3500 * time.Millisecond)
		l.PostBatched(ctx, record("e"))
		synctest.Wait()
		cancel()
		<-l.Done
		if got, want := strings.Join(log, " "), "plain@1s a@2s b@2s c@2s tick@3s d@5s e@6s"; got != want {
			t.Errorf("events = %s, want %s", got, want)
		}
		if err := l.Do(t.Context(), func(time.Duration) error { return nil }); err != ErrStopped {
			t.Errorf("Do() on a stopped loop = %v, want ErrStopped", err)
		}
	})
}

func TestBurstsLoseNoEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(NewClock())
		l.Tick, l.Flush = func(time.Duration) {}, func(time.Duration) {}
		l.Deadline, l.HoldUntil = func() time.Duration { return time.Hour }, func() time.Duration { return 0 }
		const events = 2*burstSize + 3
		var next [3]int
		for queue, post := range []func(context.Context, event) error{l.Post, l.PostUrgent, l.PostBatched} {
			for i := range events {
				post(t.Context(), func(time.Duration) {
					if next[queue] == i {
						next[queue]++
					}
				})
			}
		}
		go l.Run(t.Context())
		if synctest.Wait(); next != [3]int{events, events, events} {
			t.Errorf("%v events ran in order, want %d from each queue", next, events)
		}
	})
}
