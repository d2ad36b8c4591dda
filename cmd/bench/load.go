package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/lib/metric"
	"praetor/internal/lib/slowlock"
)

// A sample is the result of one measurement of one target.
type sample struct {
	latencies metric.Distribution
	elapsed   time.Duration // length of the measurement
	cpu       time.Duration // used by the target's processes during elapsed; 0 if unknown
	errors    uint64
	err       error // one of the errors
}

// rate returns the number of responses per second.
func (s *sample) rate() float64 {
	if s.elapsed == 0 {
		return 0
	}
	return float64(s.latencies.Summary().Count) / s.elapsed.Seconds()
}

// speed returns the value that ratios compare: the rate or, for a workload without one,
// the inverse of the longest latency. It is 0 if no request succeeded.
func (s *sample) speed() float64 {
	if longest := s.latencies.Summary().Max; s.elapsed == 0 && longest > 0 {
		return 1 / longest.Seconds()
	}
	return s.rate()
}

// An exchange sends one request and reads its response. seq is the exchange's sequence
// number on its connection.
type exchange func(seq int) error

// An opener opens a worker's connection. closeConn closes it, and may interrupt an
// exchange.
type opener func(worker int) (do exchange, closeConn func() error, err error)

// The phases of a closed loop.
const (
	phaseWarmup = iota
	phaseMeasure
	phaseStop
)

// phaseDurations holds the durations of a closed loop's warm-up and measurement phases.
type phaseDurations struct{ warmup, measure time.Duration }

// closedLoop runs workers that each perform exchanges back to back. cpu returns the CPU
// time that the target's processes have used so far.
func closedLoop(
	ctx context.Context, workers int, durations phaseDurations, open opener, cpu func() time.Duration,
) (*sample, error) {
	var phase atomic.Int32
	var running sync.WaitGroup
	total, perWorker := new(sample), make([]sample, workers)
	var closers []func() error
	defer func() {
		phase.Store(phaseStop)
		for _, closeConn := range closers {
			closeConn()
		}
		running.Wait()
	}()
	for i := range workers {
		do, closeConn, err := open(i)
		if err != nil {
			return nil, err
		}
		closers = append(closers, closeConn)
		running.Go(func() { perWorker[i].runWorker(do, &phase, &total.latencies) })
	}
	if err := sleep(ctx, durations.warmup); err != nil {
		return nil, err
	}
	phase.Store(phaseMeasure)
	start, cpuBefore := time.Now(), cpu()
	err := sleep(ctx, durations.measure)
	phase.Store(phaseStop)
	total.elapsed, total.cpu = time.Since(start), cpu()-cpuBefore
	drainTimer := time.AfterFunc(drainTimeout, func() {
		for _, closeConn := range closers {
			closeConn()
		}
	})
	running.Wait()
	drainTimer.Stop()
	for i := range perWorker {
		if total.errors += perWorker[i].errors; perWorker[i].err != nil {
			total.err = perWorker[i].err
		}
	}
	return total, err
}

// runWorker performs exchanges until the loop stops or too many have failed.
func (s *sample) runWorker(do exchange, phase *atomic.Int32, latencies *metric.Distribution) {
	start := time.Now()
	for seq := 0; phase.Load() != phaseStop; seq++ {
		// decided at the start, so that the last exchange counts; it may be the slowest
		counted := phase.Load() == phaseMeasure
		err := do(seq)
		now := time.Now()
		switch {
		case err != nil:
			s.errors++
			s.err = err
			if s.errors > maxErrors {
				return
			}
		case counted:
			latencies.Add(now.Sub(start))
		}
		start = now
	}
}

// drainTimeout is how long closedLoop waits for the final responses.
const drainTimeout = 30 * time.Second

// maxErrors is the number of errors after which a worker gives up.
const maxErrors = 1000

// sleep waits for d. It returns an error if ctx is canceled first.
func sleep(ctx context.Context, d time.Duration) error {
	if !slowlock.Sleep(ctx, d) {
		return fmt.Errorf("interrupted: %w", context.Cause(ctx))
	}
	return nil
}
