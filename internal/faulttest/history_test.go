package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// wantHistory asserts that the values at path are those in want, newest first. The oldest may
// be missing only if the response reports a truncation.
func (r *response) wantHistory(path string, want []string) *response {
	want = slices.Clone(want)
	slices.Reverse(want)
	got := strings.Fields(r.field(path))
	if r.isTruncated() {
		want = want[:min(len(got), len(want))]
	}
	if !slices.Equal(got, want) {
		r.failf("%v; %s is %v, want %v", r, path, got, want)
	}
	return r
}

func (r *response) isTruncated() bool { return r.field("Truncated.#") != "0" }

// historyStart returns when the user's datacenter began to record history, or "" if it has not.
// It begins shortly after it is built. A backup that is restored before then loses its history.
func (u *user) historyStart() string { return u.get("history/node/none").field("Since") }

// keyHistory writes and deletes a tracked key, and checks that its history lists exactly the
// acknowledged writes. It then reverts the folder to an earlier write, and may purge the key.
func keyHistory(u *user) {
	start := u.historyStart()
	if start == "" {
		return
	}
	folder := u.uniqueName("tracked") + "/"
	key, history := folder+"key", "history/kv/"+folder+"key"
	u.put("history/tracked/"+folder, nil)
	var flags, indexes []string // of each version; a deletion has the flags 0
	for i := 1; i <= 4; i++ {
		if i > 1 && u.rng.IntN(3) == 0 {
			u.delete("kv/" + pick(u.rng, key, folder+"?recurse"))
			flags = append(flags, "0")
		}
		r := u.put("txn", []object{kvOp("set", key, fmt.Sprint("v", i), "Flags", i)})
		flags, indexes = append(flags, fmt.Sprint(i)), append(indexes, r.field("Results.0.KV.ModifyIndex"))
	}
	u.put("kv/"+folder+"later", "")
	u.asserting(appliedOnce).get(history).wantHistory("Versions.*.Flags", flags)

	target := u.rng.IntN(3)
	revert := "history/revert/" + folder + "?recurse&to=" + indexes[target]
	plan := u.do("PUT", revert+"&dry-run", nil)
	if plan.status == 400 && u.get("history/kv/"+folder+"?recurse").isTruncated() {
		return
	}
	plan.wantField("Changes.*.Action", "set delete").wantField("Changes.0.To.Flags", target+1)
	u.put("kv/"+key+"?flags=5", "v5")
	u.do("PUT", revert+"&cas="+plan.field("Index"), nil).wantStatus(409)
	u.put(revert, nil).wantField("Changes.*.Key", key, folder+"later")
	flags = append(flags, "5", fmt.Sprint(target+1))
	if u.rng.IntN(3) == 0 {
		u.delete(history)
		u.get(history).wantText(200, `"Reason":"purge"`) // an earlier restore may be listed too
		flags = nil
	}
	verify := func(u *user) {
		u.get("kv/"+folder+"?recurse").wantField("*.Value", encodeBase64(fmt.Sprint("v", target+1)))
		if u.historyStart() == start {
			u.get(history).wantField("Tracked", true).wantHistory("Versions.*.Flags", flags)
		}
	}
	verify(u)
	u.asserting(durable).addPostcondition(nil, verify)
}

// healthHistory changes the check of an external service, and checks that the history of the
// service and of its node list exactly the acknowledged changes.
func healthHistory(u *user) {
	start := u.historyStart()
	if start == "" {
		return
	}
	name := u.uniqueName("recorded")
	var statuses []string
	for range 4 {
		status := pick(u.rng, "passing", "warning", "critical")
		u.put("catalog/register", object{"Node": name, "Address": "192.0.2.8", "Service": object{"Service": name},
			"Check": object{"CheckID": "up", "ServiceID": name, "Status": status}})
		statuses = slices.Compact(append(statuses, status))
	}
	u.put("catalog/deregister", object{"Node": name, "ServiceID": pick(u.rng, name, "")})
	verify := func(u *user) {
		r := u.get("history/" + pick(u.rng, "service/", "node/") + name)
		if r.field("Since") == start && !r.isTruncated() {
			r.wantHistory("Events.*.To", statuses).wantText(200, "service-registered", "service-deregistered")
		}
	}
	verify(u)
	u.asserting(durable).addPostcondition(nil, verify)
}

