package faulttest

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// fullSyncTimeout is the longest an agent may take to run a full anti-entropy sync with
// the catalog.
const fullSyncTimeout = 150 * time.Second

// pinToAgent returns a copy of u that sends all requests to one random agent, which
// will own the workload's services.
func (u *user) pinToAgent() *user {
	v := u.viaAgent(u.pickRunning(u.dc.nodes))
	u.abandonOnWipe(v.via)
	return v
}

// agentService registers, updates and deregisters services, and checks that the result
// survives restarts.
func agentService(u *user) {
	agent, s := u.pinToAgent(), u.uniqueName("web")
	agent.put("agent/service/register", object{"ID": s + "1", "Name": s, "Port": 1, "Tags": []string{"old"}})
	agent.put("agent/service/register", object{"ID": s + "2", "Name": s, "Port": 2, "Check": object{"TTL": "1h", "Status": "passing"}})
	u.eventually(syncTimeout, func() {
		u.get("health/service/"+s).wantField("*.Service.Port", 1, 2).wantField("0.Node.Node", agent.via.name)
	})

	hash := agent.get("agent/service/"+s+"1").wantField("Tags.*", "old").field("ContentHash")
	u.concurrently(2, func(u *user, i int) {
		if u = u.viaAgent(agent.via).withoutThinkTime(); i == 0 {
			u.do("GET", "agent/service/"+s+"1?wait=30s&hash="+hash, nil).wantOK()
			return
		}
		u.sleep(time.Second)
		u.put("agent/service/register", object{"ID": s + "1", "Name": s, "Port": 3, "Address": "192.0.2.3", "Tags": []string{"new"},
			"Meta": object{"k": "v"}, "Weights": object{"Passing": 4, "Warning": 1}})
	})
	if agent.get("agent/service/"+s+"1").field("ContentHash") == hash {
		return // the second registration failed
	}
	agent.put("agent/service/deregister/"+s+"2", nil)
	agent.do("PUT", "agent/service/deregister/"+s+"2", nil).wantStatus(404)
	verify := func(u *user) {
		u.viaAgent(agent.via).get("agent/services?filter=Service==`"+s+"`").wantField("*.Port", 3).wantField("*.Meta.k", "v").
			wantField("*.Tags.*", "new")
		u.viaAgent(agent.via).get("agent/checks?filter=ServiceName==`" + s + "`").wantBody("{}")
		u.eventually(syncTimeout, func() {
			u.get("catalog/service/"+s).wantField("*.ServiceTags.*", "new").wantField("*.ServiceWeights.Passing",
				4).wantField("*.ServiceMeta.k", "v")
			u.dig("new."+s+".service", dns.TypeA).wantBody("192.0.2.3")
		})
	}
	verify(u)
	u.asserting(durable).addPostcondition(agent.via, verify)
}

// serviceChecks changes the checks of a service, and puts it into maintenance.
func serviceChecks(u *user) {
	agent, s := u.pinToAgent(), u.uniqueName("api")
	expectChecks := func(u *user, want ...any) {
		u.eventually(syncTimeout, func() { u.get("health/checks/"+s).wantField("*.CheckID", want...) })
	}
	ttl := func(id string) object { return object{"CheckID": s + id, "TTL": "1h"} }
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{ttl("a"), ttl("b")}})
	agent.put("agent/check/register", object{"ID": s + "c", "Name": "c", "ServiceID": s, "TTL": "1h"})
	agent.do("PUT", "agent/check/register", object{"Name": s + "orphan", "ServiceID": "absent", "TTL": "1h"}).wantStatus(404)
	expectChecks(u, s+"a", s+"b", s+"c")
	agent.put("agent/check/deregister/"+s+"a", nil)
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{ttl("d")}})
	expectChecks(u, s+"b", s+"c", s+"d")
	agent.put("agent/service/register?replace-existing-checks", object{"Name": s, "Checks": []object{ttl("e")}})
	expectChecks(u, s+"e")

	inMaintenance := u.rng.IntN(2) == 0
	agent.put("agent/service/maintenance/"+s+"?enable=true", nil)
	expectChecks(u, "_service_maintenance:"+s, s+"e")
	want := []any{"_service_maintenance:" + s, s + "e"}
	if !inMaintenance {
		agent.put("agent/service/maintenance/"+s+"?enable=false", nil)
		want = want[1:]
	}
	u.asserting(durable).addPostcondition(agent.via, func(u *user) {
		u.viaAgent(agent.via).get("agent/checks?filter=ServiceName==`"+s+"`").wantField("@", want...)
		expectChecks(u, want...)
	})
}

