package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// configDirWith creates a configuration directory that contains files.
func configDirWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, body := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(body), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// walkthroughConfig is the configuration from a 2014 Consul walkthrough. Failing
// scripts replace the original ping and curl, so that the tests do not depend on the
// network or on what listens on port 80.
var walkthroughConfig = map[string]string{
	"mysql.json": `{"service": {"name": "mysql",  "tags": ["mysql", "db"],  "port": 3306}}`,
	"ping.json":  `{"check": {"name": "ping",  "script": "exit 2 # ping",  "interval": "30s"}}`,
	"web.json":   `{"service": {"name": "web",  "tags": ["rails"],  "port": 80,  "check": {"script": "exit 7 # curl",  "interval": "30s"}}}`,
}

// startWalkthrough starts the walkthrough's server and client.
func startWalkthrough(t *testing.T, extraArgs ...string) (server, client *agentProcess, dir string) {
	t.Helper()
	ips := reserveAddrs(t, 2)
	dir = configDirWith(t, walkthroughConfig)
	server = startAgent(t, ips[0], "-server", "-bootstrap", "-client="+ips[0], "-dc=local", "-node=con", "-data-dir="+t.TempDir(), "-bind="+ips[0]).awaitReady()
	client = startAgent(t, ips[1], append([]string{"-dc=local", "-node=consul2", "-data-dir=" + t.TempDir(), "-bind=" + ips[1], "-client=" + ips[1],
		"-join=" + ips[0], "-config-dir=" + dir}, extraArgs...)...).awaitReady()
	return server, client, dir
}

func TestWalkthroughMembersAndNodes(t *testing.T) {
	t.Parallel()
	server, client, _ := startWalkthrough(t)
	for _, p := range []*agentProcess{server, client} {
		eventually(t, func() string {
			nodes := getJSON[[]struct{ Node, Address string }](p, "/v1/catalog/nodes")
			if len(nodes) != 2 || nodes[0].Node != "con" || nodes[0].Address != server.ip || nodes[1].Node != "consul2" || nodes[1].Address != client.ip {
				return fmt.Sprintf("want both nodes with their addresses, got %v", nodes)
			}
			return ""
		})
	}
	for _, flag := range []string{"-http-addr=" + server.ip + ":8500", "-rpc-addr=" + server.ip + ":8400", "--http-addr=" + client.ip + ":8500"} {
		out, stderr, code := runCLI(t, "members", flag)
		if code != 0 || !strings.Contains(out, "consul2") || !strings.Contains(out, server.ip+":8301") || strings.Count(out, "alive") != 2 {
			t.Errorf("praetor members %s: exit %d\n%s%s", flag, code, out, stderr)
		}
	}
}

func TestWalkthroughNodeDNS(t *testing.T) {
	t.Parallel()
	server, _, _ := startWalkthrough(t)
	for _, name := range []string{"con.node.local.consul", "con.node.consul", "CON.Node.Consul"} {
		for _, qtype := range []uint16{dns.TypeA, dns.TypeANY} {
			eventually(t, func() string {
				r := server.dig(name, qtype)
				if len(r.Answer) == 0 || !strings.Contains(r.Answer[0].String(), server.ip) {
					return fmt.Sprintf("%s %s: no address in %v", name, dns.TypeToString[qtype], r)
				}
				return ""
			})
		}
	}
	r := server.dig("nowhere.node.consul", dns.TypeA)
	if r.Rcode != dns.RcodeNameError || len(r.Ns) != 1 || r.Ns[0].Header().Rrtype != dns.TypeSOA {
		t.Errorf("unknown name: want NXDOMAIN with SOA, got %v", r)
	}
}

// kvEntry is an entry in a KV response.
type kvEntry struct {
	Key         string
	Value       []byte
	CreateIndex uint64
	ModifyIndex uint64
	Flags       uint64
}

