package faulttest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/network/memnet"
)

// The tests in this file time a single request that meets a failure on an idle cluster.
// With -v, they print the delays that the reference lists under Failover. TestBusySite
// covers the same failures under load.

// A failover is a cluster of three servers, with an agent that forwards requests to them.
type failover struct {
	*incident
	t        *testing.T
	follower *node
}

func runFailover(t *testing.T, name string, encrypted bool, script func(*failover)) {
	t.Run(name, func(t *testing.T) {
		l := plainLayout(3, 1)
		if encrypted {
			l.Encryption = "certificates"
		}
		runScript(t, l, func(in *incident) {
			f := &failover{incident: in, t: t}
			f.leader, f.follower = in.startServers()
			f.dnsOverTCP = true
			script(f)
		})
	})
}

func (f *failover) remoteServer() *node { return f.dcs[1].servers[0] }

const sampleTxn = `[{"KV":{"Verb":"set","Key":"a","Value":"MQ=="}}]`

// forward starts the agent n and makes it the one that receives requests. It can reach
// only the given server at first, so it forwards them to that one.
func (f *failover) forward(n, server *node) {
	defer f.impair([]*node{n}, without(f.dc.servers, server), memnet.Rule{Port: 8300, Loss: 1})()
	n.config["retry_interval"], n.config["retry_interval_wan"] = "1s", "1s"
	n.start()
	f.via = n
	f.sleep(10 * time.Second)
	f.retry(func() { f.put("kv/a", "0") })
	f.retry(func() { f.put("txn", sampleTxn) })
	f.sleep(3 * time.Second)
}

// expectSuccess checks that a request succeeds within limit, after at most maxErrors
// failed attempts.
func (f *failover) expectSuccess(limit time.Duration, maxErrors int, request func(*user) *response) {
	start := time.Now()
	for failed := 0; ; failed++ {
		r := request(f.user)
		switch elapsed := time.Since(start); {
		case elapsed >= limit || r.status != 200 && failed == maxErrors:
			f.asserting(available).failf("%v; want success within %v, after at most %d errors", r, limit, maxErrors)
		case r.status == 200:
			f.t.Logf("took %v", elapsed.Round(time.Millisecond))
			return
		}
		f.sleep(10 * time.Millisecond)
	}
}

func writeOnce(u *user) *response { return u.send("PUT", "kv/a", "1") }
func txnOnce(u *user) *response   { return u.send("PUT", "txn", sampleTxn) }

var dropAll = memnet.Rule{Loss: 1}

var leaderFaults = []struct {
	name   string
	oneWay bool
	inject func(f *failover, leader []*node)
}{
	{"cannot receive", true, func(f *failover, l []*node) { f.impair(f.nodes, l, dropAll) }},
	{"cannot send", true, func(f *failover, l []*node) { f.impair(l, f.nodes, dropAll) }},
	{"isolated", false, func(f *failover, l []*node) { f.partition(l, f.nodes, 0) }},
	{"partitioned from servers", false, func(f *failover, l []*node) { f.partition(l, f.dc.servers, 0) }},
	{"power failure", false, func(f *failover, l []*node) { f.powerOff(l...) }},
}

func TestFailoverAfterLeaderFault(t *testing.T) {
	paths := []struct {
		name  string
		setUp func(*failover)
	}{
		{"client-leader", func(f *failover) { f.forward(f.client(), f.leader) }},
		{"client-follower", func(f *failover) { f.forward(f.client(), f.follower) }},
		{"follower", func(f *failover) { f.via = f.follower; f.put("kv/a", "0") }},
		{"dc2-leader", func(f *failover) { f.forward(f.remoteServer(), f.leader) }},
	}
	requests := []struct {
		name      string
		maxErrors int
		send      func(*user) *response
	}{
		{"write", 2, writeOnce},
		{"txn", 2, txnOnce},
		{"read", 0, func(u *user) *response { return u.send("GET", "kv/a?consistent", nil) }},
		{"dns", 0, func(u *user) *response {
			r := u.sendDNS("s11.node", dns.TypeA)
			if r.status == 200 {
				r.wantBody(u.dc.servers[0].addr.String())
			}
			return r
		}},
	}
	for i, fault := range leaderFaults {
		for j, path := range paths {
			for k, r := range requests {
				// Below full depth, cover every pair of fault, path and request instead of
				// every combination.
				if !testdepth.Full() && (i+j)%len(requests) != k {
					continue
				}
				runFailover(t, fault.name+"/"+path.name+"/"+r.name, (i+k/2)%2 == 0, func(f *failover) {
					path.setUp(f)
					fault.inject(f, []*node{f.leader})
					f.expectSuccess(leaderFailoverTimeout, r.maxErrors, r.send)
				})
			}
		}
	}
}

func TestFailoverMovesBlockingQuery(t *testing.T) {
	for i, fault := range leaderFaults {
		if !fault.oneWay && !testdepth.Full() {
			continue // TestBusySite moves blocking queries after the other faults
		}
		runFailover(t, fault.name, i%2 == 0, func(f *failover) {
			f.forward(f.client(), f.leader)
			path := fmt.Sprint("kv/a?wait=30s&index=", f.get("kv/a").index())
			f.concurrently(2, func(u *user, i int) {
				if i == 0 { // the fault occurs after 5s, and the query has another 4s to return
					r := u.asserting(queriesSurvive).send("GET", path+"&raw", nil)
					r.wantBody("changed").wantWithin(9 * time.Second)
					return
				}
				u.sleep(5 * time.Second)
				fault.inject(f, []*node{f.leader})
				u.sleep(time.Second)
				u.viaAgent(f.follower).send("PUT", "kv/a", "changed")
			})
		})
	}
}

