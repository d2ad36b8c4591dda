package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// These tests cover how an agent behaves when its servers are unavailable, when it
// meets another cluster or datacenter, and when it has lost its node ID.

func startClient(t *testing.T, join string, extraArgs ...string) *agentProcess {
	t.Helper()
	ip := reserveAddrs(t, 1)[0]
	return startAgent(t, ip, append([]string{"-node=client", "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + join}, extraArgs...)...)
}

// TestClientSwitchesToAnotherServer kills each server in turn, which includes the one
// that the client is connected to.
func TestClientSwitchesToAnotherServer(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills each server in turn")
	ps := startCluster(t, 3)
	client := startClient(t, ps[0].ip).awaitReady()
	for i, p := range ps {
		p.kill()
		eventually(t, func() string {
			resp, err := client.do("PUT", fmt.Sprintf("/v1/kv/after/%d", i), "x")
			if err != nil || resp.status != 200 {
				return fmt.Sprint("write through the client failed: ", err, resp)
			}
			if strings.Contains(resp.body, "closed Body") { // net/http's error for a request body that is read after Close
				t.Fatal(resp.body)
			}
			return ""
		})
		p.run()
		p.awaitReady()
	}
	for _, p := range ps {
		p.kill()
	}
	started := time.Now()
	resp, err := client.do("GET", "/v1/kv/after/0", "")
	if err != nil || resp.status != 500 || !strings.Contains(resp.body, "No cluster leader") {
		t.Errorf("with all servers dead: %v %+v", err, resp)
	}
	if d := time.Since(started); d < 5*time.Second {
		t.Errorf("the client gave up after %v, sooner than servers can restart", d)
	}
}

// Two clusters are joined by mistake, and the client's own server restarts. The client
// must not use the other cluster, or it would read and write the wrong data.
func TestClientStaysWithItsCluster(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 2)
	var own, other *agentProcess
	for i, p := range []**agentProcess{&own, &other} {
		*p = startAgent(t, ips[i], "-server", "-bootstrap", "-node="+ips[i], "-bind="+ips[i], "-client="+ips[i], "-data-dir="+t.TempDir())
	}
	own.awaitReady().mustDo(200, "PUT", "/v1/kv/colour", "own")
	other.awaitReady().mustDo(200, "PUT", "/v1/kv/colour", "other")
	client := startClient(t, own.ip).awaitReady()
	client.mustDo(200, "GET", "/v1/kv/colour", "")
	if _, stderr, code := runCLI(t, "join", "-http-addr="+other.ip+":8500", own.ip); code != 0 {
		t.Fatal(stderr)
	}
	for _, p := range []*agentProcess{own, other, client} {
		p.awaitMemberCount(3)
	}
	own.kill()
	client.kill()
	client.run() // it remembers its cluster across restarts
	eventually(t, func() string {
		resp, err := client.do("PUT", "/v1/kv/colour", "stray")
		if err == nil && resp.status == 200 {
			t.Fatal("a write went to another cluster")
		}
		if err != nil || !strings.Contains(resp.body, other.ip+" at ") || !strings.Contains(resp.body, "belongs to another cluster") {
			return fmt.Sprint("want an error about a server of another cluster, got ", err, resp)
		}
		return ""
	})
	own.run()
	own.awaitReady()
	eventually(t, func() string {
		if resp, err := client.do("GET", "/v1/kv/colour?raw", ""); err != nil || resp.body != "own" {
			return fmt.Sprint("want the value from the client's own cluster, got ", err, resp)
		}
		return ""
	})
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
