package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/lib/metric"
)

// A sample is the result of one measurement of one target.
type sample struct {
	times   metric.Distribution
	elapsed time.Duration // how long times were counted
	cpu     time.Duration // that the target's processes used in elapsed; 0 if it is not known
	errors  uint64
	err     error // one of the errors
}

// rate returns the number of answers per second.
func (s *sample) rate() float64 {
	if s.elapsed == 0 {
		return 0
	}
	return float64(s.times.Summary().Count) / s.elapsed.Seconds()
}

// An exchange sends one request and reads its answer. next is the number of the
// exchange on its connection.
type exchange func(next int) error

// An opener opens the connection of a worker. end closes it, and may interrupt
// an exchange.
type opener func(worker int) (do exchange, end func() error, err error)

// The phases of a closed loop.
const (
	warming = iota
	counting
	stopping
)

// span is the duration of a closed loop.
type span struct{ warmup, count time.Duration }

// closedLoop runs workers that each make one exchange after the other. cpu
// returns the CPU time that the target's processes have used so far.
func closedLoop(ctx context.Context, workers int, s span, open opener, cpu func() time.Duration) (*sample, error) {
	var phase atomic.Int32
	var running sync.WaitGroup
	total, parts := new(sample), make([]sample, workers)
	var ends []func() error
	defer func() {
		phase.Store(stopping)
		for _, end := range ends {
			end()
		}
		running.Wait()
	}()
	for i := range workers {
		do, end, err := open(i)
		if err != nil {
			return nil, err
		}
		ends = append(ends, end)
		running.Go(func() { parts[i].work(do, &phase, &total.times) })
	}
	if err := pause(ctx, s.warmup); err != nil {
		return nil, err
	}
	phase.Store(counting)
	began, used := time.Now(), cpu()
	err := pause(ctx, s.count)
	phase.Store(stopping)
	total.elapsed, total.cpu = time.Since(began), cpu()-used
	late := time.AfterFunc(lateAnswer, func() {
		for _, end := range ends {
			end()
		}
	})
	running.Wait()
	late.Stop()
	for i := range parts {
		if total.errors += parts[i].errors; parts[i].err != nil {
			total.err = parts[i].err
		}
	}
	return total, err
}

// work makes exchanges until the loop stops or there are too many errors.
func (s *sample) work(do exchange, phase *atomic.Int32, times *metric.Distribution) {
	from := time.Now()
	for next := 0; phase.Load() != stopping; next++ {
		counted := phase.Load() == counting // the last exchange counts too, because it may be the slowest
		err := do(next)
		now := time.Now()
		switch {
		case err != nil:
			s.errors++
			s.err = err
			if s.errors > maxErrors {
				return
			}
		case counted:
			times.Add(now.Sub(from))
		}
		from = now
	}
}

// lateAnswer is how long the loop waits for the last answers.
const lateAnswer = 30 * time.Second

// maxErrors is the number of errors after which a worker gives up.
const maxErrors = 1000

// pause waits for d. It returns an error if ctx ends earlier.
func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("interrupted: %w", context.Cause(ctx))
	}
}
