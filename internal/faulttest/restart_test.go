package faulttest

import (
	"bytes"
	"compress/gzip"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"praetor/api"
	"praetor/api/apitest"
)

// restartAlone starts a single server after a power failure. The server may reject
// stale reads, but it must not report an acknowledged write as absent.
func restartAlone(in *incident) {
	key, n := "kv/last-"+in.random.UUID(), in.leader
	in.retry(func() { in.viaAgent(n).put(key, "last-write") })
	in.viaAgent(n).get(key) // ensures that n has applied the write
	in.sleep(pick(in.rng, time.Millisecond, 2*time.Second))
	in.powerOff(in.dc.servers...)
	in.sleep(time.Minute)
	n.start()
	for _, via := range running(in.dc.nodes) {
		u := in.viaAgent(via).asserting(neverAbsent)
		if r := u.send("GET", key+"?raw&stale", nil); !r.failed() {
			r.wantBody("last-write")
		}
		if r := u.send("GET", "snapshot?stale", nil); !r.failed() &&
			!bytes.Contains(gunzip([]byte(r.wantOK().body)), []byte("last-write")) {
			u.failf("the backup from %s lacks the last write", via)
		}
		if r := u.send("GET", key+"?max_stale=50s", nil); !r.failed() && in.toleratesFailure() {
			u.asserting(boundedStale).failf("%v; want an error because the data is a minute old", r)
		}
	}
}

func gunzip(b []byte) []byte { return must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(b))))) }

// readBeforeCatchUp restarts a single server twice. The first time, its disk shows that
// its entire log is committed, so it serves stale reads. The second time that record is
// missing, so every read of the replicated state must fail.
func readBeforeCatchUp(in *incident) {
	n, u := in.leader, in.viaAgent(in.leader).asserting(neverAbsent)
	in.sleep(time.Second)
	in.powerOff(in.dc.servers...)
	in.sleep(time.Minute)
	n.start()
	r := u.send("GET", "kv/"+baselineKey+"?raw&stale", nil).wantBody(in.dc.name).wantHeader("X-Consul-KnownLeader", "false")
	if age, _ := time.ParseDuration(r.header.Get("X-Consul-LastContact") + "ms"); age < time.Minute || age > 2*time.Minute {
		u.failf("X-Consul-LastContact = %v, want a little over a minute", age)
	}
	u.sendDNS("baseline.service", dns.TypeA).wantBody(baselineAddress)

	n.stop()
	panicOnError(n.removeData("raft/committed"))
	n.start()
	in.sleep(10 * time.Second)
	// These routes describe the agent or the Raft configuration, not the replicated
	// state.
	exempt := []string{
		"agent/", "status/", "event/", "acl/", "catalog/datacenters", "coordinate/datacenters", "operator/raft/configuration",
		"operator/wan", "operator/datacenter", "internal/ui/gossip",
	}
	for _, route := range api.New(api.Config{Store: apitest.NewStore()}).Routes() {
		path, ok := strings.CutPrefix(route.Path, "/v1/")
		if !ok || route.Methods[0].Name != "GET" || slices.ContainsFunc(exempt, func(p string) bool { return strings.HasPrefix(path, p) }) {
			continue
		}
		if strings.HasSuffix(path, "/") {
			path += "11111111-1111-4111-8111-111111111111"
		}
		for _, query := range []string{"?stale", "?stale&cached", "?stale&index=1&wait=1s"} {
			if r := u.withoutThinkTime().send("GET", path+query, nil); r.status == 200 || r.status == 404 {
				u.failf("%v; want an error", r)
			}
		}
	}
	for _, via := range running(in.dc.nodes) {
		u.viaAgent(via).send("PUT", "txn?stale", []object{kvOp("get", baselineKey, "")}).wantStatus(500)
		for _, name := range []string{"baseline.service", "baseline.node", "baseline.query", "1.2.0.192.in-addr.arpa."} {
			u.viaAgent(via).sendDNS(name, map[bool]uint16{false: dns.TypeA, true: dns.TypePTR}[strings.HasSuffix(name, ".")]).
				wantStatus(500)
		}
	}
	u.send("GET", "operator/raft/configuration?stale", nil).wantField("Servers.#", len(in.dc.servers))
}

// dnsStalenessLimits checks dns_config.allow_stale and max_stale on a server, on a
// client agent and in the other datacenter, while only one server of dc1 is running.
func dnsStalenessLimits(in *incident) {
	server, other := in.dc.servers[0], in.dcs[1]
	agents := []*node{server, in.dc.nodes[len(in.dc.nodes)-1], other.nodes[len(other.nodes)-1]}
	for _, c := range []struct {
		config object
		status int
	}{
		{object{}, 200},
		{object{"max_stale": "5s"}, 500},
		{object{"allow_stale": false}, 500},
	} {
		for _, n := range agents {
			n.stop()
			n.config["dns_config"], n.config["discovery_max_stale"] = c.config, "1h"
		}
		in.operator.restartAll()
		in.operator.awaitHealth()
		for _, status := range []int{200, c.status} {
			for _, n := range agents {
				u := in.viaAgent(n).asserting(boundedStale)
				u.within(5*time.Second, func() { u.sendDNS("baseline.service.dc1.consul.", dns.TypeA).wantStatus(status) })
				u.within(5*time.Second, func() { u.sendDNS("baseline.query.dc1.consul.", dns.TypeA).wantStatus(status) })
			}
			in.powerOff(running(in.dc.servers[1:])...)
			in.sleep(6 * time.Second)
		}
	}
}

// restartLaggard starts only a server that has missed writes. The server must serve the
// data that it has, and return errors instead of reporting the missed data as absent.
func restartLaggard(in *incident) {
	n := without(in.dc.servers, in.leader)[0]
	in.sleep(time.Second)
	n.stop()
	writer := in.viaAgent(in.leader)
	writer.put("kv/late/key", "x")
	writer.put("catalog/register", object{"Node": "late", "Address": "192.0.2.2", "Service": object{"Service": "late"}})
	writer.do("POST", "query", object{"Name": "late", "Service": object{"Service": "late"}}).wantOK()
	in.powerOff(running(in.dc.servers)...)
	n.start()
	in.sleep(5 * time.Second)
	for _, via := range running(in.dc.nodes) {
		u := in.viaAgent(via).asserting(neverAbsent)
		u.within(10*time.Second, func() { u.send("GET", "kv/"+baselineKey+"?raw&stale", nil).wantBody(in.dc.name) })
		for _, path := range []string{"kv/late/key?", "kv/late/?keys&", "kv/late/?recurse&", "health/service/late?", "health/node/late?",
			"catalog/service/late?cached&", "catalog/node/late?", "catalog/node-services/late?", "query/late/execute?"} {
			u.send("GET", path+"stale", nil).wantStatus(500)
		}
		u.send("PUT", "txn?stale", []object{kvOp("get", "late/key", "")}).wantStatus(500)
		for _, name := range []string{"late.service", "late.node", "late.query"} {
			u.sendDNS(name, dns.TypeA).wantStatus(500)
		}
	}
	in.operator.restartAll()
	in.operator.awaitHealth()
	in.viaAgent(n).get("kv/never-written?stale").wantStatus(404)
}
