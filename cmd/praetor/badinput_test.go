package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/api"
)

// These tests check that bad input produces a clear, actionable error and changes
// nothing.

func startDevAgent(t *testing.T, extraArgs ...string) *agentProcess {
	t.Helper()
	ip := reserveAddrs(t, 1)[0]
	return startAgent(t, ip, append([]string{"-dev", "-node=dev", "-bind=" + ip, "-client=" + ip}, extraArgs...)...).awaitReady()
}

func TestBadRequests(t *testing.T) {
	t.Parallel()
	p := startDevAgent(t)
	p.mustDo(200, "PUT", "/v1/kv/there", "x")
	before := p.mustDo(200, "GET", "/v1/kv/there", "").header.Get("X-Consul-Index")
	for _, tc := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"PUT", "/v1/kv/big", strings.Repeat("v", 512*1024+1), 413, "524288"},
		{"PUT", "/v1/kv/there?cas=abc", "y", 400, "cas"},
		{"PUT", "/v1/kv/there?cas=-1", "y", 400, "cas"},
		{"PUT", "/v1/kv/there?flags=x", "y", 400, "flags"},
		{"DELETE", "/v1/kv/there?cas=x", "", 400, "cas"},
		{"GET", "/v1/kv/there?index=abc", "", 400, "index"},
		{"GET", "/v1/kv/there?index=1&wait=abc", "", 400, "wait"},
		{"GET", "/v1/kv/there?stale&consistent", "", 400, "consistent"},
		{"GET", "/v1/catalog/nodes?index=x", "", 400, "index"},
		{"GET", "/v1/catalog/nodes?dc=nowhere", "", 500, "No path to datacenter"},
		{"POST", "/v1/kv/there", "y", 405, "POST"},
		{"PATCH", "/v1/catalog/nodes", "", 405, "PATCH"},
		{"GET", "/v1/nothing", "", 404, "/v1/nothing"},
		{"GET", "/v1/kv/absent", "", 404, ""},
		{"PUT", "/v1/catalog/register", "{", 400, "JSON"},
		{"PUT", "/v1/catalog/register", "{}", 400, "Node"},
		{"PUT", "/v1/agent/service/register", `{"Name": 5}`, 400, "Name"},
		{"PUT", "/v1/agent/service/deregister/none", "", 404, "none"},
		{"PUT", "/v1/agent/check/pass/none", "", 404, "none"},
	} {
		resp := p.mustDo(tc.status, tc.method, tc.path, tc.body)
		if !strings.Contains(strings.ToLower(resp.body), strings.ToLower(tc.want)) {
			t.Errorf("%s %s: body = %q, want it to contain %q", tc.method, tc.path, resp.body, tc.want)
		}
		switch {
		case tc.status == 405 && resp.header.Get("Allow") == "":
			t.Errorf("%s %s: 405 without Allow", tc.method, tc.path)
		case tc.path == "/v1/kv/absent" && (resp.body != "" || resp.header.Get("X-Consul-Index") == ""):
			t.Errorf("missing key: body %q, index %q", resp.body, resp.header.Get("X-Consul-Index"))
		}
	}
	after := p.mustDo(200, "GET", "/v1/kv/there", "")
	if after.header.Get("X-Consul-Index") != before {
		t.Errorf("a rejected request changed the state: index = %s, want %s", after.header.Get("X-Consul-Index"), before)
	}
}

