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

// cluster starts n servers that find each other through gossip.
func cluster(t testing.TB, n int, more ...string) []*process {
	t.Helper()
	return clusterOf(t, "", n, more...)
}

// clusterOf is cluster with another version of the program.
func clusterOf(t testing.TB, program string, n int, more ...string) []*process {
	t.Helper()
	ips := ownAddrs(t, n)
	ps := make([]*process, n)
	if !electionsExpected(t) {
		more = append([]string{slowElections}, more...)
	}
	for i, ip := range ips {
		args := []string{"-server", fmt.Sprintf("-bootstrap-expect=%d", n), "-node=" + fmt.Sprintf("s%d", i+1),
			"-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + ips[0], "-retry-join=" + ips[1]}
		ps[i] = startProcess(t, &process{t: t, ip: ip, program: program, args: append(args, more...)})
	}
	for _, p := range ps {
		p.ready()
	}
	return ps
}

// leaderOf returns the process of the leader.
func leaderOf(t testing.TB, ps []*process) *process {
	t.Helper()
	var leader *process
	eventually(t, func() string {
		for _, p := range ps {
			a, err := p.do("GET", "/v1/status/leader", "")
			if err != nil {
				continue
			}
			for _, q := range ps {
				if strings.Contains(a.body, q.ip+":") {
					leader = q
					return ""
				}
			}
		}
		return "no leader"
	})
	return leader
}

// except returns the processes without one of them.
func except(ps []*process, without *process) []*process {
	return slices.DeleteFunc(slices.Clone(ps), func(p *process) bool { return p == without })
}

// writer writes keys one after the other, to any server that accepts them, and
// remembers which writes were acknowledged, and when.
type writer struct {
	ps    []*process
	stop  chan struct{}
	done  sync.WaitGroup
	next  int
	acked []int
	mu    sync.Mutex
	times []time.Time
	count atomic.Int64
}

func startWriter(ps []*process) *writer {
	w := &writer{ps: ps, stop: make(chan struct{})}
	w.done.Add(1)
	go w.run()
	return w
}

func (w *writer) run() {
	defer w.done.Done()
	at := 0
	pace := time.NewTicker(testdepth.Pick(0, 20*time.Millisecond, 2*time.Millisecond)) // leaves CPU for other tests
	defer pace.Stop()
	for {
		select {
		case <-w.stop:
			return
		case <-pace.C:
		}
		a, err := w.ps[at].do("PUT", fmt.Sprintf("/v1/kv/w/%06d", w.next), fmt.Sprint(w.next))
		if err != nil || a.status != 200 {
			at = (at + 1) % len(w.ps)
			continue // the write may have succeeded or not: repeat it
		}
		w.mu.Lock()
		w.acked = append(w.acked, w.next)
		w.times = append(w.times, time.Now())
		w.mu.Unlock()
		w.count.Add(1)
		w.next++
	}
}

// gap returns the time from at to the next acknowledged write.
func (w *writer) gap(t testing.TB, at time.Time) (gap time.Duration) {
	t.Helper()
	eventually(t, func() string {
		w.mu.Lock()
		defer w.mu.Unlock()
		i, _ := slices.BinarySearchFunc(w.times, at, time.Time.Compare)
		if i == len(w.times) {
			return "no write is accepted"
		}
		gap = w.times[i].Sub(at)
		return ""
	})
	return gap
}

// verify stops the writer and checks that each server has every acknowledged
// write.
func (w *writer) verify(t testing.TB) {
	t.Helper()
	close(w.stop)
	w.done.Wait()
	for _, p := range w.ps {
		p.ready()
		found := map[string]bool{}
		for _, k := range get[[]string](p, "/v1/kv/w/?keys") {
			found[k] = true
		}
		for _, n := range w.acked {
			if !found[fmt.Sprintf("w/%06d", n)] {
				t.Errorf("write %d was acknowledged and is not on %s", n, p.ip)
			}
		}
	}
	t.Logf("%d writes were acknowledged, none is missing on any server", len(w.acked))
}

func median(ds []time.Duration) time.Duration {
	slices.Sort(ds)
	return ds[len(ds)/2].Round(time.Millisecond)
}

// rounds returns how often to repeat a fault, by test depth.
func rounds(normal, full int) int { return testdepth.Pick(normal, normal, full) }

// TestLeaderKilledTwentyTimes kills the leader with -9 and restarts it, again
// and again, while a client writes. No acknowledged write may be lost.
func TestLeaderKilledTwentyTimes(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills the leader")
	ps := cluster(t, 3)
	w := startWriter(ps)
	var gaps []time.Duration
	for range rounds(2, 20) {
		w.more(t, 20)
		leader := leaderOf(t, ps)
		at := time.Now()
		leader.kill()
		gaps = append(gaps, w.gap(t, at))
		leader.run()
		leader.ready()
	}
	w.verify(t)
	t.Logf("gap to the next accepted write, %d kills: median %v, longest %v", len(gaps), median(gaps), gaps[len(gaps)-1].Round(time.Millisecond))
}

// TestAllServersKilledAtOnce is the same, but no server is left to take over.
func TestAllServersKilledAtOnce(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ps := cluster(t, 3)
	w := startWriter(ps)
	var gaps []time.Duration
	for range rounds(1, 5) {
		w.more(t, 20)
		for _, p := range ps {
			p.signal(9)
		}
		for _, p := range ps {
			p.kill()
		}
		at := time.Now()
		for _, p := range ps {
			p.run()
		}
		gaps = append(gaps, w.gap(t, at))
	}
	w.verify(t)
	t.Logf("gap from restart to the next accepted write, %d times: median %v", len(gaps), median(gaps))
}

// TestFollowerAwayForManyWritesCatchesUp keeps a follower down for so many
// writes that it needs a snapshot.
func TestFollowerAwayForManyWritesCatchesUp(t *testing.T) {
	t.Parallel()
	writes, limits := 300, "-hcl=raft_snapshot_threshold = 200, raft_trailing_logs = 10"
	if testdepth.Full() {
		writes, limits = 20_000, "-hcl=raft_snapshot_threshold = 16384" // the default
	}
	ps := cluster(t, 3, limits, `-hcl=raft_snapshot_interval = "1ms"`)
	leader := leaderOf(t, ps)
	away := except(ps, leader)[0]
	away.kill()
	// The leader keeps its log for a follower that it has heard from recently.
	leader.lists("", api.MemberFailed, away.option("node"))
	fill(t, leader, writes)
	leader.says("compacts up to")
	away.run()
	at := time.Now()
	eventually(t, func() string {
		a, err := away.do("GET", fmt.Sprintf("/v1/kv/fill/%06d?stale", writes-1), "")
		if err != nil || a.status != 200 {
			return fmt.Sprint("not caught up: ", err, a.status)
		}
		return ""
	})
	away.says("restores snapshot")
	t.Logf("caught up with %d writes %v after its start", writes, time.Since(at).Round(time.Millisecond))
}

// fill writes n keys over many connections.
func fill(t *testing.T, p *process, n int) {
	t.Helper()
	client := pooled(64)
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

// The first server has the option to form a cluster alone, as in many
// tutorials. After a power failure it has a new disk, and starts before the
// other servers, which have the data. It must not form a new cluster.
func TestFirstServerComesBackEmpty(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ips := ownAddrs(t, 3)
	args := func(i int, dir string, more ...string) []string {
		return append(more, "-server", "-node="+ips[i], "-bind="+ips[i], "-client="+ips[i], "-data-dir="+dir, "-retry-join="+ips[(i+1)%3], "-retry-interval=1s")
	}
	ps := []*process{start(t, ips[0], args(0, t.TempDir(), "-bootstrap-expect=1")...)}
	for i := 1; i < 3; i++ {
		ps = append(ps, start(t, ips[i], args(i, t.TempDir())...))
	}
	becomes(t, ps[0].ready(), ips...)
	ps[0].must(200, "PUT", "/v1/kv/colour", "red")
	for _, p := range ps {
		p.kill()
	}
	ps[0] = start(t, ips[0], args(0, t.TempDir(), "-bootstrap-expect=1")...)
	eventually(t, func() string {
		if strings.Count(ps[0].out.String(), "nobody to join answers") < 2 {
			return "that it has asked twice: " + ps[0].out.String()
		}
		return ""
	})
	ps[1].run()
	ps[2].run()
	if got := ps[0].ready().must(200, "GET", "/v1/kv/colour?raw", "").body; got != "red" {
		t.Errorf("the key is %q", got)
	}
}
