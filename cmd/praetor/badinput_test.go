package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/api"
	"praetor/internal/dev/loopback"
	"praetor/internal/dev/process"
)

// These tests check that bad input produces a clear, actionable error and changes
// nothing.

func TestBadRequests(t *testing.T) {
	t.Parallel()
	p := startDevAgent(t)
	p.MustDo(200, "PUT", "/v1/kv/there", "x")
	before := p.MustDo(200, "GET", "/v1/kv/there", "").Header.Get("X-Consul-Index")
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
		resp := p.MustDo(tc.status, tc.method, tc.path, tc.body)
		if !strings.Contains(strings.ToLower(resp.Body), strings.ToLower(tc.want)) {
			t.Errorf("%s %s: body = %q, want it to contain %q", tc.method, tc.path, resp.Body, tc.want)
		}
		switch {
		case tc.status == 405 && resp.Header.Get("Allow") == "":
			t.Errorf("%s %s: 405 without Allow", tc.method, tc.path)
		case tc.path == "/v1/kv/absent" && (resp.Body != "" || resp.Header.Get("X-Consul-Index") == ""):
			t.Errorf("missing key: body %q, index %q", resp.Body, resp.Header.Get("X-Consul-Index"))
		}
	}
	after := p.MustDo(200, "GET", "/v1/kv/there", "")
	if after.Header.Get("X-Consul-Index") != before {
		t.Errorf("a rejected request changed the state: index = %s, want %s", after.Header.Get("X-Consul-Index"), before)
	}
}

// TestAgentStartupErrors covers the conditions that prevent an agent from starting.
func TestAgentStartupErrors(t *testing.T) {
	t.Parallel()
	p := startDevAgent(t)
	file := func(body string) string {
		return filepath.Join(configDirWith(t, map[string]string{"c.json": body}), "c.json")
	}
	running, free := startSingleServer(t, "-node=holder"), loopback.Net(t)+"1"
	usedDir := running.Flag("data-dir")
	copied := t.TempDir()
	stopAndRestart(running, func() {
		if err := os.CopyFS(copied, os.DirFS(usedDir)); err != nil {
			t.Fatal(err)
		}
	})

	second := []string{"-server", "-node=second", "-bind=" + free, "-client=" + free}
	for _, tc := range []struct {
		name string
		args []string
		want []string
	}{
		{"broken JSON", []string{"-dev", "-config-file=" + file("{\n  \"server\": true,\n  \"ports\": {,}\n}")},
			[]string{"c.json", "3", "13"}},
		{"unknown key", []string{"-dev", "-config-file=" + file(`{"datacentre": "x"}`)}, []string{"datacentre", "c.json", "datacenter"}},
		{"unknown flag", []string{"-dev", "-nonsense"}, []string{"nonsense"}},
		{"no data directory", []string{"-server", "-bind=" + free}, []string{"data", "-dev"}},
		{"port in use", []string{"-dev", "-bind=" + p.IP, "-client=" + p.IP}, []string{p.IP, "in use", "-serf-lan-port"}},
		{"HTTP port in use", []string{"-dev", "-bind=" + free, "-client=" + p.IP}, []string{p.IP + ":8500", "in use", "-http-port"}},
		{"data directory in use", append(second, "-data-dir="+usedDir), []string{usedDir, "in use by another process"}},
		{"copy of a data directory", append(second, "-data-dir="+copied, "-join="+running.IP),
			[]string{"holder", running.IP, "copies of the same data directory"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			q := startBackground(t, append([]string{"agent"}, tc.args...)...)
			if code := q.Wait(t); code != 1 {
				t.Errorf("exit code %d, want 1", code)
			}
			for _, s := range tc.want {
				if !strings.Contains(q.Output(), s) {
					t.Errorf("output does not contain %q:\n%s", s, q.Output())
				}
			}
		})
	}
	running.MustDo(200, "PUT", "/v1/kv/still", "here")
}

func TestCommandWithUnreachableAgent(t *testing.T) {
	t.Parallel()
	ip := loopback.Net(t) + "1"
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
	p.MustDo(200, "PUT", "/v1/kv/a", "b")
	garbage := func(n int) []byte { b := make([]byte, n); rand.Read(b); return b }
	for _, port := range []int{8300, 8301, 8500, 8600} {
		addr := net.JoinHostPort(p.IP, strconv.Itoa(port))
		for _, size := range []int{1, 2, 100, 5000} {
			for _, prefix := range []string{
				"", "P", "H", "\x00\x00\x00\x10", "\xff\xff\xff\xff", "GET / HTTP/1.1\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
			} {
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
		c, err := net.Dial("udp", net.JoinHostPort(p.IP, strconv.Itoa(port)))
		if err != nil {
			t.Fatal(err)
		}
		for i := range 500 {
			c.Write(garbage(1 + i*3))
		}
		c.Close()
	}
	if resp := p.MustDo(200, "GET", "/v1/kv/a?raw", ""); resp.Body != "b" {
		t.Errorf("kv: %q", resp.Body)
	}
	if r := dig(p, "dev.node.consul", dns.TypeA); len(r.Answer) != 1 {
		t.Errorf("dns: %v", r)
	}
	if ms := process.GetJSON[[]struct{ Name string }](p, "/v1/agent/members"); len(ms) != 1 {
		t.Errorf("members: %v", ms)
	}
	if strings.Contains(p.Output(), "panic") {
		t.Error("the agent logged a panic")
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	good := configDirWith(t, walkthroughConfig)
	mustSucceed(t, "", "validate", good)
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
	for _, c := range []string{
		"agent", "members", "join", "leave", "kv get", "kv put", "kv delete", "catalog nodes",
		"catalog services", "info", "version", "validate",
	} {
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
	p := startSingleServer(t, "-node=full", "-data-dir="+dir)
	value := strings.Repeat("v", 400*1024)
	acked := 0
	for range 200 {
		resp, err := p.Do("PUT", fmt.Sprintf("/v1/kv/full/%03d", acked), value)
		if err != nil || resp.Status != 200 {
			break
		}
		acked++
	}
	if acked == 0 || acked == 200 {
		t.Fatalf("%d writes of 400 KiB were acknowledged on 40 MiB", acked)
	}
	if code := p.Wait(t); code != 1 || !strings.Contains(p.Output(), "no space left") {
		t.Errorf("exit %d; want exit 1 and a full disk error in the log:\n%s", code, p.Output())
	}
	growDisk(t, dir, "400m")
	p.Start().AwaitReady()
	if keys := process.GetJSON[[]string](p, "/v1/kv/full/?keys"); len(keys) < acked {
		t.Errorf("only %d of %d acknowledged writes survived", len(keys), acked)
	}
	if got := p.MustDo(200, "GET", fmt.Sprintf("/v1/kv/full/%03d?raw", acked-1), ""); !bytes.Equal([]byte(got.Body), []byte(value)) {
		t.Error("the last acknowledged value differs from what was written")
	}
}

// An agent may be replacing a dead machine with the same name that has not been marked
// as failed yet. It must therefore log the name conflict and keep retrying.
func TestAgentRetriesJoinAfterNameConflict(t *testing.T) {
	t.Parallel()
	original := startSingleServer(t, "-node=holder")
	p := process.StartAgent(t, "-node=holder", "-retry-join="+original.IP, "-retry-interval=1s")
	p.AwaitLog("the name belongs to node")
	p.AwaitLog("choose a different name with -node")
	awaitMemberCount(original, 1)
	original.Kill()
	original.Args = append(original.Args, "-node=server")
	original.Start()
	awaitMembers(p, "", api.MemberAlive, "holder", "server")
}
