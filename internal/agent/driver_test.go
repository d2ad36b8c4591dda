package agent

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/network/memnet"
	"praetor/internal/state"
	"praetor/kv"
)

const concurrentWriters = 64

// startWrites starts concurrentWriters writes, each after the loop has gone idle, so that
// only the hold can batch them. The returned function waits for their responses.
func startWrites(t *testing.T, d *driver) (wait func()) {
	var writers sync.WaitGroup
	for i := range concurrentWriters {
		writers.Go(func() {
			cmd := state.KVCommand(kv.Command{Op: kv.OpSet, Key: fmt.Sprint("key", i)})
			if _, err := d.Write(t.Context(), cmd); err != nil {
				t.Errorf("write %d: %v", i, err)
			}
		})
		synctest.Wait()
	}
	return writers.Wait
}

func TestHeldWritesStartWhenEarlierOnesCommit(t *testing.T) {
	runMemCluster(t, "fast network", func(c *memCluster) {
		leader, follower := c.leaderAndFollower()
		for _, n := range []int{leader, follower} {
			start := time.Now()
			startWrites(c.t, c.agents[n].server.driver)()
			if elapsed := time.Since(start); elapsed >= maxWriteHold {
				c.t.Errorf("the writes to n%d took %v, want less than %v", n, elapsed, maxWriteHold)
			}
		}
	})
}

func TestWritesAreHeldForLimitedTime(t *testing.T) {
	runMemCluster(t, "slow network", func(c *memCluster) {
		c.net.AddRule(memnet.Rule{Port: 8300, Delay: 4 * maxWriteHold})
		leader, follower := c.leaderAndFollower()
		for _, n := range []int{leader, follower} {
			d := c.agents[n].server.driver
			inFlight := func() (writes int) {
				c.must(d.Call(c.t.Context(), func(time.Duration) { writes = d.core.WritesInFlight() }))
				return writes
			}
			wait := startWrites(c.t, d)
			// The leader may have added a write of its own.
			if got := inFlight(); got < holdThreshold || got >= 2*holdThreshold {
				c.t.Errorf("n%d has %d writes in flight during the hold, want about %d", n, got, holdThreshold)
			}
			time.Sleep(maxWriteHold)
			if got := inFlight(); got < concurrentWriters {
				c.t.Errorf("n%d has %d writes in flight after the hold, want all %d", n, got, concurrentWriters)
			}
			wait()
		}
	})
}
