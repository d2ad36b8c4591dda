package main

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A writerGroup writes small keys in the background and records the longest write
// latency.
type writerGroup struct {
	running     sync.WaitGroup
	done        chan struct{}
	longestWait atomic.Int64 // nanoseconds
	written     atomic.Int64
}

// fixedRateWriters is the number of writers that share a fixed write rate.
const fixedRateWriters = 64

// startWriters starts one writer for each address, each of which writes again as soon
// as it gets a response. If rate is not 0, it instead starts fixedRateWriters writers
// that together make rate writes per second.
func startWriters(addrs []string, rate int) *writerGroup {
	w := &writerGroup{done: make(chan struct{})}
	n, interval := len(addrs), time.Duration(0)
	if rate > 0 {
		n, interval = fixedRateWriters, time.Second*fixedRateWriters/time.Duration(rate)
	}
	for i := range n {
		w.running.Go(func() { w.write(addrs[i%len(addrs)], fmt.Sprintf("bench/beside/%d", i), interval) })
	}
	return w
}

// write repeatedly writes a key until the writers are stopped. It retries a failed
// write, and counts the whole time until success as one latency, as a user would.
func (w *writerGroup) write(addr, key string, interval time.Duration) {
	var c *conn
	next := time.Now()
	start := next
	for n := 0; !w.stopped(); n++ {
		if interval > 0 {
			next = next.Add(interval)
			// After a long delay, skip the missed writes instead of sending them in a
			// burst.
			if late := time.Since(next); late > interval {
				next = time.Now()
			}
			time.Sleep(time.Until(next))
			start = time.Now()
		}
		for {
			err := errors.New("not connected")
			if c == nil {
				c, err = dial(addr, 4096)
			}
			if c != nil {
				if _, err = c.doOK(encodeRequest("PUT", "/v1/kv/"+key, nthValue(n))); err != nil {
					c.Close()
					c = nil
				}
			}
			now := time.Now()
			w.recordWait(now.Sub(start))
			if err == nil {
				start = now
				w.written.Add(1)
				break
			}
			if w.stopped() {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	if c != nil {
		c.Close()
	}
}

func (w *writerGroup) stopped() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// recordWait updates the longest wait.
func (w *writerGroup) recordWait(d time.Duration) {
	for {
		old := w.longestWait.Load()
		if int64(d) <= old || w.longestWait.CompareAndSwap(old, int64(d)) {
			return
		}
	}
}

// stop stops the writers. It returns the longest wait and the number of successful
// writes.
func (w *writerGroup) stop() (longest time.Duration, written int64) {
	close(w.done)
	w.running.Wait()
	return time.Duration(w.longestWait.Load()), w.written.Load()
}

// runWorkers runs n workers concurrently and returns their joined errors.
func runWorkers(n int, work func(worker int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = work(i) })
	}
	running.Wait()
	return errors.Join(errs...)
}
