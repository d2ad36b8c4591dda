package faulttest

import "time"

// restartBeforeReport checks that a TTL check keeps its initial status across a restart
// for the rest of its TTL, and no longer.
func restartBeforeReport(in *incident) {
	const ttl = 40 * time.Second
	n, id := in.pickExpendable(), "initial-"+in.random.UUID()
	u, path := in.viaAgent(n), "agent/checks?filter=CheckID==`"+id+"`"
	u.put("agent/check/register", object{"Name": id, "TTL": ttl.String(), "Status": "passing"})
	expires := time.Now().Add(ttl)
	in.sleep(time.Second)
	if in.rng.IntN(2) == 0 {
		in.crash(n)
	} else {
		in.logAction("  stop %s", n)
		n.stop()
	}
	in.sleep(pick(in.rng, time.Second, 10*time.Second, ttl+10*time.Second))
	in.operator.restart(n)
	in.retry(func() {
		if r := u.get(path).wantOK(); r.received.Before(expires.Add(-5 * time.Second)) {
			r.wantField("*.Status", "passing")
		}
	})
	in.sleep(max(time.Until(expires), 0) + time.Second)
	var r *response
	in.retry(func() { r = u.get(path).wantOK() })
	r.wantField("*.Status", "critical")
	u.put("agent/check/deregister/"+id, nil)
}
