package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// startDatacenter starts three servers. If wanJoinAddr is not empty, the first server
// joins the WAN pool through that address.
func startDatacenter(t *testing.T, name, wanJoinAddr string) []*agentProcess {
	t.Helper()
	ips := reserveAddrs(t, 3)
	ps := make([]*agentProcess, len(ips))
	for i, ip := range ips {
		args := []string{"-server", "-bootstrap-expect=3", "-dc=" + name, fmt.Sprintf("-node=s%d", i+1),
			"-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + ips[0], "-retry-join=" + ips[1]}
		if !electionsExpected(t) {
			args = append(args, slowElections)
		}
		if i == 0 && wanJoinAddr != "" {
			args = append(args, "-retry-join-wan="+wanJoinAddr)
		}
		ps[i] = startAgent(t, ip, args...)
	}
	return ps
}

// federation is three datacenters of three servers each, plus a client in the first.
type federation struct {
	dc1, dc2, dc3 []*agentProcess
	client        *agentProcess
}

// TestThreeDatacenters runs nine servers and a client. The only WAN configuration is
// that one server in each of dc2 and dc3 has the address of a server in dc1.
func TestThreeDatacenters(t *testing.T) {
	t.Parallel()
	f := federation{dc1: startDatacenter(t, "dc1", "")}
	f.dc2, f.dc3 = startDatacenter(t, "dc2", f.dc1[0].ip), startDatacenter(t, "dc3", f.dc1[0].ip)
	ip := reserveAddrs(t, 1)[0]
	f.client = startAgent(t, ip, "-node=web1", "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir(), "-retry-join="+f.dc1[1].ip)
	all := slices.Concat(f.dc1, f.dc2, f.dc3)
	for _, p := range append(all, f.client) {
		p.awaitReady()
	}
	for _, p := range all {
		eventually(t, func() string {
			alive := 0
			for _, m := range getJSON[[]struct{ Status int }](p, "/v1/agent/members?wan=1") {
				if m.Status == 1 { // alive
					alive++
				}
			}
			if alive != len(all) {
				return fmt.Sprintf("%s knows %d live servers in the WAN pool, want %d", p.ip, alive, len(all))
			}
			return ""
		})
	}

	t.Run("datacenter list", f.testDatacenterList)
	t.Run("remote reads and writes", f.testKeys)
	t.Run("blocking query", f.testBlockingQuery)
	t.Run("sessions and events", f.testSessionsAndEvents)
	t.Run("CLI commands", f.testCommands)
	t.Run("services and failover", f.testFailover)
	t.Run("a remote server fails", f.testServerFailure)
	t.Run("a datacenter fails", f.testDatacenterFailure)
}

// webRegistration returns a catalog registration for an instance of the service web.
func webRegistration(ip string) string {
	return fmt.Sprintf(`{"Node": "web", "Address": %q, "Service": {"Service": "web", "Port": 80}}`, ip)
}

// testDatacenterList checks that each agent lists its own datacenter first, and that a
// request for an unknown datacenter fails.
func (f federation) testDatacenterList(t *testing.T) {
	for _, p := range []*agentProcess{f.client, f.dc2[0], f.dc3[2]} {
		localDC := getJSON[struct{ Config struct{ Datacenter string } }](p, "/v1/agent/self").Config.Datacenter
		eventually(t, func() string {
			names := getJSON[[]string](p, "/v1/catalog/datacenters")
			if len(names) != 3 || names[0] != localDC {
				return fmt.Sprintf("%s is in %s and lists %v", p.ip, localDC, names)
			}
			return ""
		})
	}
	resp, err := f.client.do("GET", "/v1/kv/a?dc=dc9", "")
	if err != nil || resp.status != 500 || !strings.HasPrefix(resp.body, "No path to datacenter") || !strings.Contains(resp.body, "dc3") {
		t.Errorf("an unknown datacenter: %v %d %q", err, resp.status, resp.body)
	}
}

// testKeys reads and writes keys in other datacenters.
func (f federation) testKeys(t *testing.T) {
	f.client.mustDo(200, "PUT", "/v1/kv/where?dc=dc2", "here")
	if resp := f.dc2[1].mustDo(200, "GET", "/v1/kv/where?raw", ""); resp.body != "here" {
		t.Errorf("dc2 has %q", resp.body)
	}
	if resp := f.dc3[0].mustDo(200, "GET", "/v1/kv/where?raw&dc=dc2", ""); resp.body != "here" {
		t.Errorf("dc3 reads %q in dc2", resp.body)
	}
	f.client.mustDo(404, "GET", "/v1/kv/where", "")
	f.client.mustDo(200, "PUT", "/v1/txn?dc=dc3", `[{"KV": {"Verb": "set", "Key": "both", "Value": "eA=="}}]`)
	f.dc3[0].mustDo(200, "GET", "/v1/kv/both", "")
	big := strings.Repeat("x", 300<<10)
	f.client.mustDo(200, "PUT", "/v1/kv/big?dc=dc3", big)
	if resp := f.client.mustDo(200, "GET", "/v1/kv/big?raw&dc=dc3", ""); resp.body != big {
		t.Errorf("wrote %d bytes, but read %d", len(big), len(resp.body))
	}
}

// testBlockingQuery waits for a change in another datacenter.
func (f federation) testBlockingQuery(t *testing.T) {
	index := f.client.mustDo(200, "GET", "/v1/kv/where?dc=dc2", "").header.Get("X-Consul-Index")
	result := make(chan response, 1)
	go func() {
		resp, _ := f.client.do("GET", "/v1/kv/where?raw&dc=dc2&wait=5m&index="+index, "")
		result <- resp
	}()
	f.dc2[0].mustDo(200, "PUT", "/v1/kv/where", "there")
	if resp := <-result; resp.body != "there" {
		t.Errorf("the query from dc1 returned %d %q", resp.status, resp.body)
	}
}

// testSessionsAndEvents acquires a lock and fires an event in another datacenter.
func (f federation) testSessionsAndEvents(t *testing.T) {
	session := createObject(t, f.client, "/v1/session/create?dc=dc2", `{"TTL": "1h"}`)
	if resp := f.client.mustDo(200, "PUT", "/v1/kv/lock?dc=dc2&acquire="+session, "me"); resp.body != "true" {
		t.Errorf("the lock in dc2: %s", resp.body)
	}
	f.client.mustDo(200, "PUT", "/v1/session/destroy/"+session+"?dc=dc2", "")
	f.client.mustDo(200, "PUT", "/v1/event/fire/deploy?dc=dc2", "v2")
	eventually(t, func() string {
		if resp := f.dc2[2].mustDo(200, "GET", "/v1/event/list", ""); !strings.Contains(resp.body, `"deploy"`) {
			return "the event has not reached dc2: " + resp.body
		}
		return ""
	})
	if resp := f.dc1[0].mustDo(200, "GET", "/v1/event/list", ""); strings.Contains(resp.body, `"deploy"`) {
		t.Error("an event for dc2 was delivered in dc1")
	}
}

// testCommands runs commands against other datacenters.
func (f federation) testCommands(t *testing.T) {
	addrFlag := "-http-addr=" + f.client.ip + ":8500"
	file := filepath.Join(t.TempDir(), "dc2.snap")
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"kv", "get", addrFlag, "-datacenter=dc2", "where"}, "there"},
		{[]string{"catalog", "nodes", addrFlag, "-datacenter=dc3"}, f.dc3[2].ip},
		{[]string{"catalog", "datacenters", addrFlag}, "dc3"},
		{[]string{"lock", addrFlag, "-datacenter=dc2", "jobs/backup", "echo held"}, "held"},
		{[]string{"operator", "raft", "list-peers", addrFlag, "-datacenter=dc2"}, f.dc2[0].ip + ":8300"},
		{[]string{"snapshot", "save", addrFlag, "-datacenter=dc2", file}, "Saved"},
		{[]string{"members", "-wan", "-http-addr=" + f.dc1[0].ip + ":8500"}, "s3.dc3"},
	} {
		if out, stderr, code := runCLI(t, c.args...); code != 0 || !strings.Contains(out, c.want) {
			t.Errorf("praetor %s: exit code %d, want %q in\n%s%s", strings.Join(c.args, " "), code, c.want, out, stderr)
		}
	}
	if i, err := os.Stat(file); err != nil || i.Size() == 0 {
		t.Errorf("the snapshot of dc2: %v", err)
	}
}