// expiringCheck updates a TTL check several times and then lets it expire.
func expiringCheck(u *user) {
	const ttl = 20 * time.Second
	agent, s, start := u.pinToAgent(), u.uniqueName("job"), time.Now().Add(-syncTimeout/4)
	agent.put("agent/service/register", object{"Name": s, "Check": object{"TTL": ttl.String()}})
	agent.put("agent/service/register", object{"Name": s + "alias", "Check": object{"AliasService": s}})
	agent.get("agent/health/service/name/" + s).wantStatus(503)
	var reported *response
	for _, report := range shuffled(u.rng, [][2]string{{"warn", "warning"}, {"fail", "critical"}, {"update", "warning"}})[:2:2] {
		reported = agent.put("agent/check/"+report[0]+"/service:"+s+"?note=said", object{"Status": report[1], "Output": "said"})
		u.eventually(syncTimeout, func() {
			if r := u.get("health/checks/" + s); r.received.Before(reported.sent.Add(ttl)) {
				r.wantField("*.Status", report[1])
			}
		})
	}
	starts := agent.via.startCount.Load()
	agent.withoutThinkTime().put("agent/check/fail/service:"+s, nil) // still being synced during the next update
	reported = agent.withoutThinkTime().put("agent/check/pass/service:"+s+"?note=fine", nil)
	u.eventually(propagationTimeout, func() {
		if r := u.get("health/checks/" + s); r.received.Before(reported.sent.Add(ttl)) && u.isStableSince(start) {
			r.wantField("*.Status", "passing")
		}
	})
	u.sleep(randomDuration(u.rng, 2*time.Second, ttl-2*time.Second))
	if r := agent.get("agent/checks?filter=ServiceName+matches+`" + s + "`"); r.received.Before(reported.sent.Add(ttl)) &&
		agent.via.startCount.Load() == starts {
		r.wantField("*.Status", "passing", "passing").wantField("0.Output", "fine")
	}
	u.sleep(time.Until(reported.received.Add(ttl + time.Second)))
	if r := agent.get("agent/checks?filter=ServiceName+matches+`" + s + "`"); agent.via.startCount.Load() == starts {
		r.wantField("*.Status", "critical", "critical")
	}
	u.eventually(ttl+syncTimeout, func() { u.dig(s+".service", dns.TypeA).wantStatus(404) })
}

