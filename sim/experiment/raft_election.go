package experiment

import (
	"fmt"
	"io"
	"slices"
	"time"

	"praetor/sim/kernel"
)

// measurements holds the figures in one table row. Times are in milliseconds.
type measurements []float64

// percentiles sorts times in place and returns the percentiles at the given fractions,
// in milliseconds. A fraction of 1 gives the maximum.
func percentiles(times []time.Duration, fractions ...float64) measurements {
	slices.Sort(times)
	var m measurements
	for _, p := range fractions {
		i := min(int(p*float64(len(times))), len(times)-1)
		m = append(m, ms(times[i]))
	}
	return m
}

func mean(times []time.Duration) float64 {
	var sum time.Duration
	for _, t := range times {
		sum += t
	}
	return ms(sum) / float64(len(times))
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// writeComparison writes one row each for the published figures, ours, and their ratio.
func writeComparison(w io.Writer, label string, published, ours measurements) {
	ratio := make(measurements, len(ours))
	for i := range ours {
		ratio[i] = ours[i] / published[i]
	}
	published.writeRow(w, label, "published", "%9.0f")
	ours.writeRow(w, "", "ours", "%9.0f")
	ratio.writeRow(w, "", "ratio", "%9.2f")
}

// writeRow writes the figures as one table row.
func (m measurements) writeRow(w io.Writer, label, source, format string) {
	fmt.Fprintf(w, "%-12s %-9s", label, source)
	for _, f := range m {
		fmt.Fprintf(w, format, f)
	}
	fmt.Fprintln(w)
}

// writeHeader writes a table's title and column names.
func writeHeader(w io.Writer, title string, columns ...string) {
	fmt.Fprintf(w, "\n%s\n\n%22s", title, "")
	for _, c := range columns {
		fmt.Fprintf(w, "%9s", c)
	}
	fmt.Fprintln(w)
}

// raftElection writes the tables of election times.
func raftElection(w io.Writer, trials int) {
	figure16(w, trials)
	wanElections(w, 10*trials)
	splitVotes(w, 10*trials)
	fmt.Fprint(w, raftElectionNotes)
}

// figure16 reproduces figure 16 of the Raft paper: the time without a leader after a
// crash, for each range of election timeouts.
func figure16(w io.Writer, trials int) {
	writeHeader(w, fmt.Sprintf("Time without a leader, ms (raft figure 16), %d trials per row", trials),
		"p50", "p90", "p99", "max", "mean")
	for _, row := range []struct {
		low, high int
		published measurements
	}{
		{150, 151, measurements{1199, 3132, 5982, 8232, 1537}},
		{150, 155, measurements{287, 609, 1224, 2143, 345}},
		{150, 175, measurements{141, 291, 462, 610, 164}},
		{150, 200, measurements{147, 194, 345, 513, 156}},
		{150, 300, measurements{171, 244, 405, 603, 181}},
		{12, 24, measurements{30, 53, 87, 152, 35}},
		{50, 100, measurements{67, 96, 168, 253, 71}},
	} {
		label := fmt.Sprintf("%d-%d", row.low, row.high)
		e := paperElection(row.low, row.high)
		writeComparison(w, label, row.published, e.downtime(label, trials))
		e.disk = diskDelay
		e.downtime(label, trials).writeRow(w, "", "with disk", "%9.0f")
	}
	rnd, e, timeouts := kernel.Stream(16, "150-150"), paperElection(150, 150), 0
	for range trials / 10 {
		if e.run(rnd).electedAt == trialTimeout {
			timeouts++
		}
	}
	fmt.Fprintf(w, "%-12s published over 10 s\n%12s ours      over 10 s in %d of %d trials\n",
		"150-150", "", timeouts, trials/10)
	fmt.Fprintf(w, "A trial that elects no leader ends after %v.\n", trialTimeout)
}

// paperElection returns the setup of figure 16 for a range of timeouts in milliseconds.
func paperElection(low, high int) election {
	minTimeout := time.Duration(low) * time.Millisecond
	return election{
		minTimeout: minTimeout, maxTimeout: time.Duration(high) * time.Millisecond,
		failed: 1, behind: 2, delayHeartbeat: true, maxCrashDelay: minTimeout / 2, network: paperNetwork,
	}
}

// downtime measures the time without a leader.
func (e election) downtime(name string, trials int) measurements {
	rnd := kernel.Stream(16, name)
	var times []time.Duration
	for range trials {
		times = append(times, e.run(rnd).allKnowAt)
	}
	return append(percentiles(times, .5, .9, .99, 1), mean(times))
}

// paperNetwork is our estimate, because the paper says only that a broadcast took about
// 15 ms. diskDelay is used for the "with disk" rows.
var (
	paperNetwork = delay{time.Millisecond, 5 * time.Millisecond}
	diskDelay    = delay{time.Millisecond, 4 * time.Millisecond}
)

// wanElections reproduces the thesis's elections on a wide area network: the time until
// a leader is elected when all timers start together.
func wanElections(w io.Writer, trials int) {
	writeHeader(w, fmt.Sprintf("Time to elect a leader on a WAN, ms (thesis 9.3), %d elections per row", trials),
		"p50", "p99.9")
	for _, row := range []struct {
		failed    int
		published measurements
	}{{1, measurements{423, 1385}}, {2, measurements{469, 2853}}} {
		e := election{
			minTimeout: 300 * time.Millisecond, maxTimeout: 600 * time.Millisecond, failed: row.failed,
			network: delay{30 * time.Millisecond, 40 * time.Millisecond},
		}
		label := fmt.Sprintf("%d failed", row.failed)
		rnd := kernel.Stream(9, label)
		var times []time.Duration
		for range trials {
			times = append(times, e.run(rnd).electedAt)
		}
		writeComparison(w, label, row.published, percentiles(times, .5, .999))
	}
}

// splitVotes measures the split vote rate as a function of latency. With four survivors
// and a fixed latency l, the vote splits when the second and third timeouts expire
// within l of the first. Three servers then vote for themselves, and the fourth cannot
// give any of them a majority.
func splitVotes(w io.Writer, trials int) {
	writeHeader(w, fmt.Sprintf("First elections that are split, %% (thesis 9.3), %d elections per row", trials),
		"published", "ours", "ratio", "exact")
	const timeoutRange = 100 * time.Millisecond
	for _, row := range []struct{ l, published float64 }{{.01, .06}, {.1, 5.2}, {.2, 18.1}} {
		latency := time.Duration(row.l * float64(timeoutRange))
		e := election{
			minTimeout: timeoutRange, maxTimeout: 2 * timeoutRange, failed: 1, network: delay{latency, latency},
		}
		rnd := kernel.Stream(9, fmt.Sprint("latency ", row.l))
		split := 0
		for range trials {
			if e.run(rnd).terms > 1 {
				split++
			}
		}
		ours, l := 100*float64(split)/float64(trials), row.l
		fmt.Fprintf(w, "latency %.2f of the range%9.2f%9.2f%9.2f%9.2f\n",
			l, row.published, ours, ours/row.published, 100*(6*l*l-8*l*l*l+3*l*l*l*l))
	}
}

const raftElectionNotes = `
Notes

The setup matches the publications: five servers, one or two of them down, with
PreVote and CheckQuorum disabled because neither experiment used them. In figure
16, two of the four survivors cannot win, the leader crashes at a uniformly random
point in its heartbeat interval after a final round of heartbeats, and the time
ends when all survivors know the new leader. In the thesis, all timers start
together, all logs are equal, and the time ends when a leader is elected.

Differences: figure 16 was measured on real machines, and the paper says only that
a broadcast took about 15 ms. Here each message takes 1 to 5 ms and disk writes
take no time. We chose these values to match the second row; the other rows follow
from them. A longer delay between a timeout and the arrival of the vote request
would split more votes than the paper saw, especially with 12-24. The 150-151 row
matches in the mean but not in the median or the tail. When all timeouts are within
1 ms of each other, ties are broken by small differences between messages and
between clocks, and the paper does not report those. The p90 of 150-200 lies where
second elections start to matter, so a few more of them move it a long way.

"with disk" shows the results when a write takes 1 to 4 ms. A candidate requests
votes only after its vote for itself is durable. That delay acts like a slower
network, so the range of timeouts must be wider.

The thesis's figures are simulated, like ours, and the two agree. "exact" is
6l^2 - 8l^3 + 3l^4, the probability that two of the three other servers time out
within l of the first. The tails, and the split votes in the first row, are each
based on only a handful of elections.
`
