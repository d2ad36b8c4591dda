package faulttest

import (
	"fmt"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/datadir"
)

// The tests in this file check that a datacenter's name stays bound to one cluster.

const acceptDC2 = "operator/datacenter/accept/dc2"

// runTwoDatacenters runs script with the only servers of dc1 and dc2, a and b. Each
// datacenter has the key "a".
func runTwoDatacenters(t *testing.T, l layout, script func(in *incident, a, b *node)) {
	runScript(t, l, func(in *incident) {
		a, b := in.dcs[0].servers[0], in.dcs[1].servers[0]
		a.config["reconnect_timeout_wan"] = "5m"
		in.start(a, b)
		in.await(a, "PUT", "kv/a?dc=dc2", 200)
		in.await(b, "PUT", "kv/a?dc=dc1", 200)
		in.sleep(5 * time.Second)
		script(in, a, b)
	})
}

// startServer starts a server that bootstraps a new cluster. See newServer.
func (in *incident) startServer(name, dc string) *node {
	n := in.newServer(name, dc)
	in.start(n)
	return n
}

func TestDuplicateClusterNeverReceivesRequests(t *testing.T) {
	for outage, begin := range map[string]func(*incident, *node){
		"down":   func(_ *incident, n *node) { n.kill() },
		"reaped": func(in *incident, n *node) { n.kill(); in.sleep(8 * time.Minute) },
		"left":   func(in *incident, n *node) { panicOnError(n.process.Load().agent.Leave(in.ctx)); n.kill() },
	} {
		for _, kind := range []string{"other name", "same name", "same name and address"} {
			t.Run(outage+"/"+kind, func(t *testing.T) {
				runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
					begin(in, b)
					duplicate := in.newServer(b.name, "dc2")
					switch kind {
					case "other name":
						duplicate.config["node_name"] = "c"
					case "same name and address":
						duplicate.moveTo(b.addr)
					}
					in.start(duplicate)
					in.sleep(10 * time.Second)
					in.expect(a, "PUT", "kv/a?dc=dc2", 500)
					a.kill()
					a.start()
					// Neither a new server of dc1 nor a new datacenter may use the duplicate.
					peer := in.startGuest(a.dc, true, func(n *node) { delete(n.config, "bootstrap_expect") })
					callers := []*node{a, peer, in.startServer("e", "dc3")}
					in.sleep(20 * time.Second)
					for _, n := range callers {
						in.expect(n, "PUT", "kv/a?dc=dc2", 500)
					}
					in.expect(duplicate, "PUT", "kv/a?dc=dc1", 500)
					if duplicate.addr == b.addr {
						duplicate.kill()
					}
					in.start(b)
					for _, n := range callers {
						in.await(n, "GET", "kv/a?dc=dc2", 200) // only the real cluster has the key
					}
				})
			})
		}
	}
}

func TestBothSidesLogRejectedCluster(t *testing.T) {
	runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, _ *node) {
		c := in.startServer("c", "dc2")
		in.sleep(5 * time.Second)
		in.expectWarning(a, "rejected a cluster from the WAN pool")
		in.expectWarning(c, "the other datacenters reject this cluster")
		in.expect(c, "PUT", fmt.Sprintf("agent/join/%v?wan=1", a.addr), 500, "operator datacenter accept dc2")
		in.expect(a, "PUT", acceptDC2, 400, "still running: s21.dc2")
		in.expect(a, "GET", "operator/datacenters", 200, `"Servers":["c.dc2"]}]`)
	})
}

func TestBindingToDuplicateClusterIsCorrected(t *testing.T) {
	runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
		b.kill()
		in.sleep(2 * time.Minute)
		duplicate, third := in.newServer("c", "dc2"), in.newServer("e", "dc3")
		delete(duplicate.config, "retry_join_wan")
		third.config["retry_join_wan"] = []any{duplicate.addr}
		in.start(duplicate, third)
		in.await(third, "PUT", "kv/b?dc=dc2", 200)
		in.await(third, "PUT", fmt.Sprintf("agent/join/%v?wan=1", a.addr), 200)
		in.sleep(5 * time.Second)
		in.expect(third, "PUT", "kv/b?dc=dc2", 500)
		in.start(b)
		in.await(third, "GET", "kv/a?dc=dc2", 200)
		in.await(a, "GET", "kv/a?dc=dc2", 200)
	})
}