func TestWalkthroughKeyValue(t *testing.T) {
	t.Parallel()
	server, client, _ := startWalkthrough(t)
	const path = "/v1/kv/namespaces/keyname"
	if resp := server.mustDo(404, "GET", path, ""); resp.body != "" || resp.header.Get("X-Consul-Index") == "" {
		t.Errorf("missing key: want an empty body and an index, got %q %v", resp.body, resp.header)
	}
	if resp := server.mustDo(200, "PUT", path, "first object"); strings.TrimSpace(resp.body) != "true" {
		t.Errorf("put: %s", resp.body)
	}
	if resp := server.mustDo(200, "PUT", path+"?cas=97", "first object"); strings.TrimSpace(resp.body) != "false" {
		t.Errorf("put with a wrong cas: %s", resp.body)
	}
	for _, p := range []*agentProcess{server, client} {
		for _, q := range []string{path, "/v1/kv/namespaces/?recurse"} {
			got := getJSON[[]kvEntry](p, q)
			if len(got) != 1 || got[0].Key != "namespaces/keyname" || string(got[0].Value) != "first object" || got[0].ModifyIndex == 0 {
				t.Errorf("GET %s at %s: %+v", q, p.ip, got)
			}
		}
	}
	modifyIndex := getJSON[[]kvEntry](server, path)[0].ModifyIndex
	for _, p := range []*agentProcess{server, client} { // a write wakes the blocking queries on its key
		type result struct {
			resp response
			err  error
		}
		c := make(chan result, 1)
		go func() {
			resp, err := p.do("GET", fmt.Sprintf("%s?index=%d&wait=100s", path, modifyIndex), "")
			c <- result{resp, err}
		}()
		awaitBlockingQuery(t, p)
		server.mustDo(200, "PUT", path, "object for "+url.QueryEscape(p.ip))
		r := <-c
		var got []kvEntry
		if r.err != nil || json.Unmarshal([]byte(r.resp.body), &got) != nil || len(got) != 1 || got[0].ModifyIndex <= modifyIndex {
			t.Fatalf("blocking query at %s: %v %+v", p.ip, r.err, r.resp)
		}
		modifyIndex = got[0].ModifyIndex
	}
	started := time.Now() // without a change, the query returns when the wait expires
	resp := client.mustDo(200, "GET", fmt.Sprintf("%s?index=%d&wait=1s", path, modifyIndex), "")
	if d := time.Since(started); d < time.Second || resp.header.Get("X-Consul-Index") != fmt.Sprint(modifyIndex) {
		t.Errorf("query without a change: after %v, index %s; want 1 s and %d", d, resp.header.Get("X-Consul-Index"), modifyIndex)
	}
	server.mustDo(200, "DELETE", path, "")
	client.mustDo(404, "GET", path, "")
}

// awaitBlockingQuery waits until the agent has a blocking query in progress. A client
// agent does not count the queries that it forwards, so on a client the write may come
// first, and the query must still succeed.
func awaitBlockingQuery(t *testing.T, p *agentProcess) {
	t.Helper()
	if resp := p.mustDo(200, "GET", "/v1/agent/self", ""); !strings.Contains(resp.body, `"Server":true`) {
		return
	}
	eventually(t, func() string {
		resp := p.mustDo(200, "GET", "/v1/agent/metrics?format=prometheus", "")
		if !strings.Contains(resp.body, "consul_http_blocking_queries 1") {
			return "no blocking query is in progress:\n" + resp.body
		}
		return ""
	})
}

