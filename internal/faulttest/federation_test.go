package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// The layouts have at most two datacenters. The tests in this file add a third.

// In the WAN pool, only one server of dc2 and of dc3 is told to join dc1.
func TestThreeDatacenters(t *testing.T) {
	runScript(t, plainLayout(3, 3), func(in *incident) {
		dc1, dc2 := in.dcs[0], in.dcs[1]
		for _, n := range dc2.servers[1:] {
			delete(n.config, "retry_join_wan")
		}
		in.start(dc1.servers...)
		in.start(in.client())
		in.start(dc2.servers...)
		third := in.startServer("s31", "dc3")
		for _, n := range slices.Concat(dc1.servers, dc2.servers, []*node{third}) {
			in.within(time.Minute, func() {
				in.viaAgent(n).get("agent/members?wan=1").wantField("*.Status", repeatWord("1", 7))
			})
			in.viaAgent(n).get("catalog/datacenters").wantField("#", 3).wantField("0", n.dc.name)
			in.awaitLeader(n)
		}
		in.via = in.client()
		in.get("catalog/datacenters").wantField("#", 3).wantField("0", "dc1")
		in.expect(in.via, "GET", "kv/a?dc=dc9", 500, "No path to datacenter", "dc3")

		checkRemoteKeys(in, third)
		checkRemoteLocksAndEvents(in)
		checkQueryFailover(in)

		// Only the datacenter that has failed is unavailable.
		for _, n := range dc2.servers {
			n.kill()
		}
		in.expect(in.via, "GET", "kv/where?dc=dc2", 500)
		in.put("kv/local", "")
		in.put("catalog/register?dc=dc3", webAt("10.0.0.3"))
		in.retry(func() { in.dig("web-near.query.consul.", dns.TypeA).wantBody("10.0.0.3") })
		in.start(dc2.servers...)
		in.await(in.via, "GET", "kv/where?raw&dc=dc2", 200, "there")
	})
}

func checkRemoteKeys(in *incident, third *node) {
	remote := in.viaAgent(in.dcs[1].servers[1])
	in.put("kv/where?dc=dc2", "here")
	remote.get("kv/where?raw").wantBody("here")
	in.viaAgent(third).get("kv/where?raw&dc=dc2").wantBody("here")
	in.get("kv/where").wantStatus(404)
	in.put("txn?dc=dc3", sampleTxn)
	in.viaAgent(third).get("kv/a").wantOK()
	big := strings.Repeat("x", 300<<10)
	in.put("kv/big?dc=dc3", big)
	in.get("kv/big?raw&dc=dc3").wantBody(big)

	blocking := fmt.Sprint("kv/where?raw&dc=dc2&wait=30s&index=", in.get("kv/where?dc=dc2").index())
	in.concurrently(2, func(u *user, i int) {
		if i == 0 {
			u.get(blocking).wantBody("there").wantWithin(2 * time.Second)
			return
		}
		u.sleep(time.Second)
		u.viaAgent(remote.via).put("kv/where", "there")
	})
}

func checkRemoteLocksAndEvents(in *incident) {
	session := in.put("session/create?dc=dc2", object{"TTL": "1h"}).field("ID")
	in.put("kv/lock?dc=dc2&acquire="+session, "me").wantBody("true")
	in.put("session/destroy/"+session+"?dc=dc2", nil)
	in.put("event/fire/deploy?dc=dc2", "v2")
	in.await(in.dcs[1].servers[2], "GET", "event/list", 200, `"deploy"`)
	in.sleep(5 * time.Second)
	in.viaAgent(in.dc.servers[0]).get("event/list").wantField("#", 0)
}

func webAt(ip string) object {
	return object{"Node": "web", "Address": ip, "Service": object{"Service": "web", "Port": 80}}
}

