package faulttest

import (
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"praetor/sim/linear"
)

// The workloads in this file continue after failed requests, in order to check behavior
// during a fault. They start without a delay so that requests are in flight when the
// fault is injected.

// pauseBefore sleeps for a random think time before each request except the first
// three.
func (u *user) pauseBefore(request int) {
	if request >= 3 {
		u.sleep(randomDuration(u.rng, 0, 1500*time.Millisecond))
	}
}

func encodeBase64(value string) string { return base64.StdEncoding.EncodeToString([]byte(value)) }

func decodeBase64(value string) string {
	b, _ := base64.StdEncoding.DecodeString(value)
	return string(b)
}

// kvOp returns a KV operation for a transaction. extra holds alternating field names
// and values.
func kvOp(verb, key, value string, extra ...any) object {
	op := object{"Verb": verb, "Key": key, "Value": encodeBase64(value)}
	for i := 0; i < len(extra); i += 2 {
		op[extra[i].(string)] = extra[i+1]
	}
	return object{"KV": op}
}

// linearizableRegister has several clients read and write one key, and checks that the
// history is linearizable.
func linearizableRegister(u *user) {
	u = u.withoutThinkTime().asserting(linearizable)
	var mu sync.Mutex
	var history []linear.Op
	u.concurrently(4, func(u *user, client int) {
		var lastIndex uint64 // last index read by this client
		for i := range 10 {
			u.pauseBefore(i)
			op := linear.Op{
				Kind: pick(u.rng, linear.Get, linear.Get, linear.Get, linear.Put, linear.Put, linear.CAS, linear.Delete),
				Key:  u.uniqueName("register"), Value: fmt.Sprintf("%d.%d", client, i), Want: lastIndex,
			}
			if u.perform(&op); op.Kind == linear.Get {
				if op.Unknown {
					continue
				}
				lastIndex = op.Index
			}
			mu.Lock()
			history = append(history, op)
			mu.Unlock()
		}
	})
	u.sleep(0) // abandons the workload if the run has ended, leaving the history incomplete
	if v := linear.Check(history); v != nil {
		u.failf("%v", v)
	}
}

// perform executes op, directly or as a transaction, and fills in its outcome.
func (u *user) perform(op *linear.Op) {
	var r *response
	path, entry := "kv/"+op.Key, "0"
	mode := pick(u.rng, "", "", "?consistent")
	switch txn := u.rng.IntN(3) == 0; {
	case txn:
		verb := map[linear.Kind]string{linear.Get: "get", linear.Put: "set", linear.CAS: "cas", linear.Delete: "delete"}[op.Kind]
		r, entry = u.send("PUT", "txn", []object{kvOp(verb, op.Key, op.Value, "Index", op.Want)}), "Results.0.KV"
	case op.Kind == linear.Get:
		r = u.send("GET", path+mode, nil)
	case op.Kind == linear.Put:
		r = u.send("PUT", path, op.Value)
	case op.Kind == linear.CAS:
		r = u.send("PUT", fmt.Sprint(path, "?cas=", op.Want), op.Value)
	default:
		r = u.send("DELETE", path, nil)
	}
	op.Client, op.Call, op.Return = r.node.name, r.sent.Sub(u.startTime), r.received.Sub(u.startTime)
	rejected := r.status == 404 || r.status == 409
	switch op.Unknown = r.outcomeUnknown(); {
	case op.Unknown:
	case op.Kind == linear.Get && rejected:
		op.Value = ""
	case op.Kind == linear.Get:
		op.Value, op.Index = decodeBase64(r.field(entry+".Value")), r.number(entry+".ModifyIndex")
	case op.Kind == linear.CAS:
		op.Failed = rejected || strings.TrimSpace(r.wantOK().body) == "false"
	default:
		r.wantOK()
	}
}

// outcomeUnknown reports whether a fault prevented the request from getting a definite
// response.
func (r *response) outcomeUnknown() bool {
	if r.isStableSince(r.sent) {
		r.requireDefinite()
		return false
	}
	// During a fault, a 403 may only mean that the agent does not have the token yet.
	return r.failed() || r.status == 403
}

