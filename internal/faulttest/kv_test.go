package faulttest

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// singleKey checks check-and-set, flags and blocking queries on one key.
func singleKey(u *user) {
	key := "kv/" + u.uniqueName("key") + pick(u.rng, "", "/a%20b", "/%C3%A4%3F", "/d/")
	u.get(key).wantStatus(404)
	flags := pick[uint64](u.rng, 7, math.MaxUint64)
	r := u.watch(key, func() { u.put(fmt.Sprint(key, "?cas=0&flags=", flags), "one").wantBody("true") })
	index := r.wantField("0.Value", encodeBase64("one")).wantField("0.Flags", flags).number("0.ModifyIndex")
	u.put(key+"?cas=0", "two").wantBody("false")
	u.put(fmt.Sprint(key, "?cas=", index+1), "two").wantBody("false")
	u.put(fmt.Sprint(key, "?cas=", index), "two").wantBody("true")
	u.delete(fmt.Sprint(key, "?cas=", index)).wantBody("false")
	u.delete(key + "?cas=0").wantBody("false")
	r = u.get(key+"?consistent").wantField("0.CreateIndex", index).wantField("0.Flags", 0).wantHeader("X-Consul-Effective-Consistency",
		"consistent")
	u.put(key+"-sibling", "kept")
	u.watch(key, func() { u.delete(fmt.Sprint(key, "?cas=", r.number("0.ModifyIndex"))).wantBody("true") }).wantStatus(404)
	u.delete(key).wantBody("true")
	u.asserting(durable).addPostcondition(nil, func(u *user) {
		u.get(key).wantStatus(404)
		u.get(key + "-sibling?raw").wantBody("kept")
	})
}

// keyTree checks listing, watching and recursively deleting the keys under a prefix.
func keyTree(u *user) {
	prefix := u.uniqueName("tree") + "/"
	for _, key := range []string{"a", "b/1", "b/2", "bb"} {
		u.put("kv/"+prefix+key, key)
	}
	u.get("kv/"+prefix+"?keys&separator=/").wantField("*", prefix+"a", prefix+"b/", prefix+"bb")
	since := u.get("kv/"+prefix+"b?recurse").wantField("*.Value", encodeBase64("b/1"), encodeBase64("b/2"), encodeBase64("bb")).index()
	u.do("DELETE", "kv/"+prefix+"?recurse&cas=1", nil).wantStatus(400)
	u.watch("kv/"+prefix+"?recurse", func() { u.delete("kv/" + prefix + "b/?recurse") }).wantField("*.Key", prefix+"a", prefix+"bb")
	u.watch("kv/"+prefix+"?keys", func() { u.put("kv/"+prefix+"c", "") }).wantField("*", prefix+"a", prefix+"bb", prefix+"c")
	u.put("kv/"+prefix+"a", "changed")
	r := u.get(fmt.Sprint("kv/", prefix, "?recurse&changes&wait=1s&index=", since))
	if r.field("Complete") == "true" {
		r.wantField("Added.*.Key", prefix+"c").wantField("Updated.*.Key", prefix+"a").wantField("Deleted.*.Key", prefix+"b/1", prefix+"b/2")
	}
	index := u.get("kv/" + prefix + "?keys").index()
	r = u.get(fmt.Sprint("kv/", prefix, "?keys&wait=2s&index=", index)).wantOK()
	if elapsed := r.received.Sub(r.sent); u.isStableSince(r.sent) &&
		(elapsed < 2*time.Second || elapsed > 3*time.Second || r.index() != index) {
		u.failf("%v; want the same index after 2 s", r)
	}
	u.asserting(durable).addPostcondition(nil, func(u *user) {
		u.get("kv/"+prefix+"?keys").wantField("*", prefix+"a", prefix+"bb", prefix+"c")
	})
}

// longWait sends blocking queries through several agents. The queries must be able to
// block for longer than any timeout between agents.
func longWait(u *user) {
	const wait = 35 * time.Second
	key := "kv/" + u.uniqueName("idle")
	u.put(key, "")
	index := u.get(key).index()
	u.withoutThinkTime().concurrently(4, func(u *user, _ int) {
		r := u.send("GET", fmt.Sprint(key, "?index=", index, "&wait=", wait), nil)
		if r.status == 200 && r.received.Sub(r.sent) < wait && r.index() == index {
			u.failf("%v; want it to block for %v", r, wait)
		}
		r.requireDefinite().wantOK()
	})
}

// largeValues exercises both protocols between agents: frames for small values and
// HTTP/2 for large ones.
func largeValues(u *user) {
	key := "kv/" + u.uniqueName("large")
	value := strings.Repeat("0123456789abcdef", pick(u.rng, 100, 4200, 4200, 30_000))
	u.put(key, value).wantBody("true")
	if u.rng.IntN(4) == 0 {
		u.do("PUT", key, strings.Repeat("x", 512<<10+1)).wantStatus(413)
	}
	u.get(key + "?raw").wantBody(value)
	u.get(key+"?recurse").wantField("0.Value", encodeBase64(value))
	if len(value) > 400_000 { // the two values together exceed one frame
		u.put(key+"2", value)
		u.viaAgent(u.dc.nodes[len(u.dc.nodes)-1]).get(key+"?recurse").wantField("1.Value", encodeBase64(value))
	}
	u.delete(key + "?recurse")
}

