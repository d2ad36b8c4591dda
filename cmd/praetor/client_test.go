package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// These tests cover how an agent behaves when it has no servers, when it meets another
// datacenter, and when it has lost its node ID.

func startClient(t *testing.T, join string, extraArgs ...string) *agentProcess {
	t.Helper()
	ip := reserveAddrs(t, 1)[0]
	return startAgent(t, ip, append([]string{"-node=client", "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + join}, extraArgs...)...)
}

func TestClientWithoutServersLeavesImmediately(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	p := startAgent(t, ip, "-node=lone", "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir())
	eventually(t, func() string {
		if resp, err := p.do("GET", "/v1/agent/self", ""); err != nil || resp.status != 200 {
			return fmt.Sprint(err, resp)
		}
		return ""
	})
	p.signal(syscall.SIGINT)
	if code := p.wait(); code != 0 || !strings.Contains(p.out.String(), "agent: left the cluster") {
		t.Errorf("exit %d:\n%s", code, p.out)
	}
}

func TestAgentFromAnotherDatacenterCannotJoin(t *testing.T) {
	t.Parallel()
	server := startDevAgent(t)
	foreign := startClient(t, server.ip, "-dc=mars")
	eventually(t, func() string {
		if !strings.Contains(foreign.out.String(), "different -datacenter") {
			return "the rejected agent has not logged the reason"
		}
		return ""
	})
	if ms := getJSON[[]struct{ Name string }](server, "/v1/agent/members"); len(ms) != 1 {
		t.Errorf("members: %v", ms)
	}
}

func TestServerRequiresNodeIDMatchingItsLog(t *testing.T) {
	t.Parallel()
	p, dir := stoppedServerWithData(t)
	file := filepath.Join(dir, "node-id")
	id, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range []func() error{
		func() error { return os.Remove(file) },
		func() error { return os.WriteFile(file, []byte("zz\n"), 0o600) },
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		p.run()
		if code := p.wait(); code != 1 || !strings.Contains(p.out.String(), "node-id") {
			t.Errorf("exit %d:\n%s", code, p.out)
		}
	}
	if err := os.WriteFile(file, id, 0o600); err != nil {
		t.Fatal(err)
	}
	p.run()
	p.awaitReady()
}