// insertOnce creates keys on the condition that they do not exist yet. If an agent
// sends a write twice, the second attempt fails because the key exists. Every
// acknowledged key must persist for the rest of the run.
func insertOnce(u *user) {
	u = u.withoutThinkTime().asserting(appliedOnce)
	u.concurrently(3, func(u *user, client int) {
		prefix := fmt.Sprint(u.uniqueName("once"), client, "/")
		var acknowledged []string
		for i := range 8 {
			u.pauseBefore(i)
			key, value := fmt.Sprint(prefix, i), strings.Repeat("v", pick(u.rng, 1, 1, 1, 1, 1, 1, 1, 5000))
			r := u.insert(key, value)
			if !r.outcomeUnknown() {
				acknowledged = append(acknowledged, key)
			}
		}
		u.asserting(durable).addPostcondition(nil, func(u *user) {
			r := u.get("kv/" + prefix + "?keys")
			for _, key := range acknowledged {
				if r.status == 404 || !strings.Contains(r.wantOK().body, `"`+key+`"`) {
					u.failf("%v; want acknowledged key %s", r, key)
				}
			}
		})
	})
}

// insert creates key, which must not exist yet, using either a transaction or
// check-and-set.
func (u *user) insert(key, value string) (r *response) {
	if u.rng.IntN(2) == 0 {
		r = u.send("PUT", "txn", []object{kvOp("check-not-exists", key, ""), kvOp("set", key, value)})
	} else {
		r = u.send("PUT", "kv/"+key+"?cas=0", value)
	}
	if !r.outcomeUnknown() && (r.status == 409 || strings.TrimSpace(r.wantOK().body) == "false") {
		u.failf("%v; the key already exists, but only this request could have created it", r)
	}
	return r
}

// deleteOnce checks that a key stays deleted once its deletion has been acknowledged.
func deleteOnce(u *user) {
	u = u.withoutThinkTime().asserting(durable)
	u.concurrently(3, func(u *user, client int) {
		key := fmt.Sprint("kv/", u.uniqueName("deleted"), client)
		u.put(key, "")
		u.sleep(randomDuration(u.rng, 0, 2*time.Second))
		u.delete(key + pick(u.rng, "", "?recurse"))
		u.addPostcondition(nil, func(u *user) { u.get(key).wantStatus(404) })
	})
}

// sessionTTL is the shortest TTL that a session may have.
const sessionTTL = 10 * time.Second

// lockContention has several clients compete for a lock. Their sessions can end only
// through TTL expiry, so each client knows a time until which it is guaranteed to hold
// the lock.
func lockContention(u *user) {
	u = u.withoutThinkTime().asserting(singleLockHolder)
	key := "kv/" + u.uniqueName("lock")
	var mu sync.Mutex
	var holder string
	var heldUntil time.Time
	u.concurrently(3, func(u *user, _ int) {
		u = u.viaAgent(u.pickRunning(u.dc.nodes))
		created := u.send("PUT", "session/create", object{"TTL": sessionTTL.String(), "NodeChecks": []string{}, "LockDelay": "0s"})
		session, expires := created.requireDefinite().field("ID"), created.sent.Add(sessionTTL)
		for range 4 {
			if r := u.send("PUT", "session/renew/"+session, nil); r.status == 200 {
				expires = r.sent.Add(sessionTTL)
			} else if r.status == 404 && r.received.Before(expires) {
				u.failf("%v; the session expired before its TTL elapsed", r)
			}
			r := u.send("PUT", key+"?acquire="+session, session)
			if r.status != 200 || strings.TrimSpace(r.body) != "true" || r.received.After(expires) {
				u.sleep(randomDuration(u.rng, 0, 4*time.Second))
				continue
			}
			mu.Lock()
			prevHolder, held := holder, time.Now().Before(heldUntil)
			holder, heldUntil = session, expires
			mu.Unlock()
			if held {
				u.failf("%v; session %s still holds the lock", r, prevHolder)
			}
			u.sleep(randomDuration(u.rng, 0, 5*time.Second))
			mu.Lock()
			if holder == session {
				heldUntil = time.Time{}
			}
			mu.Unlock()
			u.put(key+"?release="+session, "") // a failed release may still apply to a later acquisition
		}
	})
}

// writeMarkers writes a key, a node, a service, a prepared query and a session that are
// all identified by name. It returns paths whose responses must include that name.
func (u *user) writeMarkers(name string) (paths []string) {
	u.put("txn", []object{
		kvOp("set", name, ""), {"Node": object{"Verb": "set", "Node": object{"Node": name, "Address": "192.0.2.4"}}},
		{"Service": object{"Verb": "set", "Node": name, "Service": object{"ID": name, "Service": name}}},
	})
	u.do("POST", "query", object{"Name": name, "Service": object{"Service": name}}).wantOK()
	u.put("session/create", object{"Node": name, "NodeChecks": []string{}})
	return []string{
		"kv/" + name, "kv/" + name + "?keys", "catalog/node/" + name, "catalog/service/" + name, "health/service/" + name,
		"query/" + name + "/execute", "query/" + name + "/explain", "session/node/" + name,
	}
}

