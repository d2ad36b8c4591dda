package random

import (
	"time"

	"praetor/sim/kernel"
)

// The sequences in this file test how a leader sends snapshots to followers. They need
// a cluster that takes snapshots often.

// lagFollower isolates a follower until it needs a snapshot, and injects a fault while
// the snapshot is being sent.
func (r *randomScenario) lagFollower(t time.Duration) time.Duration {
	n := r.randomServer()
	r.at(t, pick(r, "isolate %s", "crash %s"), n)
	t += r.randomDuration(500*time.Millisecond, 4*time.Second)
	delay := r.randomDuration(50*time.Microsecond, 50*time.Millisecond)
	switch r.rand.IntN(12) {
	case 0:
		r.at(t, `when any says "sends snapshot", after %v: crash it`, delay)
	case 1:
		r.at(t, `when any says "sends snapshot", after %v: crash %s`, delay, n)
	case 6, 7: // the follower loses its chunks without the leader noticing
		r.at(t, `when any says "sends snapshot", after %v: bounce %s`, delay, n)
	case 2:
		r.at(t, `when %s says "restores snapshot", after %v: crash it`, n, delay)
	case 3:
		r.at(t, `when any snapshots, after %v: crash it`, delay)
	case 4, 5: // no fault; blocking queries on the follower must be woken
		r.at(t, "clients 2 keys=2 think=10ms mix=put:1")
		t += kernel.Uniform(r.rand, time.Second, 2*time.Second)
	default: // noise would rarely hit a snapshot installation
		r.at(t, "clients 4 keys=4 think=5ms")
		r.at(t, "doom %s at=install", n)
		t += kernel.Uniform(r.rand, 2*time.Second, 3*time.Second)
	}
	r.at(t, "heal")
	r.at(t, "restart all")
	t += r.randomDuration(100*time.Millisecond, 2*time.Second)
	r.at(t, "restart all")
	return t
}

// duplicateChunks delays the chunks of a snapshot until they are retransmitted, and
// then delivers all copies.
func (r *randomScenario) duplicateChunks(t time.Duration) time.Duration {
	n := r.randomServer()
	r.at(t, "clients 2 keys=8 think=20ms size=2000 mix=put:1")
	r.at(t, "isolate %s", n)
	r.at(t, `when any says "sends snapshot", after %v: clog it -> %s for %v`,
		r.randomDuration(50*time.Microsecond, 5*time.Millisecond), n,
		r.randomDuration(500*time.Millisecond, 3*time.Second))
	t += r.randomDuration(time.Second, 4*time.Second)
	r.at(t, "heal")
	return t + r.randomDuration(time.Second, 4*time.Second)
}

// racingSnapshots generates a run in which a follower repeatedly receives the leader's
// snapshot while writing its own. The follower's disk is slow, so it is always writing
// a snapshot. It then misses a few entries, and a server that has already compacted
// them becomes leader. Occasionally both snapshots complete in the same batch of
// events.
func (r *randomScenario) racingSnapshots() {
	r.line("bursts 10ms")
	r.line("servers 3 snapshot=%d", 2+r.rand.IntN(3))
	r.line("expect voters n1,n2,n3")
	r.line("disk n3 sync=%dms jitter=5ms", 10+r.rand.IntN(10))
	r.line("clients 3 via n1,n2 keys=2 think=20ms mix=put:3,get:1")
	for i := range 50 {
		r.line("clog n%d -> n3 for 200ms", 1+i%2)
		r.line("wait %v", r.randomDuration(60*time.Millisecond, 120*time.Millisecond))
		r.line("transfer n%d", 2-i%2)
		r.line("wait 250ms")
	}
	r.line("recover all")
	r.line("progress")
	r.line("quiet 30s")
}