// testFailover looks up services in other datacenters, including by failover when there
// is no local instance.
func (f federation) testFailover(t *testing.T) {
	f.client.mustDo(200, "PUT", "/v1/catalog/register", webRegistration("10.0.0.1"))
	f.client.mustDo(200, "PUT", "/v1/catalog/register?dc=dc2", webRegistration("10.0.0.2"))
	createObject(t, f.client, "/v1/query", `{"Name": "web-anywhere", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc9", "dc3", "dc2"]}}}`)
	createObject(t, f.client, "/v1/query", `{"Name": "web-near", "Service": {"Service": "web", "Failover": {"NearestN": 2}}}`)
	for _, q := range []struct{ name, want string }{
		{"web.service.consul", "10.0.0.1"},
		{"web.service.dc2.consul", "10.0.0.2"},
		{"web.service.dc2.dc.consul", "10.0.0.2"},
		{"web.node.dc2.consul", "10.0.0.2"},
		{"web-anywhere.query.consul", "10.0.0.1"},
		{"web-anywhere.query.dc1.consul", "10.0.0.1"},
	} {
		awaitDNS(t, f.client, q.name, q.want)
	}
	if r := f.client.dig("web.service.dc9.consul", dns.TypeA); r.Rcode != dns.RcodeNameError {
		t.Errorf("a name in an unknown datacenter: %v", r)
	}
	f.client.mustDo(200, "PUT", "/v1/catalog/deregister", `{"Node": "web"}`)
	awaitDNS(t, f.client, "web-anywhere.query.consul", "10.0.0.2")
	awaitDNS(t, f.client, "web-near.query.consul", "10.0.0.2")
	type queryResult struct {
		Datacenter string
		Failovers  int
		Nodes      []struct{ Node struct{ Address string } }
	}
	got := getJSON[queryResult](f.client, "/v1/query/web-anywhere/execute")
	if got.Datacenter != "dc2" || got.Failovers != 2 || len(got.Nodes) != 1 || got.Nodes[0].Node.Address != "10.0.0.2" {
		t.Errorf("unexpected failover result %+v", got)
	}
}