func TestRebuiltDatacenterWorksAfterAccept(t *testing.T) {
	for _, kind := range []string{"same address", "new name", "new address"} {
		t.Run(kind, func(t *testing.T) {
			runTwoDatacenters(t, layout{Servers: []int{1, 1}, Encryption: "key"}, func(in *incident, a, b *node) {
				third, absent := in.startServer("e", "dc3"), in.startServer("f", "dc4")
				in.await(absent, "GET", "kv/a?dc=dc2", 200)
				in.sleep(5 * time.Second)
				b.kill()
				absent.kill()
				in.expect(third, "PUT", acceptDC2, 400, "No cluster is waiting")
				rebuilt := in.newServer(b.name, "dc2")
				switch kind {
				case "same address":
					rebuilt.moveTo(b.addr)
				case "new name":
					rebuilt.config["node_name"] = "c"
				}
				in.start(rebuilt)
				in.sleep(5 * time.Second)
				in.expect(a, "PUT", "kv/new?dc=dc2", 500, "praetor operator datacenter accept dc2")
				in.expect(third, "PUT", acceptDC2, 200, `"Unreached":["f.dc4"]`)
				in.expect(a, "PUT", "kv/new?dc=dc2", 200, "true")
				in.expect(rebuilt, "PUT", "kv/new?dc=dc3", 200, "true")
				in.expect(a, "PUT", acceptDC2, 200)

				b.moveTo(address(7, 1)) // the old cluster returns
				in.start(b, absent)
				in.sleep(10 * time.Second)
				for _, n := range []*node{a, third, absent} {
					in.expect(n, "GET", "kv/new?dc=dc2", 200)
				}
				in.expect(b, "PUT", "kv/old?dc=dc1", 500, "two clusters are called")
				b.kill()
				in.sleep(3 * time.Minute) // until gossip frees the old server's name
				in.expect(a, "GET", "agent/members?wan=1", 200, fmt.Sprintf(`"id":%q`, rebuilt.nodeID()))
			})
		})
	}
}

func TestAcceptRequiresChoiceAmongCandidates(t *testing.T) {
	runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
		b.kill()
		c, d := in.startServer("c", "dc2"), in.startServer("d", "dc2")
		in.sleep(5 * time.Second)
		in.expect(a, "PUT", acceptDC2, 400, "Select one with -cluster")
		in.expect(c, "PUT", acceptDC2, 400, "cannot accept itself")
		r := in.expect(a, "GET", "operator/datacenters", 200)
		second := map[string]*node{"c.dc2": c, "d.dc2": d}[r.field("*.Candidates.1.Servers.0")]
		in.expect(a, "PUT", acceptDC2+"?cluster="+r.field("*.Candidates.1.Cluster"), 200)
		in.expect(a, "PUT", "kv/new?dc=dc2", 200, "true")
		in.expect(second, "GET", "kv/new", 200)
	})
}

func TestSecondaryAcceptsRebuiltPrimaryWithRecoveryToken(t *testing.T) {
	runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
		a.kill()
		b.kill()
		a.wipe()
		for _, n := range []*node{a, b} {
			n.config["primary_datacenter"] = "dc1"
			n.config["acl"] = object{
				"enabled": true, "default_policy": "deny", "down_policy": "deny",
				"tokens": object{"agent_recovery": "rescue"},
			}
		}
		in.start(b, a)
		in.sleep(5 * time.Second)
		const accept = "operator/datacenter/accept/dc1"
		in.expect(b, "PUT", accept, 403)
		in.expect(b, "PUT", accept+"?token=rescue", 200)
		in.expect(b, "PUT", accept, 403, "lacks permission")
	})
}

func TestRestartedServerRemembersDatacenters(t *testing.T) {
	t.Run("with bindings file", func(t *testing.T) {
		runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
			a.kill()
			b.kill()
			a.start()
			in.expect(a, "GET", "catalog/datacenters", 200, `["dc1","dc2"]`)
			in.viaAgent(a).sendDNS("consul.service.dc2.consul.", dns.TypeA).wantText(500, "SERVFAIL")
			in.expect(a, "PUT", "agent/force-leave/s21.dc2", 200)
			in.expect(a, "GET", "catalog/datacenters", 200, `["dc1"]`)
			a.kill()
			a.start()
			in.expect(a, "GET", "kv/a?dc=dc2", 500, "No path to datacenter")
		})
	})
	t.Run("after an upgrade", func(t *testing.T) {
		runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
			u := in.viaAgent(a)
			query := `{"Name": "q", "Service": {"Service": "db", "Failover": {"Datacenters": ["dc2"]}}}`
			u.do("POST", "query", query).wantOK()
			a.kill()
			b.kill()
			panicOnError(a.removeData(datadir.Bindings.String()))
			a.start()
			in.expect(a, "GET", "catalog/datacenters", 500)
			u.sendDNS("consul.service.dc2.consul.", dns.TypeA).wantText(500, "SERVFAIL")
			u.sendDNS("q.query.consul.", dns.TypeA).wantText(500, "SERVFAIL")
			b.start()
			in.await(a, "GET", "kv/a?dc=dc2", 200)
		})
	})
}

func TestRenamedDatacenterNeedsNoAccept(t *testing.T) {
	runTwoDatacenters(t, plainLayout(1, 1), func(in *incident, a, b *node) {
		in.viaAgent(b).put("catalog/register", object{
			"Node": "db", "Address": "192.0.2.1", "Datacenter": "dc2", "NodeMeta": object{"rack": "a"},
			"Service": object{"Service": "db"},
		})
		b.kill()
		b.config["datacenter"] = "dc5"
		b.start()
		in.await(a, "GET", "kv/a?dc=dc5", 200)
		in.expect(a, "PUT", "kv/a?dc=dc2", 500)
		// A node without an agent follows the rename too.
		in.retry(func() {
			r := in.viaAgent(b).get("catalog/node/db")
			r.wantField("Node.Datacenter", "dc5").wantField("Node.Meta.rack", "a").wantField("Services.#", 1)
		})
	})
}
