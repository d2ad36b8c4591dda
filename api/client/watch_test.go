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

// scriptedRead is one answer of a scripted reader.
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
			a := script[len(indexes)-1]
			time.Sleep(a.delay)
			return fmt.Sprint("at ", a.index), client.QueryMeta{Index: a.index}, a.err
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
			t.Errorf("asked from %v, want %v", indexes, want)
		}
		// Waits of 200, 400 and 800 ms, and 200 ms after the answer without an
		// index, each by up to a half less.
		if d := time.Since(start) - 15*time.Minute; d < 800*time.Millisecond || d > 1600*time.Millisecond {
			t.Errorf("waited %v between attempts", d)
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
			t.Errorf("%d attempts in %v: after some they come every 15 to 30 s", attempts, d)
		}
		for range client.Watch(t.Context(), client.QueryOptions{}, read) {
			break // the loop may be left
		}
	})
}

// A failing check may change its output all day: who asks for passing instances
// gets the same answer each time, at a higher index.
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

// A prepared query answers at once, whatever index is asked for.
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
				t.Errorf("wait %v: asked %d times in a minute for %d states, want %d and 1", wait, reads, yields, want)
			}
		}
	})
}
