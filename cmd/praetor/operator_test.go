package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/dev/process"
	"praetor/internal/dev/testdepth"
)

// voters returns the names of the voters, as the process sees them.
func voters(p *process.Agent) (names []string) {
	for _, s := range process.GetJSON[api.RaftConfiguration](p, "/v1/operator/raft/configuration").Servers {
		if s.Voter {
			names = append(names, s.Node)
		}
	}
	slices.Sort(names)
	return names
}

// awaitVoters waits until the voters are exactly names.
func awaitVoters(t testing.TB, p *process.Agent, names ...string) {
	t.Helper()
	process.Eventually(t, func() string {
		if got := voters(p); !slices.Equal(got, names) {
			return fmt.Sprintf("the voters are %v, want %v", got, names)
		}
		return ""
	})
}

// nodeID returns an agent's node ID.
func nodeID(p *process.Agent) string {
	return process.GetJSON[api.Self](p, "/v1/agent/self").Config.NodeID
}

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
	process.Eventually(t, func() string {
		if w.ackCount.Load() < before+n {
			return "the writer is not making progress"
		}
		return ""
	})
}

// transferredLeadership reports whether a stopped server told another to start an
// election. It fails the test if the server was the leader and did not even try.
func transferredLeadership(t *testing.T, stopped *process.Agent, others process.Cluster) bool {
	t.Helper()
	out := stopped.Output()
	if !strings.Contains(out, "transfers the leadership to ") {
		if strings.LastIndex(out, "becomes leader") > strings.LastIndex(out, "steps down") {
			t.Errorf("%s was the leader but did not transfer leadership:\n%s", stopped.IP, out)
		}
		return false
	}
	return slices.ContainsFunc(others, func(p *process.Agent) bool {
		return strings.Contains(p.Output(), "is told by "+stopped.Flag("node")+" to campaign")
	})
}