// freshReads checks that every kind of read observes all preceding writes. Unlike the
// observers, it reads right after each write, just as a fault begins.
func freshReads(u *user) {
	u = u.withoutThinkTime().asserting(linearizable)
	for i := range 3 {
		round := func(u *user, _ int) {
			name := fmt.Sprint(u.uniqueName("mark"), i)
			paths := u.writeMarkers(name)
			u.concurrently(4, func(u *user, _ int) {
				r := u.send("GET", withQuery(pick(u.rng, paths...), pick(u.rng, "leader", "leader", "consistent")), nil)
				if !r.outcomeUnknown() && !strings.Contains(r.wantOK().body, name) {
					u.failf("%v; missing a previously acknowledged write", r)
				}
			})
		}
		u.concurrently(1, round) // a failed write ends only this round
		u.sleep(time.Second)
	}
	index := u.put("txn", []object{kvOp("set", u.uniqueName("saved"), "")}).number("Results.0.KV.ModifyIndex")
	if r := u.get("snapshot"); r.wantOK().index() < index {
		u.failf("snapshot from %s has index %d, want at least %d", r.node, r.index(), index)
	}
}

// The baseline is a fixed set of keys, services and prepared queries that every
// datacenter has from the start of the run.
const (
	baselineKey     = "baseline/key"
	baselineAddress = "192.0.2.1"
)

func writeBaseline(u *user) {
	u.put("kv/"+baselineKey, u.dc.name)
	u.put("catalog/register", object{"Node": "baseline", "Address": baselineAddress, "Service": object{"Service": "baseline", "Port": 80}})
	u.put("catalog/register", object{"Node": "baseline", "SkipNodeUpdate": true, "Service": object{"Service": "only-" + u.dc.name}})
	u.do("POST", "query", object{"Name": "baseline", "Service": object{"Service": "baseline"}}).wantOK()
	u.do("POST", "query", object{
		"Name": "failover", "Service": object{"Service": "only-" + u.otherDC().name, "Failover": object{"NearestN": 1}},
	}).wantOK()
}

// otherDC returns the other datacenter, or the user's own if there is only one.
func (u *user) otherDC() *datacenter {
	if u.dc == u.dcs[0] {
		return u.dcs[len(u.dcs)-1]
	}
	return u.dcs[0]
}

// readBaseline reads the baseline data through requests that allow stale results. A
// read may fail, but it must not report that the data does not exist.
func readBaseline(u *user) {
	u = u.withoutThinkTime().asserting(neverAbsent)
	u.localDCOnly = u.hasInjected("leave and rejoin the WAN") // other datacenters may then legitimately be unknown
	reads := []func(*user){
		func(u *user) { u.do("GET", "kv/"+baselineKey+"?raw&stale", nil).wantBody(u.dc.name) },
		func(u *user) { u.do("GET", "kv/baseline/?keys&max_stale=1h", nil).wantField("*", baselineKey) },
		func(u *user) { u.do("PUT", "txn?stale", []object{kvOp("get", baselineKey, "")}).wantOK() },
		func(u *user) {
			u.do("GET", "catalog/service/baseline?stale", nil).wantField("*.Address", baselineAddress)
		},
		func(u *user) {
			u.do("GET", "health/service/baseline?cached&stale", nil).wantField("*.Service.Port", 80)
		},
		func(u *user) { u.do("GET", "query/baseline/execute?stale", nil).wantField("Nodes.#", 1) },
		func(u *user) { u.do("GET", "internal/ui/nodes?stale&filter=Node==baseline", nil).wantField("#", 1) },
		func(u *user) { u.sendDNS("baseline.service", dns.TypeA).requireDefinite().wantBody(baselineAddress) },
		func(u *user) { u.sendDNS("baseline.node", dns.TypeA).requireDefinite().wantBody(baselineAddress) },
		func(u *user) { u.sendDNS("baseline.query", dns.TypeA).requireDefinite().wantBody(baselineAddress) },
		func(u *user) {
			if r := u.sendDNS("failover.query", dns.TypeA).requireDefinite(); !u.hasInjected("leave and rejoin the WAN") {
				r.wantBody(baselineAddress)
			}
		},
	}
	reads = shuffled(u.rng, reads)
	u.concurrently(4, func(u *user, i int) { reads[i](u) })
}
