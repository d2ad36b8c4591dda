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

// startDatacenter starts three servers. Only the first is configured to join the WAN
// address wan.
func startDatacenter(t *testing.T, name, wan string) []*process {
	t.Helper()
	ips := reserveAddrs(t, 3)
	ps := make([]*process, len(ips))
	for i, ip := range ips {
		args := []string{"-server", "-bootstrap-expect=3", "-dc=" + name, fmt.Sprintf("-node=s%d", i+1),
			"-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + ips[0], "-retry-join=" + ips[1]}
		if !electionsExpected(t) {
			args = append(args, slowElections)
		}
		if i == 0 && wan != "" {
			args = append(args, "-retry-join-wan="+wan)
		}
		ps[i] = start(t, ip, args...)
	}
	return ps
}

// federation is three datacenters of three servers each, plus a client in the first.
type federation struct {
	dc1, dc2, dc3 []*process
	client        *process
}

// TestThreeDatacenters runs nine servers and a client. The only WAN configuration is
// one address of the first datacenter in each of the other two.
func TestThreeDatacenters(t *testing.T) {
	t.Parallel()
	w := federation{dc1: startDatacenter(t, "dc1", "")}
	w.dc2, w.dc3 = startDatacenter(t, "dc2", w.dc1[0].ip), startDatacenter(t, "dc3", w.dc1[0].ip)
	ip := reserveAddrs(t, 1)[0]
	w.client = start(t, ip, "-node=web1", "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir(), "-retry-join="+w.dc1[1].ip)
	all := slices.Concat(w.dc1, w.dc2, w.dc3)
	for _, p := range append(all, w.client) {
		p.ready()
	}
	for _, p := range all {
		eventually(t, func() string {
			alive := 0
			for _, m := range get[[]struct{ Status int }](p, "/v1/agent/members?wan=1") {
				if m.Status == 1 {
					alive++
				}
			}
			if alive != len(all) {
				return fmt.Sprintf("%s knows %d live servers in the WAN pool, want %d", p.ip, alive, len(all))
			}
			return ""
		})
	}

	t.Run("names", w.testNames)
	t.Run("keys", w.testKeys)
	t.Run("blocking query", w.testBlockingQuery)
	t.Run("sessions and events", w.testSessionsAndEvents)
	t.Run("commands", w.testCommands)
	t.Run("services and failover", w.testFailover)
	t.Run("a remote server fails", w.testServerFailure)
	t.Run("a datacenter fails", w.testDatacenterFailure)
}

// webRegistration returns a catalog registration for an instance of the service web.
func webRegistration(ip string) string {
	return fmt.Sprintf(`{"Node": "web", "Address": %q, "Service": {"Service": "web", "Port": 80}}`, ip)
}

// testNames checks the list of datacenters.
func (w federation) testNames(t *testing.T) {
	for _, p := range []*process{w.client, w.dc2[0], w.dc3[2]} {
		localDC := get[struct{ Config struct{ Datacenter string } }](p, "/v1/agent/self").Config.Datacenter
		eventually(t, func() string {
			names := get[[]string](p, "/v1/catalog/datacenters")
			if len(names) != 3 || names[0] != localDC {
				return fmt.Sprintf("%s is in %s and lists %v", p.ip, localDC, names)
			}
			return ""
		})
	}
	a, err := w.client.do("GET", "/v1/kv/a?dc=dc9", "")
	if err != nil || a.status != 500 || !strings.HasPrefix(a.body, "No path to datacenter") || !strings.Contains(a.body, "dc3") {
		t.Errorf("an unknown datacenter: %v %d %q", err, a.status, a.body)
	}
}

// testKeys reads and writes keys in other datacenters.
func (w federation) testKeys(t *testing.T) {
	w.client.mustDo(200, "PUT", "/v1/kv/where?dc=dc2", "here")
	if a := w.dc2[1].mustDo(200, "GET", "/v1/kv/where?raw", ""); a.body != "here" {
		t.Errorf("dc2 has %q", a.body)
	}
	if a := w.dc3[0].mustDo(200, "GET", "/v1/kv/where?raw&dc=dc2", ""); a.body != "here" {
		t.Errorf("dc3 reads %q in dc2", a.body)
	}
	w.client.mustDo(404, "GET", "/v1/kv/where", "")
	w.client.mustDo(200, "PUT", "/v1/txn?dc=dc3", `[{"KV": {"Verb": "set", "Key": "both", "Value": "eA=="}}]`)
	w.dc3[0].mustDo(200, "GET", "/v1/kv/both", "")
	big := strings.Repeat("x", 300<<10)
	w.client.mustDo(200, "PUT", "/v1/kv/big?dc=dc3", big)
	if a := w.client.mustDo(200, "GET", "/v1/kv/big?raw&dc=dc3", ""); a.body != big {
		t.Errorf("wrote %d bytes, but read %d", len(big), len(a.body))
	}
}

// testBlockingQuery waits for a change in another datacenter.
func (w federation) testBlockingQuery(t *testing.T) {
	index := w.client.mustDo(200, "GET", "/v1/kv/where?dc=dc2", "").header.Get("X-Consul-Index")
	result := make(chan response, 1)
	go func() {
		a, _ := w.client.do("GET", "/v1/kv/where?raw&dc=dc2&wait=5m&index="+index, "")
		result <- a
	}()
	w.dc2[0].mustDo(200, "PUT", "/v1/kv/where", "there")
	if a := <-result; a.body != "there" {
		t.Errorf("the query from dc1 returned %d %q", a.status, a.body)
	}
}

// testSessionsAndEvents acquires a lock and fires an event in another datacenter.
func (w federation) testSessionsAndEvents(t *testing.T) {
	session := createObject(t, w.client, "/v1/session/create?dc=dc2", `{"TTL": "1h"}`)
	if a := w.client.mustDo(200, "PUT", "/v1/kv/lock?dc=dc2&acquire="+session, "me"); a.body != "true" {
		t.Errorf("the lock in dc2: %s", a.body)
	}
	w.client.mustDo(200, "PUT", "/v1/session/destroy/"+session+"?dc=dc2", "")
	w.client.mustDo(200, "PUT", "/v1/event/fire/deploy?dc=dc2", "v2")
	eventually(t, func() string {
		if a := w.dc2[2].mustDo(200, "GET", "/v1/event/list", ""); !strings.Contains(a.body, `"deploy"`) {
			return "the event has not reached dc2: " + a.body
		}
		return ""
	})
	if a := w.dc1[0].mustDo(200, "GET", "/v1/event/list", ""); strings.Contains(a.body, `"deploy"`) {
		t.Error("an event for dc2 was delivered in dc1")
	}
}

// testCommands runs commands against other datacenters.
func (w federation) testCommands(t *testing.T) {
	addrFlag := "-http-addr=" + w.client.ip + ":8500"
	file := filepath.Join(t.TempDir(), "dc2.snap")
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"kv", "get", addrFlag, "-datacenter=dc2", "where"}, "there"},
		{[]string{"catalog", "nodes", addrFlag, "-datacenter=dc3"}, w.dc3[2].ip},
		{[]string{"catalog", "datacenters", addrFlag}, "dc3"},
		{[]string{"lock", addrFlag, "-datacenter=dc2", "jobs/backup", "echo held"}, "held"},
		{[]string{"operator", "raft", "list-peers", addrFlag, "-datacenter=dc2"}, w.dc2[0].ip + ":8300"},
		{[]string{"snapshot", "save", addrFlag, "-datacenter=dc2", file}, "Saved"},
		{[]string{"members", "-wan", "-http-addr=" + w.dc1[0].ip + ":8500"}, "s3.dc3"},
	} {
		if out, stderr, code := cli(t, c.args...); code != 0 || !strings.Contains(out, c.want) {
			t.Errorf("praetor %s: exit code %d, want %q in\n%s%s", strings.Join(c.args, " "), code, c.want, out, stderr)
		}
	}
	if i, err := os.Stat(file); err != nil || i.Size() == 0 {
		t.Errorf("the snapshot of dc2: %v", err)
	}
}

