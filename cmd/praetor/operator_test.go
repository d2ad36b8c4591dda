package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/dev/testdepth"
)

// addServer starts one more server of a cluster.
func addServer(t testing.TB, ip, name string, seed *process) *process {
	t.Helper()
	return start(t, ip, "-server", "-node="+name, "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir(), "-retry-join="+seed.ip)
}

// voters returns the names of the voters, as the process sees them.
func voters(p *process) (names []string) {
	for _, s := range get[api.RaftConfiguration](p, "/v1/operator/raft/configuration").Servers {
		if s.Voter {
			names = append(names, s.Node)
		}
	}
	slices.Sort(names)
	return names
}

// awaitVoters waits until the voters are those.
func awaitVoters(t testing.TB, p *process, names ...string) {
	t.Helper()
	eventually(t, func() string {
		if got := voters(p); !slices.Equal(got, names) {
			return fmt.Sprintf("the voters are %v, want %v", got, names)
		}
		return ""
	})
}

// idOf returns a server's ID.
func idOf(p *process) string { return get[api.Self](p, "/v1/agent/self").Config.NodeID }

// longestWaits returns the times between two acknowledgements of the writer,
// the longest first.
func (w *writer) longestWaits() (waits []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := 1; i < len(w.times); i++ {
		waits = append(waits, w.times[i].Sub(w.times[i-1]))
	}
	slices.SortFunc(waits, func(a, b time.Duration) int { return int(b - a) })
	return waits
}

// awaitWrites waits until the writer has done n more writes.
func (w *writer) awaitWrites(t testing.TB, n int64) {
	t.Helper()
	before := w.count.Load()
	eventually(t, func() string {
		if w.count.Load() < before+n {
			return "the writer does not get on"
		}
		return ""
	})
}

// transferredLeadership reports whether a stopped server has told another one to start an
// election. A leader must at least have tried.
func transferredLeadership(t *testing.T, stopped *process, others []*process) bool {
	t.Helper()
	out := stopped.out.String()
	if !strings.Contains(out, "transfers the leadership to ") {
		if strings.LastIndex(out, "becomes leader") > strings.LastIndex(out, "steps down") {
			t.Errorf("%s led and hands over to nobody:\n%s", stopped.ip, out)
		}
		return false
	}
	return slices.ContainsFunc(others, func(p *process) bool {
		return strings.Contains(p.out.String(), "is told by "+stopped.flagValue("node")+" to campaign")
	})
}

// TestRollingRestart stops and starts three servers one after the other,
// including the leader, while eight clients write. A leader that is stopped
// must first transfer its leadership. Election timeouts are five times as long
// as usual, so that the leadership moves only because a server stops, and not
// because the machine is busy. The simulator's scenario rolling-restart shows
// how long the writes wait.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts the leader")
	ps := startCluster(t, 3, slowElections)
	var writers []*writer
	for range testdepth.Pick(2, 2, 8) {
		writers = append(writers, startWriter(ps))
	}
	w := writers[0]
	var gaps []time.Duration
	transfers := 0
	for range rounds(1, 4) {
		for i := range 3 { // the leader is the last one
			leader := awaitLeader(t, ps)
			p := leader
			if i < 2 {
				p = except(ps, leader)[i]
			}
			w.awaitWrites(t, 20)
			stopped := time.Now()
			p.signal(syscall.SIGTERM)
			gaps = append(gaps, w.gap(t, stopped))
			if code := p.wait(); code != 0 {
				t.Errorf("%s ended with %d", p.ip, code)
			}
			if transferredLeadership(t, p, except(ps, p)) {
				transfers++
			}
			p.run()
			p.ready()
		}
	}
	if transfers == 0 {
		t.Error("of the leaders that were stopped, none told another server to campaign")
	}
	var waits []time.Duration
	for _, w := range writers {
		w.verify(t)
		waits = append(waits, w.longestWaits()...)
	}
	slices.Sort(waits)
	slices.Reverse(waits)
	t.Logf("%d restarts, %d handovers: to the next accepted write: median %v, longest %v; longest waits of any write: %v",
		len(gaps), transfers, median(gaps), gaps[len(gaps)-1].Round(time.Millisecond), waits[:3])
}