// probedService registers a service with HTTP and TCP checks, and checks that their
// statuses follow the state of the targets.
func probedService(u *user) {
	agent, s := u.pinToAgent(), u.uniqueName("probed")
	url := u.external.setPage(s, http.StatusOK, "")
	expectStatuses := func(want ...any) {
		u.eventually(syncTimeout, func() { u.get("health/checks/"+s).wantField("*.Status", want...) })
	}
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{
		{"HTTP": url, "Interval": "2s", "FailuresBeforeCritical": 3},
		{"TCP": fmt.Sprint(u.external.addr, ":80"), "Interval": "20s"},
		{"TCP": fmt.Sprint(u.external.addr, ":81"), "Interval": "20s", "Status": "passing"},
	}})
	expectStatuses("passing", "passing", "critical")
	starts, brokenAt := agent.via.startCount.Load(), time.Now()
	u.external.setPage(s, pick(u.rng, 500, 404, 304), "")
	u.sleep(3 * time.Second)
	if r := agent.get("agent/checks?filter=ServiceName==`" + s + "`"); u.isStableSince(brokenAt.Add(-5*time.Second)) &&
		agent.via.startCount.Load() == starts && time.Since(brokenAt) < 4*time.Second {
		r.wantField("0.Status", "passing") // at most two probes have failed
	}
	expectStatuses("critical", "passing", "critical")
	u.external.setPage(s, http.StatusOK, "")
	expectStatuses("passing", "passing", "critical")

	// The new definition replaces the old probe.
	url = pick(u.rng, "http", "https") + strings.TrimPrefix(u.external.setPage(s+"/new", http.StatusTooManyRequests, ""), "http")
	agent.put("agent/service/register?replace-existing-checks", object{"Name": s, "Checks": []object{
		{"CheckID": "service:" + s + ":1", "HTTP": url, "TLSSkipVerify": true, "Interval": "10s"},
	}})
	agent.do("PUT", "agent/check/pass/service:"+s+":1", nil).wantStatus(400)
	expectStatuses("warning")
	u.asserting(durable).addPostcondition(agent.via, func(u *user) {
		u.eventually(syncTimeout, func() { u.get("health/checks/"+s).wantField("*.Status", "warning") })
	})
}

// antiEntropy modifies an agent's entries directly in the catalog, and checks that the
// agent restores them.
func antiEntropy(u *user) {
	agent, s := u.pinToAgent(), u.uniqueName("owned")
	node := agent.via.name
	u.abandonOnRestart(agent.via) // a restarted agent would adopt the catalog's statuses
	for _, id := range []string{"changed", "removed", "tagged"} {
		agent.put("agent/service/register", object{"ID": s + id, "Name": s, "Port": 1, "Tags": []string{"own"},
			"EnableTagOverride": id == "tagged", "Check": object{"TTL": "1h"}})
	}
	u.eventually(syncTimeout, func() { u.get("health/checks/"+s).wantField("#", 3) })
	overwrite := func(service object) {
		service["Service"] = s
		u.put("catalog/register", object{"Node": node, "SkipNodeUpdate": true, "Service": service})
	}
	overwrite(pick(u.rng, object{"ID": s + "changed", "Port": 2, "Tags": []string{"own"}}, object{"ID": s + "changed", "Port": 1}))
	overwrite(object{"ID": s + "foreign"})
	u.put("catalog/register", object{"Node": node, "SkipNodeUpdate": true, "Checks": []object{
		{"CheckID": "service:" + s + "tagged", "ServiceID": s + "tagged", "Status": "passing"}, {"CheckID": s, "ServiceID": s + "tagged"}}})
	u.put("catalog/deregister", object{"Node": node, "ServiceID": s + "removed"})
	start := time.Now()
	overwrite(object{"ID": s + "tagged", "Port": 1, "Tags": []string{"external"}, "EnableTagOverride": true})
	u.eventually(fullSyncTimeout, func() {
		r := u.get("catalog/service/"+s).wantField("*.ServiceID", s+"changed", s+"removed", s+"tagged").wantField("*.ServicePort", 1, 1, 1)
		r.wantField("0.ServiceTags.*", "own")
		u.get("health/checks/"+s).wantField("*.Status", "critical", "critical", "critical")
	})
	if u.isStableSince(start) {
		u.get("catalog/service/"+s).wantField("2.ServiceTags.*", "external")
	}
}