// testFailover looks up services in other datacenters, including by failover when there
// is no local instance.
func (w federation) testFailover(t *testing.T) {
	w.client.mustDo(200, "PUT", "/v1/catalog/register", webRegistration("10.0.0.1"))
	w.client.mustDo(200, "PUT", "/v1/catalog/register?dc=dc2", webRegistration("10.0.0.2"))
	createObject(t, w.client, "/v1/query", `{"Name": "web-anywhere", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc9", "dc3", "dc2"]}}}`)
	createObject(t, w.client, "/v1/query", `{"Name": "web-near", "Service": {"Service": "web", "Failover": {"NearestN": 2}}}`)
	for _, q := range []struct{ name, want string }{
		{"web.service.consul", "10.0.0.1"},
		{"web.service.dc2.consul", "10.0.0.2"},
		{"web.service.dc2.dc.consul", "10.0.0.2"},
		{"web.node.dc2.consul", "10.0.0.2"},
		{"web-anywhere.query.consul", "10.0.0.1"},
		{"web-anywhere.query.dc1.consul", "10.0.0.1"},
	} {
		awaitDNS(t, w.client, q.name, q.want)
	}
	if r := w.client.dig("web.service.dc9.consul", dns.TypeA); r.Rcode != dns.RcodeNameError {
		t.Errorf("a name in an unknown datacenter: %v", r)
	}
	w.client.mustDo(200, "PUT", "/v1/catalog/deregister", `{"Node": "web"}`)
	awaitDNS(t, w.client, "web-anywhere.query.consul", "10.0.0.2")
	awaitDNS(t, w.client, "web-near.query.consul", "10.0.0.2")
	type queryResult struct {
		Datacenter string
		Failovers  int
		Nodes      []struct{ Node struct{ Address string } }
	}
	got := get[queryResult](w.client, "/v1/query/web-anywhere/execute")
	if got.Datacenter != "dc2" || got.Failovers != 2 || len(got.Nodes) != 1 || got.Nodes[0].Node.Address != "10.0.0.2" {
		t.Errorf("unexpected failover result %+v", got)
	}
}

