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

	"praetor/internal/dev/process"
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
func startWalkthrough(t *testing.T, extraArgs ...string) (server, client *process.Agent, dir string) {
	t.Helper()
	dir = configDirWith(t, walkthroughConfig)
	server = startSingleServer(t, "-dc=local", "-node=con")
	args := []string{"-dc=local", "-node=consul2", "-join=" + server.IP, "-config-dir=" + dir}
	client = process.StartAgent(t, append(args, extraArgs...)...).AwaitReady()
	return server, client, dir
}

func TestWalkthroughMembersAndNodes(t *testing.T) {
	t.Parallel()
	server, client, _ := startWalkthrough(t)
	for _, p := range []*process.Agent{server, client} {
		process.Eventually(t, func() string {
			nodes := process.GetJSON[[]struct{ Node, Address string }](p, "/v1/catalog/nodes")
			if len(nodes) != 2 || nodes[0].Node != "con" || nodes[0].Address != server.IP || nodes[1].Node != "consul2" ||
				nodes[1].Address != client.IP {
				return fmt.Sprintf("want both nodes with their addresses, got %v", nodes)
			}
			return ""
		})
	}
	for _, flag := range []string{server.AddrFlag(), "-rpc-addr=" + server.IP + ":8400", "--http-addr=" + client.IP + ":8500"} {
		out, stderr, code := runCLI(t, "members", flag)
		if code != 0 || !strings.Contains(out, "consul2") || !strings.Contains(out, server.IP+":8301") || strings.Count(out, "alive") != 2 {
			t.Errorf("praetor members %s: exit %d\n%s%s", flag, code, out, stderr)
		}
	}
}

func TestWalkthroughNodeDNS(t *testing.T) {
	t.Parallel()
	server, _, _ := startWalkthrough(t)
	for _, name := range []string{"con.node.local.consul", "con.node.consul", "CON.Node.Consul"} {
		for _, qtype := range []uint16{dns.TypeA, dns.TypeANY} {
			process.Eventually(t, func() string {
				r := dig(server, name, qtype)
				if len(r.Answer) == 0 || !strings.Contains(r.Answer[0].String(), server.IP) {
					return fmt.Sprintf("%s %s: no address in %v", name, dns.TypeToString[qtype], r)
				}
				return ""
			})
		}
	}
	r := dig(server, "nowhere.node.consul", dns.TypeA)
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
	if resp := server.MustDo(404, "GET", path, ""); resp.Body != "" || resp.Header.Get("X-Consul-Index") == "" {
		t.Errorf("missing key: want an empty body and an index, got %q %v", resp.Body, resp.Header)
	}
	if resp := server.MustDo(200, "PUT", path, "first object"); strings.TrimSpace(resp.Body) != "true" {
		t.Errorf("put: %s", resp.Body)
	}
	if resp := server.MustDo(200, "PUT", path+"?cas=97", "first object"); strings.TrimSpace(resp.Body) != "false" {
		t.Errorf("put with a wrong cas: %s", resp.Body)
	}
	for _, p := range []*process.Agent{server, client} {
		for _, q := range []string{path, "/v1/kv/namespaces/?recurse"} {
			got := process.GetJSON[[]kvEntry](p, q)
			if len(got) != 1 || got[0].Key != "namespaces/keyname" || string(got[0].Value) != "first object" || got[0].ModifyIndex == 0 {
				t.Errorf("GET %s at %s: %+v", q, p.IP, got)
			}
		}
	}
	modifyIndex := process.GetJSON[[]kvEntry](server, path)[0].ModifyIndex
	for _, p := range []*process.Agent{server, client} { // a write wakes the blocking queries on its key
		type result struct {
			resp process.Response
			err  error
		}
		c := make(chan result, 1)
		go func() {
			resp, err := p.Do("GET", fmt.Sprintf("%s?index=%d&wait=100s", path, modifyIndex), "")
			c <- result{resp, err}
		}()
		awaitBlockingQuery(t, p)
		server.MustDo(200, "PUT", path, "object for "+url.QueryEscape(p.IP))
		r := <-c
		var got []kvEntry
		if r.err != nil || json.Unmarshal([]byte(r.resp.Body), &got) != nil || len(got) != 1 || got[0].ModifyIndex <= modifyIndex {
			t.Fatalf("blocking query at %s: %v %+v", p.IP, r.err, r.resp)
		}
		modifyIndex = got[0].ModifyIndex
	}
	started := time.Now() // without a change, the query returns when the wait expires
	resp := client.MustDo(200, "GET", fmt.Sprintf("%s?index=%d&wait=1s", path, modifyIndex), "")
	if d := time.Since(started); d < time.Second || resp.Header.Get("X-Consul-Index") != fmt.Sprint(modifyIndex) {
		t.Errorf("query without a change: after %v, index %s; want 1 s and %d", d, resp.Header.Get("X-Consul-Index"), modifyIndex)
	}
	server.MustDo(200, "DELETE", path, "")
	client.MustDo(404, "GET", path, "")
}

// awaitBlockingQuery waits until the agent has a blocking query in progress. A client
// agent does not count the queries that it forwards, so on a client the write may come
// first, and the query must still succeed.
func awaitBlockingQuery(t *testing.T, p *process.Agent) {
	t.Helper()
	if resp := p.MustDo(200, "GET", "/v1/agent/self", ""); !strings.Contains(resp.Body, `"Server":true`) {
		return
	}
	awaitText(p, "/v1/agent/metrics?format=prometheus", "consul_http_blocking_queries 1")
}