// criticalService checks that an agent deregisters a service that stays critical, but
// not one that recovers.
func criticalService(u *user) {
	agent, s := u.pinToAgent(), u.uniqueName("dying")
	start := time.Now()
	for _, id := range []string{"dead", "revived"} {
		agent.put("agent/service/register", object{
			"ID": s + id, "Name": s, "Check": object{"TTL": "1h", "DeregisterCriticalServiceAfter": "1m"},
		})
	}
	u.sleep(time.Until(start.Add(40 * time.Second)))
	if r := agent.get("agent/services?filter=Service==`" + s + "`"); r.received.Before(start.Add(time.Minute)) {
		r.wantField("#", 2)
	}
	if agent.send("PUT", "agent/check/"+pick(u.rng, "pass", "warn")+"/service:"+s+"revived", nil).status != 200 {
		return
	}
	u.abandonOnRestart(agent.via)
	u.sleep(time.Until(start.Add(65 * time.Second)))
	u.eventually(time.Minute+syncTimeout, func() { u.get("catalog/service/"+s).wantField("*.ServiceID", s+"revived") })
	u.asserting(durable).addPostcondition(agent.via, func(u *user) {
		u.viaAgent(agent.via).get("agent/service/" + s + "dead").wantStatus(404)
	})
}

// aggregateHealth checks that an agent reports the worst status among a service's
// instances.
func aggregateHealth(u *user) {
	agent, s := u.pinToAgent().withoutThinkTime(), u.uniqueName("balanced")
	u.abandonOnRestart(agent.via)
	u.preconditions = append(u.preconditions, func() bool { return !u.failsNodeChecks() })
	for i, status := range shuffled(u.rng, []string{"passing", "warning", "passing"}) {
		agent.put("agent/service/register", object{"ID": fmt.Sprint(s, i), "Name": s, "Check": object{"TTL": "1h", "Status": status}})
	}
	agent.get("agent/health/service/name/" + s).wantStatus(429)
	agent.put("agent/check/pass/service:"+s+"0", nil)
	agent.get("agent/health/service/id/"+s+"0").wantField("AggregatedStatus", "passing").wantField("Service.ID", s+"0")
}

// flappingCheck changes a check's status repeatedly while catalog writes may fail. It
// also makes every second probe of another check fail. That check must stay passing,
// because it takes three consecutive failures to make it critical.
func flappingCheck(u *user) {
	agent, s := u.pinToAgent().withoutThinkTime(), u.uniqueName("flapping")
	u.abandonOnRestart(agent.via)
	agent.put("agent/service/register", object{"Name": s, "Checks": []object{
		{"TTL": "1h"}, {"HTTP": u.external.setPage(s, http.StatusOK, ""), "Interval": "1s",
			"Status": "passing", "FailuresBeforeCritical": 3},
	}})
	for i := range 7 {
		u.external.setPage(s, []int{http.StatusOK, http.StatusInternalServerError}[i%2], "")
		agent.put("agent/check/update/service:"+s+":1", object{"Status": []string{"passing", "warning"}[i%2]})
		u.sleep(1200 * time.Millisecond)
		if r := agent.send("GET", "agent/checks?filter=ServiceName==`"+s+"`", nil); r.status == 200 &&
			u.isStableSince(r.sent.Add(-5*time.Second)) {
			r.wantField("1.Status", "passing")
		}
	}
	agent.put("agent/check/deregister/service:"+s+":2", nil)
	u.eventually(fullSyncTimeout, func() { u.get("health/checks/"+s).wantField("*.Status", "passing") })
}

// remoteAlias checks that an alias check tracks a service on another node, including
// that node's own checks.
func remoteAlias(u *user) {
	agent, s := u.pinToAgent(), u.uniqueName("followed")
	register := func(status string) {
		u.put("catalog/register", object{
			"Node": s, "Address": "192.0.2.12", "Service": object{"Service": s}, "Check": object{"CheckID": "node", "Status": status},
		})
		u.eventually(syncTimeout, func() { agent.get("agent/checks?filter=ServiceName==`"+s+"-alias`").wantField("*.Status", status) })
	}
	agent.put("agent/service/register", object{"Name": s + "-alias", "Check": object{"AliasNode": s, "AliasService": s}})
	register("passing")
	register("critical")
	agent.put("agent/service/deregister/"+s+"-alias", nil)
}