// transaction checks that KV transactions are applied atomically or not at all.
func transaction(u *user) {
	a, b, c := u.uniqueName("txn")+"/a", u.uniqueName("txn")+"/b", u.uniqueName("txn")+"/c/1"
	txn := func(ops ...object) *response { return u.do("PUT", "txn", ops) }
	r := txn(kvOp("set", a, "1", "Flags", 5), kvOp("cas", b, "2", "Index", 0), kvOp("set", c, ""), kvOp("get", a, ""))
	index := r.wantOK().wantField("Results.3.KV.Value", encodeBase64("1")).wantField("Results.3.KV.Flags", 5).
		number("Results.0.KV.ModifyIndex")
	failing := pick(u.rng,
		kvOp("check-index", b, "", "Index", index+1), kvOp("check-not-exists", b, ""), kvOp("cas", b, "", "Index", index-1),
		kvOp("delete-cas", b, "", "Index", index-1), kvOp("get", a+"-missing", ""), kvOp("check-session", b, "", "Session", "nobody"))
	txn(kvOp("delete", a, ""), failing).wantStatus(409).wantField("Errors.*.OpIndex", 1)
	txn(kvOp("get-tree", u.uniqueName("txn"), "")).wantOK().wantField("Results.*.KV.ModifyIndex", index, index, index)
	txn(kvOp("check-index", a, "", "Index", index), kvOp("delete-cas", b, "", "Index", index),
		kvOp("delete-tree", u.uniqueName("txn")+"/c", "")).wantOK()
	txn(kvOp("get-or-empty", b, ""), kvOp("check-not-exists", c, "")).wantOK()
	u.asserting(durable).addPostcondition(nil, func(u *user) { u.get("kv/"+u.uniqueName("txn")+"?recurse").wantField("*.Key", a) })
}

// catalogTransaction checks transactions on nodes, services and checks.
func catalogTransaction(u *user) {
	node, service := u.uniqueName("txnode"), u.uniqueName("txservice")
	serviceOp := func(verb string, port int, index uint64) object {
		return object{
			"Service": object{
				"Verb": verb, "Node": node, "Service": object{"ID": service, "Service": service, "Port": port, "ModifyIndex": index},
			},
		}
	}
	checkOp := func(verb, status string, index uint64) object {
		return object{
			"Check": object{
				"Verb": verb, "Check": object{
					"Node": node, "CheckID": "c", "Name": "c", "ServiceID": service, "Status": status, "ModifyIndex": index,
				},
			},
		}
	}
	nodeOp := func(verb, address string, index uint64) object {
		return object{"Node": object{"Verb": verb, "Node": object{"Node": node, "Address": address, "ModifyIndex": index}}}
	}
	r := u.put("txn", []object{nodeOp("set", "192.0.2.7", 0), serviceOp("set", 1, 0), checkOp("set", "passing", 0)})
	index := r.number("Results.1.Service.ModifyIndex")
	stale := pick(u.rng, serviceOp("cas", 9, index-1), serviceOp("delete-cas", 0, index-1), checkOp("cas", "critical", index-1),
		checkOp("delete-cas", "critical", index-1), nodeOp("cas", "192.0.2.9", index-1), nodeOp("delete-cas", "", index-1))
	u.do("PUT", "txn", []object{kvOp("set", node, ""), stale}).wantStatus(409)
	u.get("kv/" + node).wantStatus(404)
	u.put("txn", []object{serviceOp("cas", 2, index), checkOp("cas", "warning", index), nodeOp("cas", "192.0.2.8", index)})
	u.get("health/service/"+service).wantField("0.Service.Port", 2).wantField("0.Checks.*.Status", "warning").
		wantField("0.Node.Address", "192.0.2.8")
	u.put("txn", []object{nodeOp("delete", "", 0)})
	u.eventually(5*time.Second, func() { u.dig(service+".service", dns.TypeA).wantStatus(404) })
}

// externalSession registers a node without an agent, and creates a session on it.
func (u *user) externalSession(settings object) string {
	settings["Node"], settings["NodeChecks"] = u.uniqueName("holder"), []string{"up"}
	u.put("catalog/register", object{
		"Node": u.uniqueName("holder"), "Address": "192.0.2.2", "Check": object{"CheckID": "up", "Status": "passing"},
	})
	return u.put("session/create", settings).field("ID")
}

