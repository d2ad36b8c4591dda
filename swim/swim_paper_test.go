package swim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// The tests in this file check statements from the SWIM paper: Das, Gupta, Motivala,
// "SWIM: Scalable Weakly-consistent Infection-style Process Group Membership Protocol",
// DSN 2002. They all run in virtual time.

// usePlainSWIM configures a member as in the paper, without Lifeguard or streams.
func usePlainSWIM(c *Config) {
	c.Disable = Disable{Health: true, Suspicion: true, Buddy: true, StreamProbe: true}
	c.PushPullInterval, c.ReconnectInterval = 0, 0
}

// swim 3.1: on average, a failure is first detected in protocol period e/(e-1) = 1.582,
// independent of n. The test counts the period in which the probe starts, although the
// result is known only at the end of that period.
func TestMeanFirstDetectionTime(t *testing.T) {
	for _, n := range []int{8, 16, 32, 64, 128}[:testdepth.Pick(1, 3, 5)] {
		periods, trials := 0.0, 40+1200/n
		cl := newCluster(t, uint64(n))
		cl.configure = usePlainSWIM
		var detectedAt time.Duration
		cl.onStep = func(_ *node, e TraceEvent) {
			if detectedAt == 0 && e.Step == StepSuspected {
				detectedAt = cl.now
			}
		}
		cl.startConverged(n)
		for i := range trials {
			victim := cl.nodes[1+i%(n-1)]
			cl.run(time.Duration(cl.rng.Int64N(int64(3 * time.Second))))
			victim.up, detectedAt = false, 0
			crashedAt := cl.now
			cl.runUntil(time.Minute, func() bool { return detectedAt != 0 })
			probeStart := detectedAt - time.Second // the suspicion starts at the end of the probe's period
			periods += math.Ceil((probeStart - crashedAt).Seconds())
			// Resume the victim so that it refutes the suspicion.
			victim.up, victim.nextTick = true, Never
			cl.applyEffects(victim)
			cl.run(3 * time.Second)
		}
		mean := periods / float64(trials)
		want := math.E / (math.E - 1)
		// four standard errors; 0.97 is about the standard deviation of the geometric distribution
		tolerance := 4 * 0.97 / math.Sqrt(float64(trials))
		if math.Abs(mean-want) > tolerance {
			t.Errorf("n = %d: mean detection period = %.3f over %d trials, want %.3f +- %.3f", n, mean, trials, want, tolerance)
		}
	}
}

// swim 5: the message load per member does not depend on the size of the pool. In each
// protocol period, a member sends and receives one ping and one ack.
func TestMessageLoadPerMemberIsConstant(t *testing.T) {
	for _, n := range []int{8, 16, 55, 128}[:testdepth.Pick(2, 3, 4)] {
		cl := newCluster(t, 3)
		cl.configure = usePlainSWIM
		cl.startConverged(n)
		cl.run(20 * time.Second)
		cl.datagramsSent = 0
		cl.run(30 * time.Second)
		if load := float64(cl.datagramsSent) / float64(n) / 30; math.Abs(load-2) > 0.05 {
			t.Errorf("n = %d: %.2f messages sent per member per period, want 2", n, load)
		}
	}
}

// swim 4.1: infection-style dissemination reaches all members in O(log n) protocol
// periods, using only pings and acks.
func TestDisseminationTakesLogarithmicTime(t *testing.T) {
	for _, n := range []int{8, 32, 128}[:testdepth.Pick(1, 2, 3)] {
		worst := time.Duration(0)
		cl := newCluster(t, uint64(n))
		// With the default multiplier, about 1% of updates miss a member and reach it
		// only by push-pull, which this test disables.
		cl.configure = func(c *Config) { usePlainSWIM(c); c.RetransmitMult = 10 }
		updated := 0
		cl.onEvent = func(_ *node, e Event) {
			if e.Kind == Updated {
				updated++
			}
		}
		cl.startConverged(n)
		cl.run(10 * time.Second)
		for _, m := range cl.nodes { // disable gossip, leaving only pings and acks
			m.pool.cfg.GossipInterval = time.Hour
		}
		for i := range 8 {
			updated = 0
			origin := cl.nodes[i%n]
			start := cl.now
			if err := origin.pool.SetTags(cl.now, map[string]string{"v": fmt.Sprint(i)}); err != nil {
				t.Fatal(err)
			}
			cl.applyEffects(origin)
			if !cl.runUntil(2*time.Minute, func() bool { return updated == n-1 }) {
				t.Fatalf("n = %d: %d members received the update, want %d", n, updated, n-1)
			}
			worst = max(worst, cl.now-start)
			cl.run(30 * time.Second)
		}
		if bound := 3 * math.Log2(float64(n)); worst.Seconds() > bound {
			t.Errorf("n = %d: took %.1f periods, want at most 3 log2(n) = %.1f", n, worst.Seconds(), bound)
		}
	}
}

// swim 4.3: two successive selections of the same target are at most 2n-1
// periods apart, for n members in the list.
func TestTimeBetweenProbesIsBounded(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	s := members{byName: map[string]*member{}}
	const n = 13
	for i := range n {
		s.insert(&member{description: &description{Name: fmt.Sprint(i)}}, rng)
	}
	last := map[string]int{}
	longest := 0
	for i := range 100_000 {
		m := s.nextProbeTarget(rng)
		if before, ok := last[m.Name]; ok {
			longest = max(longest, i-before)
		}
		last[m.Name] = i
	}
	if longest != 2*n-1 {
		t.Errorf("longest time between two probes of one member: %d periods, want 2n-1 = %d", longest, 2*n-1)
	}
}