// A server that has lost its leader rejects a write without applying it, so the write
// is retried on another server.
func TestFailoverSkipsServerWithoutLeader(t *testing.T) {
	forwarders := map[string]func(*failover) *node{"client": (*failover).client, "dc2": (*failover).remoteServer}
	for name, via := range forwarders {
		for kind, request := range map[string]func(*user) *response{"write": writeOnce, "txn": txnOnce} {
			runFailover(t, name+"/"+kind, (name == "dc2") == (kind == "txn"), func(f *failover) {
				f.forward(via(f), f.follower)
				f.partition([]*node{f.follower}, f.dc.servers, 0)
				f.sleep(time.Second)
				f.expectSuccess(time.Second, 0, request)
			})
		}
	}
}

// A prepared query's time limit for another datacenter is shorter than the dial
// timeout, so failover must not wait for the dial.
func TestFailoverQuerySkipsFirewalledServer(t *testing.T) {
	runFailover(t, "dc2", false, func(f *failover) {
		remote := f.remoteServer()
		f.forward(remote, f.follower)
		f.viaAgent(f.leader).put("catalog/register", `{"Node":"db1","Address":"10.2.0.5","Service":{"Service":"db"}}`)
		query := `{"Name":"db","Service":{"Service":"db","Failover":{"Datacenters":["dc1"]}}}`
		f.viaAgent(remote).do("POST", "query", query).wantOK()
		f.impair([]*node{remote}, []*node{f.follower}, memnet.Rule{Port: 8300, Loss: 1})
		f.sleep(15 * time.Second)
		f.expectSuccess(leaderFailoverTimeout, 0, func(u *user) *response {
			return u.sendDNS("db.query.consul.", dns.TypeA).wantBody("10.2.0.5")
		})
	})
}

func TestFailoverToleratesSlowServer(t *testing.T) {
	for name, slowDown := range map[string]func(*failover){
		"slow links": func(f *failover) {
			f.impair([]*node{f.via}, f.nodes, memnet.Rule{Delay: 300 * time.Millisecond, Jitter: 300 * time.Millisecond})
		},
		"one slow link": func(f *failover) {
			f.impair([]*node{f.follower}, []*node{f.via}, memnet.Rule{Delay: 2 * time.Second})
		},
		"pause": func(f *failover) {
			time.AfterFunc(3*time.Second, f.impair([]*node{f.follower}, f.nodes, memnet.Rule{Delay: 3 * time.Second}))
		},
	} {
		runFailover(t, name, name == "one slow link", func(f *failover) {
			f.forward(f.client(), f.follower)
			slowDown(f)
			for range 5 {
				writeOnce(f.user).wantOK()
				f.send("PUT", "kv/a", strings.Repeat("x", 400<<10)).wantOK()
				f.send("GET", "kv/a", nil).wantOK()
			}
		})
	}
}

// An unresponsive follower may only be paused, so a write waits longer before it fails
// over.
func TestFailoverAfterFollowerFault(t *testing.T) {
	runFailover(t, "power failure", false, func(f *failover) {
		f.forward(f.client(), f.follower)
		f.powerOff(f.follower)
		f.expectSuccess(5*time.Second, 1, writeOnce)
	})
}

func TestFailoverHoldsRequestsWithoutLeader(t *testing.T) {
	expectHeld := func(f *failover) {
		for _, method := range []string{"PUT", "GET"} {
			r := f.send(method, "kv/a", nil).wantText(500, "No cluster leader")
			if r.received.Sub(r.sent).Round(time.Second) != 7*time.Second {
				f.failf("%v; want a response after rpc_hold_timeout", r)
			}
		}
	}
	runFailover(t, "servers partitioned", true, func(f *failover) {
		f.forward(f.client(), f.follower)
		heal := f.partition(f.dc.servers, f.dc.servers, 0)
		f.sleep(time.Second)
		expectHeld(f)
		f.send("GET", "kv/a?stale", nil).wantOK().wantWithin(100 * time.Millisecond)
		heal()
		f.retry(func() { f.put("kv/b", "") })
		for _, n := range f.dc.servers {
			f.await(n, "GET", "kv/?keys&consistent", 200, `"a","b"`)
		}
	})
	runFailover(t, "servers killed", false, func(f *failover) {
		f.forward(f.client(), f.follower)
		for _, n := range f.dc.servers {
			n.kill()
		}
		f.sleep(time.Second)
		expectHeld(f)
	})
}

// Gossip is slow to notice that a partition has healed. Requests must not wait for it.
func TestFailoverUsesServersMarkedFailed(t *testing.T) {
	runFailover(t, "client", true, func(f *failover) {
		f.forward(f.client(), f.dc.servers[0])
		heal := f.partition([]*node{f.via}, f.nodes, 0)
		f.sleep(2 * time.Minute)
		heal()
		f.expectSuccess(leaderFailoverTimeout, 0, writeOnce)
	})
}
