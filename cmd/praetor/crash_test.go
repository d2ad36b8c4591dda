package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/dev/testdepth"
)

// startCluster starts n servers that discover each other through gossip.
func startCluster(t testing.TB, n int, extraArgs ...string) []*agentProcess {
	t.Helper()
	return startClusterWithBinary(t, "", n, extraArgs...)
}

// startClusterWithBinary is like startCluster but runs the given binary.
func startClusterWithBinary(t testing.TB, binary string, n int, extraArgs ...string) []*agentProcess {
	t.Helper()
	ips := reserveAddrs(t, n)
	ps := make([]*agentProcess, n)
	if !electionsExpected(t) {
		extraArgs = append([]string{slowElections}, extraArgs...)
	}
	for i, ip := range ips {
		args := []string{"-server", fmt.Sprintf("-bootstrap-expect=%d", n), "-node=" + fmt.Sprintf("s%d", i+1),
			"-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + ips[0], "-retry-join=" + ips[1]}
		ps[i] = startProcess(t, &agentProcess{t: t, ip: ip, binary: binary, args: append(args, extraArgs...)})
	}
	for _, p := range ps {
		p.awaitReady()
	}
	return ps
}

// awaitLeader waits for a leader and returns its process.
func awaitLeader(t testing.TB, ps []*agentProcess) *agentProcess {
	t.Helper()
	var leader *agentProcess
	eventually(t, func() string {
		for _, p := range ps {
			resp, err := p.do("GET", "/v1/status/leader", "")
			if err != nil {
				continue
			}
			for _, q := range ps {
				if strings.Contains(resp.body, q.ip+":") {
					leader = q
					return ""
				}
			}
		}
		return "no leader"
	})
	return leader
}

// except returns a copy of ps without the excluded process.
func except(ps []*agentProcess, excluded *agentProcess) []*agentProcess {
	return slices.DeleteFunc(slices.Clone(ps), func(p *agentProcess) bool { return p == excluded })
}

// kvWriter writes keys sequentially to any server that accepts them, and records which
// writes were acknowledged and when.
type kvWriter struct {
	servers  []*agentProcess
	stop     chan struct{}
	done     sync.WaitGroup
	next     int
	acked    []int
	mu       sync.Mutex
	ackTimes []time.Time
	ackCount atomic.Int64
}

func startWriter(ps []*agentProcess) *kvWriter {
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
		resp, err := w.servers[target].do("PUT", fmt.Sprintf("/v1/kv/w/%06d", w.next), fmt.Sprint(w.next))
		if err != nil || resp.status != 200 {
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
	eventually(t, func() string {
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
		p.awaitReady()
		found := map[string]bool{}
		for _, k := range getJSON[[]string](p, "/v1/kv/w/?keys") {
			found[k] = true
		}
		for _, n := range w.acked {
			if !found[fmt.Sprintf("w/%06d", n)] {
				t.Errorf("write %d was acknowledged but is missing on %s", n, p.ip)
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
	expectElections(t, "kills the leader")
	ps := startCluster(t, 3)
	w := startWriter(ps)
	var gaps []time.Duration
	for range rounds(2, 20) {
		w.awaitWrites(t, 20)
		leader := awaitLeader(t, ps)
		killed := time.Now()
		leader.kill()
		gaps = append(gaps, w.timeToNextWrite(t, killed))
		leader.run()
		leader.awaitReady()
	}
	w.verify(t)
	t.Logf("gap to the next accepted write, %d kills: median %v, longest %v", len(gaps), median(gaps), gaps[len(gaps)-1].Round(time.Millisecond))
}

// TestAllServersKilledAtOnce is like TestLeaderKilledRepeatedly, but leaves no server
// to take over.
func TestAllServersKilledAtOnce(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ps := startCluster(t, 3)
	w := startWriter(ps)
	var gaps []time.Duration
	for range rounds(1, 5) {
		w.awaitWrites(t, 20)
		for _, p := range ps {
			p.signal(9) // SIGKILL them all before waiting for any
		}
		for _, p := range ps {
			p.kill()
		}
		restarted := time.Now()
		for _, p := range ps {
			p.run()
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
	ps := startCluster(t, 3, limits, `-hcl=raft_snapshot_interval = "1ms"`)
	leader := awaitLeader(t, ps)
	follower := except(ps, leader)[0]
	follower.kill()
	// The leader retains its log for a follower that has responded recently.
	leader.awaitMembers("", api.MemberFailed, follower.flagValue("node"))
	writeKeys(t, leader, writes)
	leader.awaitLog("compacts up to")
	follower.run()
	restarted := time.Now()
	eventually(t, func() string {
		resp, err := follower.do("GET", fmt.Sprintf("/v1/kv/fill/%06d?stale", writes-1), "")
		if err != nil || resp.status != 200 {
			return fmt.Sprint("not caught up: ", err, resp.status)
		}
		return ""
	})
	follower.awaitLog("restores snapshot")
	t.Logf("caught up with %d writes %v after its start", writes, time.Since(restarted).Round(time.Millisecond))
}

// writeKeys writes n keys concurrently.
func writeKeys(t *testing.T, p *agentProcess, n int) {
	t.Helper()
	client := pooledClient(64)
	var next atomic.Int64
	var failed atomic.Pointer[string]
	var wg sync.WaitGroup
	for range 64 {
		wg.Go(func() {
			for failed.Load() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := put(client, p.ip, fmt.Sprintf("fill/%06d", i)); err != nil {
					s := err.Error()
					failed.Store(&s)
				}
			}
		})
	}
	wg.Wait()
	if s := failed.Load(); s != nil {
		t.Fatal(*s)
	}
}