// sessionLocks checks that a lock has one holder, and that releasing it or destroying
// its session frees it.
func sessionLocks(u *user) {
	key := u.uniqueName("mutex")
	first := u.externalSession(object{"Name": "first", "LockDelay": "0s"})
	second := u.externalSession(object{"Behavior": "delete", "LockDelay": "0s"})
	u.get("session/info/"+first).wantField("*.Name", "first").wantField("*.Behavior", "release").wantField("*.LockDelay", 0)
	u.get("session/node/"+u.uniqueName("holder")).wantField("#", 2)
	u.put("catalog/register", object{
		"Node": key, "Address": "192.0.2.2", "Checks": []object{
			{"CheckID": "serfHealth", "Status": "passing"}, {"CheckID": "up", "Status": "passing"},
		},
	})
	if r := u.send("PUT", "session/create", object{"Node": key, "Checks": []string{"up"}}); r.status == 200 {
		if r = u.get("session/info/" + r.field("ID")); r.field("#") == "1" && !strings.Contains(r.field("0.NodeChecks.*"), "serfHealth") {
			u.failf("%v; want the legacy Checks field to add to serfHealth, not replace it", r)
		}
	}
	u.put("catalog/deregister", object{"Node": key})
	u.put("kv/"+key+"?acquire="+first, "1").wantBody("true")
	u.asserting(singleLockHolder).put("kv/"+key+"?acquire="+second, "2").wantBody("false")
	u.asserting(singleLockHolder).put("kv/"+key+"?release="+second, "2").wantBody("false")
	u.asserting(singleLockHolder).do("PUT", "txn", []object{
		kvOp(pick(u.rng, "lock", "unlock", "check-session"), key, "2", "Session", second),
	}).wantStatus(409)
	u.get("kv/"+key).wantField("0.Session", first).wantField("0.Value", encodeBase64("1")).wantField("0.LockIndex", 1)
	u.watch("kv/"+key, pick(u.rng,
		func() { u.put("kv/"+key+"?release="+first, "1").wantBody("true") },
		func() { u.put("txn", []object{kvOp("unlock", key, "1", "Session", first)}) },
		func() { u.put("session/destroy/"+first, nil) },
	)).wantField("0.Session")
	u.put("txn", []object{kvOp("lock", key, "2", "Session", second)}).wantField("Results.0.KV.LockIndex", 2)
	u.watch(pick(u.rng, "session/info/"+second, "session/node/"+u.uniqueName("holder")), func() { u.put("session/destroy/"+second, nil) })
	u.get("session/info/" + second).wantBody("[]")
	u.get("kv/" + key).wantStatus(404)
	u.do("PUT", "session/renew/"+second, nil).wantStatus(404)
}

// sessionChecks invalidates a session by failing its check, which starts the lock
// delay.
func sessionChecks(u *user) {
	key, node := "kv/"+u.uniqueName("delayed"), u.uniqueName("holder")
	// These are four ways to specify a 15s lock delay: a duration, seconds,
	// nanoseconds, and the default.
	delay := pick[any](u.rng, "15s", 15, 15e9, "")
	holder := u.externalSession(object{"LockDelay": delay})
	u.put("catalog/register", object{"Node": node, "SkipNodeUpdate": true, "Service": object{"Service": node},
		"Check": object{"CheckID": "service", "ServiceID": node, "Status": "passing"}})
	dependent := u.externalSession(object{"ServiceChecks": []object{{"ID": "service"}}})
	u.put("catalog/deregister", object{"Node": node, "ServiceID": node})
	u.get("session/info/" + dependent).wantBody("[]")
	u.put(key+"?acquire="+holder, "").wantBody("true")
	invalidated := time.Now()
	u.put("catalog/register", object{"Node": node, "SkipNodeUpdate": true, "Check": object{"CheckID": "up", "Status": "critical"}})
	u.get("session/info/" + holder).wantBody("[]")
	next := u.externalSession(object{})
	u.sleep(randomDuration(u.rng, 0, 10*time.Second))
	if r := u.asserting(singleLockHolder).put(key+"?acquire="+next, ""); r.received.Before(invalidated.Add(15 * time.Second)) {
		r.wantBody("false")
	}
	u.sleep(time.Until(invalidated.Add(15 * time.Second)))
	u.eventually(20*time.Second, func() { u.put(key+"?acquire="+next, "").wantBody("true") })
}

// sessionExpiry keeps a session alive by renewing it, and then lets it expire.
func sessionExpiry(u *user) {
	n := u.pickRunning(u.dc.nodes)
	created := u.viaAgent(n).put("session/create", object{"TTL": sessionTTL.String(), "NodeChecks": []string{}})
	session, renewed := created.field("ID"), created.sent
	if r := u.get("session/info/" + session); r.received.Before(renewed.Add(sessionTTL)) { // a fault may delay the read
		r.wantField("*.Node", n.name)
	}
	for range 6 {
		u.sleep(sessionTTL / 2)
		r := u.send("PUT", "session/renew/"+session, nil)
		if r.outcomeUnknown() {
			continue
		}
		if r.received.Before(renewed.Add(sessionTTL)) {
			r.wantField("*.ID", session)
		}
		if r.status == 200 {
			renewed = r.sent
		}
	}
	u.eventually(2*sessionTTL+time.Second, func() { u.get("session/info/" + session).wantBody("[]") })
}
