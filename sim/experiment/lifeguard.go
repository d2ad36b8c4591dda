package experiment

import (
	"fmt"
	"io"

	"time"

	"praetor/sim/crowd"
	"praetor/swim"
)

// A variant is one of the paper's configurations.
type variant struct {
	name      string
	disable   swim.Disable
	published measurements // false positives, those at healthy members, millions of messages, GiB
	messages  uint64
}

// variants lists the configurations in the Lifeguard paper's table of totals.
var variants = []variant{
	{"SWIM", swim.Disable{Health: true, Suspicion: true, Buddy: true}, measurements{339002, 1326, 435, 149}, 0},
	{"LHA-Probe", swim.Disable{Suspicion: true, Buddy: true}, measurements{229574, 436, 429, 134}, 0},
	{"LHA-Suspicion", swim.Disable{Health: true, Buddy: true}, measurements{10174, 89, 485, 159}, 0},
	{"Buddy", swim.Disable{Health: true, Suspicion: true}, measurements{318935, 591, 436, 148}, 0},
	{"Lifeguard", swim.Disable{}, measurements{5193, 25, 481, 146}, 0},
}

// poolSize is the number of members in the Lifeguard paper's experiments.
const poolSize = 128

// lifeguard writes the number of false positives for each variant when some members are
// slow, and how long the variants take to detect a real failure.
func lifeguard(w io.Writer, trials int) {
	writeHeader(w, fmt.Sprintf("False positives, %d members, some of them slow (lifeguard V), %d s for each of %d conditions",
		poolSize, int(slowDuration.Seconds()), len(conditions)*trials),
		"published", "% of SWIM", "ours", "% of SWIM", "healthy", "% of SWIM", "ours", "% of SWIM", "messages", "bytes")
	var base slowResult
	for i, v := range variants {
		sum := v.runAll(trials)
		if i == 0 {
			base = sum
		}
		published, publishedSWIM := v.published, variants[0].published
		fmt.Fprintf(w, "%-22s%9.0f%9.1f%9d%9.1f%9.0f%9.1f%9d%9.1f%9.2f%9.2f\n", v.name,
			published[0], 100*published[0]/publishedSWIM[0], sum.falsePositives,
			percentOf(sum.falsePositives, base.falsePositives),
			published[1], 100*published[1]/publishedSWIM[1], sum.atHealthy, percentOf(sum.atHealthy, base.atHealthy),
			float64(sum.messages)/float64(base.messages), float64(sum.bytes)/float64(base.bytes))
	}
	lifeguardLatency(w, 10*trials)
	fmt.Fprint(w, lifeguardNotes)
}

func percentOf(part, whole int) float64 { return 100 * float64(part) / float64(max(whole, 1)) }

// A slowCondition describes how many members are slow and in what way. Slow members
// alternate between being blocked and being briefly awake.
type slowCondition struct {
	slow           int
	blocked, awake time.Duration
}

// conditions is a subset of the paper's conditions: up to a quarter of the members are
// slow, blocked for up to half a minute and awake for a millisecond to a second.
var conditions = func() (all []slowCondition) {
	for _, slow := range []int{4, 16, 32} {
		for _, blocked := range []int{8192, 32768} {
			for _, awake := range []int{1, 1024} {
				all = append(all, slowCondition{
					slow, time.Duration(blocked) * time.Millisecond, time.Duration(awake) * time.Millisecond,
				})
			}
		}
	}
	return all
}()

// slowDuration is how long a condition lasts.
const slowDuration = 2 * time.Minute

// slowResult holds the totals of a run with slow members.
type slowResult struct {
	falsePositives int // healthy members that were declared failed
	atHealthy      int // the subset that a healthy member declared failed
	messages       uint64
	bytes          uint64
}

// runAll runs the variant under all conditions.
func (v variant) runAll(trials int) (sum slowResult) {
	for _, c := range conditions {
		for trial := range trials {
			result := v.run(c, poolSize, uint64(trial+1))
			sum.falsePositives += result.falsePositives
			sum.atHealthy += result.atHealthy
			sum.messages += result.messages
			sum.bytes += result.bytes
		}
	}
	return sum
}

