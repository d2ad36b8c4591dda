package main

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/dev/process"
	"praetor/internal/dev/testdepth"
)

// kvWriter writes keys sequentially to any server that accepts them, and records which
// writes were acknowledged and when.
type kvWriter struct {
	servers  process.Cluster
	stop     chan struct{}
	done     sync.WaitGroup
	next     int
	acked    []int
	mu       sync.Mutex
	ackTimes []time.Time
	ackCount atomic.Int64
}

func startWriter(ps process.Cluster) *kvWriter {
	w := &kvWriter{servers: ps, stop: make(chan struct{})}
	w.done.Add(1)
	go w.run()
	return w
}

func (w *kvWriter) run() {
	defer w.done.Done()
	target := 0
	pace := time.NewTicker(testdepth.Pick(0, 20*time.Millisecond, 2*time.Millisecond)) // leaves CPU for other tests
	defer pace.Stop()
	for {
		select {
		case <-w.stop:
			return
		case <-pace.C:
		}
		resp, err := w.servers[target].Do("PUT", fmt.Sprintf("/v1/kv/w/%06d", w.next), fmt.Sprint(w.next))
		if err != nil || resp.Status != 200 {
			target = (target + 1) % len(w.servers)
			continue // the outcome is unknown, so retry the same write
		}
		w.mu.Lock()
		w.acked = append(w.acked, w.next)
		w.ackTimes = append(w.ackTimes, time.Now())
		w.mu.Unlock()
		w.ackCount.Add(1)
		w.next++
	}
}

// timeToNextWrite returns the time from since until the next acknowledged write.
func (w *kvWriter) timeToNextWrite(t testing.TB, since time.Time) (gap time.Duration) {
	t.Helper()
	process.Eventually(t, func() string {
		w.mu.Lock()
		defer w.mu.Unlock()
		i, _ := slices.BinarySearchFunc(w.ackTimes, since, time.Time.Compare)
		if i == len(w.ackTimes) {
			return "no write has been accepted"
		}
		gap = w.ackTimes[i].Sub(since)
		return ""
	})
	return gap
}

// verify stops the writer and checks that each server has every acknowledged
// write.
func (w *kvWriter) verify(t testing.TB) {
	t.Helper()
	close(w.stop)
	w.done.Wait()
	for _, p := range w.servers {
		p.AwaitReady()
		found := map[string]bool{}
		for _, k := range process.GetJSON[[]string](p, "/v1/kv/w/?keys") {
			found[k] = true
		}
		for _, n := range w.acked {
			if !found[fmt.Sprintf("w/%06d", n)] {
				t.Errorf("write %d was acknowledged but is missing on %s", n, p.IP)
			}
		}
	}
	t.Logf("checked %d acknowledged writes on every server", len(w.acked))
}

func median(ds []time.Duration) time.Duration {
	slices.Sort(ds)
	return ds[len(ds)/2].Round(time.Millisecond)
}

// rounds returns how many times to repeat a fault at the current test depth.
func rounds(normal, full int) int { return testdepth.Pick(normal, normal, full) }

// TestLeaderKilledRepeatedly repeatedly kills the leader with SIGKILL and restarts it
// while a client writes. No acknowledged write may be lost.
func TestLeaderKilledRepeatedly(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "kills the leader")
	ps := process.StartCluster(t, 3)
	w := startWriter(ps)
	var gaps []time.Duration
	for range rounds(2, 20) {
		w.awaitWrites(t, 20)
		leader := ps.AwaitLeader()
		killed := time.Now()
		leader.Kill()
		gaps = append(gaps, w.timeToNextWrite(t, killed))
		leader.Start().AwaitReady()
	}
	w.verify(t)
	t.Logf("gap to the next accepted write, %d kills: median %v, longest %v",
		len(gaps), median(gaps), gaps[len(gaps)-1].Round(time.Millisecond))
}

// TestAllServersKilledAtOnce is like TestLeaderKilledRepeatedly, but leaves no server
// to take over.
func TestAllServersKilledAtOnce(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "kills every server")
	ps := process.StartCluster(t, 3)
	w := startWriter(ps)
	var gaps []time.Duration
	for range rounds(1, 5) {
		w.awaitWrites(t, 20)
		for _, p := range ps {
			p.Signal(os.Kill) // kill them all before waiting for any
		}
		for _, p := range ps {
			p.Kill()
		}
		restarted := time.Now()
		for _, p := range ps {
			p.Start()
		}
		gaps = append(gaps, w.timeToNextWrite(t, restarted))
	}
	w.verify(t)
	t.Logf("gap from restart to the next accepted write, %d times: median %v", len(gaps), median(gaps))
}

// TestFollowerCatchesUpFromSnapshot keeps a follower down for so many writes that it
// needs a snapshot.
func TestFollowerCatchesUpFromSnapshot(t *testing.T) {
	t.Parallel()
	writes, limits := 300, "-hcl=raft_snapshot_threshold = 200, raft_trailing_logs = 10"
	if testdepth.Full() {
		writes, limits = 20_000, "-hcl=raft_snapshot_threshold = 16384" // the default
	}
	ps := process.StartCluster(t, 3, limits, `-hcl=raft_snapshot_interval = "1ms"`)
	leader := ps.AwaitLeader()
	follower := ps.Except(leader)[0]
	follower.Kill()
	// The leader retains its log for a follower that has responded recently.
	awaitMembers(leader, "", api.MemberFailed, follower.Flag("node"))
	writeKeys(t, leader, writes, 64, " is the value")
	leader.AwaitLog("compacts up to")
	follower.Start()
	restarted := time.Now()
	follower.AwaitResponse(200, "", "GET", fmt.Sprintf("/v1/kv/fill/%06d?stale", writes-1), "")
	follower.AwaitLog("restores snapshot")
	t.Logf("caught up with %d writes %v after its start", writes, time.Since(restarted).Round(time.Millisecond))
}
