package faulttest

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// fullSync bounds the time until an agent has compared its state with the catalog.
const fullSync = 150 * time.Second

// owner returns the user at one agent, which will own the story's services.
func (u *user) owner() *user {
	v := u.at(u.anyOf(u.dc.nodes))
	u.unlessWiped(v.via)
	return v
}

// agentService registers, changes and removes services. All of that survives restarts.
func agentService(u *user) {
	agent, s := u.owner(), u.name("web")
	agent.put("agent/service/register", object{"ID": s + "1", "Name": s, "Port": 1, "Tags": []string{"old"}})
	agent.put("agent/service/register", object{"ID": s + "2", "Name": s, "Port": 2, "Check": object{"TTL": "1h", "Status": "passing"}})
	u.eventually(syncTime, func() { u.get("health/service/"+s).has("*.Service.Port", 1, 2).has("0.Node.Node", agent.via.name) })

	hash := agent.get("agent/service/"+s+"1").has("Tags.*", "old").field("ContentHash")
	u.concurrently(2, func(u *user, i int) {
		if u = u.at(agent.via).hurried(); i == 0 {
			u.do("GET", "agent/service/"+s+"1?wait=30s&hash="+hash, nil).ok()
			return
		}
		u.sleep(time.Second)
		u.put("agent/service/register", object{"ID": s + "1", "Name": s, "Port": 3, "Address": "192.0.2.3", "Tags": []string{"new"},
			"Meta": object{"k": "v"}, "Weights": object{"Passing": 4, "Warning": 1}})
	})
	if agent.get("agent/service/"+s+"1").field("ContentHash") == hash {
		return // the second registration has failed
	}
	agent.put("agent/service/deregister/"+s+"2", nil)
	agent.do("PUT", "agent/service/deregister/"+s+"2", nil).code(404)
	verify := func(u *user) {
		u.at(agent.via).get("agent/services?filter=Service==`"+s+"`").has("*.Port", 3).has("*.Meta.k", "v").has("*.Tags.*", "new")
		u.at(agent.via).get("agent/checks?filter=ServiceName==`" + s + "`").is("{}")
		u.eventually(syncTime, func() {
			u.get("catalog/service/"+s).has("*.ServiceTags.*", "new").has("*.ServiceWeights.Passing", 4).has("*.ServiceMeta.k", "v")
			u.dig("new."+s+".service", dns.TypeA).is("192.0.2.3")
		})
	}
	verify(u)
	u.checks(durable).remember(agent.via, verify)
}

// serviceChecks changes the checks of a service, and puts it into maintenance.
func serviceChecks(u *user) {
	agent, s := u.owner(), u.name("api")
	checks := func(u *user, want ...any) {
		u.eventually(syncTime, func() { u.get("health/checks/"+s).has("*.CheckID", want...) })
	}
	ttl := func(id string) object { return object{"CheckID": s + id, "TTL": "1h"} }
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{ttl("a"), ttl("b")}})
	agent.put("agent/check/register", object{"ID": s + "c", "Name": "c", "ServiceID": s, "TTL": "1h"})
	agent.do("PUT", "agent/check/register", object{"Name": s + "orphan", "ServiceID": "absent", "TTL": "1h"}).code(404)
	checks(u, s+"a", s+"b", s+"c")
	agent.put("agent/check/deregister/"+s+"a", nil)
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{ttl("d")}})
	checks(u, s+"b", s+"c", s+"d")
	agent.put("agent/service/register?replace-existing-checks", object{"Name": s, "Checks": []object{ttl("e")}})
	checks(u, s+"e")

	maintained := u.rng.IntN(2) == 0
	agent.put("agent/service/maintenance/"+s+"?enable=true", nil)
	checks(u, "_service_maintenance:"+s, s+"e")
	want := []any{"_service_maintenance:" + s, s + "e"}
	if !maintained {
		agent.put("agent/service/maintenance/"+s+"?enable=false", nil)
		want = want[1:]
	}
	u.checks(durable).remember(agent.via, func(u *user) {
		u.at(agent.via).get("agent/checks?filter=ServiceName==`"+s+"`").has("@", want...)
		checks(u, want...)
	})
}