// checkQueryFailover looks up services in other datacenters, including by failover when
// there is no local instance.
func checkQueryFailover(in *incident) {
	in.put("catalog/register", webAt("10.0.0.1"))
	in.put("catalog/register?dc=dc2", webAt("10.0.0.2"))
	for name, failover := range map[string]object{
		"web-anywhere": {"Datacenters": []string{"dc9", "dc3", "dc2"}}, "web-near": {"NearestN": 2},
	} {
		in.do("POST", "query", object{"Name": name, "Service": object{"Service": "web", "Failover": failover}}).wantOK()
	}
	expect := func(ip string, names ...string) {
		in.sleep(time.Second) // DNS reads may be stale
		for _, name := range names {
			in.dig(name+".consul.", dns.TypeA).wantBody(ip)
		}
	}
	expect("10.0.0.1", "web.service", "web-anywhere.query", "web-anywhere.query.dc1")
	expect("10.0.0.2", "web.service.dc2", "web.service.dc2.dc", "web.node.dc2")
	in.dig("web.service.dc9.consul.", dns.TypeA).wantStatus(404)
	in.put("catalog/deregister", object{"Node": "web"})
	expect("10.0.0.2", "web-anywhere.query", "web-near.query")
	r := in.get("query/web-anywhere/execute").wantField("Datacenter", "dc2").wantField("Failovers", 2)
	r.wantField("Nodes.*.Node.Address", "10.0.0.2")
}

func TestTokensInSeveralDatacenters(t *testing.T) {
	runScript(t, plainLayout(1, 1), func(in *incident) {
		primary, replica, noReplica := in.dcs[0].servers[0], in.dcs[1].servers[0], in.newServer("s31", "dc3")
		all := []*node{primary, replica, noReplica}
		for i, acl := range []object{
			{"tokens": object{"initial_management": "root"}},
			{"enable_token_replication": true, "tokens": object{"replication": "root", "dns": "root"}},
			{"down_policy": "deny"},
		} {
			acl["enabled"], acl["default_policy"], acl["token_ttl"] = true, "deny", "1s"
			all[i].config["primary_datacenter"], all[i].config["acl"] = "dc1", acl
		}
		in.start(all...)
		in.sleep(time.Minute)
		newToken := func(n *node, local bool) *response {
			token := object{"Local": local, "Policies": []object{{"Name": "global-management"}}}
			return in.viaAgent(n).withToken("root").send("PUT", "acl/token", token)
		}
		as := func(token *response) string { return "?token=" + token.field("SecretID") }

		// Every datacenter forwards the creation of a global token to the primary, and
		// all of them accept the token.
		global, deleted := newToken(noReplica, false), newToken(replica, false)
		in.viaAgent(primary).put("acl/role?dc=dc2&token=root", object{"Name": "there-and-back"})
		in.await(replica, "GET", "acl/roles?token=root", 200, "there-and-back")
		for _, n := range all {
			dc := "dc=" + n.dc.name
			in.await(primary, "PUT", "history/tracked/a?token=root&"+dc, 200, "true")
			in.await(primary, "PUT", "kv/a"+as(deleted)+"&"+dc, 200, "true")
			in.expect(primary, "GET", "history/kv/a?token=root&"+dc, 200, deleted.field("AccessorID"))
			in.expect(primary, "GET", "kv/a?"+dc, 403, "anonymous token lacks")
		}
		in.viaAgent(replica).dig("consul.service.dc1.consul.", dns.TypeA).wantOK()
		in.viaAgent(noReplica).dig("consul.service.dc1.consul.", dns.TypeA).wantStatus(404)
		in.expect(noReplica, "DELETE", "acl/token/"+deleted.field("AccessorID")+as(global), 200)
		for _, n := range all {
			in.await(n, "GET", "kv/a"+as(deleted), 403, "ACL not found")
		}

		// A local token is valid only in the datacenter that created it.
		local := newToken(replica, true)
		in.expect(replica, "GET", "kv/a"+as(local), 200)
		in.expect(replica, "GET", "kv/a"+as(local)+"&dc=dc1", 403, "anonymous token lacks")
		in.expect(noReplica, "GET", "kv/a"+as(newToken(primary, true)), 403, "ACL not found")
		newToken(noReplica, true).wantText(500, "Local tokens are disabled")

		// With the primary down, a datacenter that replicates tokens keeps serving, even
		// after a restart. One with the down policy "deny" does not.
		in.await(replica, "GET", "acl/tokens"+as(local), 200, global.field("AccessorID"))
		primary.kill()
		replica.kill()
		replica.start()
		in.expect(replica, "PUT", "kv/b"+as(global), 200)
		in.await(noReplica, "GET", "kv/a"+as(global), 403, "cannot be checked now")
	})
}
