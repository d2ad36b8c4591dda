package random

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"praetor/sim/kernel"
)

// serverFault adds, to one run of six, a fault of the disk or the program of one
// server: a flipped bit, a replaced machine, a power failure during a dangerous
// operation, or an old program.
//
// Noise must not lose disks. Raft survives a lost disk only as long as all
// other servers keep their promises. So it may happen to one server of a run,
// which then gets a new ID, and only if no other server leaves.
func (r *randomScenario) serverFault(rng *rand.Rand) {
	if r.focus != All && r.focus != Raft || rng.IntN(6) > 0 {
		return
	}
	n := fmt.Sprintf("n%d", 1+rng.IntN(r.servers))
	start := kernel.Uniform(rng, faultsBegin, 8*time.Second)
	end := start + kernel.Uniform(rng, 2*time.Second, 6*time.Second)
	choice := rng.IntN(5)
	if choice < 2 && r.changes > 0 {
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
		if rng.IntN(2) == 0 && !slices.ContainsFunc(r.timed, func(l timedLine) bool { return strings.HasPrefix(l.text, "move") }) {
			r.at(end, "move %s", n) // so that two machines have the name, as long as nobody has missed the old one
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
