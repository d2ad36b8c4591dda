package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"praetor/internal/dev/process"
)

// These tests cover how an agent behaves when it has no servers, when it meets another
// datacenter, and when it has lost its node ID.

func TestClientWithoutServersLeavesImmediately(t *testing.T) {
	t.Parallel()
	p := process.StartAgent(t, "-node=lone")
	p.AwaitHTTP()
	p.Signal(syscall.SIGINT)
	if code := p.Wait(t); code != 0 || !strings.Contains(p.Output(), "agent: left the cluster") {
		t.Errorf("exit %d:\n%s", code, p.Output())
	}
}

func TestAgentFromAnotherDatacenterCannotJoin(t *testing.T) {
	t.Parallel()
	server := startDevAgent(t)
	foreign := startClient(t, server.IP, "-dc=mars")
	foreign.AwaitLog("different -datacenter")
	if ms := process.GetJSON[[]struct{ Name string }](server, "/v1/agent/members"); len(ms) != 1 {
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
		p.Start()
		if code := p.Wait(t); code != 1 || !strings.Contains(p.Output(), "node-id") {
			t.Errorf("exit %d:\n%s", code, p.Output())
		}
	}
	if err := os.WriteFile(file, id, 0o600); err != nil {
		t.Fatal(err)
	}
	p.Start().AwaitReady()
}
