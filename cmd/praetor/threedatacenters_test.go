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

// datacenter starts three servers. Only the first one is told of another
// datacenter.
func datacenter(t *testing.T, name, wan string) []*process {
	t.Helper()
	ips := ownAddrs(t, 3)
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

// world is three datacenters with three servers each, and a client of the first.
type world struct {
	dc1, dc2, dc3 []*process
	client        *process
}

// TestThreeDatacenters runs nine servers and a client. Nothing is configured but
// one address of the first datacenter in each of the two others.
func TestThreeDatacenters(t *testing.T) {
	t.Parallel()
	w := world{dc1: datacenter(t, "dc1", "")}
	w.dc2, w.dc3 = datacenter(t, "dc2", w.dc1[0].ip), datacenter(t, "dc3", w.dc1[0].ip)
	ip := ownAddrs(t, 1)[0]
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
				return fmt.Sprintf("%s knows %d live servers in the WAN pool, not %d", p.ip, alive, len(all))
			}
			return ""
		})
	}

	t.Run("names", w.listed)
	t.Run("keys", w.keys)
	t.Run("blocking query", w.blockingQuery)
	t.Run("sessions and events", w.sessionsAndEvents)
	t.Run("commands", w.commands)
	t.Run("services and failover", w.failover)
	t.Run("a server there dies", w.serverDies)
	t.Run("a datacenter is gone", w.datacenterIsGone)
}

// web registers an instance of the service web.
func web(ip string) string {
	return fmt.Sprintf(`{"Node": "web", "Address": %q, "Service": {"Service": "web", "Port": 80}}`, ip)
}

// listed checks the names of the datacenters.
func (w world) listed(t *testing.T) {
	for _, p := range []*process{w.client, w.dc2[0], w.dc3[2]} {
		own := get[struct{ Config struct{ Datacenter string } }](p, "/v1/agent/self").Config.Datacenter
		eventually(t, func() string {
			names := get[[]string](p, "/v1/catalog/datacenters")
			if len(names) != 3 || names[0] != own {
				return fmt.Sprintf("%s is in %s and lists %v", p.ip, own, names)
			}
			return ""
		})
	}
	a, err := w.client.do("GET", "/v1/kv/a?dc=dc9", "")
	if err != nil || a.status != 500 || !strings.HasPrefix(a.body, "No path to datacenter") || !strings.Contains(a.body, "dc3") {
		t.Errorf("an unknown datacenter: %v %d %q", err, a.status, a.body)
	}
}

// keys reads and writes keys of other datacenters.
func (w world) keys(t *testing.T) {
	w.client.must(200, "PUT", "/v1/kv/where?dc=dc2", "here")
	if a := w.dc2[1].must(200, "GET", "/v1/kv/where?raw", ""); a.body != "here" {
		t.Errorf("dc2 has %q", a.body)
	}
	if a := w.dc3[0].must(200, "GET", "/v1/kv/where?raw&dc=dc2", ""); a.body != "here" {
		t.Errorf("dc3 reads %q in dc2", a.body)
	}
	w.client.must(404, "GET", "/v1/kv/where", "")
	w.client.must(200, "PUT", "/v1/txn?dc=dc3", `[{"KV": {"Verb": "set", "Key": "both", "Value": "eA=="}}]`)
	w.dc3[0].must(200, "GET", "/v1/kv/both", "")
	big := strings.Repeat("x", 300<<10)
	w.client.must(200, "PUT", "/v1/kv/big?dc=dc3", big)
	if a := w.client.must(200, "GET", "/v1/kv/big?raw&dc=dc3", ""); a.body != big {
		t.Errorf("a value of %d bytes comes back with %d", len(big), len(a.body))
	}
}

// blockingQuery waits for a change in another datacenter.
func (w world) blockingQuery(t *testing.T) {
	index := w.client.must(200, "GET", "/v1/kv/where?dc=dc2", "").header.Get("X-Consul-Index")
	woken := make(chan answer, 1)
	go func() {
		a, _ := w.client.do("GET", "/v1/kv/where?raw&dc=dc2&wait=5m&index="+index, "")
		woken <- a
	}()
	w.dc2[0].must(200, "PUT", "/v1/kv/where", "there")
	if a := <-woken; a.body != "there" {
		t.Errorf("the query from dc1 answers %d %q", a.status, a.body)
	}
}

// sessionsAndEvents takes a lock and fires an event in another datacenter.
func (w world) sessionsAndEvents(t *testing.T) {
	session := create(t, w.client, "/v1/session/create?dc=dc2", `{"TTL": "1h"}`)
	if a := w.client.must(200, "PUT", "/v1/kv/lock?dc=dc2&acquire="+session, "me"); a.body != "true" {
		t.Errorf("the lock in dc2: %s", a.body)
	}
	w.client.must(200, "PUT", "/v1/session/destroy/"+session+"?dc=dc2", "")
	w.client.must(200, "PUT", "/v1/event/fire/deploy?dc=dc2", "v2")
	eventually(t, func() string {
		if a := w.dc2[2].must(200, "GET", "/v1/event/list", ""); !strings.Contains(a.body, `"deploy"`) {
			return "the event has not reached dc2: " + a.body
		}
		return ""
	})
	if a := w.dc1[0].must(200, "GET", "/v1/event/list", ""); strings.Contains(a.body, `"deploy"`) {
		t.Error("an event for dc2 is in dc1")
	}
}

