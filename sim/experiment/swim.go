package experiment

import (
	"fmt"
	"io"
	"math"
	"time"

	"praetor/sim/crowd"
	"praetor/sim/kernel"
	"praetor/swim"
)

// plainSWIM returns the settings of the 2002 paper, with k indirect probes: no
// Lifeguard, no TCP probes, no push-pull, and updates piggybacked only on pings and
// acks.
func plainSWIM(k int) swim.Config {
	cfg := swim.DefaultLAN()
	cfg.Disable = swim.Disable{Health: true, Suspicion: true, Buddy: true, StreamProbe: true}
	cfg.IndirectChecks = k
	cfg.GossipInterval, cfg.PushPullInterval, cfg.ReconnectInterval = 0, 0, 0
	return cfg
}

// fastNetwork returns the configuration for n members on a network with negligible
// delay.
func fastNetwork(n int, seed uint64, gossip swim.Config) crowd.Config {
	return crowd.Config{Members: n, Seed: seed, Gossip: gossip, Delay: time.Millisecond, Jitter: time.Millisecond}
}

// swimDetection writes the time from a failure to its first detection (swim 3.1).
func swimDetection(w io.Writer, trials int) {
	published := math.E / (math.E - 1)
	writeHeader(w, fmt.Sprintf("Periods to the first detection of a failure (swim 3.1), %d failures per row", trials),
		"published", "ours", "ratio", "p99", "exact")
	for n := 8; n <= 1024; n *= 2 {
		times := detectionTimes(n, trials)
		p99 := percentiles(times, .99)[0] / ms(period)
		ours := mean(times) / ms(period)
		fmt.Fprintf(w, "%4d members          %9.3f%9.3f%9.2f%9.0f%9.3f\n",
			n, published, ours, ours/published, p99, expectedFirstProbe(n-1))
	}
	fmt.Fprint(w, swimDetectionNotes)
}

// period is the protocol period T' of the default configuration.
const period = time.Second

// expectedFirstProbe returns the expected number of periods until one of n members
// first probes a failed member. Each member is at a random position in a list of n that
// it reshuffles after each pass. For a member with r positions remaining in its pass,
// the probability of not probing the failed member for p > r periods is
// (1-r/n)(1-(p-r)/n).
func expectedFirstProbe(n int) float64 {
	expected, size := 0.0, float64(n)
	for p := 0.0; p < 2*size; p++ {
		pNotProbed := 0.0
		for r := 1.0; r <= size; r++ {
			first, second := math.Min(p, r), math.Max(p-r, 0)
			pNotProbed += (1 - first/size) * math.Max(1-second/size, 0) / size
		}
		if pNotProbed < 1e-9 {
			break
		}
		expected += math.Pow(pNotProbed, size)
	}
	return expected
}

// detectionTimes stops a few members at a time at the start of a period, and returns
// how long it took for each to be suspected.
func detectionTimes(n, trials int) []time.Duration {
	const down, up = 8 * period, 5 * period
	var times []time.Duration
	failed := map[string]time.Duration{} // member name to time of failure
	// Only the first detection is measured. These settings keep suspected members from
	// being declared dead, and let them refute quickly when they resume.
	// 3 is the number of indirect probes.
	gossip := plainSWIM(3)
	gossip.SuspicionMult = 1000
	gossip.Disable.Buddy = false
	gossip.GossipInterval = period
	gossip.Trace = func(e swim.TraceEvent) {
		if since, ok := failed[e.Member]; ok && e.Step == swim.StepSuspected {
			times = append(times, e.At-since)
			delete(failed, e.Member)
		}
	}
	cfg := fastNetwork(n, uint64(n), gossip)
	cfg.InStep = true
	c := crowd.New(cfg)
	pick := kernel.Stream(uint64(n), "who fails")
	for start := 2 * period; len(times) < trials; start += down + up {
		clear(failed)
		for range 1 + n/64 {
			i := pick.IntN(n)
			failed[c.Members()[i].Name] = start
			c.Stall(i, crowd.Stall{Blocked: down, Awake: up, Since: start, Until: start + down})
		}
		c.Run(start + down + up - period/2)
	}
	return times[:trials]
}

// swimFalsePositives writes how often message loss makes a healthy member look failed
// (swim 3.1).
func swimFalsePositives(w io.Writer, trials int) {
	const members = 64
	writeHeader(w, fmt.Sprintf("False positives per member in 1.582 periods (swim 3.1), %d members, %d periods",
		members, trials), "published", "ours", "ratio")
	for _, row := range []struct {
		q float64
		k int
	}{{.95, 1}, {.95, 3}, {.90, 1}, {.90, 3}} {
		direct, indirect := row.q*row.q, math.Pow(row.q, 4)
		published := (1 - direct) * math.Pow(1-indirect, float64(row.k)) * math.E / (math.E - 1)
		gossip := plainSWIM(row.k)
		gossip.SuspicionMult = 1000 // count suspicions without letting them expire
		cfg := fastNetwork(members, 1, gossip)
		cfg.Loss = 1 - row.q
		c := crowd.New(cfg)
		c.Run(time.Duration(trials) * period)
		var failed, sent uint64
		for _, m := range c.Members() {
			failed += m.Pool.Stats().Probes.Failed
			sent += m.Pool.Stats().Probes.Sent
		}
		ours := float64(failed) / float64(sent) * math.E / (math.E - 1)
		fmt.Fprintf(w, "q = %.2f, k = %d        %9.5f%9.5f%9.2f\n", row.q, row.k, published, ours, ours/published)
	}
	fmt.Fprint(w, swimFalsePositivesNotes)
}