// No member is skipped in a pass, even while members are added and removed.
func TestEveryMemberIsProbedInEachPass(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	s := members{byName: map[string]*member{}}
	last := map[string]int{}
	next := 0
	for i := range 50_000 {
		if rng.IntN(20) == 0 && len(s.ring) < 30 {
			m := &member{description: &description{Name: fmt.Sprint(next)}}
			next++
			s.insert(m, rng)
			last[m.Name] = i
		}
		if rng.IntN(25) == 0 && len(s.ring) > 3 {
			removed := s.ring[rng.IntN(len(s.ring))]
			delete(last, removed.Name)
			s.remove(func(m *member) bool { return m == removed })
		}
		m := s.nextProbeTarget(rng)
		if m == nil {
			continue
		}
		last[m.Name] = i
		for name, step := range last {
			// The ring has at most 30 members, so probes are at most two passes of 30
			// apart.
			if i-step > 2*30 {
				t.Fatalf("step %d: %s was last probed at %d", i, name, step)
			}
		}
	}
}

// swim 4.3: a joining member is inserted at a position that is chosen
// uniformly at random.
func TestNewMemberPositionIsUniform(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	const n, trials = 9, 20_000
	counts := make([]int, n+1)
	for range trials {
		s := members{byName: map[string]*member{}}
		for i := range n {
			s.insert(&member{description: &description{Name: fmt.Sprint(i)}}, rng)
		}
		s.insert(&member{description: &description{Name: "joiner"}}, rng)
		for i, m := range s.ring {
			if m.Name == "joiner" {
				counts[i]++
			}
		}
	}
	for i, c := range counts {
		if want := float64(trials) / (n + 1); math.Abs(float64(c)-want) > 5*math.Sqrt(want) {
			t.Errorf("position %d: %d of %d, want about %.0f", i, c, trials, want)
		}
	}
}

// swim 4.1: each member piggybacks an update at most lambda * log(n) times.
func TestUpdateIsSentAtMostLambdaLogNTimes(t *testing.T) {
	for _, n := range []int{3, 9, 40} {
		cl := newCluster(t, 9)
		cl.configure = func(c *Config) { c.PushPullInterval = 0 }
		cl.startConverged(n)
		cl.run(20 * time.Second)
		sent := map[int]int{}
		cl.onSent = countAliveClaims(t, "n2", sent)
		origin := cl.node("n2")
		if err := origin.pool.SetTags(cl.now, map[string]string{"a": "b"}); err != nil {
			t.Fatal(err)
		}
		cl.applyEffects(origin)
		cl.run(time.Minute)
		// 4 is the default RetransmitMult (lambda).
		limit := 4 * int(math.Ceil(math.Log10(float64(n+1))))
		for host, k := range sent {
			if k != limit {
				t.Errorf("n = %d: host %d sent the update %d times, want %d", n, host, k, limit)
			}
		}
		if len(sent) != n {
			t.Errorf("n = %d: %d members gossiped the update, want all", n, len(sent))
		}
	}
}

// swim 3.1 and 3.3: a probe of a live member fails if the direct ping or its ack is
// lost and all k indirect probes fail too. If q is the probability of timely delivery,
// this happens with probability (1-q^2)(1-q^4)^k.
func TestProbeFailureProbability(t *testing.T) {
	testdepth.SkipIfShort(t, "it needs thousands of probes")
	for _, c := range []struct {
		q float64
		k int
	}{{.95, 1}, {.90, 1}, {.90, 2}, {.80, 3}} {
		cl := newCluster(t, 77)
		cl.configure = func(cfg *Config) { usePlainSWIM(cfg); cfg.IndirectChecks = c.k; cfg.SuspicionMult = 1000 }
		cl.startConverged(24)
		cl.loss = 1 - c.q
		cl.run(testdepth.Pick[time.Duration](200, 200, 500) * time.Second)
		var sent, failed float64
		for _, n := range cl.nodes {
			s := n.pool.Stats()
			sent += float64(s.Probes.Sent)
			failed += float64(s.Probes.Failed)
		}
		want := (1 - c.q*c.q) * math.Pow(1-math.Pow(c.q, 4), float64(c.k))
		got, sigma := failed/sent, math.Sqrt(want/sent)
		if math.Abs(got-want) > 5*sigma {
			t.Errorf("q = %.2f, k = %d: %.5f of the probes failed, want %.5f +- %.5f", c.q, c.k, got, want, 5*sigma)
		}
	}
}

// swim 4.2: only the member itself may increment its incarnation number.
func TestPeersNeverRaiseIncarnation(t *testing.T) {
	cl := newCluster(t, 4)
	cl.configure = usePlainSWIM
	cl.loss = 0.35
	cl.startAll(8)
	cl.run(5 * time.Minute)
	actual := map[string]Incarnation{}
	raised := false
	for _, n := range cl.nodes {
		actual[n.name] = n.pool.Self().Incarnation
		raised = raised || actual[n.name] > 0
	}
	if !raised {
		t.Fatal("no member had to refute, so the test is ineffective")
	}
	for _, n := range cl.nodes {
		for _, m := range n.pool.Members() {
			if m.Incarnation > actual[m.Name] {
				t.Errorf("%s has %s at incarnation %d, above its actual incarnation %d", n.name, m.Name, m.Incarnation, actual[m.Name])
			}
		}
	}
}