// expiringCheck reports to a TTL check, and then stops doing so.
func expiringCheck(u *user) {
	const ttl = 20 * time.Second
	agent, s, began := u.owner(), u.name("job"), time.Now().Add(-syncTime/4)
	agent.put("agent/service/register", object{"Name": s, "Check": object{"TTL": ttl.String()}})
	agent.put("agent/service/register", object{"Name": s + "alias", "Check": object{"AliasService": s}})
	agent.get("agent/health/service/name/" + s).code(503)
	var reported *response
	for _, report := range shuffled(u.rng, [][2]string{{"warn", "warning"}, {"fail", "critical"}, {"update", "warning"}})[:2:2] {
		reported = agent.put("agent/check/"+report[0]+"/service:"+s+"?note=said", object{"Status": report[1], "Output": "said"})
		u.eventually(syncTime, func() {
			if r := u.get("health/checks/" + s); r.back.Before(reported.call.Add(ttl)) {
				r.has("*.Status", report[1])
			}
		})
	}
	starts := agent.via.starts.Load()
	agent.hurried().put("agent/check/fail/service:"+s, nil) // its write is in flight during the next change
	reported = agent.hurried().put("agent/check/pass/service:"+s+"?note=fine", nil)
	u.eventually(propagation, func() {
		if r := u.get("health/checks/" + s); r.back.Before(reported.call.Add(ttl)) && u.calmFrom(began) {
			r.has("*.Status", "passing")
		}
	})
	u.sleep(between(u.rng, 2*time.Second, ttl-2*time.Second))
	if r := agent.get("agent/checks?filter=ServiceName+matches+`" + s + "`"); r.back.Before(reported.call.Add(ttl)) && agent.via.starts.Load() == starts {
		r.has("*.Status", "passing", "passing").has("0.Output", "fine")
	}
	u.sleep(time.Until(reported.back.Add(ttl + time.Second)))
	if r := agent.get("agent/checks?filter=ServiceName+matches+`" + s + "`"); agent.via.starts.Load() == starts {
		r.has("*.Status", "critical", "critical")
	}
	u.eventually(ttl+syncTime, func() { u.dig(s+".service", dns.TypeA).code(404) })
}

// probedService has an agent probe a web server and a TCP port.
func probedService(u *user) {
	agent, s := u.owner(), u.name("probed")
	url := u.app.serve(s, http.StatusOK, "")
	statuses := func(want ...any) {
		u.eventually(syncTime, func() { u.get("health/checks/"+s).has("*.Status", want...) })
	}
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{
		{"HTTP": url, "Interval": "2s", "FailuresBeforeCritical": 3},
		{"TCP": fmt.Sprint(u.app.addr, ":80"), "Interval": "20s"},
		{"TCP": fmt.Sprint(u.app.addr, ":81"), "Interval": "20s", "Status": "passing"},
	}})
	statuses("passing", "passing", "critical")
	starts, broken := agent.via.starts.Load(), time.Now()
	u.app.serve(s, pick(u.rng, 500, 404, 304), "")
	u.sleep(3 * time.Second)
	if r := agent.get("agent/checks?filter=ServiceName==`" + s + "`"); u.calmFrom(broken.Add(-5*time.Second)) && agent.via.starts.Load() == starts && time.Since(broken) < 4*time.Second {
		r.has("0.Status", "passing") // at most two probes have failed
	}
	statuses("critical", "passing", "critical")
	u.app.serve(s, http.StatusOK, "")
	statuses("passing", "passing", "critical")

	// The new definition replaces the old probe.
	url = pick(u.rng, "http", "https") + strings.TrimPrefix(u.app.serve(s+"/new", http.StatusTooManyRequests, ""), "http")
	agent.put("agent/service/register?replace-existing-checks", object{"Name": s, "Checks": []object{
		{"CheckID": "service:" + s + ":1", "HTTP": url, "TLSSkipVerify": true, "Interval": "10s"},
	}})
	agent.do("PUT", "agent/check/pass/service:"+s+":1", nil).code(400)
	statuses("warning")
	u.checks(durable).remember(agent.via, func(u *user) {
		u.eventually(syncTime, func() { u.get("health/checks/"+s).has("*.Status", "warning") })
	})
}

// antiEntropy changes an agent's entries in the catalog behind its back.
func antiEntropy(u *user) {
	agent, s := u.owner(), u.name("owned")
	node := agent.via.name
	u.unlessRestarted(agent.via) // it would adopt the statuses in the catalog
	for _, id := range []string{"changed", "removed", "tagged"} {
		agent.put("agent/service/register", object{"ID": s + id, "Name": s, "Port": 1, "Tags": []string{"own"},
			"EnableTagOverride": id == "tagged", "Check": object{"TTL": "1h"}})
	}
	u.eventually(syncTime, func() { u.get("health/checks/"+s).has("#", 3) })
	overwrite := func(service object) {
		service["Service"] = s
		u.put("catalog/register", object{"Node": node, "SkipNodeUpdate": true, "Service": service})
	}
	overwrite(pick(u.rng, object{"ID": s + "changed", "Port": 2, "Tags": []string{"own"}}, object{"ID": s + "changed", "Port": 1}))
	overwrite(object{"ID": s + "foreign"})
	u.put("catalog/register", object{"Node": node, "SkipNodeUpdate": true, "Checks": []object{
		{"CheckID": "service:" + s + "tagged", "ServiceID": s + "tagged", "Status": "passing"}, {"CheckID": s, "ServiceID": s + "tagged"}}})
	u.put("catalog/deregister", object{"Node": node, "ServiceID": s + "removed"})
	began := time.Now()
	overwrite(object{"ID": s + "tagged", "Port": 1, "Tags": []string{"external"}, "EnableTagOverride": true})
	u.eventually(fullSync, func() {
		r := u.get("catalog/service/"+s).has("*.ServiceID", s+"changed", s+"removed", s+"tagged").has("*.ServicePort", 1, 1, 1)
		r.has("0.ServiceTags.*", "own")
		u.get("health/checks/"+s).has("*.Status", "critical", "critical", "critical")
	})
	if u.calmFrom(began) {
		u.get("catalog/service/"+s).has("2.ServiceTags.*", "external")
	}
}

