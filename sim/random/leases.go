package random

import (
	"slices"
	"time"

	"praetor/sim/kernel"
)

// voteAtLeaseExpiry isolates a leader just as another server requests votes, so that
// the requests arrive at about the time the lease expires. If a server votes too early
// or its clock is fast, a new leader is elected while the old leader still holds its
// lease. If clocks drift, the server with the slowest clock is made leader.
func (r *randomScenario) voteAtLeaseExpiry(t time.Duration) time.Duration {
	r.at(t, "stop") // otherwise the candidate's log would be too old
	for range 3 + r.rand.IntN(4) {
		order := r.rand.Perm(r.servers)
		if r.hasClockDrift {
			slices.SortStableFunc(order, func(a, b int) int { return r.driftPPM[a] - r.driftPPM[b] })
			last := len(order) - 1 // never the candidate, so the fastest clock belongs to a voter
			candidateIndex := 1 + r.rand.IntN(last-1)
			order[1], order[candidateIndex] = order[candidateIndex], order[1]
		}
		leader, candidate, voters := order[0]+1, order[1]+1, order[2:]
		r.at(t, "transfer n%d", leader)
		t += r.randomDuration(200*time.Millisecond, 500*time.Millisecond)
		r.at(t, "cut n%d n%d", leader, candidate)
		t += r.randomDuration(600*time.Millisecond, time.Second)
		// The delay is 200 ms to 260 ms, which is about the length of a lease.
		delay := kernel.Uniform(r.rand, 200*time.Millisecond, 60*time.Millisecond)
		for _, v := range voters {
			r.at(t, "delay n%d -> n%d pre-vote? by %v", candidate, v+1, delay.Round(time.Millisecond))
		}
		r.at(t, `when n%d says "asks for pre-votes": isolate n%d`, candidate, leader)
		t += r.randomDuration(700*time.Millisecond, 1500*time.Millisecond)
		r.at(t, "heal")
		t += r.randomDuration(100*time.Millisecond, 500*time.Millisecond)
	}
	r.at(t, "clients 3 keys=1 think=5ms")
	return t
}

// addClockDrift gives each clock a random drift of up to 5%. Two clocks may then differ by
// 10%, which is the lease margin.
func (r *randomScenario) addClockDrift() {
	r.hasClockDrift = true
	for n := range r.servers {
		ppm := pick(r, -45_000, r.rand.IntN(80_000)-40_000, 45_000)
		r.driftPPM = append(r.driftPPM, ppm)
		r.line("clock n%d drift=%d", n+1, ppm)
	}
}
