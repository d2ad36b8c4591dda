package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api/client"
)

// scriptedRead is one result of a scripted read function.
type scriptedRead struct {
	index uint64
	err   error
	delay time.Duration
}

func TestWatchTracksIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("broken")
		script := []scriptedRead{
			{index: 7}, {index: 7, delay: 5 * time.Minute}, {index: 9},
			{err: broken}, {err: broken}, {err: broken}, {index: 9, delay: 5 * time.Minute}, {index: 12},
			{index: 3}, {index: 3}, {index: 4}, {index: 0}, {index: 4, delay: 5 * time.Minute},
		}
		var indexes []uint64
		var seen []string
		ctx, cancel := context.WithCancel(t.Context())
		read := func(ctx context.Context, o client.QueryOptions) (string, client.QueryMeta, error) {
			if indexes = append(indexes, o.Index); len(indexes) > len(script) {
				cancel()
				return "", client.QueryMeta{}, ctx.Err()
			}
			step := script[len(indexes)-1]
			time.Sleep(step.delay)
			return fmt.Sprint("at ", step.index), client.QueryMeta{Index: step.index}, step.err
		}
		start := time.Now()
		for v, err := range client.Watch(ctx, client.QueryOptions{}, read) {
			if err != nil {
				v = "error"
			}
			seen = append(seen, v)
		}
		if want := []string{"at 7", "at 9", "error", "error", "error", "at 12", "at 3", "at 4", "error"}; !slices.Equal(seen, want) {
			t.Errorf("got %q, want %q", seen, want)
		}
		if want := []uint64{0, 7, 7, 9, 9, 9, 9, 9, 12, 0, 3, 4, 4, 4}; !slices.Equal(indexes, want) {
			t.Errorf("requested indexes = %v, want %v", indexes, want)
		}
		// The backoffs are 200, 400 and 800 ms, plus 200 ms after the response without
		// an index. Jitter shortens each by up to half.
		if d := time.Since(start) - 15*time.Minute; d < 800*time.Millisecond || d > 1600*time.Millisecond {
			t.Errorf("total backoff = %v, want 800ms to 1.6s", d)
		}
	})
}

func TestWatchStopsDuringBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		start, attempts := time.Now(), 0
		read := func(context.Context, client.QueryOptions) (int, client.QueryMeta, error) {
			return 0, client.QueryMeta{}, errBroken
		}
		for range client.Watch(ctx, client.QueryOptions{}, read) {
			attempts++
		}
		if d := time.Since(start); d != 10*time.Minute || attempts < 25 || attempts > 60 {
			t.Errorf("got %d attempts in %v, want 25 to 60 in 10m (eventually one every 15 to 30s)", attempts, d)
		}
		for range client.Watch(t.Context(), client.QueryOptions{}, read) {
			break // exiting the loop early is allowed
		}
	})
}

// A failing check may change its output constantly. A client that watches only passing
// instances then gets the same result each time, with a higher index.
func TestWatchIgnoresHigherIndexAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 59*time.Minute)
		defer cancel()
		index := uint64(0)
		read := func(context.Context, client.QueryOptions) ([]string, client.QueryMeta, error) {
			time.Sleep(time.Minute)
			index++
			return []string{"web", fmt.Sprint("db", index/20)}, client.QueryMeta{Index: index}, nil
		}
		var seen []string
		for v, err := range client.Watch(ctx, client.QueryOptions{}, read) {
			if err != nil {
				t.Fatal(err)
			}
			seen = append(seen, v[1])
		}
		if want := []string{"db0", "db1", "db2"}; !slices.Equal(seen, want) {
			t.Errorf("got %q, want %q", seen, want)
		}
	})
}

// A prepared query responds immediately, regardless of the requested index.
func TestWatchPollsNonBlockingReadOncePerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for wait, want := range map[time.Duration]int{0: 61, time.Minute: 61, 100 * time.Millisecond: 601} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			reads, yields := 0, 0
			read := func(context.Context, client.QueryOptions) (int, client.QueryMeta, error) {
				reads++
				return reads, client.QueryMeta{Index: 7}, nil
			}
			for range client.Watch(ctx, client.QueryOptions{Wait: wait}, read) {
				yields++
			}
			cancel()
			if yields != 1 || reads < want-1 || reads > want+1 {
				t.Errorf("wait %v: got %d reads and %d values in a minute, want %d and 1", wait, reads, yields, want)
			}
		}
	})
}

func TestWatchYieldsEveryChangeAndResetsBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// An empty value is a failure. The first read repeats the caller's index.
		script := []string{"a", "b", "a", "a", "", "", "", "", "a", "", "b"}
		var seen []string
		var last time.Time
		reads := 0
		read := func(_ context.Context, o client.QueryOptions) (v string, _ client.QueryMeta, err error) {
			if reads == len(script)-1 && time.Since(last) > 200*time.Millisecond {
				t.Errorf("waited %v after the first failure since a success", time.Since(last))
			}
			if v, last = script[reads], time.Now(); v == "" {
				err = errBroken
			}
			reads++
			return v, client.QueryMeta{Index: uint64(reads)}, err
		}
		for v := range client.Watch(t.Context(), client.QueryOptions{Index: 1}, read) {
			if seen = append(seen, v); reads == len(script) {
				break
			}
		}
		assertEqual(t, "values", seen, []string{"a", "b", "a", "", "", "", "", "", "b"}, nil)
	})
}