// run runs the variant under one condition. A false positive is a member that is not
// slow but is declared failed. It counts once, at the member that declares it, and not
// at the members that learn of it through gossip.
func (v variant) run(cond slowCondition, members int, seed uint64) (s slowResult) {
	slow := make(map[string]bool)
	// The paper sets alpha to 5.
	cfg := v.config(5)
	cfg.Trace = func(e swim.TraceEvent) {
		if e.Step != swim.StepFailed || slow[e.Member] {
			return
		}
		s.falsePositives++
		if !slow[e.Node] {
			s.atHealthy++
		}
	}
	c := crowd.New(fastNetwork(members, seed, cfg))
	const warmup = 10 * time.Second
	for i := range cond.slow {
		c.Stall(i, crowd.Stall{
			Blocked: cond.blocked, Awake: cond.awake, Since: warmup, Until: warmup + slowDuration, Messages: true,
		})
		slow[c.Members()[i].Name] = true
	}
	c.Run(warmup + slowDuration)
	for _, m := range c.Members() {
		t := m.Pool.Stats().Traffic
		s.messages += t.PacketsOut
		s.bytes += t.BytesOut
	}
	return s
}

// config returns the variant's settings: the LAN defaults, with alpha as the multiplier
// for the minimum suspicion timeout.
func (v variant) config(alpha int) swim.Config {
	cfg := swim.DefaultLAN()
	cfg.Disable = v.disable
	cfg.Disable.StreamProbe = true
	cfg.SuspicionMult = alpha
	return cfg
}

// lifeguardLatency writes how long it takes for the first member, and for all members,
// to declare a stopped member failed.
func lifeguardLatency(w io.Writer, trials int) {
	writeHeader(w, fmt.Sprintf("Seconds until a failure is declared (lifeguard V), median of %d", trials),
		"first", "% of SWIM", "published", "all", "% of SWIM", "published")
	var base [2]time.Duration
	for i, row := range []struct {
		variant   variant
		alpha     int
		published string // time until all know, as a percentage of SWIM's
	}{{variants[0], 5, "100"}, {variants[4], 5, "100"}, {variants[4], 4, "84.5"}, {variants[4], 2, "56.7"}} {
		first, all := row.variant.latency(row.alpha, trials)
		if i == 0 {
			base = [2]time.Duration{first, all}
		}
		name := fmt.Sprintf("%s, a = %d", row.variant.name, row.alpha)
		fmt.Fprintf(w, "%-22s%9.2f%9.1f%9s%9.2f%9.1f%9s\n", name,
			first.Seconds(), 100*first.Seconds()/base[0].Seconds(), "",
			all.Seconds(), 100*all.Seconds()/base[1].Seconds(), row.published)
	}
}

// latency returns the median times until the first and the last of the other members
// declare a stopped member failed.
func (v variant) latency(alpha, trials int) (first, all time.Duration) {
	var firstTimes, allTimes []time.Duration
	for trial := range trials {
		c := crowd.New(fastNetwork(poolSize, uint64(trial+1), v.config(alpha)))
		notified := 0
		var firstAt time.Duration
		c.OnEvent = func(_ *crowd.Member, e swim.Event) {
			if e.Kind == swim.Failed {
				if notified++; notified == 1 {
					firstAt = c.Now()
				}
			}
		}
		// Vary the time of the failure within the protocol period.
		stopAt := 5*time.Second + time.Duration(trial%10)*100*time.Millisecond
		c.Run(stopAt)
		c.Kill(trial % poolSize)
		c.RunUntil(stopAt+2*time.Minute, func() bool { return notified == poolSize-1 })
		firstTimes, allTimes = append(firstTimes, firstAt-stopAt), append(allTimes, c.Now()-stopAt)
	}
	return median(firstTimes), median(allTimes)
}

func median(times []time.Duration) time.Duration {
	return time.Duration(percentiles(times, .5)[0] * float64(time.Millisecond))
}