// TestLeadershipIsTransferredUnderWrites transfers the leadership again and
// again while clients write.
func TestLeadershipIsTransferredUnderWrites(t *testing.T) {
	t.Parallel()
	expectElections(t, "transfers leadership")
	ps := startCluster(t, 3)
	w := startWriter(ps)
	for i := range rounds(3, 6) {
		w.awaitWrites(t, 20)
		target := ps[i%3]
		if out, errs, code := cli(t, "operator", "raft", "transfer-leader", "-id="+idOf(target), "-http-addr="+ps[(i+1)%3].ip+":8500"); code != 0 || out != "Success\n" {
			t.Fatalf("exit %d: %s%s", code, out, errs)
		}
		if l := awaitLeader(t, []*process{target}); l != target {
			t.Errorf("%s leads", l.ip)
		}
	}
	w.verify(t)
	t.Logf("longest waits of any write: %v", w.longestWaits()[:3])
}

// TestMembershipChangesUnderWrites adds a fourth and a fifth server, removes
// one, replaces the leader, and replaces a dead server, while clients write.
func TestMembershipChangesUnderWrites(t *testing.T) {
	t.Parallel()
	expectElections(t, "the leader leaves")
	ps := startCluster(t, 3)
	ips := reserveAddrs(t, 2)
	w := startWriter(ps)
	ps[0].mustDo(200, "PUT", "/v1/operator/autopilot/configuration", `{"ServerStabilizationTime": "1s"}`)
	four, five := addServer(t, ips[0], "s4", ps[0]), addServer(t, ips[1], "s5", ps[0])
	awaitVoters(t, ps[0], "s1", "s2", "s3", "s4", "s5")
	w.awaitWrites(t, 20)

	four.signal(syscall.SIGTERM) // it does not leave, so it must be removed
	four.wait()
	ps[1].mustDo(200, "DELETE", "/v1/operator/raft/peer?address="+four.ip+":8300", "")
	awaitVoters(t, ps[0], "s1", "s2", "s3", "s5")
	w.awaitWrites(t, 20)

	all := append(slices.Clone(ps), five)
	old := awaitLeader(t, all)
	if out, errs, code := cli(t, "leave", "-http-addr="+old.ip+":8500"); code != 0 {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
	old.wait()
	alive := except(all, old)
	eventually(t, func() string {
		if got := voters(alive[0]); len(got) != 3 {
			return fmt.Sprintf("the voters are %v", got)
		}
		return ""
	})

	four.run() // it comes back and is added again
	eventually(t, func() string {
		if got := voters(alive[0]); len(got) != 4 || !slices.Contains(got, "s4") {
			return fmt.Sprintf("the voters are %v", got)
		}
		return ""
	})
	if slices.Contains(ps, old) {
		old.run() // for verify
	}
	w.awaitWrites(t, 20)
	w.verify(t)
}

// When a new server has joined, the autopilot removes a dead one.
func TestNewServerReplacesDeadServer(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills a server that may be the leader")
	ps := startCluster(t, 3)
	ps[0].mustDo(200, "PUT", "/v1/operator/autopilot/configuration", `{"ServerStabilizationTime": "1s"}`)
	eventually(t, func() string {
		if a, err := ps[0].do("GET", "/v1/operator/autopilot/health", ""); err != nil || a.status != 200 {
			return fmt.Sprint("not healthy: ", err, a.body)
		}
		return ""
	})
	ps[2].kill()
	eventually(t, func() string {
		a, err := ps[0].do("GET", "/v1/operator/autopilot/health", "")
		if err != nil || a.status != 429 || !strings.Contains(a.body, `"failed"`) {
			return fmt.Sprint("its death is not seen: ", err, a.status, a.body)
		}
		return ""
	})
	addServer(t, reserveAddrs(t, 1)[0], "s4", ps[0])
	awaitVoters(t, ps[0], "s1", "s2", "s4")
	out, _, code := cli(t, "operator", "raft", "list-peers", "-http-addr="+ps[1].ip+":8500")
	if code != 0 || strings.Count(out, "follower") != 2 || strings.Contains(out, "s3") {
		t.Errorf("exit %d:\n%s", code, out)
	}
}

// TestRestartFromASnapshot writes enough for a snapshot, kills the server, and
// checks that all data is there and the old log was deleted.
func TestRestartFromASnapshot(t *testing.T) {
	t.Parallel()
	testdepth.SkipUnlessFull(t, "writes 120 MB to fill a log segment")
	ip, dir := reserveAddrs(t, 1)[0], t.TempDir()
	p := start(t, ip, "-server", "-bootstrap", "-node=lone", "-bind="+ip, "-client="+ip, "-data-dir="+dir).ready()
	const writes = 20_000 // server.DefaultSnapshotEntries is 16,384
	const bytes = 6_000   // so that a segment of 64 MiB is full long before that
	files := func(pattern string) []string {
		list, _ := filepath.Glob(filepath.Join(dir, "raft", pattern))
		slices.Sort(list)
		return list
	}
	first := files("*.wal")[0]
	client := pooledClient(16)
	var clients sync.WaitGroup
	for c := range 16 {
		clients.Go(func() {
			for i := c; i < writes; i += 16 {
				if err := putValue(client, p.ip, fmt.Sprintf("fill/%06d", i), fmt.Sprintf("%d%s", i, strings.Repeat(".", bytes))); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	eventually(t, func() string {
		if len(files("*.snap")) == 0 || files("*.wal")[0] == first {
			return fmt.Sprint("there is no snapshot, or all of the log still: ", files("*"))
		}
		return ""
	})
	p.kill()
	p.run()
	restarted := time.Now()
	p.ready()
	if keys := get[[]string](p, "/v1/kv/fill/?keys"); len(keys) != writes {
		t.Errorf("%d of %d keys are there", len(keys), writes)
	}
	t.Logf("ready %v after the start", time.Since(restarted).Round(time.Millisecond))
	if got := p.mustDo(200, "GET", fmt.Sprintf("/v1/kv/fill/%06d?raw", writes-1), "").body; len(got) < bytes || !strings.HasPrefix(got, fmt.Sprintf("%d.", writes-1)) {
		t.Errorf("the last key has %d bytes", len(got))
	}
}

// lastIndex is that of the server's log.
func lastIndex(p *process) int {
	n, _ := strconv.Atoi(get[api.Self](p, "/v1/agent/self").Stats["raft"]["last_log_index"])
	return n
}

// TestRestoreIsAllOrNothing kills the leader with -9 during a restore, each
// time at another moment. Afterwards either all keys or none are those of the
// saved state, on every server.
func TestRestoreIsAllOrNothing(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills the leader")
	ps := startCluster(t, 3)
	const keys = 40 // of 500 kB each, so that the state is sent in about 20 parts
	write := func(value string) {
		leader := awaitLeader(t, ps)
		for i := range keys {
			leader.mustDo(200, "PUT", fmt.Sprintf("/v1/kv/r/%02d", i), value)
		}
	}
	write(strings.Repeat("then", 125_000))
	file := filepath.Join(t.TempDir(), "backup.snap")
	if out, errs, code := cli(t, "snapshot", "save", "-http-addr="+ps[0].ip+":8500", file); code != 0 {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
	outcomes := map[string]int{}
	for _, round := range testdepth.Pick(nil, []int{2}, []int{0, 1, 2, 3, 4, 5, 6, 7}) {
		write("now")
		leader := awaitLeader(t, ps)
		follower := except(ps, leader)[0]
		before := lastIndex(leader)
		code := make(chan int, 1)
		go func() {
			_, _, c := cli(t, "snapshot", "restore", "-http-addr="+follower.ip+":8500", file)
			code <- c
		}()
		eventually(t, func() string {
			if len(code) == 0 && lastIndex(leader) < before+4*round {
				return "the restore does not get on"
			}
			return ""
		})
		leader.kill()
		exit := <-code
		leader.run()
		var first string
		for i, p := range ps {
			p.ready()
			state := ""
			for i := range keys {
				state += p.mustDo(200, "GET", fmt.Sprintf("/v1/kv/r/%02d?raw", i), "").body[:3]
			}
			switch {
			case state != strings.Repeat("the", keys) && state != strings.Repeat("now", keys):
				t.Fatalf("round %d: %s has half a restore: %s", round, p.ip, state)
			case i == 0:
				first = state
			case state != first:
				t.Errorf("round %d: %s and %s differ", round, ps[0].ip, p.ip)
			}
		}
		if exit == 0 && !strings.HasPrefix(first, "the") {
			t.Errorf("round %d: the restore was acknowledged and is not there", round)
		}
		outcomes[fmt.Sprintf("exit %d, %s", exit, first[:3])]++
	}
	t.Logf("outcomes of a restore with a killed leader: %v", outcomes)
}