// swimLoad writes SWIM's network load and how fast updates spread.
func swimLoad(w io.Writer, trials int) {
	writeHeader(w, "Datagrams per member per period, without failures (swim 5)", "published", "sent", "received")
	for _, n := range []int{5, 15, 35, 55, 200, 1000} {
		sent, received := traffic(n)
		fmt.Fprintf(w, "%4d members          %9d%9.2f%9.2f\n", n, 2, sent, received)
	}
	writeHeader(w, fmt.Sprintf("Periods until an update reaches all members (swim 5), mean of %d", trials),
		"pings", "/log2 n", "missed", "gossip", "missed")
	for n := 8; n <= 1024; n *= 2 {
		defaults := swim.DefaultLAN()
		defaults.PushPullInterval = 0
		piggybacked, piggybackMissed := disseminationTime(n, trials, plainSWIM(3))
		gossiped, gossipMissed := disseminationTime(n, trials, defaults)
		fmt.Fprintf(w, "%4d members          %9.2f%9.2f%9d%9.2f%9d\n",
			n, piggybacked, piggybacked/math.Log2(float64(n)), piggybackMissed, gossiped, gossipMissed)
	}
	lossyPool(w, max(trials/5, 1))
	fmt.Fprint(w, swimLoadNotes)
}

// traffic returns the number of datagrams that a member sends and receives per period.
func traffic(n int) (sent, received float64) {
	c := crowd.New(fastNetwork(n, 1, plainSWIM(3)))
	const periods = 50
	c.Run(periods * period)
	for _, m := range c.Members() {
		t := m.Pool.Stats().Traffic
		sent += float64(t.PacketsOut)
		received += float64(t.PacketsIn)
	}
	return sent / float64(n*periods), received / float64(n*periods)
}

// disseminationTime returns the mean number of periods until one member's new tags
// reach all others. It also returns the number of trials in which some member never
// received them, because each update is transmitted a limited number of times.
func disseminationTime(n, trials int, gossip swim.Config) (periods float64, missed int) {
	c := crowd.New(fastNetwork(n, uint64(n), gossip))
	received := 0
	c.OnEvent = func(_ *crowd.Member, e swim.Event) {
		if e.Kind == swim.Updated {
			received++
		}
	}
	c.Run(2 * period)
	var total time.Duration
	for i := range trials {
		received = 0
		start := c.Now()
		c.SetTags(i%n, map[string]string{"round": fmt.Sprint(i)})
		if c.RunUntil(start+20*period, func() bool { return received == n-1 }) {
			total += c.Now() - start
		} else {
			missed++
		}
		c.Run(c.Now() + 2*period)
	}
	return total.Seconds() / period.Seconds() / float64(max(trials-missed, 1)), missed
}

// lossyPool reproduces the paper's pool of 17 members that loses one datagram in ten,
// with one indirect probe and periods of two seconds. As in the paper, a member that is
// declared failed by any other is removed and does not return.
func lossyPool(w io.Writer, trials int) {
	columns := []string{"published"}
	for _, after := range sampleTimes {
		columns = append(columns, fmt.Sprintf("%.0f min", after.Minutes()))
	}
	writeHeader(w, fmt.Sprintf("Members left of 17 under 10 %% loss (swim 5.2), mean of %d", trials), columns...)
	for _, row := range []struct {
		published string
		suspicion int // SuspicionMult; 0: none
	}{{"4", 0}, {"", 3}, {"12", 4}, {"", 5}, {"", 6}} {
		label := "no suspicion"
		if row.suspicion > 0 {
			g := plainSWIM(1)
			label = fmt.Sprintf("suspicion of %.1f T'",
				float64(row.suspicion)*math.Log10(17)*float64(period)/float64(g.ProbeInterval))
		}
		sum := make([]float64, len(sampleTimes))
		for seed := range trials {
			for i, left := range survivors(uint64(seed+1), row.suspicion) {
				sum[i] += float64(left) / float64(trials)
			}
		}
		fmt.Fprintf(w, "%-22s%9s", label, row.published)
		for _, left := range sum {
			fmt.Fprintf(w, "%9.1f", left)
		}
		fmt.Fprintln(w)
	}
}

// sampleTimes lists the times at which the pool of 17 is measured.
var sampleTimes = []time.Duration{time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute}

// survivors returns how many of 17 members have never been declared failed, at each of
// sampleTimes. Without suspicion, the first failed probe removes a member.
func survivors(seed uint64, suspicionMult int) (remaining []int) {
	gossip := plainSWIM(1)
	gossip.ProbeInterval, gossip.ProbeTimeout = 2*time.Second, time.Second
	gossip.SuspicionMult = max(suspicionMult, 1)
	removed := map[string]bool{}
	if suspicionMult == 0 {
		gossip.Trace = func(e swim.TraceEvent) {
			if e.Step == swim.StepSuspected {
				removed[e.Member] = true
			}
		}
	}
	cfg := fastNetwork(17, seed, gossip)
	cfg.Loss = .1
	c := crowd.New(cfg)
	c.OnEvent = func(_ *crowd.Member, e swim.Event) {
		if e.Kind == swim.Failed {
			removed[e.Member.Name] = true
		}
	}
	for _, after := range sampleTimes {
		for c.Now() < after {
			c.Run(c.Now() + 100*time.Millisecond)
			for i, m := range c.Members() {
				if removed[m.Name] {
					c.Kill(i)
				}
			}
		}
		remaining = append(remaining, 17-len(removed))
	}
	return remaining
}