func TestWalkthroughServicesAndChecks(t *testing.T) {
	t.Parallel()
	server, client, dir := startWalkthrough(t, "-enable-local-script-checks")
	process.Eventually(t, func() string { // both scripts fail
		critical := process.GetJSON[[]struct{ CheckID, ServiceName, Node string }](server, "/v1/health/state/critical")
		if len(critical) != 2 {
			return fmt.Sprintf("want two critical checks, got %v", critical)
		}
		return ""
	})
	for _, name := range []string{"web", "mysql"} { // ping is a node check, so it affects every service on the node
		if r := dig(server, name+".service.consul", dns.TypeA); len(r.Answer) != 0 {
			t.Errorf("%s is critical but was returned: %v", name, r)
		}
	}
	os.WriteFile(filepath.Join(dir, "ping.json"), []byte(`{"check": {"name": "ping", "script": "true", "interval": "1s"}}`), 0o644)
	client.Signal(syscall.SIGHUP)
	process.Eventually(t, func() string {
		r := dig(server, "mysql.service.consul", dns.TypeSRV)
		if len(r.Answer) != 1 || r.Answer[0].(*dns.SRV).Port != 3306 || len(r.Extra) == 0 {
			return fmt.Sprintf("SRV of mysql: %v", r)
		}
		return ""
	})
	if r := dig(client, "db.mysql.service.consul", dns.TypeSRV); len(r.Answer) != 1 {
		t.Errorf("SRV of mysql by its tag: %v", r)
	}
	if r := dig(client, "slave.mysql.service.consul", dns.TypeSRV); len(r.Answer) != 0 {
		t.Errorf("SRV of mysql by a tag that it does not have: %v", r)
	}
	for _, p := range []*process.Agent{server, client} {
		got := process.GetJSON[[]struct {
			Node, Address, ServiceName string
			ServicePort                int
			ServiceTags                []string
		}](p, "/v1/catalog/service/mysql")
		if len(got) != 1 || got[0].Node != "consul2" || got[0].Address != client.IP || got[0].ServicePort != 3306 ||
			fmt.Sprint(got[0].ServiceTags) != "[mysql db]" {
			t.Errorf("catalog/service/mysql at %s: %+v", p.IP, got)
		}
	}
	if r := dig(server, "web.service.consul", dns.TypeA); len(r.Answer) != 0 {
		t.Errorf("web is critical but was returned: %v", r)
	}

	// SIGHUP applies added and changed definitions.
	os.WriteFile(filepath.Join(dir, "redis.json"), []byte(`{"service": {"name": "redis", "port": 6379}}`), 0o644)
	os.WriteFile(filepath.Join(dir, "web.json"),
		[]byte(`{"service": {"name": "web", "port": 80, "check": {"script": "true", "interval": "1s"}}}`), 0o644)
	client.Signal(syscall.SIGHUP)
	process.Eventually(t, func() string {
		if r := dig(server, "redis.service.consul", dns.TypeSRV); len(r.Answer) != 1 {
			return fmt.Sprintf("SRV of redis: %v", r)
		}
		if r := dig(server, "web.service.consul", dns.TypeA); len(r.Answer) != 1 {
			return fmt.Sprintf("web is passing but was not returned: %v", r)
		}
		return ""
	})
	os.Remove(filepath.Join(dir, "redis.json"))
	client.Signal(syscall.SIGHUP)
	process.Eventually(t, func() string {
		if r := dig(server, "redis.service.consul", dns.TypeSRV); r.Rcode != dns.RcodeNameError {
			return fmt.Sprintf("redis was removed but is still returned: %v", r)
		}
		return ""
	})
}

func TestScriptChecksAreDisabledByDefault(t *testing.T) {
	t.Parallel()
	server, _, _ := startWalkthrough(t)
	process.Eventually(t, func() string {
		for _, c := range process.GetJSON[[]struct{ CheckID, Output string }](server, "/v1/health/state/critical") {
			if strings.Contains(c.Output, "-enable-local-script-checks") {
				return ""
			}
		}
		return "no check explains how to enable scripts"
	})
	process.Eventually(t, func() string { // ping is disabled too, but does not remove mysql from DNS
		if r := dig(server, "mysql.service.consul", dns.TypeSRV); len(r.Answer) != 1 {
			return fmt.Sprintf("SRV of mysql: %v", r)
		}
		return ""
	})
	if r := dig(server, "web.service.consul", dns.TypeA); len(r.Answer) != 0 {
		t.Errorf("web was returned although its check is not running: %v", r)
	}
}

func TestInterruptedClientLeaves(t *testing.T) {
	t.Parallel()
	server, client, _ := startWalkthrough(t)
	process.Eventually(t, func() string {
		if n := process.GetJSON[[]struct{ Node string }](server, "/v1/catalog/nodes"); len(n) != 2 {
			return fmt.Sprintf("want two nodes, got %v", n)
		}
		return ""
	})
	client.Signal(syscall.SIGINT)
	if code := client.Wait(t); code != 0 {
		t.Errorf("exit code %d", code)
	}
	process.Eventually(t, func() string {
		if n := process.GetJSON[[]struct{ Node string }](server, "/v1/catalog/nodes"); len(n) != 1 {
			return fmt.Sprintf("the client left, but the catalog has %v", n)
		}
		return ""
	})
}

func TestDevAgentServesHTTPAndDNS(t *testing.T) {
	t.Parallel()
	started := time.Now()
	p := process.StartAgent(t, "-dev")
	awaitWrite(p, "/v1/kv/first")
	t.Logf("first write accepted after %v", time.Since(started).Round(time.Millisecond))
	process.Eventually(t, func() string {
		if r := dig(p, "consul.service.consul", dns.TypeA); len(r.Answer) != 1 {
			return fmt.Sprintf("consul.service.consul: %v", r)
		}
		return ""
	})
}