// testServerFailure kills each remote server that the client depends on, in turn.
func (f federation) testServerFailure(t *testing.T) {
	expectElections(t, "kills the leader of dc2")
	// The list includes the server that receives the client's requests and the leader
	// that handles them, which may be the same server.
	for _, p := range []*agentProcess{awaitLeader(t, f.dc2), f.dc2[0], f.dc2[1]} {
		p.kill()
		eventually(t, func() string {
			if resp, err := f.client.do("GET", "/v1/kv/where?raw&dc=dc2", ""); err != nil || resp.body != "there" {
				return fmt.Sprintf("without %s: %v %d %s", p.ip, err, resp.status, resp.body)
			}
			return ""
		})
		p.run()
		p.awaitReady()
	}
}

// testDatacenterFailure kills every server in a datacenter and restarts them.
func (f federation) testDatacenterFailure(t *testing.T) {
	expectElections(t, "restarts every server of dc2")
	for _, p := range f.dc2 {
		p.kill()
	}
	resp, err := f.client.do("GET", "/v1/kv/where?dc=dc2", "")
	if err != nil || resp.status != 500 {
		t.Errorf("read from the failed datacenter: %v %d %s", err, resp.status, resp.body)
	}
	t.Logf("error message: %s", resp.body)
	f.client.mustDo(200, "PUT", "/v1/kv/local", "available")
	f.client.mustDo(200, "PUT", "/v1/kv/next?dc=dc3", "available")
	f.client.mustDo(200, "PUT", "/v1/catalog/register?dc=dc3", webRegistration("10.0.0.3"))
	awaitDNS(t, f.client, "web-near.query.consul", "10.0.0.3")
	for _, p := range f.dc2 {
		p.run()
	}
	eventually(t, func() string {
		if resp, err := f.client.do("GET", "/v1/kv/where?raw&dc=dc2", ""); err != nil || resp.body != "there" {
			return fmt.Sprintf("read after dc2 restarted: %v %d %s", err, resp.status, resp.body)
		}
		return ""
	})
}

// createObject creates a session or a prepared query and returns its ID.
func createObject(t *testing.T, p *agentProcess, path, body string) string {
	t.Helper()
	method := "PUT"
	if u, _ := url.Parse(path); u.Path == "/v1/query" {
		method = "POST"
	}
	var created struct{ ID string }
	if resp := p.mustDo(200, method, path, body); json.Unmarshal([]byte(resp.body), &created) != nil || created.ID == "" {
		t.Fatalf("%s %s: no ID in %s", method, path, resp.body)
	}
	return created.ID
}

// awaitDNS waits until name resolves to exactly the address want.
func awaitDNS(t *testing.T, p *agentProcess, name, want string) {
	t.Helper()
	eventually(t, func() string {
		r := p.dig(name, dns.TypeA)
		if len(r.Answer) == 1 {
			if a, ok := r.Answer[0].(*dns.A); ok && a.A.String() == want {
				return ""
			}
		}
		return fmt.Sprintf("%s: want %s, got %v", name, want, r)
	})
}