func TestWalkthroughServicesAndChecks(t *testing.T) {
	t.Parallel()
	server, client, dir := startWalkthrough(t, "-enable-local-script-checks")
	eventually(t, func() string { // both scripts fail
		critical := getJSON[[]struct{ CheckID, ServiceName, Node string }](server, "/v1/health/state/critical")
		if len(critical) != 2 {
			return fmt.Sprintf("want two critical checks, got %v", critical)
		}
		return ""
	})
	for _, name := range []string{"web", "mysql"} { // ping is a node check, so it affects every service on the node
		if r := server.dig(name+".service.consul", dns.TypeA); len(r.Answer) != 0 {
			t.Errorf("%s is critical but was returned: %v", name, r)
		}
	}
	os.WriteFile(filepath.Join(dir, "ping.json"), []byte(`{"check": {"name": "ping", "script": "true", "interval": "1s"}}`), 0o644)
	client.signal(syscall.SIGHUP)
	eventually(t, func() string {
		r := server.dig("mysql.service.consul", dns.TypeSRV)
		if len(r.Answer) != 1 || r.Answer[0].(*dns.SRV).Port != 3306 || len(r.Extra) == 0 {
			return fmt.Sprintf("SRV of mysql: %v", r)
		}
		return ""
	})
	if r := client.dig("db.mysql.service.consul", dns.TypeSRV); len(r.Answer) != 1 {
		t.Errorf("SRV of mysql by its tag: %v", r)
	}
	if r := client.dig("slave.mysql.service.consul", dns.TypeSRV); len(r.Answer) != 0 {
		t.Errorf("SRV of mysql by a tag that it does not have: %v", r)
	}
	for _, p := range []*agentProcess{server, client} {
		got := getJSON[[]struct {
			Node, Address, ServiceName string
			ServicePort                int
			ServiceTags                []string
		}](p, "/v1/catalog/service/mysql")
		if len(got) != 1 || got[0].Node != "consul2" || got[0].Address != client.ip || got[0].ServicePort != 3306 || fmt.Sprint(got[0].ServiceTags) != "[mysql db]" {
			t.Errorf("catalog/service/mysql at %s: %+v", p.ip, got)
		}
	}
	if r := server.dig("web.service.consul", dns.TypeA); len(r.Answer) != 0 {
		t.Errorf("web is critical but was returned: %v", r)
	}

	// SIGHUP applies added and changed definitions.
	os.WriteFile(filepath.Join(dir, "redis.json"), []byte(`{"service": {"name": "redis", "port": 6379}}`), 0o644)
	os.WriteFile(filepath.Join(dir, "web.json"), []byte(`{"service": {"name": "web", "port": 80, "check": {"script": "true", "interval": "1s"}}}`), 0o644)
	client.signal(syscall.SIGHUP)
	eventually(t, func() string {
		if r := server.dig("redis.service.consul", dns.TypeSRV); len(r.Answer) != 1 {
			return fmt.Sprintf("SRV of redis: %v", r)
		}
		if r := server.dig("web.service.consul", dns.TypeA); len(r.Answer) != 1 {
			return fmt.Sprintf("web is passing but was not returned: %v", r)
		}
		return ""
	})
	os.Remove(filepath.Join(dir, "redis.json"))
	client.signal(syscall.SIGHUP)
	eventually(t, func() string {
		if r := server.dig("redis.service.consul", dns.TypeSRV); r.Rcode != dns.RcodeNameError {
			return fmt.Sprintf("redis was removed but is still returned: %v", r)
		}
		return ""
	})
}

func TestScriptChecksAreDisabledByDefault(t *testing.T) {
	t.Parallel()
	server, _, _ := startWalkthrough(t)
	eventually(t, func() string {
		for _, c := range getJSON[[]struct{ CheckID, Output string }](server, "/v1/health/state/critical") {
			if strings.Contains(c.Output, "-enable-local-script-checks") {
				return ""
			}
		}
		return "no check explains how to enable scripts"
	})
	eventually(t, func() string { // ping is disabled too, but does not remove mysql from DNS
		if r := server.dig("mysql.service.consul", dns.TypeSRV); len(r.Answer) != 1 {
			return fmt.Sprintf("SRV of mysql: %v", r)
		}
		return ""
	})
	if r := server.dig("web.service.consul", dns.TypeA); len(r.Answer) != 0 {
		t.Errorf("web was returned although its check is not running: %v", r)
	}
}

func TestInterruptedClientLeaves(t *testing.T) {
	t.Parallel()
	server, client, _ := startWalkthrough(t)
	eventually(t, func() string {
		if n := getJSON[[]struct{ Node string }](server, "/v1/catalog/nodes"); len(n) != 2 {
			return fmt.Sprintf("want two nodes, got %v", n)
		}
		return ""
	})
	client.signal(syscall.SIGINT)
	if code := client.wait(); code != 0 {
		t.Errorf("exit code %d", code)
	}
	eventually(t, func() string {
		if n := getJSON[[]struct{ Node string }](server, "/v1/catalog/nodes"); len(n) != 1 {
			return fmt.Sprintf("the client left, but the catalog has %v", n)
		}
		return ""
	})
}

func TestDevAgentServesHTTPAndDNS(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	started := time.Now()
	p := startAgent(t, ip, "-dev", "-bind="+ip, "-client="+ip)
	eventually(t, func() string {
		if resp, err := p.do("PUT", "/v1/kv/first", "x"); err != nil || resp.status != 200 {
			return fmt.Sprint(err, resp)
		}
		return ""
	})
	t.Logf("first write accepted after %v", time.Since(started).Round(time.Millisecond))
	eventually(t, func() string {
		if r := p.dig("consul.service.consul", dns.TypeA); len(r.Answer) != 1 {
			return fmt.Sprintf("consul.service.consul: %v", r)
		}
		return ""
	})
}
