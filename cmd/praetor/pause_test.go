//go:build unix

package main

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"praetor/api"
	"praetor/internal/dev/process"
)

var longFlag = flag.Bool("long", false, "run the tests that wait for real timeouts at their full length")

// An agent can be paused, for example when a laptop sleeps or a virtual machine
// migrates. The others mark it as failed, and it rejoins when it resumes. By default,
// this test runs gossip at five times the usual speed.
//
// With -long, gossip uses its default timing and the pause lasts 30s. In that mode no
// other agent may be marked as failed, not even by the paused agent, which requires an
// idle machine. The simulator's paused-agent scenario checks the same property on any
// machine.
func TestPausedAgentIsMarkedFailedAndRejoins(t *testing.T) {
	t.Parallel()
	var extraArgs []string
	if !*longFlag {
		file := filepath.Join(t.TempDir(), "fast.json")
		if err := os.WriteFile(file, []byte(fastGossip), 0o600); err != nil {
			t.Fatal(err)
		}
		extraArgs = []string{"-config-file=" + file}
	}
	ps := process.StartCluster(t, 3, extraArgs...)
	paused := startClient(t, ps[0].IP, extraArgs...).AwaitReady()
	all := append(slices.Clone(ps), paused)
	for _, p := range all {
		awaitMembers(p, "", api.MemberAlive, "client", "s1", "s2", "s3")
	}
	paused.Signal(syscall.SIGSTOP)
	stopped := time.Now()
	for _, p := range ps {
		awaitMembers(p, "", api.MemberFailed, "client")
	}
	t.Logf("all servers marked it as failed after %v", time.Since(stopped).Round(100*time.Millisecond))
	if *longFlag {
		<-time.After(time.Until(stopped.Add(30 * time.Second)))
	}
	paused.Signal(syscall.SIGCONT)
	resumed := time.Now()
	for _, p := range all {
		awaitMembers(p, "", api.MemberAlive, "client", "s1", "s2", "s3")
	}
	t.Logf("all agents marked it as alive after %v", time.Since(resumed).Round(100*time.Millisecond))
	if !*longFlag {
		return
	}
	for _, p := range ps {
		if n := lanGauge(p, "consul.gossip.failed"); n != 1 {
			t.Errorf("%s saw %v members fail, want 1", p.IP, n)
		}
	}
	if n := lanGauge(paused, "consul.gossip.failed"); n != 0 {
		t.Errorf("the paused agent marked %v members as failed, want 0", n)
	}
}
