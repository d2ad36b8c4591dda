package random

import (
	"slices"
	"time"

	"praetor/sim/kernel"
)

// voteAtLeaseExpiry isolates a leader just when another server asks for
// votes. The requests arrive at about the time when the leader's lease ends. If
// a server votes too early, or its clock is fast, the next leader begins while
// the old one still has its lease. If clocks drift, the server with the slowest
// clock leads.
func (r *randomScenario) voteAtLeaseExpiry(t time.Duration) time.Duration {
	r.at(t, "stop") // or the log of who asks would be too old
	for range 3 + r.rand.IntN(4) {
		n := r.rand.Perm(r.servers)
		if r.drifts {
			slices.SortStableFunc(n, func(a, b int) int { return r.drift[a] - r.drift[b] })
			last := len(n) - 1 // the fastest is asked
			candidateIndex := 1 + r.rand.IntN(last-1)
			n[1], n[candidateIndex] = n[candidateIndex], n[1]
		}
		leader, candidate, voters := n[0]+1, n[1]+1, n[2:]
		r.at(t, "transfer n%d", leader)
		t += r.between(200*time.Millisecond, 500*time.Millisecond)
		r.at(t, "cut n%d n%d", leader, candidate)
		t += r.between(600*time.Millisecond, time.Second)
		delay := kernel.Uniform(r.rand, 200*time.Millisecond, 60*time.Millisecond)
		for _, v := range voters {
			r.at(t, "delay n%d -> n%d pre-vote? by %v", candidate, v+1, delay.Round(time.Millisecond))
		}
		r.at(t, `when n%d says "asks for pre-votes": isolate n%d`, candidate, leader)
		t += r.between(700*time.Millisecond, 1500*time.Millisecond)
		r.at(t, "heal")
		t += r.between(100*time.Millisecond, 500*time.Millisecond)
	}
	r.at(t, "clients 3 keys=1 think=5ms")
	return t
}

// clocks draws the drift of each clock, up to a twentieth. Two clocks may then
// differ by a tenth, which is the margin of the lease.
func (r *randomScenario) clocks() {
	r.drifts = true
	for n := range r.servers {
		ppm := pick(r, -45_000, r.rand.IntN(80_000)-40_000, 45_000)
		r.drift = append(r.drift, ppm)
		r.line("clock n%d drift=%d", n+1, ppm)
	}
}
