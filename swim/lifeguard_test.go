package swim

import (
	"math"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// The tests in this file check statements from the Lifeguard paper: Dadgar, Phillips,
// Currey, "Lifeguard: Local Health Awareness for More Accurate Failure Detection",
// arXiv 1707.00788.

// lifeguard IV-B: the timeout is Max with no confirmations and Min with K, and
// decreases logarithmically in between.
func TestSuspicionTimeoutShrinksWithIndependentConfirmations(t *testing.T) {
	const shortest, longest = 4 * time.Second, 24 * time.Second
	for _, c := range []struct {
		confirmed, k int
		want         float64 // seconds
	}{
		{0, 3, 24}, {1, 3, 14}, {2, 3, 8.150}, {3, 3, 4}, {4, 3, 4}, {0, 0, 4}, {0, 1, 24}, {1, 1, 4},
	} {
		if got := suspicionTimeout(shortest, longest, c.confirmed, c.k).Seconds(); math.Abs(got-c.want) > 0.001 {
			t.Errorf("%d of %d confirmations: %.3f s, want %.3f s", c.confirmed, c.k, got, c.want)
		}
	}
}

// lifeguard IV-B: Min = alpha * log10(n) * protocol period; below 10 members
// the logarithm counts as 1.
func TestMinSuspicionTimeoutGrowsLogarithmically(t *testing.T) {
	for n, want := range map[int]float64{0: 4, 1: 4, 10: 4, 100: 8, 1000: 12} {
		if got := minSuspicionTimeout(4, n, time.Second).Seconds(); math.Abs(got-want) > 1e-6 {
			t.Errorf("n = %d: %.3f s, want %.3f s", n, got, want)
		}
	}
}

// lifeguard IV-B: each accuser counts once, and at most K confirmations count.
func TestConfirmationCountsOncePerAccuser(t *testing.T) {
	s := &suspicion{min: time.Second, max: 10 * time.Second, neededConfirmations: 3, accusers: []string{"a"}}
	for i, c := range []struct {
		accuser string
		counts  bool
	}{{"a", false}, {"b", true}, {"b", false}, {"c", true}, {"a", false}, {"d", true}, {"e", false}} {
		if got := s.confirm(c.accuser); got != c.counts {
			t.Errorf("step %d: confirm(%s) = %v, want %v", i, c.accuser, got, c.counts)
		}
	}
	if s.expiresAt() != time.Second {
		t.Errorf("expiresAt() = %v, want the minimum timeout", s.expiresAt())
	}
}

// lifeguard IV-A: the local health multiplier stays in 0..8, and the probe interval and
// timeout are scaled by the multiplier plus one.
func TestLocalHealthMultiplierIsBounded(t *testing.T) {
	a := awareness{max: 8}
	a.add(-1)
	if a.score != 0 || a.scale(time.Second) != time.Second {
		t.Errorf("healthy: score = %d, scale(1s) = %v; want 0, 1s", a.score, a.scale(time.Second))
	}
	for range 6 {
		a.add(2)
	}
	if a.score != 8 || a.scale(time.Second) != 9*time.Second {
		t.Errorf("unhealthy: score = %d, scale(1s) = %v; want 8, 9s", a.score, a.scale(time.Second))
	}
}

// lifeguard IV-A: a probe that gets no response adds 1 to the multiplier, or 2 if it had
// helpers. A refutation adds 1, and an ack subtracts 1. Unlike in the paper, so does a nack.
func TestLocalHealthMultiplierAdjustments(t *testing.T) {
	cl := newCluster(t, 1)
	cl.startConverged(3)
	p := cl.node("n1").pool
	m := p.members.byName["n2"]
	for _, c := range []struct {
		name string
		do   func()
		want int
	}{
		{"failed probe, no nacks", func() { p.probeFailed(&probe{target: m, pingReqs: 2}) }, 2},
		{"failed probe, one nack", func() { p.probeFailed(&probe{target: m, pingReqs: 3, nacks: 1}) }, 1},
		{"failed probe, no helpers", func() { p.probeFailed(&probe{target: m}) }, 2},
		{"another with no helpers", func() { p.probeFailed(&probe{target: m}) }, 3},
		{"acked probe", func() { p.probes = []*probe{{target: m, seq: 7}}; p.handleAck(7) }, 2},
		{"ack of another probe", func() { p.probes = []*probe{{target: m, seq: 7}}; p.handleAck(8) }, 2},
		{"refutation", func() {
			p.applyUpdate(claim{versionedState: versionedState{Suspect, 9}, Name: []byte("n1"), ID: []byte("id1"), accuser: []byte("n2")})
		}, 3},
	} {
		if c.do(); p.health.score != c.want {
			t.Errorf("%s: multiplier %d, want %d", c.name, p.health.score, c.want)
		}
	}
}

// lifeguard V: in plain SWIM, members that are starved of CPU for seconds declare
// others dead because refutations do not reach them in time. The three Lifeguard
// components prevent nearly all of these false positives. The test counts reported
// failures of members that were healthy throughout.
func TestStalledMembersCauseFewFalsePositives(t *testing.T) {
	testdepth.SkipIfShort(t, "it compares many runs of 32 members")
	falsePositives := func(disable Disable) (count int) {
		for seed := range uint64(3) {
			cl := newCluster(t, seed)
			cl.configure = func(c *Config) {
				c.Disable = disable
				c.Disable.StreamProbe = true
				c.SuspicionMult = 5
			}
			cl.startConverged(32)
			for i, n := range cl.nodes[:4] {
				// Pause for 12 s at a time and run for only 1 ms in between, with
				// staggered starts.
				n.stall = stall{12 * time.Second, time.Millisecond, cl.now + time.Duration(i)*100*time.Millisecond}
			}
			cl.onEvent = func(_ *node, e Event) {
				if e.Kind == Failed && cl.node(e.Member.Name).stall.pauseFor == 0 {
					count++
				}
			}
			cl.run(100 * time.Second)
		}
		return count
	}
	plainSWIM := falsePositives(Disable{Health: true, Suspicion: true, Buddy: true})
	lifeguard := falsePositives(Disable{})
	t.Logf("false positives: SWIM %d, Lifeguard %d", plainSWIM, lifeguard)
	if plainSWIM < 50 || lifeguard*5 > plainSWIM {
		t.Errorf("false positives: SWIM %d, Lifeguard %d; want less than a fifth", plainSWIM, lifeguard)
	}
}

// lifeguard V: a real failure is declared nearly as early as in SWIM, because
// confirmations arrive quickly.
func TestLifeguardDetectsFailureNearlyAsFastAsSWIM(t *testing.T) {
	testdepth.SkipIfShort(t, "it compares many runs of 32 members")
	latency := func(disable Disable) time.Duration {
		var total time.Duration
		for seed := range uint64(10) {
			cl := newCluster(t, seed)
			cl.configure = func(c *Config) { c.Disable = disable; c.SuspicionMult = 5 }
			cl.startConverged(32)
			cl.run(10 * time.Second)
			failed := 0
			cl.onEvent = func(_ *node, e Event) {
				if e.Kind == Failed {
					failed++
				}
			}
			cl.nodes[9].up = false
			crashedAt := cl.now
			if !cl.runUntil(2*time.Minute, func() bool { return failed == 31 }) {
				t.Fatalf("seed %d: %d members detected the failure, want 31", seed, failed)
			}
			total += cl.now - crashedAt
		}
		return total / 10
	}
	plainSWIM, lifeguard := latency(Disable{Health: true, Suspicion: true, Buddy: true}), latency(Disable{})
	if lifeguard > plainSWIM*14/10 {
		t.Errorf("all members detected the failure after %v with Lifeguard, %v with SWIM", lifeguard, plainSWIM)
	}
	t.Logf("all members detected the failure after %v with SWIM, %v with Lifeguard", plainSWIM, lifeguard)
}
