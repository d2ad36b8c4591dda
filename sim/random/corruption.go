package random

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"praetor/sim/kernel"
)

// addServerFault adds a fault on a single server in one run out of six: a flipped bit,
// a replaced machine, a power failure during a critical operation, an old binary, or a
// wrong gossip key.
//
// Random noise must not destroy disks, because Raft survives a lost disk only while all
// other servers retain their state. So at most one server per run loses its disk, it
// gets a new ID, and no other server leaves.
func (r *randomScenario) addServerFault(rng *rand.Rand) {
	if r.focus != All && r.focus != Raft || rng.IntN(6) > 0 {
		return
	}
	n := fmt.Sprintf("n%d", 1+rng.IntN(r.servers))
	start := kernel.Uniform(rng, faultsBegin, 8*time.Second)
	end := start + kernel.Uniform(rng, 2*time.Second, 6*time.Second)
	choice := rng.IntN(5)
	if choice < 2 && r.membershipChanges > 0 {
		choice = 2 // too many disks might be lost
	}
	switch choice {
	case 0:
		r.at(start, "kill %s", n)
		r.at(start, "rot %s%s", n, []string{"", " at=end"}[rng.IntN(2)])
		r.at(end, "restart all")
	case 1:
		r.at(start, "crash %s", n)
		r.at(end, "crash %s", n)
		r.at(end, "replace %s", n)
		isMove := func(l timedLine) bool { return strings.HasPrefix(l.text, "move") }
		if rng.IntN(2) == 0 && !slices.ContainsFunc(r.timedLines, isMove) {
			r.at(end, "move %s", n) // two machines share the name until the old one is detected as failed
		}
		r.at(end, "restart %s", n)
	case 2, 3:
		r.at(start, "doom %s at=%s", n, []string{"save", "compact"}[choice-2])
		r.at(end, "restart all")
	case 4:
		if rng.IntN(2) == 0 {
			r.at(start, "binary %s speaks=older", n)
			r.at(end, "binary %s speaks=same", n)
			return
		}
		r.at(start, "rekey %s 1", n)
		r.at(end, "rekey all 0")
	}
}
