//go:build unix

package main

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"praetor/internal/dev/process"
	"praetor/internal/dev/testdepth"
)

// lan is a network of hosts. Each host is a network namespace connected to a bridge by
// a virtual cable that the test can unplug. The test itself is also connected to the
// bridge.
type lan struct {
	t      *testing.T
	prefix string // prefix of interface and namespace names
}

// newLAN creates a network of n hosts in an unused subnet 10.213.X.0/24 and returns it
// with the hosts' addresses. It skips the test if the process lacks permission.
func newLAN(t *testing.T, n int) (*lan, []string) {
	t.Helper()
	testdepth.SkipIfShort(t, "creates network namespaces")
	l := &lan{t: t}
	var subnet string
	for i := 1; subnet == ""; i++ { // whichever process creates the bridge owns the subnet
		l.prefix = fmt.Sprintf("praetor%d", i)
		out, err := runIP("link", "add", l.prefix, "type", "bridge")
		if err == nil {
			subnet = fmt.Sprintf("10.213.%d", i)
		} else if i == 250 || !strings.Contains(out, "File exists") {
			t.Skipf("cannot create a network: %v: %s", err, out)
		}
	}
	t.Cleanup(func() { runIP("link", "del", l.prefix) })
	l.mustRunIP("addr", "add", subnet+".254/24", "dev", l.prefix)
	l.mustRunIP("link", "set", l.prefix, "up")
	ips := make([]string, n)
	for i := range ips {
		host, cable := l.host(i), l.cable(i)
		ips[i] = fmt.Sprintf("%s.%d", subnet, i+1)
		l.mustRunIP("netns", "add", host)
		t.Cleanup(func() {
			runIP("link", "del", cable) // immediate, whereas deleting the namespace is slow
			runIP("netns", "del", host)
		})
		l.mustRunIP("link", "add", cable, "type", "veth", "peer", "name", "eth0", "netns", host)
		l.mustRunIP("link", "set", cable, "master", l.prefix, "up")
		for _, args := range [][]string{
			{"addr", "add", ips[i] + "/24", "dev", "eth0"}, {"link", "set", "eth0", "up"}, {"link", "set", "lo", "up"},
		} {
			l.mustRunIP(append([]string{"-n", host}, args...)...)
		}
	}
	return l, ips
}

func runIP(args ...string) (string, error) {
	out, err := exec.Command("ip", args...).CombinedOutput()
	return string(out), err
}

func (l *lan) mustRunIP(args ...string) {
	l.t.Helper()
	if out, err := runIP(args...); err != nil {
		l.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

func (l *lan) host(i int) string  { return fmt.Sprintf("%s.%d", l.prefix, i+1) }
func (l *lan) cable(i int) string { return fmt.Sprintf("%s.%d", l.prefix, i+1) }
func (l *lan) unplug(i int)       { l.mustRunIP("link", "set", l.cable(i), "down") }
func (l *lan) plug(i int)         { l.mustRunIP("link", "set", l.cable(i), "up") }

// agent returns an agent for host i, whose address is ip. It does not start the agent.
func (l *lan) agent(i int, ip string) *process.Agent {
	return &process.Agent{T: l.t, IP: ip, Wrapper: []string{"ip", "netns", "exec", l.host(i)}}
}

// awaitAcceptedWrite waits until one of the servers accepts a write, and returns how
// long that took. A server may receive the write and never respond, so each round tries
// all servers again with twice the timeout.
func awaitAcceptedWrite(t *testing.T, ps process.Cluster, key string) time.Duration {
	t.Helper()
	started := time.Now()
	timeout := 250 * time.Millisecond
	process.Eventually(t, func() string {
		timeout *= 2
		for _, p := range ps {
			if resp, err := p.DoWithin(timeout, "PUT", "/v1/kv/"+key, "x"); err == nil && resp.Status == 200 {
				return ""
			}
		}
		return "no write has been accepted"
	})
	return time.Since(started)
}

// TestPartitionedLeader unplugs the leader. The other servers must keep working, and
// the old leader must become a follower when it is reconnected.
func TestPartitionedLeader(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "partitions the leader")
	l, ips := newLAN(t, 3)
	ps := process.Cluster{l.agent(0, ips[0]), l.agent(1, ips[1]), l.agent(2, ips[2])}.Start()
	leader := ps.AwaitLeader()
	leaderIndex := slices.Index(ps, leader)
	others := ps.Except(leader)
	l.unplug(leaderIndex)
	t.Logf("a write was accepted %v after the leader was partitioned",
		awaitAcceptedWrite(t, others, "without-leader").Round(time.Millisecond))
	l.plug(leaderIndex)
	started := time.Now()
	process.Eventually(t, func() string {
		if resp, err := leader.DoWithin(10*time.Second, "GET", "/v1/kv/without-leader?consistent", ""); err != nil || resp.Status != 200 {
			return fmt.Sprint("the old leader has not caught up: ", err, resp.Status)
		}
		return ""
	})
	t.Logf("the old leader responded %v after it was reconnected", time.Since(started).Round(time.Millisecond))
}

// TestPausedLeaderServesNoStaleRead pauses the leader's process for longer than its
// lease, writes through another server, and reads from the old leader as soon as it
// resumes.
func TestPausedLeaderServesNoStaleRead(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "pauses the leader")
	ps := process.StartCluster(t, 3)
	var gaps []time.Duration
	for round := range rounds(1, 4) {
		oldLeader := ps.AwaitLeader()
		others := ps.Except(oldLeader)
		oldLeader.MustDo(200, "PUT", "/v1/kv/paused", fmt.Sprint("old ", round))
		oldLeader.Signal(syscall.SIGSTOP)
		newest := fmt.Sprint("new ", round)
		gaps = append(gaps, awaitAcceptedWrite(t, others, "paused-wait"))
		process.Eventually(t, func() string {
			if resp, err := others[0].DoWithin(10*time.Second, "PUT", "/v1/kv/paused", newest); err != nil || resp.Status != 200 {
				return fmt.Sprint(err, resp.Status)
			}
			return ""
		})
		oldLeader.Signal(syscall.SIGCONT)
		for range 50 {
			resp, err := oldLeader.DoWithin(10*time.Second, "GET", "/v1/kv/paused?raw", "")
			if err == nil && resp.Status == 200 && resp.Body != newest {
				t.Fatalf("round %d: a default read is stale: %q, want %q", round, resp.Body, newest)
			}
		}
	}
	t.Logf("median time until another server accepted a write: %v", median(gaps))
}