// TestAgentStartupErrors covers the conditions that prevent an agent from starting.
func TestAgentStartupErrors(t *testing.T) {
	t.Parallel()
	p := startDevAgent(t)
	file := func(body string) string {
		return filepath.Join(configDirWith(t, map[string]string{"c.json": body}), "c.json")
	}
	usedDir := t.TempDir()
	ips := reserveAddrs(t, 2)
	running := startAgent(t, ips[0], "-server", "-bootstrap", "-node=holder", "-bind="+ips[0], "-client="+ips[0], "-data-dir="+usedDir).awaitReady()
	copied := t.TempDir()
	running.stopAndRestart(func() { // a running agent renames files during the copy
		if err := os.CopyFS(copied, os.DirFS(usedDir)); err != nil {
			t.Fatal(err)
		}
	})
	second := []string{"-server", "-node=second", "-bind=" + ips[1], "-client=" + ips[1]}
	for _, tc := range []struct {
		name string
		args []string
		want []string
	}{
		{"broken JSON", []string{"-dev", "-config-file=" + file("{\n  \"server\": true,\n  \"ports\": {,}\n}")}, []string{"c.json", "3", "13"}},
		{"unknown key", []string{"-dev", "-config-file=" + file(`{"datacentre": "x"}`)}, []string{"datacentre", "c.json", "datacenter"}},
		{"unknown flag", []string{"-dev", "-nonsense"}, []string{"nonsense"}},
		{"no data directory", []string{"-server", "-bind=" + ips[1]}, []string{"data", "-dev"}},
		{"port in use", []string{"-dev", "-bind=" + p.ip, "-client=" + p.ip}, []string{p.ip, "in use", "-serf-lan-port"}},
		{"HTTP port in use", []string{"-dev", "-bind=" + ips[1], "-client=" + p.ip}, []string{p.ip + ":8500", "in use", "-http-port"}},
		{"data directory in use", append(second, "-data-dir="+usedDir), []string{usedDir, "in use by another process"}},
		{"copy of a data directory", append(second, "-data-dir="+copied, "-join="+running.ip), []string{"holder", running.ip, "copies of the same data directory"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q := startAgent(t, ips[1], tc.args...)
			if code := q.wait(); code != 1 {
				t.Errorf("exit code %d, want 1", code)
			}
			for _, s := range tc.want {
				if !strings.Contains(q.out.String(), s) {
					t.Errorf("output does not contain %q:\n%s", s, q.out)
				}
			}
		})
	}
	running.mustDo(200, "PUT", "/v1/kv/still", "here")
}

func TestCommandWithUnreachableAgent(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	for _, args := range [][]string{{"members"}, {"kv", "get", "a"}, {"info"}, {"catalog", "nodes"}, {"join", "127.0.0.1"}, {"leave"}} {
		commandWords := 1
		if args[0] == "kv" || args[0] == "catalog" {
			commandWords = 2
		}
		full := append(append(append([]string{}, args[:commandWords]...), "-http-addr="+ip+":8500"), args[commandWords:]...)
		out, stderr, code := runCLI(t, full...)
		if code != 1 || !strings.Contains(stderr, ip+":8500") || !strings.Contains(stderr, "-http-addr") {
			t.Errorf("praetor %v: exit %d\n%s%s", full, code, out, stderr)
		}
	}
}

