package slowlock

import (
	"context"
	"time"
)

// Sleep waits until d has passed or ctx is done. It returns false if ctx is done.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Wake signals the goroutine that receives from c, without blocking. c must have a buffer of
// one, so that the signals sent while that goroutine is busy count as one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
