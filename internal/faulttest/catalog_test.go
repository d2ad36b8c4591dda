package faulttest

import (
	"fmt"
	"strconv"
	"time"

	"github.com/miekg/dns"
)

// propagationTimeout is the longest a change may take to reach stale reads and caches.
const propagationTimeout = 5 * time.Second

// registerInstances registers three instances of a service on nodes without agents:
//
//	node  address    rack  tags  port  check
//	1     192.0.2.1  a     x y   1     passing
//	2     192.0.2.2  a     x     2     warning
//	3     192.0.2.3  b     y     3     critical
func (u *user) registerInstances(service string) {
	for i, status := range []string{"passing", "warning", "critical"} {
		u.put("catalog/register", object{
			"Node": fmt.Sprint(service, i+1), "Address": fmt.Sprint("192.0.2.", i+1),
			"NodeMeta": object{"rack": "aab"[i : i+1], "of": service},
			"Service": object{"Service": service, "Port": i + 1, "Tags": [][]string{{"x", "y"}, {"x"}, {"y"}}[i],
				"Meta": object{"n": fmt.Sprint(i + 1)}, "Weights": object{"Passing": 5, "Warning": 2}},
			"Checks": []object{{"CheckID": "c", "ServiceID": service, "Status": status}},
		})
	}
}

func (u *user) setCheck(node, service, status string) {
	u.put("catalog/register", object{"Node": node, "Address": "192.0.2.99", "SkipNodeUpdate": true,
		"Check": object{"CheckID": "c", "ServiceID": service, "Status": status}})
}

// externalNodes registers nodes without agents, and checks catalog, health and DNS
// queries for them.
func externalNodes(u *user) {
	s := u.uniqueName("db")
	u.registerInstances(s)
	reads := shuffled(u.rng, []func(){
		func() { u.get("catalog/service/"+s+"?tag=x&tag=Y").wantField("*.ServicePort", 1) },
		func() { u.get("catalog/service/"+s+"?node-meta=rack:a").wantField("*.ServiceMeta.n", 1, 2) },
		func() { u.get("catalog/service/"+s+"?filter=ServicePort!=2").wantField("*.Node", s+"1", s+"3") },
		func() {
			u.get("catalog/services?node-meta=of:"+s+"&node-meta=rack:b").wantField("@", s).wantField("*.*", "y")
		},
		func() { u.get("catalog/nodes?node-meta=of:"+s+"&node-meta=rack:a").wantField("*.Node", s+"1", s+"2") },
		func() {
			u.get("catalog/node/"+s+"2").wantField("Services.*.Port", 2).wantField("Node.Address", "192.0.2.2")
		},
		func() { u.get("catalog/node-services/"+s+"3").wantField("Services.*.Weights.Warning", 2) },
		func() { u.get("health/service/"+s+"?passing").wantField("*.Service.Port", 1) },
		func() {
			u.get("health/service/"+s+"?passing=false&tag=y").wantField("*.Checks.*.Status", "passing", "critical")
		},
		func() { u.get("health/service/"+s+"?tag=x&tag=y&node-meta=rack:a").wantField("*.Service.Port", 1) },
		func() { u.get("health/checks/"+s+"?node-meta=rack:b").wantField("*.Status", "critical") },
		func() { u.get("health/state/warning?node-meta=of:"+s).wantField("*.Node", s+"2") },
		func() { u.get("health/state/any?filter=ServiceName==`"+s+"`").wantField("#", 3) },
		func() { u.get("health/node/"+s+"1").wantField("*.ServiceName", s) },
	})
	for _, read := range reads[:7] {
		read()
	}
	u.eventually(propagationTimeout, func() {
		u.dig(s+".service", dns.TypeA).wantBody("192.0.2.1, 192.0.2.2")
		u.dig("y."+s+".service", dns.TypeSRV).wantBody(fmt.Sprintf("1 5 1 %s1.node.%s.consul.", s, u.dc.name))
		u.dig(s+"3.node", dns.TypeA).wantBody("192.0.2.3")
	})
	u.watch("health/service/"+s+"?passing", func() { u.setCheck(s+"3", s, "passing") }).
		wantField("*.Node.Address", "192.0.2.1", "192.0.2.3")
	u.watch(pick(u.rng, "health/checks/"+s, "health/node/"+s+"2", "health/service/"+s), func() {
		u.put("catalog/deregister", object{"Node": s + "2", "CheckID": "c"})
	})
	u.watch(pick(u.rng, "catalog/service/"+s, "catalog/node/"+s+"1", "catalog/node-services/"+s+"1"), func() {
		u.put("catalog/deregister", object{"Node": s + "1", "ServiceID": s})
	})
	u.put("catalog/deregister", object{"Node": s + "3"})
	u.asserting(durable).addPostcondition(nil, func(u *user) {
		u.get("catalog/nodes?node-meta=of:"+s).wantField("*.Node", s+"1", s+"2")
		u.get("health/service/"+s).wantField("*.Service.Port", 2).wantField("*.Checks.#", 0)
	})
}