// criticalService checks that an agent removes a service that stays critical, and only that.
func criticalService(u *user) {
	agent, s := u.owner(), u.name("dying")
	began := time.Now()
	for _, id := range []string{"dead", "revived"} {
		agent.put("agent/service/register", object{"ID": s + id, "Name": s, "Check": object{"TTL": "1h", "DeregisterCriticalServiceAfter": "1m"}})
	}
	u.sleep(time.Until(began.Add(40 * time.Second)))
	if r := agent.get("agent/services?filter=Service==`" + s + "`"); r.back.Before(began.Add(time.Minute)) {
		r.has("#", 2)
	}
	if agent.send("PUT", "agent/check/"+pick(u.rng, "pass", "warn")+"/service:"+s+"revived", nil).status != 200 {
		return
	}
	u.unlessRestarted(agent.via)
	u.sleep(time.Until(began.Add(65 * time.Second)))
	u.eventually(time.Minute+syncTime, func() { u.get("catalog/service/"+s).has("*.ServiceID", s+"revived") })
	u.checks(durable).remember(agent.via, func(u *user) { u.at(agent.via).get("agent/service/" + s + "dead").code(404) })
}

// aggregateHealth asks an agent for the worst status of a service's instances.
func aggregateHealth(u *user) {
	agent, s := u.owner().hurried(), u.name("balanced")
	u.unlessRestarted(agent.via)
	u.valid = append(u.valid, func() bool { return !u.hasInjected("put a node into maintenance") })
	for i, status := range shuffled(u.rng, []string{"passing", "warning", "passing"}) {
		agent.put("agent/service/register", object{"ID": fmt.Sprint(s, i), "Name": s, "Check": object{"TTL": "1h", "Status": status}})
	}
	agent.get("agent/health/service/name/" + s).code(429)
	agent.put("agent/check/pass/service:"+s+"0", nil)
	agent.get("agent/health/service/id/"+s+"0").has("AggregatedStatus", "passing").has("Service.ID", s+"0")
}

// flappingCheck changes a check's status while its writes may fail, and lets a probe fail
// every other time, which must never add up to its threshold.
func flappingCheck(u *user) {
	agent, s := u.owner().hurried(), u.name("flapping")
	u.unlessRestarted(agent.via)
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{
		{"TTL": "1h"}, {"HTTP": u.app.serve(s, http.StatusOK, ""), "Interval": "1s", "Status": "passing", "FailuresBeforeCritical": 3},
	}})
	for i := range 7 {
		u.app.serve(s, []int{http.StatusOK, http.StatusInternalServerError}[i%2], "")
		agent.put("agent/check/update/service:"+s+":1", object{"Status": []string{"passing", "warning"}[i%2]})
		u.sleep(1200 * time.Millisecond)
		if r := agent.send("GET", "agent/checks?filter=ServiceName==`"+s+"`", nil); r.status == 200 && u.calmFrom(r.call.Add(-5*time.Second)) {
			r.has("1.Status", "passing")
		}
	}
	agent.put("agent/check/deregister/service:"+s+":2", nil)
	u.eventually(fullSync, func() { u.get("health/checks/"+s).has("*.Status", "passing") })
}

// remoteAlias follows a service on another node, including that node's own checks.
func remoteAlias(u *user) {
	agent, s := u.owner(), u.name("followed")
	register := func(status string) {
		u.put("catalog/register", object{"Node": s, "Address": "192.0.2.12", "Service": object{"Service": s}, "Check": object{"CheckID": "node", "Status": status}})
		u.eventually(syncTime, func() { agent.get("agent/checks?filter=ServiceName==`"+s+"-alias`").has("*.Status", status) })
	}
	agent.put("agent/service/register", object{"Name": s + "-alias", "Check": object{"AliasNode": s, "AliasService": s}})
	register("passing")
	register("critical")
	agent.put("agent/service/deregister/"+s+"-alias", nil)
}
