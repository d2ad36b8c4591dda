package random

import "time"

// tokenRun generates a scenario in which tokens are created, used and revoked while
// agents are partitioned and restarted and the leader changes.
func (r *randomScenario) tokenRun() {
	r.line("servers %d snapshot=%d", pick(r, 3, 3, 5), pick(r, 10, 30, 1000))
	r.line("expect leader within 30s")
	r.line("agents 2")
	r.line("tokens 3 ttl=%ds down=%s", pick(r, 1, 2, 4), pick(r, "deny", "extend-cache"))
	for range 4 {
		r.line("wait %v", r.randomDuration(2*time.Second, 8*time.Second).Round(time.Millisecond))
		r.line("isolate %s", pick(r, "leader", "n1", "n2", "n1,n3", "a1", "a1,n2"))
		if r.rand.IntN(2) == 0 {
			r.line("crash %s", pick(r, "leader", "n1", "n2", "servers"))
			r.line("restart all")
		}
		r.line("wait %v", r.randomDuration(time.Second, 12*time.Second).Round(time.Millisecond))
		r.line("heal")
	}
	r.line("recover all")
	r.line("quiet 2m")
}
