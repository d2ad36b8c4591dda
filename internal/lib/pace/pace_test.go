package pace

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A goroutine outside the lane, such as one that has received a heartbeat, runs although
// the lane is never empty.
func TestBusyLaneYieldsToOtherGoroutines(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		l := NewLane()
		var ran atomic.Bool
		go ran.Store(true)
		for range 3 { // now and then, the scheduler resumes a goroutine that has just yielded
			l.turns <- (<-l.turns).Add(-timeSlice - time.Nanosecond)
			l.Wait()
		}
		if !ran.Load() {
			t.Error("three time slices passed, and the other goroutine has not run")
		}
	})
}

func TestBacklogWaitsForOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLane()
		for range cap(l.turns) {
			<-l.turns
		}
		var passed atomic.Int64
		for range 1000 {
			go func() { l.Wait(); passed.Add(1) }()
		}
		check := func(wantPassed int64) {
			t.Helper()
			if synctest.Wait(); passed.Load() != wantPassed || l.Waiting.Load() != 1000-wantPassed {
				t.Errorf("%d passed and %d wait, want %d of 1000 to pass", passed.Load(), l.Waiting.Load(), wantPassed)
			}
		}
		check(0)
		l.turns <- time.Now()
		check(1000)
	})
}

func TestSlotsBoundComputations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := NewLane(), time.Now()
		ends := make(chan time.Duration)
		for range 3 * cap(l.Slots) {
			go func() {
				l.Acquire()
				time.Sleep(time.Second)
				l.Release()
				ends <- time.Since(start)
			}()
		}
		for i := range 3 * cap(l.Slots) {
			if got, want := <-ends, time.Duration(1+i/cap(l.Slots))*time.Second; got != want {
				t.Errorf("computation %d ended after %v, want %v", i, got, want)
			}
		}
	})
}