// TestGarbageOnEveryPort sends random bytes to every port of an agent that it starts,
// and checks that the agent still works.
func TestGarbageOnEveryPort(t *testing.T) {
	t.Parallel()
	p := startDevAgent(t)
	p.mustDo(200, "PUT", "/v1/kv/a", "b")
	garbage := func(n int) []byte { b := make([]byte, n); rand.Read(b); return b }
	for _, port := range []int{8300, 8301, 8500, 8600} {
		addr := net.JoinHostPort(p.ip, strconv.Itoa(port))
		for _, size := range []int{1, 2, 100, 5000} {
			for _, prefix := range []string{"", "P", "H", "\x00\x00\x00\x10", "\xff\xff\xff\xff", "GET / HTTP/1.1\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"} {
				c, err := net.Dial("tcp", addr)
				if err != nil {
					t.Fatal(err)
				}
				c.Write(append([]byte(prefix), garbage(size)...))
				c.Close()
			}
		}
	}
	for _, port := range []int{8301, 8600} {
		c, err := net.Dial("udp", net.JoinHostPort(p.ip, strconv.Itoa(port)))
		if err != nil {
			t.Fatal(err)
		}
		for i := range 500 {
			c.Write(garbage(1 + i*3))
		}
		c.Close()
	}
	if resp := p.mustDo(200, "GET", "/v1/kv/a?raw", ""); resp.body != "b" {
		t.Errorf("kv: %q", resp.body)
	}
	if r := p.dig("dev.node.consul", dns.TypeA); len(r.Answer) != 1 {
		t.Errorf("dns: %v", r)
	}
	if ms := getJSON[[]struct{ Name string }](p, "/v1/agent/members"); len(ms) != 1 {
		t.Errorf("members: %v", ms)
	}
	if strings.Contains(p.out.String(), "panic") {
		t.Error("the agent logged a panic")
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	good := configDirWith(t, walkthroughConfig)
	if out, stderr, code := runCLI(t, "validate", good); code != 0 {
		t.Errorf("validate %v: exit %d\n%s%s", walkthroughConfig, code, out, stderr)
	}
	bad := configDirWith(t, map[string]string{"a.json": "{\"service\": {\"name\": 5}}"})
	if out, stderr, code := runCLI(t, "validate", bad); code != 1 || !strings.Contains(out+stderr, "a.json") {
		t.Errorf("validate of a bad file: exit %d\n%s%s", code, out, stderr)
	}
}

func TestHelpAndSuggestions(t *testing.T) {
	t.Parallel()
	out, _, code := runCLI(t, "-h")
	if code != 0 {
		t.Errorf("praetor -h: exit %d", code)
	}
	for _, c := range []string{"agent", "members", "join", "leave", "kv get", "kv put", "kv delete", "catalog nodes", "catalog services", "info", "version", "validate"} {
		first, _, _ := strings.Cut(c, " ")
		if !strings.Contains(out, first) {
			t.Errorf("praetor -h does not mention %s", first)
		}
		help, stderr, code := runCLI(t, append(strings.Fields(c), "-h")...)
		if code != 0 || !strings.Contains(help, "Usage: praetor "+c) || len(help) < 80 {
			t.Errorf("praetor %s -h: exit %d\n%s%s", c, code, help, stderr)
		}
	}
	if out, stderr, code := runCLI(t, "membres"); code != 127 || !strings.Contains(out+stderr, "members") {
		t.Errorf("praetor membres: exit %d\n%s%s", code, out, stderr)
	}
}

// TestFullDisk fills a small file system with the Raft log. It is skipped if the
// process cannot mount one.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	dir := mountSmallDisk(t, "40m")
	ip := reserveAddrs(t, 1)[0]
	p := startAgent(t, ip, "-server", "-bootstrap", "-node=full", "-bind="+ip, "-client="+ip, "-data-dir="+dir).awaitReady()
	value := strings.Repeat("v", 400*1024)
	acked := 0
	for range 200 {
		resp, err := p.do("PUT", fmt.Sprintf("/v1/kv/full/%03d", acked), value)
		if err != nil || resp.status != 200 {
			break
		}
		acked++
	}
	if acked == 0 || acked == 200 {
		t.Fatalf("%d writes of 400 KiB were acknowledged on 40 MiB", acked)
	}
	if code := p.wait(); code != 1 || !strings.Contains(p.out.String(), "no space left") {
		t.Errorf("exit %d; want exit 1 and a full disk error in the log:\n%s", code, p.out)
	}
	growDisk(t, dir, "400m")
	p.run()
	p.awaitReady()
	if keys := getJSON[[]string](p, "/v1/kv/full/?keys"); len(keys) < acked {
		t.Errorf("only %d of %d acknowledged writes survived", len(keys), acked)
	}
	if got := p.mustDo(200, "GET", fmt.Sprintf("/v1/kv/full/%03d?raw", acked-1), ""); !bytes.Equal([]byte(got.body), []byte(value)) {
		t.Error("the last acknowledged value differs from what was written")
	}
}

// An agent may be replacing a dead machine with the same name that has not been marked
// as failed yet. It must therefore log the name conflict and keep retrying.
func TestAgentRetriesJoinAfterNameConflict(t *testing.T) {
	t.Parallel()
	original := startSingleServer(t, "-node=holder")
	ip := reserveAddrs(t, 1)[0]
	p := startAgent(t, ip, "-node=holder", "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir(), "-retry-join="+original.ip, "-retry-interval=1s")
	p.awaitLog("the name belongs to node")
	p.awaitLog("choose a different name with -node")
	original.awaitMemberCount(1)
	original.kill()
	original.args = append(original.args, "-node=server")
	original.run()
	eventually(t, func() string {
		if got := memberNames(p, "", api.MemberAlive); !slices.Equal(got, []string{"holder", "server"}) {
			return fmt.Sprint("live members: ", got)
		}
		return ""
	})
}