// TestRollingRestart restarts three servers in turn, including the leader, while up to
// eight clients write. A leader must transfer leadership before it stops. Election
// timeouts are five times the default, so that leadership moves only because a server
// stops and not because the machine is busy. The simulator's rolling-restart scenario
// measures how long writes are delayed.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "restarts the leader")
	ps := process.StartCluster(t, 3, process.SlowElections)
	var writers []*kvWriter
	for range testdepth.Pick(2, 2, 8) {
		writers = append(writers, startWriter(ps))
	}
	w := writers[0]
	var gaps []time.Duration
	transfers := 0
	for range rounds(1, 4) {
		for i := range 3 { // restart the leader last
			leader := ps.AwaitLeader()
			p := leader
			if i < 2 {
				p = ps.Except(leader)[i]
			}
			w.awaitWrites(t, 20)
			stopped := time.Now()
			p.Signal(syscall.SIGTERM)
			gaps = append(gaps, w.timeToNextWrite(t, stopped))
			if code := p.Wait(t); code != 0 {
				t.Errorf("%s exited with %d, want 0", p.IP, code)
			}
			if transferredLeadership(t, p, ps.Except(p)) {
				transfers++
			}
			p.Start().AwaitReady()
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
func checkTransferCommand(t *testing.T, ps process.Cluster) {
	followers := ps.Except(ps.AwaitLeader())
	target, addr := followers[0], followers[1].AddrFlag()
	out, stderr, code := runCLI(t, "operator", "raft", "transfer-leader", "-id="+nodeID(target), addr)
	if code != 0 || out != "Success\n" {
		t.Fatalf("transfer-leader: exit %d: %s%s", code, out, stderr)
	}
	if l := (process.Cluster{target}).AwaitLeader(); l != target {
		t.Errorf("leader = %s, want the transfer target", l.IP)
	}
	out, _, code = runCLI(t, "operator", "raft", "list-peers", target.AddrFlag())
	if code != 0 || strings.Count(out, "follower") != 2 {
		t.Errorf("list-peers: exit %d:\n%s", code, out)
	}
}

// TestRestartFromSnapshot writes enough to trigger a snapshot, kills the server, and
// checks that no data was lost and that the old log was deleted.
func TestRestartFromSnapshot(t *testing.T) {
	t.Parallel()
	testdepth.SkipUnlessFull(t, "writes 120 MB to fill a log segment")
	dir := t.TempDir()
	p := startSingleServer(t, "-node=lone", "-data-dir="+dir)
	const writes = 20_000    // server.DefaultSnapshotEntries is 16,384
	const valueBytes = 6_000 // fills a 64 MiB segment well before the snapshot
	files := func(pattern string) []string {
		list, _ := filepath.Glob(filepath.Join(dir, "raft", pattern))
		slices.Sort(list)
		return list
	}
	firstSegment := files("*.wal")[0]
	writeKeys(t, p, writes, 16, strings.Repeat(".", valueBytes))
	process.Eventually(t, func() string {
		if len(files("*.snap")) == 0 || files("*.wal")[0] == firstSegment {
			return fmt.Sprint("no snapshot yet, or the log has not been compacted: ", files("*"))
		}
		return ""
	})
	p.Kill()
	p.Start()
	restarted := time.Now()
	p.AwaitReady()
	if keys := process.GetJSON[[]string](p, "/v1/kv/fill/?keys"); len(keys) != writes {
		t.Errorf("got %d keys, want %d", len(keys), writes)
	}
	t.Logf("ready %v after the start", time.Since(restarted).Round(time.Millisecond))
	if got := p.MustDo(200, "GET", fmt.Sprintf("/v1/kv/fill/%06d?raw", writes-1), "").Body; len(got) < valueBytes ||
		!strings.HasPrefix(got, fmt.Sprintf("%d.", writes-1)) {
		t.Errorf("the last key has %d bytes", len(got))
	}
}

// lastIndex returns the last index in the server's log.
func lastIndex(p *process.Agent) int {
	n, _ := strconv.Atoi(process.GetJSON[api.Self](p, "/v1/agent/self").Stats["raft"]["last_log_index"])
	return n
}

// TestRestoreIsAllOrNothing kills the leader with SIGKILL at various points during a
// restore. Afterward, on every server, either all keys or none must have their values
// from the snapshot.
func TestRestoreIsAllOrNothing(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "kills the leader")
	ps := process.StartCluster(t, 3, process.SlowElections) // an election must not interrupt the commands
	const keys = 40                                         // 500 kB each, so the state is sent in about 20 chunks
	write := func(value string) {
		leader := ps.AwaitLeader()
		for i := range keys {
			leader.MustDo(200, "PUT", fmt.Sprintf("/v1/kv/r/%02d", i), value)
		}
	}
	// The values in the snapshot start with "the", and the later ones are "now". The
	// checks below compare the first three bytes of each value.
	write(strings.Repeat("then", 125_000))
	file := filepath.Join(t.TempDir(), "backup.snap")
	mustSucceed(t, "", "snapshot", "save", ps[0].AddrFlag(), file)
	outcomes := map[string]int{}
	for _, round := range testdepth.Pick(nil, []int{2}, []int{0, 1, 2, 3, 4, 5, 6, 7}) {
		write("now")
		leader := ps.AwaitLeader()
		follower := ps.Except(leader)[0]
		before := lastIndex(leader)
		code := make(chan int, 1)
		go func() {
			_, _, c := runCLI(t, "snapshot", "restore", follower.AddrFlag(), file)
			code <- c
		}()
		process.Eventually(t, func() string {
			// Each round lets the restore append four more log entries before the kill.
			if len(code) == 0 && lastIndex(leader) < before+4*round {
				return "the restore is not making progress"
			}
			return ""
		})
		leader.Kill()
		exitCode := <-code
		leader.Start()
		var firstState string
		for i, p := range ps {
			p.AwaitReady()
			state := ""
			for i := range keys {
				state += p.MustDo(200, "GET", fmt.Sprintf("/v1/kv/r/%02d?raw", i), "").Body[:3]
			}
			switch {
			case state != strings.Repeat("the", keys) && state != strings.Repeat("now", keys):
				t.Fatalf("round %d: %s is partially restored: %s", round, p.IP, state)
			case i == 0:
				firstState = state
			case state != firstState:
				t.Errorf("round %d: %s and %s differ", round, ps[0].IP, p.IP)
			}
		}
		if exitCode == 0 && !strings.HasPrefix(firstState, "the") {
			t.Errorf("round %d: the restore was acknowledged but not applied", round)
		}
		outcomes[fmt.Sprintf("exit %d, %s", exitCode, firstState[:3])]++
	}
	t.Logf("outcomes of a restore with a killed leader: %v", outcomes)
}