// TestHistoryMatchesWrites runs the history workloads through every agent, and verifies their
// results again after a power failure.
func TestHistoryMatchesWrites(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		in.operator.setUp()
		in.await(in.dc.servers[0], "GET", "history/health", 200, `"Recording":true`)
		for range 6 {
			in.operator.launch(keyHistory)
			in.operator.launch(healthHistory)
		}
		in.operator.activeUsers.Wait()
		in.operator.markUnstable()
		in.powerOff(in.dc.servers...)
		in.start(in.dc.servers...)
		in.operator.awaitHealth()
		in.sleep(brokenConnWindow)
		in.operator.markStable()
		if len(in.postconditions) < 12 {
			in.failf("only %d workloads have finished", len(in.postconditions))
		}
		for _, p := range in.postconditions {
			in.audit(p)
		}
	})
}

// TestHistoryLimits checks that old records are discarded by count and by age, that every server
// says so, and that a revert never relies on a discarded record.
func TestHistoryLimits(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		for _, n := range in.dc.servers {
			n.config["history"] = object{"health_retention": "1m", "key_retention": "1m"}
		}
		in.startServers()
		u := in.viaAgent(in.dc.servers[0])
		u.put("history/tracked/app/", nil)
		u.put("kv/app/quiet", "")
		first := u.get("kv/app/quiet").field("0.ModifyIndex")
		var flags []string
		for i := range 105 {
			u.put(fmt.Sprint("kv/app/busy?flags=", i), "")
			u.put("catalog/register", object{"Node": "db", "Address": "192.0.2.8",
				"Check": object{"CheckID": "up", "Status": []string{"passing", "critical"}[i%2]}})
			flags = append(flags, fmt.Sprint(i))
		}
		u.get("history/kv/app/busy").wantHistory("Versions.*.Flags", flags).
			wantField("Versions.#", 100).wantField("Truncated.*.Reason", "count")
		u.get("history/node/db").wantField("Truncated.*.Reason", "count")
		u.get("history/kv/app/?recurse&limit=2").wantField("Versions.*.Flags", 104, 103).wantField("More", true)
		u.do("PUT", "history/revert/app/?recurse&to="+first, nil).wantText(400, "one by one")

		holder := u.externalSession(object{})
		before := u.get("kv/app/busy").field("0.ModifyIndex")
		u.sleep(5 * time.Second)
		u.put("kv/app/busy?flags=200&acquire="+holder, "")
		u.get("history/kv/app/busy?since=2s").wantField("Versions.*.Flags", 200).wantField("Versions.0.Previous.Flags", 104)
		u.do("PUT", "history/revert/app/busy?to="+before, nil).wantText(409, "holds the lock")

		u.sleep(40 * time.Second)
		u.get("history/kv/app/busy").wantField("Versions.#", 100)
		u.within(3*time.Minute, func() { u.get("history/node/db").wantField("Events.#", 0) })
		for _, n := range in.dc.servers {
			v := in.viaAgent(n)
			v.within(2*time.Minute, func() {
				v.get("history/kv/app/?recurse&stale").wantField("Versions.#", 0).wantText(200, `"age"`)
			})
		}
		u.do("PUT", "history/revert/app/busy?to="+before, nil).wantStatus(400)
		u.get("kv/app/?recurse").wantField("*.Flags", 200, 0)
		u.delete("history/tracked/app/")
		u.get("history/kv/app/?recurse").wantField("Tracked", false).wantField("Versions.#", 0)
	})
}
