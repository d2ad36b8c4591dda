package random

import (
	"fmt"
	"time"
)

// churnRun generates a pool whose agents leave, fail, are forced to leave, return at
// another address or as another machine, and are reaped. An agent that is partitioned
// at the time must learn about these changes later, from a push/pull exchange.
func (r *randomScenario) churnRun() {
	const reap = 90 * time.Second
	r.servers, r.agents = 3, 4+r.rand.IntN(10)
	r.line("servers 3")
	r.line("agents %d", r.agents)
	r.line("timing all reap=%v", reap)
	r.line("network loss=%d%% duplicate=%d%%", r.rand.IntN(3), r.rand.IntN(3))
	r.line("expect members %d alive within 60s", r.servers+r.agents)
	for n, i := range r.rand.Perm(r.agents)[:3+r.rand.IntN(r.agents-3)] {
		a := fmt.Sprintf("a%d", i+1)
		partitioned := r.rand.IntN(4) == 0
		if partitioned {
			r.line("isolate n%d", 1+r.rand.IntN(3))
		}
		verb := pick(r, "leave", "crash", "kill")
		r.line("%s %s", verb, a)
		r.line("wait %v", r.randomDuration(time.Second, 15*time.Second).Round(time.Millisecond))
		if partitioned {
			r.line("heal")
		}
		if r.coinFlip() {
			r.line("force-leave %s%s", a, pick(r, "", " prune=1"))
		}
		r.line("fire e%d", n+1)
		if choice := r.rand.IntN(6); choice < 3 {
			r.line("wait 6s") // long enough for a leave to finish
			if choice > 0 {
				r.line("%s %s", pick(r, "move", "move", "replace"), a)
			}
			r.line("restart %s", a)
		} else if choice == 3 {
			r.line("agent b%d", n+1)
		}
	}
	r.line("quiet %v", reap+60*time.Second)
}
