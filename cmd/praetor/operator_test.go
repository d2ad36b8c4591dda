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

// addServer starts an additional server that joins the cluster through seed.
func addServer(t testing.TB, ip, name string, seed *agentProcess) *agentProcess {
	t.Helper()
	return startAgent(t, ip, "-server", "-node="+name, "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir(), "-retry-join="+seed.ip, slowElections)
}

// voters returns the names of the voters, as the process sees them.
func voters(p *agentProcess) (names []string) {
	for _, s := range getJSON[api.RaftConfiguration](p, "/v1/operator/raft/configuration").Servers {
		if s.Voter {
			names = append(names, s.Node)
		}
	}
	slices.Sort(names)
	return names
}

// awaitVoters waits until the voters are exactly names.
func awaitVoters(t testing.TB, p *agentProcess, names ...string) {
	t.Helper()
	eventually(t, func() string {
		if got := voters(p); !slices.Equal(got, names) {
			return fmt.Sprintf("the voters are %v, want %v", got, names)
		}
		return ""
	})
}

// nodeID returns an agent's node ID.
func nodeID(p *agentProcess) string { return getJSON[api.Self](p, "/v1/agent/self").Config.NodeID }

// writeIntervals returns the intervals between the writer's acknowledged writes,
// longest first.
func (w *kvWriter) writeIntervals() (waits []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := 1; i < len(w.ackTimes); i++ {
		waits = append(waits, w.ackTimes[i].Sub(w.ackTimes[i-1]))
	}
	slices.SortFunc(waits, func(a, b time.Duration) int { return int(b - a) })
	return waits
}

// awaitWrites waits until n more writes have been acknowledged.
func (w *kvWriter) awaitWrites(t testing.TB, n int64) {
	t.Helper()
	before := w.ackCount.Load()
	eventually(t, func() string {
		if w.ackCount.Load() < before+n {
			return "the writer is not making progress"
		}
		return ""
	})
}

// transferredLeadership reports whether a stopped server told another to start an
// election. It fails the test if the server was the leader and did not even try.
func transferredLeadership(t *testing.T, stopped *agentProcess, others []*agentProcess) bool {
	t.Helper()
	out := stopped.out.String()
	if !strings.Contains(out, "transfers the leadership to ") {
		if strings.LastIndex(out, "becomes leader") > strings.LastIndex(out, "steps down") {
			t.Errorf("%s was the leader but did not transfer leadership:\n%s", stopped.ip, out)
		}
		return false
	}
	return slices.ContainsFunc(others, func(p *agentProcess) bool {
		return strings.Contains(p.out.String(), "is told by "+stopped.flagValue("node")+" to campaign")
	})
}

// TestRollingRestart restarts three servers in turn, including the leader, while up to
// eight clients write. A leader must transfer leadership before it stops. Election
// timeouts are five times the default, so that leadership moves only because a server
// stops and not because the machine is busy. The simulator's rolling-restart scenario
// measures how long writes are delayed.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts the leader")
	ps := startCluster(t, 3, slowElections)
	var writers []*kvWriter
	for range testdepth.Pick(2, 2, 8) {
		writers = append(writers, startWriter(ps))
	}
	w := writers[0]
	var gaps []time.Duration
	transfers := 0
	for range rounds(1, 4) {
		for i := range 3 { // restart the leader last
			leader := awaitLeader(t, ps)
			p := leader
			if i < 2 {
				p = except(ps, leader)[i]
			}
			w.awaitWrites(t, 20)
			stopped := time.Now()
			p.signal(syscall.SIGTERM)
			gaps = append(gaps, w.timeToNextWrite(t, stopped))
			if code := p.wait(); code != 0 {
				t.Errorf("%s exited with %d, want 0", p.ip, code)
			}
			if transferredLeadership(t, p, except(ps, p)) {
				transfers++
			}
			p.run()
			p.awaitReady()
		}
	}
	if transfers == 0 {
		t.Error("no stopped leader told another server to campaign")
	}
	var waits []time.Duration
	for _, w := range writers {
		w.verify(t)
		waits = append(waits, w.writeIntervals()...)
	}
	slices.Sort(waits)
	slices.Reverse(waits)
	t.Logf("%d restarts, %d leadership transfers; time to the next accepted write: median %v, longest %v; longest waits of any write: %v",
		len(gaps), transfers, median(gaps), gaps[len(gaps)-1].Round(time.Millisecond), waits[:3])
	checkTransferCommand(t, ps)
}

// checkTransferCommand transfers leadership from the command line, through the follower
// that is not the target.
func checkTransferCommand(t *testing.T, ps []*agentProcess) {
	followers := except(ps, awaitLeader(t, ps))
	target, addr := followers[0], "-http-addr="+followers[1].ip+":8500"
	out, stderr, code := runCLI(t, "operator", "raft", "transfer-leader", "-id="+nodeID(target), addr)
	if code != 0 || out != "Success\n" {
		t.Fatalf("transfer-leader: exit %d: %s%s", code, out, stderr)
	}
	if l := awaitLeader(t, []*agentProcess{target}); l != target {
		t.Errorf("leader = %s, want the transfer target", l.ip)
	}
	out, _, code = runCLI(t, "operator", "raft", "list-peers", "-http-addr="+target.ip+":8500")
	if code != 0 || strings.Count(out, "follower") != 2 {
		t.Errorf("list-peers: exit %d:\n%s", code, out)
	}
}