// commands runs commands for other datacenters.
func (w world) commands(t *testing.T) {
	at := "-http-addr=" + w.client.ip + ":8500"
	file := filepath.Join(t.TempDir(), "dc2.snap")
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"kv", "get", at, "-datacenter=dc2", "where"}, "there"},
		{[]string{"catalog", "nodes", at, "-datacenter=dc3"}, w.dc3[2].ip},
		{[]string{"catalog", "datacenters", at}, "dc3"},
		{[]string{"lock", at, "-datacenter=dc2", "jobs/backup", "echo held"}, "held"},
		{[]string{"operator", "raft", "list-peers", at, "-datacenter=dc2"}, w.dc2[0].ip + ":8300"},
		{[]string{"snapshot", "save", at, "-datacenter=dc2", file}, "Saved"},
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

// failover looks services up elsewhere, also when there is none at home.
func (w world) failover(t *testing.T) {
	w.client.must(200, "PUT", "/v1/catalog/register", web("10.0.0.1"))
	w.client.must(200, "PUT", "/v1/catalog/register?dc=dc2", web("10.0.0.2"))
	create(t, w.client, "/v1/query", `{"Name": "web-anywhere", "Service": {"Service": "web", "Failover": {"Datacenters": ["dc9", "dc3", "dc2"]}}}`)
	create(t, w.client, "/v1/query", `{"Name": "web-near", "Service": {"Service": "web", "Failover": {"NearestN": 2}}}`)
	for _, q := range []struct{ name, want string }{
		{"web.service.consul", "10.0.0.1"},
		{"web.service.dc2.consul", "10.0.0.2"},
		{"web.service.dc2.dc.consul", "10.0.0.2"},
		{"web.node.dc2.consul", "10.0.0.2"},
		{"web-anywhere.query.consul", "10.0.0.1"},
		{"web-anywhere.query.dc1.consul", "10.0.0.1"},
	} {
		resolves(t, w.client, q.name, q.want)
	}
	if r := w.client.dig("web.service.dc9.consul", dns.TypeA); r.Rcode != dns.RcodeNameError {
		t.Errorf("a name in an unknown datacenter: %v", r)
	}
	w.client.must(200, "PUT", "/v1/catalog/deregister", `{"Node": "web"}`)
	resolves(t, w.client, "web-anywhere.query.consul", "10.0.0.2")
	resolves(t, w.client, "web-near.query.consul", "10.0.0.2")
	type executed struct {
		Datacenter string
		Failovers  int
		Nodes      []struct{ Node struct{ Address string } }
	}
	got := get[executed](w.client, "/v1/query/web-anywhere/execute")
	if got.Datacenter != "dc2" || got.Failovers != 2 || len(got.Nodes) != 1 || got.Nodes[0].Node.Address != "10.0.0.2" {
		t.Errorf("the failover answers %+v", got)
	}
}

// serverDies kills the servers that the client needs, one after the other.
func (w world) serverDies(t *testing.T) {
	expectElections(t, "kills the leader of dc2")
	// One of the two is the server that the client's requests go to, or the
	// leader that they end at, or both.
	for _, p := range []*process{leaderOf(t, w.dc2), w.dc2[0], w.dc2[1]} {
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

// datacenterIsGone kills a datacenter and brings it back.
func (w world) datacenterIsGone(t *testing.T) {
	expectElections(t, "restarts every server of dc2")
	for _, p := range w.dc2 {
		p.kill()
	}
	a, err := w.client.do("GET", "/v1/kv/where?dc=dc2", "")
	if err != nil || a.status != 500 {
		t.Errorf("its keys: %v %d %s", err, a.status, a.body)
	}
	t.Logf("the error says: %s", a.body)
	w.client.must(200, "PUT", "/v1/kv/local", "goes on")
	w.client.must(200, "PUT", "/v1/kv/next?dc=dc3", "goes on")
	w.client.must(200, "PUT", "/v1/catalog/register?dc=dc3", web("10.0.0.3"))
	resolves(t, w.client, "web-near.query.consul", "10.0.0.3")
	for _, p := range w.dc2 {
		p.run()
	}
	eventually(t, func() string {
		if a, err := w.client.do("GET", "/v1/kv/where?raw&dc=dc2", ""); err != nil || a.body != "there" {
			return fmt.Sprintf("dc2 is back: %v %d %s", err, a.status, a.body)
		}
		return ""
	})
}

// create makes a session or a prepared query and returns its ID.
func create(t *testing.T, p *process, path, body string) string {
	t.Helper()
	method := "PUT"
	if u, _ := url.Parse(path); u.Path == "/v1/query" {
		method = "POST"
	}
	var made struct{ ID string }
	if a := p.must(200, method, path, body); json.Unmarshal([]byte(a.body), &made) != nil || made.ID == "" {
		t.Fatalf("%s %s: no ID in %s", method, path, a.body)
	}
	return made.ID
}

// resolves waits until DNS answers a name with one address.
func resolves(t *testing.T, p *process, name, want string) {
	t.Helper()
	eventually(t, func() string {
		r := p.dig(name, dns.TypeA)
		if len(r.Answer) == 1 {
			if a, ok := r.Answer[0].(*dns.A); ok && a.A.String() == want {
				return ""
			}
		}
		return fmt.Sprintf("%s is not %s but %v", name, want, r)
	})
}