// preparedQuery creates, updates, executes and deletes prepared queries and templates.
func preparedQuery(u *user) {
	s, name := u.uniqueName("pq"), u.uniqueName("find")
	u.registerInstances(s)
	query := func(service object) object {
		service["Service"] = s
		return object{"Name": name, "Service": service}
	}
	id := u.do("POST", "query", query(object{"Tags": []string{"!y"}})).field("ID")
	u.get("query/"+name+"/execute").wantField("Nodes.*.Service.Port", 2).wantField("Datacenter", u.dc.name)
	u.do("POST", "query", query(object{})).wantStatus(400)
	restricted := pick(u.rng, object{"OnlyPassing": true}, object{"ServiceMeta": object{"n": "1"}}, object{"Tags": []string{"y"}},
		object{"IgnoreCheckIDs": []string{"c"}, "NodeMeta": object{"rack": "a"}, "Tags": []string{"y"}})
	u.watch("query/"+id, func() { u.put("query/"+id, query(restricted)) })
	u.get("query/"+id+"/execute").wantField("Nodes.*.Service.Port", 1)
	u.eventually(propagationTimeout, func() { u.dig(name+".query", dns.TypeA).wantBody("192.0.2.1") })
	u.delete("query/" + id)
	u.get("query/" + name + "/execute").wantStatus(404)
	u.do("PUT", "query/"+id, query(object{})).wantStatus(404)

	session := u.externalSession(object{})
	u.do("POST", "query", object{"Name": name + "-", "Session": session, "Template": object{"Type": "name_prefix_match"},
		"Service": object{"Service": "${name.suffix}"}}).wantOK()
	u.get("query/"+name+"-"+s+"/execute").wantField("Nodes.#", 2)
	u.get("query/"+name+"-"+s+"/execute?limit=1").wantField("Nodes.#", 1)
	u.put("session/destroy/"+session, nil)
	u.get("query/" + name + "-" + s + "/explain").wantStatus(404)
}

// cachedReads checks that an agent's cache tracks changes and does not mix up the
// results of different queries.
func cachedReads(u *user) {
	s := u.uniqueName("cached")
	u.registerInstances(s)
	reader := u.viaAgent(u.pickRunning(u.dc.nodes))
	u.abandonOnRestart(reader.via)
	path := "health/service/" + s + "?cached"
	reader.get(path+"&passing").wantField("*.Service.Port", 1).wantHeader("X-Cache", "MISS")
	reader.get(path+"&passing").wantField("*.Service.Port", 1).wantHeader("X-Cache", "HIT")
	reader.get(path+"&tag=y").wantField("*.Service.Port", 1, 3)
	if other := u.otherDC(); other != u.dc {
		reader.copyWith(func(reader *user) { reader.dc = other }).get(path + "&passing").wantBody("[]")
	}
	u.setCheck(s+"2", s, "passing")
	if u.rng.IntN(2) == 0 {
		reader.withHeader("Cache-Control", pick(u.rng, "must-revalidate", "max-age=0")).get(path+"&passing").
			wantField("*.Service.Port", 1, 2)
	}
	u.eventually(time.Minute, func() { reader.get(path+"&passing").wantField("*.Service.Port", 1, 2) })
	u.sleep(randomDuration(u.rng, 0, 20*time.Second))
	u.setCheck(s+"1", s, "critical")
	u.eventually(time.Minute, func() { reader.get(path+"&passing").wantField("*.Service.Port", 2).wantHeader("X-Cache", "HIT") })
}

// cacheAge updates a service repeatedly. It checks that a cached response is not much
// older than its Age header claims, and that max-age is honored.
func cacheAge(u *user) {
	const detectionDelay = 20 * time.Second // time for an agent to detect a dead connection
	s := u.uniqueName("aging")
	reader := u.viaAgent(u.pickRunning(u.dc.nodes)).withoutThinkTime().asserting(boundedStale)
	var ackTimes []time.Time // when each registration was acknowledged
	for port := 1; port <= 8; port++ {
		u.withoutThinkTime().eventually(0, func() {
			u.put("catalog/register", object{"Node": s, "Address": "192.0.2.4", "Service": object{"ID": fmt.Sprint(port), "Service": s}})
		})
		ackTimes = append(ackTimes, time.Now())
		u.sleep(4 * time.Second)
		directive := pick(u.rng, "", "max-age=2", "max-age=1 stale-if-error=2")
		r := reader.withHeader("Cache-Control", directive).send("GET", "catalog/service/"+s+"?cached", nil)
		if r.outcomeUnknown() {
			continue
		}
		age, _ := strconv.Atoi(r.header.Get("Age"))
		if r.header.Get("X-Cache") == "HIT" && directive != "" && age > 2 {
			reader.failf("%v with Age %d; want an age that %q allows", r, age, directive)
		}
		// The response has n instances, so the first missing registration was
		// acknowledged at ackTimes[n].
		if n := int(r.number("#")); n < port && r.sent.Sub(ackTimes[n]) > time.Duration(age)*time.Second+detectionDelay {
			reader.failf("%v with Age %d; missing a write acknowledged %v earlier", r, age, r.sent.Sub(ackTimes[n]))
		}
	}
}