// TestRestartFromSnapshot writes enough to trigger a snapshot, kills the server, and
// checks that no data was lost and that the old log was deleted.
func TestRestartFromSnapshot(t *testing.T) {
	t.Parallel()
	testdepth.SkipUnlessFull(t, "writes 120 MB to fill a log segment")
	ip, dir := reserveAddrs(t, 1)[0], t.TempDir()
	p := startAgent(t, ip, "-server", "-bootstrap", "-node=lone", "-bind="+ip, "-client="+ip, "-data-dir="+dir).awaitReady()
	const writes = 20_000    // server.DefaultSnapshotEntries is 16,384
	const valueBytes = 6_000 // fills a 64 MiB segment well before the snapshot
	files := func(pattern string) []string {
		list, _ := filepath.Glob(filepath.Join(dir, "raft", pattern))
		slices.Sort(list)
		return list
	}
	firstSegment := files("*.wal")[0]
	client := pooledClient(16)
	var clients sync.WaitGroup
	for c := range 16 {
		clients.Go(func() {
			for i := c; i < writes; i += 16 {
				if err := putValue(client, p.ip, fmt.Sprintf("fill/%06d", i), fmt.Sprintf("%d%s", i, strings.Repeat(".", valueBytes))); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	eventually(t, func() string {
		if len(files("*.snap")) == 0 || files("*.wal")[0] == firstSegment {
			return fmt.Sprint("no snapshot yet, or the log has not been compacted: ", files("*"))
		}
		return ""
	})
	p.kill()
	p.run()
	restarted := time.Now()
	p.awaitReady()
	if keys := getJSON[[]string](p, "/v1/kv/fill/?keys"); len(keys) != writes {
		t.Errorf("got %d keys, want %d", len(keys), writes)
	}
	t.Logf("ready %v after the start", time.Since(restarted).Round(time.Millisecond))
	if got := p.mustDo(200, "GET", fmt.Sprintf("/v1/kv/fill/%06d?raw", writes-1), "").body; len(got) < valueBytes || !strings.HasPrefix(got, fmt.Sprintf("%d.", writes-1)) {
		t.Errorf("the last key has %d bytes", len(got))
	}
}

// lastIndex returns the last index in the server's log.
func lastIndex(p *agentProcess) int {
	n, _ := strconv.Atoi(getJSON[api.Self](p, "/v1/agent/self").Stats["raft"]["last_log_index"])
	return n
}

// TestRestoreIsAllOrNothing kills the leader with SIGKILL at various points during a
// restore. Afterward, on every server, either all keys or none must have their values
// from the snapshot.
func TestRestoreIsAllOrNothing(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills the leader")
	ps := startCluster(t, 3)
	const keys = 40 // 500 kB each, so the state is sent in about 20 chunks
	write := func(value string) {
		leader := awaitLeader(t, ps)
		for i := range keys {
			leader.mustDo(200, "PUT", fmt.Sprintf("/v1/kv/r/%02d", i), value)
		}
	}
	// The values in the snapshot start with "the", and the later ones are "now". The
	// checks below compare the first three bytes of each value.
	write(strings.Repeat("then", 125_000))
	file := filepath.Join(t.TempDir(), "backup.snap")
	if out, stderr, code := runCLI(t, "snapshot", "save", "-http-addr="+ps[0].ip+":8500", file); code != 0 {
		t.Fatalf("exit %d: %s%s", code, out, stderr)
	}
	outcomes := map[string]int{}
	for _, round := range testdepth.Pick(nil, []int{2}, []int{0, 1, 2, 3, 4, 5, 6, 7}) {
		write("now")
		leader := awaitLeader(t, ps)
		follower := except(ps, leader)[0]
		before := lastIndex(leader)
		code := make(chan int, 1)
		go func() {
			_, _, c := runCLI(t, "snapshot", "restore", "-http-addr="+follower.ip+":8500", file)
			code <- c
		}()
		eventually(t, func() string {
			// Each round lets the restore append four more log entries before the kill.
			if len(code) == 0 && lastIndex(leader) < before+4*round {
				return "the restore is not making progress"
			}
			return ""
		})
		leader.kill()
		exitCode := <-code
		leader.run()
		var firstState string
		for i, p := range ps {
			p.awaitReady()
			state := ""
			for i := range keys {
				state += p.mustDo(200, "GET", fmt.Sprintf("/v1/kv/r/%02d?raw", i), "").body[:3]
			}
			switch {
			case state != strings.Repeat("the", keys) && state != strings.Repeat("now", keys):
				t.Fatalf("round %d: %s is partially restored: %s", round, p.ip, state)
			case i == 0:
				firstState = state
			case state != firstState:
				t.Errorf("round %d: %s and %s differ", round, ps[0].ip, p.ip)
			}
		}
		if exitCode == 0 && !strings.HasPrefix(firstState, "the") {
			t.Errorf("round %d: the restore was acknowledged but not applied", round)
		}
		outcomes[fmt.Sprintf("exit %d, %s", exitCode, firstState[:3])]++
	}
	t.Logf("outcomes of a restore with a killed leader: %v", outcomes)
}
