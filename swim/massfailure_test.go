package swim

import (
	"fmt"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// The survivors of a mass failure neither slow down nor lose each other, whether the
// other members have crashed or are behind a partition.
func TestMassFailureIsDetectedQuickly(t *testing.T) {
	for _, c := range []struct {
		survivors, members int
		within             time.Duration
	}{{23, 33, 18 * time.Second}, {13, 33, 16 * time.Second}, {6, 33, 30 * time.Second}, {10, 100, 45 * time.Second}} {
		for seed := range testdepth.Pick[uint64](1, 2, 6) {
			cl := newCluster(t, seed+1)
			cl.jitter = time.Millisecond
			cl.startConverged(c.members)
			cl.run(10 * time.Second)
			for _, n := range cl.nodes[c.survivors:] {
				n.up = seed%2 == 1 && c.members < 100 // the far side of a large pool is costly to run
			}
			cl.linkDown = func(a, b int) bool { return (a <= c.survivors) != (b <= c.survivors) }
			cl.onEvent = func(n *node, e Event) {
				if e.Kind == Failed && n.host <= c.survivors && hostOf(e.Member.Addr) <= c.survivors {
					t.Errorf("%+v, seed %d: %s declared the survivor %s dead", c, seed+1, n.name, e.Member.Name)
				}
			}
			p := cl.nodes[0].pool
			if !cl.runUntil(c.within, func() bool { return p.Alive() == c.survivors }) {
				t.Errorf("%+v, seed %d: %d members are still listed as live", c, seed+1, p.Alive())
			}
		}
	}
}

// A WAN probe has less than one timeout left for its helpers.
func TestNacksArriveInTimeInWANPool(t *testing.T) {
	cl := newCluster(t, 1)
	cl.latency = 100 * time.Millisecond
	cl.configure = func(c *Config) { c.Timing = DefaultWAN().Timing }
	cl.startConverged(6)
	cl.run(time.Minute)
	cl.nodes[5].up = false
	p := cl.nodes[0].pool
	if cl.runUntil(2*time.Minute, func() bool { return p.health.score > 0 }) || p.stats.Probes.Failed == 0 {
		t.Errorf("health score %d after %d failed probes, want 0 after some", p.health.score, p.stats.Probes.Failed)
	}
}

// Five permanent members keep up with one failure per second.
func TestDetectionKeepsUpWithChurn(t *testing.T) {
	cl := newCluster(t, 1)
	cl.startConverged(5)
	for i := range 120 {
		n := cl.start(fmt.Sprint("c", i), fmt.Sprint("c", i), 100+i)
		cl.join(n, 1+i%3)
		cl.schedule(4*time.Second, func() { n.up = false })
		cl.run(time.Second)
		if live := cl.nodes[0].pool.Alive(); live > 25 {
			t.Fatalf("after %d s, %d members are listed as live, but only 9 run", i+1, live)
		}
	}
}

// Only a healthy member adds probes, only for failures that a nack corroborated, and
// only up to maxProbes.
func TestProbesPerPeriod(t *testing.T) {
	for _, c := range []struct{ score, failed, nacks, want int }{
		{0, 0, 0, 1}, {0, 1, 1, 2}, {0, 3, 1, 4}, {0, maxProbes, 1, maxProbes}, {0, 3, 0, 1}, {5, 3, 1, 1},
	} {
		cl := newCluster(t, 1)
		cl.startConverged(3)
		p := cl.nodes[0].pool
		p.health.score, p.probes = c.score, nil
		for range c.failed {
			p.probes = append(p.probes, &probe{target: p.members.ring[0], pingReqs: 3, nacks: c.nacks})
		}
		if got := p.endPeriod(); got != c.want {
			t.Errorf("%+v: the next period has %d probes", c, got)
		}
	}
}

// One side of a partition quickly confirms its suspicions of the other. If the partition
// heals before they expire, every suspect must still get to refute.
func TestBriefPartitionCausesNoFailures(t *testing.T) {
	for seed := range testdepth.Pick[uint64](4, 8, 30) {
		cl := newCluster(t, seed+1)
		cl.jitter = time.Millisecond
		cl.startConverged(33)
		cl.run(10 * time.Second)
		cl.onEvent = func(n *node, e Event) {
			if e.Kind == Failed {
				t.Errorf("seed %d: %s declared %s dead", seed+1, n.name, e.Member.Name)
			}
		}
		cl.linkDown = func(a, b int) bool { return (a <= 11) != (b <= 11) }
		cl.run(5 * time.Second)
		cl.linkDown = nil
		cl.run(15 * time.Second)
	}
}
