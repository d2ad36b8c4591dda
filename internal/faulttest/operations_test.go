package faulttest

import (
	"compress/gzip"
	"crypto/tls"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

func sortedNames(nodes []*node) (result []any) {
	for _, n := range nodes {
		result = append(result, n.name)
	}
	slices.SortFunc(result, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	return result
}

// inspectCluster checks the endpoints that operators and dashboards use. Its assertions
// apply only while the cluster is stable.
func inspectCluster(u *user) {
	u = u.withoutThinkTime()
	start, n := time.Now(), u.pickRunning(u.dc.nodes)
	u.preconditions = append(u.preconditions, func() bool { return u.isStableSince(start) })
	servers := len(u.dc.servers)
	leader := strings.Trim(u.get("status/leader").wantOK().body, "\"\n")
	u.get("status/peers").wantField("#", servers)
	r := u.get("operator/raft/configuration").wantField("Servers.*.Voter", repeatWord("true", servers))
	if i := slices.Index(strings.Fields(r.field("Servers.*.Leader")), "true"); i < 0 ||
		strings.Fields(r.field("Servers.*.Address"))[i] != leader {
		u.failf("%v; want %s as the leader", r, leader)
	}
	u.get("operator/autopilot/state").wantField("Voters.#", servers).wantField("FailureTolerance", (servers-1)/2).wantField("Healthy", true)
	u.get("operator/autopilot/configuration").wantField("ServerStabilizationTime", "2s")
	u.put("operator/autopilot/configuration?cas=1", object{}).wantBody("false")
	u.get("operator/usage").wantField("Usage.@", u.dc.name)
	u.get("catalog/service/consul").wantField("*.Node", sortedNames(u.dc.servers)...)
	u.withLocalAgents().get("catalog/datacenters").wantField("0", u.dc.name).wantField("#", len(u.dcs))
	u.viaAgent(n).get("agent/self").wantField("Config.NodeName", n.name).wantField("Config.Datacenter", n.dc.name).
		wantField("Config.Server", n.server)
	u.viaAgent(n).get("agent/members").wantField("*.Name", sortedNames(u.dc.nodes)...)
	if r := u.viaAgent(n).send("PUT", fmt.Sprint("agent/join/", u.external.addr), nil); r.status == 200 {
		u.failf("%v; want an error because no agent runs at that address", r)
	}
	u.get("catalog/node/"+n.name).wantField("Node.Address", n.addr).wantField("Node.Datacenter", n.dc.name)
	u.withLocalAgents().dig(must(dns.ReverseAddr(n.addr.String())), dns.TypePTR).
		wantBody(fmt.Sprintf("%s.node.%s.consul.", n.name, n.dc.name))
	if r := u.viaAgent(u.pickRunning(u.dc.servers)).get("agent/members?wan"); !strings.Contains(r.wantOK().body,
		u.otherDC().servers[0].name+"."+u.otherDC().name) {
		u.failf("%v; want the servers of all datacenters", r)
	}
}

// coordinates checks that ?near sorts instances by their distance from a node.
func coordinates(u *user) {
	s := u.uniqueName("near")
	u.registerInstances(s)
	for i, x := range []float64{0.001, 0.05, 0.01} {
		u.put("coordinate/update", object{
			"Node": fmt.Sprint(s, i+1), "Coord": object{"Vec": []float64{x, 0, 0, 0, 0, 0, 0, 0}, "Error": 1, "Height": 0.0001},
		})
	}
	start := time.Now()
	// a new leader drops pending updates
	u.preconditions = append(u.preconditions, func() bool { return u.isStableSince(start.Add(-time.Second)) })
	u.eventually(syncTimeout, func() {
		u.get("coordinate/node/"+s+"2").wantField("*.Coord.Vec.0", 0.05)
		u.get("catalog/service/"+s+"?near="+s+"2").wantField("*.ServicePort", 2, 3, 1)
		u.get("health/service/"+s+"?near="+s+"1").wantField("*.Service.Port", 1, 3, 2)
		u.get("health/checks/"+s+"?near="+s+"2").wantField("*.Node", s+"2", s+"3", s+"1")
		u.get("catalog/nodes?node-meta=of:"+s+"&near="+s+"3").wantField("*.Node", s+"3", s+"1", s+"2")
	})
}

// httpDetails checks filters, encodings and the agent's HTTP restrictions.
func httpDetails(u *user) {
	u = u.withoutThinkTime()
	s := u.uniqueName("http")
	u.registerInstances(s)
	for filter, ports := range map[string][]any{
		"Service.Port==1+or+Service.Port==3": {1, 3}, "x+in+Service.Tags+and+not+Service.Meta.n==1": {2},
		"y+not+in+Service.Tags": {2}, "Checks.Status!=passing": {2, 3}, "Node.Meta.rack+matches+`^b`": {3},
		"rack+in+Node.Meta": {1, 2, 3}, "Service.Address+is+not+empty": {}, "all+Checks+as+c+%7Bc.Status==passing%7D": {1},
	} {
		u.get("health/service/"+s+"?pretty&filter="+filter).wantField("*.Service.Port", ports...)
	}
	u.get("health/service/"+s).wantField("*.Service.Weights.Passing", 5, 5, 5).wantField("*.Node.Meta.rack", "a", "a", "b").
		wantField("2.Checks.0.ServiceTags.*", "y")
	u.get("internal/ui/services?filter=Service.Service==`"+s+"`").wantField("*.Name", s)
	u.get("kv/" + s + "?stale&consistent").wantStatus(400)
	u.do("PUT", "catalog/deregister", object{"Node": s + "1", "ServiceName": s}).wantStatus(400)
	u.do("PUT", "kv/"+s+"?cas=x", "").wantStatus(400)
	u.do("PUT", "session/create", object{"Node": s + "1", "NodeChecks": []string{}, "TTL": "1s"}).wantStatus(400)
	u.withLocalAgents().do("PUT", "kv/blocked/"+s, "").wantStatus(403)

	value := strings.Repeat(s, 400)
	u.put("kv/"+s, value)
	r := u.withHeader("Accept-Encoding", "gzip").get("kv/" + s + "?raw").wantOK()
	if z, err := gzip.NewReader(strings.NewReader(r.body)); err == nil && r.header.Get("Content-Encoding") == "gzip" {
		b, _ := io.ReadAll(z)
		r.body = string(b)
	}
	r.wantBody(value)
	if n := u.pickRunning(u.nodes); usesTLS(u.layout) && u.tryHTTPS(n, &tls.Config{InsecureSkipVerify: true}) == nil {
		u.asserting(authorized).failf("%s accepted a client without a certificate", n)
	}
}

// watchMetadata checks that a blocking query wakes up when node metadata changes, even
// if the query's rows do not include that metadata.
func watchMetadata(u *user) {
	s := u.uniqueName("meta")
	u.registerInstances(s)
	path := pick(u.rng, "health/checks/"+s, "health/service/"+s, "catalog/service/"+s)
	u.watch(path+"?node-meta=rack:a", func() {
		u.put("catalog/register", object{"Node": s + "1", "Address": "192.0.2.1", "NodeMeta": object{"rack": "c"}})
	}).wantField("#", 1)
}

// watchEvents checks that a blocking query returns when a second event fires. With
// ACLs, the watcher's token may be revoked first, in which case it must not see the
// event.
func watchEvents(u *user) {
	u = u.withoutThinkTime().viaAgent(u.pickRunning(u.dc.nodes))
	u.abandonOnRestart(u.via)
	name, watcher, revoke := u.uniqueName("release"), u, u.hasACLs() && u.rng.IntN(2) == 0
	if revoke {
		watcher = u.withToken(u.createToken(aclRule("event:" + name + ":read")))
	}
	u.put("event/fire/"+name, "first")
	first := u.get("event/list?name="+name).wantField("#", 1)
	u.concurrently(2, func(v *user, i int) {
		if i == 0 {
			if revoke {
				v.sleep(time.Second)
				v.delete("acl/token/" + accessorOf(watcher.secret))
				v.sleep(tokenTTL + revocationGracePeriod)
			}
			v.sleep(time.Second)
			v.put("event/fire/"+name, "second")
			return
		}
		r := v.withToken(watcher.secret).send("GET", fmt.Sprint("event/list?name=", name, "&wait=20s&index=", first.index()), nil)
		switch sawEvent := strings.Contains(r.body, encodeBase64("second")); {
		case !u.isStableSince(first.sent):
		case revoke && sawEvent && u.DownPolicy != "async-cache":
			v.asserting(revoked).failf("%v; the token was deleted before that event", r)
		case !revoke && (!sawEvent || r.received.Sub(r.sent) > 5*time.Second):
			v.failf("%v; want the second event promptly", r)
		}
	})
}

// aclObjects creates roles, templated policies and links, and reads them back.
func aclObjects(u *user) {
	u = u.inDC(u.dcs[0]).withLocalAgents().withoutThinkTime().asserting(authorized)
	name := u.uniqueName("objects")
	policy := u.createPolicy(name, aclRule("key:"+name+":read"))
	role := u.put("acl/role", object{
		"Name": name, "Policies": policy, "NodeIdentities": []object{{"NodeName": name, "Datacenter": "dc1"}},
	}).field("ID")
	token := u.put("acl/token", object{"Roles": []object{{"Name": name}},
		"TemplatedPolicies": []object{{"TemplateName": "builtin/service", "TemplateVariables": object{"Name": name}}}})
	secret, accessor := token.field("SecretID"), token.field("AccessorID")
	u.get(fmt.Sprint("acl/roles?policy=", policy[0]["ID"])).wantField("*.ID", role).wantField("*.Policies.*.Name", name)
	u.get("acl/role/name/"+name).wantField("NodeIdentities.*.NodeName", name)
	u.get("acl/tokens?role="+role).wantField("*.AccessorID", accessor)
	u.get("acl/token/"+accessor+"?expanded").wantField("ExpandedRoles.*.Name", name)
	authzRequest := func(resource, access string) object {
		return object{"Resource": resource, "Segment": name, "Access": access}
	}
	u.withToken(secret).do("POST", "internal/acl/authorize", []object{
		authzRequest("key", "read"), authzRequest("key", "write"), authzRequest("node", "write"), authzRequest("service", "write"),
	}).
		wantField("*.Allow", true, false, true, true)
	u.withToken(secret).get("acl/explain?resource=key&access=write&name="+name).wantField("Allow", false)
	for _, r := range []*response{
		u.send("PUT", "acl/token/"+accessor, object{"SecretID": u.random.UUID()}),
		u.send("PUT", "acl/token/"+accessor, object{"Local": true}),
		u.send("PUT", "acl/token", object{"SecretID": secret}), u.send("PUT", "acl/policy", object{"Name": name}),
		u.send("PUT", "acl/token", object{"Policies": []object{{"Name": name + "-absent"}}}),
	} {
		if r.status == 200 || r.status == 0 && u.isStableSince(r.sent) {
			u.failf("%v; want a rejection", r)
		}
	}

	// If a policy change makes a key visible, ?changes must report the key.
	u.put("kv/"+name+"/key", "")
	u.put(fmt.Sprint("acl/policy/", policy[0]["ID"]), object{
		"Name": name, "Rules": aclRule("key_prefix:"+name+":list") + aclRule("key:"+name+"/key:deny"),
	})
	index := u.withToken(secret).get("kv/"+name+"?recurse&changes").wantField("Added.#", 0).index()
	u.put(fmt.Sprint("acl/policy/", policy[0]["ID"]), object{"Name": name, "Rules": aclRule("key_prefix:" + name + ":list")})
	u.withToken(secret).get(fmt.Sprint("kv/", name, "?recurse&changes&wait=1s&index=", index)).wantField("Added.*.Key", name+"/key")
}

// unreplicatedToken uses and deletes a token in the secondary datacenter before the
// token can have been replicated there.
func unreplicatedToken(u *user) {
	primary := u.inDC(u.dcs[0]).withLocalAgents().withoutThinkTime()
	secondary := u.inDC(u.dcs[1]).withLocalAgents().withoutThinkTime().asserting(authorized)
	for range 2 {
		token := primary.put("acl/token", object{"Policies": []object{{"Name": "global-management"}}})
		secondary.withToken(token.field("SecretID")).get("kv/" + baselineKey).wantOK()
		if r := secondary.do("DELETE", "acl/token/"+token.field("AccessorID"), nil); u.isStableSince(token.sent) || r.status == 200 {
			r.wantOK()
			primary.asserting(revoked).withToken(token.field("SecretID")).get("kv/" + baselineKey).wantStatus(403)
		}
	}
}
