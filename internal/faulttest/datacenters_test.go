package faulttest

import (
	"strings"
	"time"
)

// expectNoWrites checks that writes to dc fail when sent through any server of the
// first datacenter. The cluster that owns the name of dc must be down.
func (in *incident) expectNoWrites(dc *datacenter) {
	callers := running(in.dcs[0].servers)
	in.concurrently(len(callers), func(u *user, i int) {
		u = u.viaAgent(callers[i]).copyWith(func(v *user) { v.dc = dc })
		if r := u.send("PUT", "kv/misdirected", ""); r.status == 200 {
			u.failf("%v; the accepted cluster of %s is down, so a different cluster acknowledged this write", r, dc.name)
		}
	})
}

// rebuildDatacenter replaces the second datacenter with a new cluster on the same
// machines. It then makes the first datacenter accept the new cluster, and restores a
// backup.
func rebuildDatacenter(in *incident) {
	in.user = in.inDC(in.dcs[1])
	operator, accept := in.viaAgent(in.pickRunning(in.dcs[0].nodes)), "operator/datacenter/accept/"+in.dc.name
	operator.do("PUT", accept+"?cluster=1", nil).wantStatus(400) // the old cluster is still running
	in.allowRollback(func() {
		in.sleep(time.Second) // let in-flight writes finish
		backup := in.get("snapshot").wantOK().body
		in.powerOff(in.dc.nodes...)
		in.logAction("  wipe %v", in.dc.nodes)
		for _, n := range in.dc.nodes {
			n.wipe()
		}
		for _, n := range in.dc.servers {
			n.start()
		}
		in.sleep(10 * time.Second)
		in.expectNoWrites(in.dc)
		if r := operator.copyWith(func(v *user) { v.dc = in.dc }).send("GET", "kv/ready", nil); !strings.Contains(r.body,
			"operator datacenter accept") {
			in.failf("%v; want an error that suggests the accept command", r)
		}
		in.logAction("  accept at %s", operator.via)
		in.retry(func() { operator.do("PUT", accept, nil).wantOK().wantField("Unreached.#", 0) })
		for _, n := range in.dcs[0].servers {
			u := in.viaAgent(n).copyWith(func(v *user) { v.dc = in.dc }).asserting(recovers)
			u.within(15*time.Second, func() { u.put("kv/ready", "") })
		}
		in.retry(func() { in.viaAgent(in.dc.servers[0]).put("snapshot", backup) })
		in.sleep(2 * time.Second) // wait for tokens to be replicated again
	})
}