// testServerFailure kills each remote server that the client depends on, in turn.
func (w federation) testServerFailure(t *testing.T) {
	expectElections(t, "kills the leader of dc2")
	// These include the server that receives the client's requests and the leader that
	// handles them, which may be the same server.
	for _, p := range []*process{awaitLeader(t, w.dc2), w.dc2[0], w.dc2[1]} {
		p.kill()
		eventually(t, func() string {
			if a, err := w.client.do("GET", "/v1/kv/where?raw&dc=dc2", ""); err != nil || a.body != "there" {
				return fmt.Sprintf("without %s: %v %d %s", p.ip, err, a.status, a.body)
			}
			return ""
		})
		p.run()
		p.ready()
	}
}

// testDatacenterFailure kills every server in a datacenter and restarts them.
func (w federation) testDatacenterFailure(t *testing.T) {
	expectElections(t, "restarts every server of dc2")
	for _, p := range w.dc2 {
		p.kill()
	}
	a, err := w.client.do("GET", "/v1/kv/where?dc=dc2", "")
	if err != nil || a.status != 500 {
		t.Errorf("read from the failed datacenter: %v %d %s", err, a.status, a.body)
	}
	t.Logf("error message: %s", a.body)
	w.client.mustDo(200, "PUT", "/v1/kv/local", "goes on")
	w.client.mustDo(200, "PUT", "/v1/kv/next?dc=dc3", "goes on")
	w.client.mustDo(200, "PUT", "/v1/catalog/register?dc=dc3", webRegistration("10.0.0.3"))
	awaitDNS(t, w.client, "web-near.query.consul", "10.0.0.3")
	for _, p := range w.dc2 {
		p.run()
	}
	eventually(t, func() string {
		if a, err := w.client.do("GET", "/v1/kv/where?raw&dc=dc2", ""); err != nil || a.body != "there" {
			return fmt.Sprintf("read after dc2 restarted: %v %d %s", err, a.status, a.body)
		}
		return ""
	})
}

// createObject creates a session or a prepared query and returns its ID.
func createObject(t *testing.T, p *process, path, body string) string {
	t.Helper()
	method := "PUT"
	if u, _ := url.Parse(path); u.Path == "/v1/query" {
		method = "POST"
	}
	var created struct{ ID string }
	if a := p.mustDo(200, method, path, body); json.Unmarshal([]byte(a.body), &created) != nil || created.ID == "" {
		t.Fatalf("%s %s: no ID in %s", method, path, a.body)
	}
	return created.ID
}

// awaitDNS waits until name resolves to exactly the address want.
func awaitDNS(t *testing.T, p *process, name, want string) {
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