// remoteDiscovery checks that a service in the other datacenter resolves to its WAN
// address.
func remoteDiscovery(u *user) {
	s, remote := u.uniqueName("remote"), u.inDC(u.otherDC()).withLocalAgents()
	local := u.withLocalAgents()
	remote.put("catalog/register", object{"Node": s, "Address": "192.0.2.5", "TaggedAddresses": object{"wan": "198.51.100.5"},
		"Service": object{
			"Service": s, "Port": 80, "Tags": []string{"x"},
			"TaggedAddresses": object{"wan": object{"Address": "198.51.100.5", "Port": 81}},
		},
		"Check": object{"CheckID": "c", "ServiceID": s, "Status": "passing"}})
	remote.get("catalog/service/"+s).wantField("*.Address", "192.0.2.5")
	local.get("catalog/service/" + s).wantBody("[]")
	local.get("catalog/service/"+s+"?dc="+remote.dc.name).wantField("*.Address", "198.51.100.5").wantField("*.ServicePort", 81)
	local.get("health/service/"+s+"?dc="+remote.dc.name).wantField("*.Node.Address", "198.51.100.5").wantField("*.Service.Port", 81)
	if r := local.send("PUT", "kv/"+s+"?dc=nowhere", ""); r.status == 200 {
		u.failf("%v; want an error for an unknown datacenter", r)
	}
	failover := pick(u.rng, object{"NearestN": 1}, object{"Datacenters": []string{"nowhere", remote.dc.name}})
	local.do("POST", "query", object{
		"Name": s, "Token": u.secret, "Service": object{"Service": s, "Tags": []string{"x"}, "Failover": failover},
	}).wantOK()
	u.eventually(propagationTimeout, func() {
		local.withToken("").get("query/"+s+"/execute").wantField("Datacenter", remote.dc.name).
			wantField("Nodes.*.Node.Address", "198.51.100.5")
		local.dig(s+".query", dns.TypeA).wantBody("198.51.100.5")
		local.dig(s+".service."+remote.dc.name+".consul.", dns.TypeA).wantBody("198.51.100.5")
		local.dig(s+".node."+remote.dc.name+".consul.", dns.TypeA).wantBody("198.51.100.5")
		local.dig("example.test.", dns.TypeA).wantBody(recursedAddress)
	})
	// Each pair is a request path and the response field that must hold the WAN
	// address.
	translated := pick(u.rng, [2]string{"catalog/nodes?filter=Node==`" + s + "`&", "*.Address"},
		[2]string{"catalog/node/" + s + "?", "Node.Address"},
		[2]string{"catalog/node-services/" + s + "?", "Node.Address"}, [2]string{"health/service/" + s + "?cached&", "*.Node.Address"})
	local.get(translated[0]+"dc="+remote.dc.name).wantField(translated[1], "198.51.100.5")
	remoteSession(local, remote.dc)
	remote.setCheck(s, s, "critical")
	local.do("POST", "query", object{
		"Name": s + "-any", "Service": object{"Service": s, "OnlyPassing": true, "IgnoreCheckIDs": []string{"c"}, "Failover": failover},
	}).wantOK()
	u.eventually(time.Minute, func() { local.get("query/"+s+"-any/execute").wantField("Nodes.#", 1) })
	u.eventually(time.Minute, func() {
		local.dig(s+".service."+remote.dc.name+".consul.", dns.TypeA).wantStatus(404)
		local.get("query/"+s+"/execute").wantField("Nodes.#", 0)
	})
	remote.setCheck(s, s, "passing")
	local.put("catalog/register", object{"Node": s, "Address": "192.0.2.6", "Service": object{"Service": s, "Tags": []string{"x"}}})
	local.get("query/"+s+"/execute").wantField("Nodes.*.Node.Address", "192.0.2.6").wantField("Failovers", 0)
}

// userEvent fires an event that targets one node. The event may be lost during a fault,
// but no other agent may list it, and no agent may list it twice.
func userEvent(u *user) {
	name, start := u.uniqueName("deploy"), time.Now()
	nodes := shuffled(u.rng, u.dc.nodes)
	u.put("event/fire/"+name+"?node=^"+nodes[0].name+"$", "payload")
	u.put("event/fire/"+name+"?service=^absent$", "never")
	u.sleep(3 * time.Second)
	u.viaAgent(nodes[1]).get("event/list?name=" + name).wantBody("[]")
	if r := u.viaAgent(nodes[0]).get("event/list?name=" + name); u.isStableSince(start) || r.number("#") > 0 {
		r.wantField("*.Payload", encodeBase64("payload"))
	}
}
