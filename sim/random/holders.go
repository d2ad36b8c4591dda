package random

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/sim/kernel"
)

// addLockFaults adds events that disrupt lock holders: their node is deregistered or
// paused, other clients write or delete the locked keys, or a backup is restored. The
// node named ext is external and has no agent. addLockFaults returns an argument for
// the "lockers" step, or "". The argument sets the percentage of requests that write or
// delete a key without holding its lock.
func (r *randomScenario) addLockFaults(rng *rand.Rand) (straysArg string) {
	if rng.IntN(3) == 0 {
		return ""
	}
	if rng.IntN(2) == 0 {
		straysArg = fmt.Sprintf(" strays=%d", 1+rng.IntN(20))
	}
	if r.agents == 0 {
		r.agents = 2
		r.line("agents 2")
	}
	restores := rng.IntN(3) == 0
	for t := faultsBegin; t < faultsEnd; t += kernel.Uniform(rng, time.Second, 4*time.Second) {
		a := fmt.Sprintf("a%d", 1+rng.IntN(r.agents))
		switch rng.IntN(8) {
		case 0, 1: // gossip needs a few seconds to detect the crashes
			r.at(t, "crash agents")
			for n := range r.agents {
				r.at(t+kernel.Uniform(rng, 6*time.Second, 6*time.Second), "force-leave a%d", n+1)
			}
		case 2, 7:
			r.at(t, "catalog-deregister %s", a)
		case 3:
			r.at(t, "catalog-register ext tea")
			r.at(t+kernel.Uniform(rng, time.Second, 4*time.Second), "catalog-deregister ext")
		case 4:
			r.at(t, "pause %s for %v", a, kernel.Uniform(rng, time.Second, 9*time.Second).Round(time.Millisecond))
		case 5:
			r.at(t, "restart %s", a)
		case 6:
			if restores {
				r.at(t, "restore lock%d", 1+rng.IntN(3))
			}
		}
	}
	return straysArg
}
