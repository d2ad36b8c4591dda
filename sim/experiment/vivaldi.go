package experiment

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"praetor/sim/kernel"
	"praetor/swim/coordinate"
)

// A topology is a set of members with known round-trip times, used to test how well
// coordinates predict them.
type topology struct {
	name      string
	members   int
	rtt       func(i, j int) time.Duration // for i < j
	published accuracy
}

// accuracy holds the relative error of the predicted round-trip times.
type accuracy struct{ mean, worst float64 }

// topologies returns the topologies from Serf's tests, with the errors that those tests
// allow after a thousand cycles.
func topologies() []topology {
	const near, far = time.Millisecond, 10 * time.Millisecond
	line := func(i, j int) time.Duration { return time.Duration(j-i) * far }
	grid := func(i, j int) time.Duration {
		dx, dy := float64(i%5-j%5), float64(i/5-j/5)
		return time.Duration(math.Hypot(dx, dy) * float64(far))
	}
	split := func(i, j int) time.Duration {
		if (i <= 12) != (j <= 12) {
			return near + far
		}
		return near
	}
	rnd := kernel.Stream(1, "vivaldi terrain")
	var randomRTT [25][25]time.Duration
	for i := range randomRTT {
		for j := range randomRTT {
			randomRTT[i][j] = time.Duration((100 + 10*rnd.NormFloat64()) * float64(time.Millisecond))
		}
	}
	random := func(i, j int) time.Duration { return randomRTT[i][j] }
	return []topology{
		{"a line of 10, 10 ms apart", 10, line, accuracy{.0031, .0130}},
		{"a grid of 5 by 5, 10 ms apart", 25, grid, accuracy{.0016, .0230}},
		{"two sites of 1 ms, 10 ms apart", 25, split, accuracy{.000060, .00048}},
		{"random, N(100 ms, 10 ms)", 25, random, accuracy{.075, .33}},
	}
}

// runsPerTopology is the number of times each topology is simulated, with different
// seeds.
const runsPerTopology = 11

// medians simulates the topology several times and returns the median of each figure.
func (t topology) medians(cycles int) accuracy {
	var means, worsts []float64
	for run := range runsPerTopology {
		a := t.evaluate(t.simulate(uint64(run), cycles))
		means, worsts = append(means, a.mean), append(worsts, a.worst)
	}
	slices.Sort(means)
	slices.Sort(worsts)
	return accuracy{means[runsPerTopology/2], worsts[runsPerTopology/2]}
}

// simulate has every member measure one random other member in each cycle.
func (t topology) simulate(seed uint64, cycles int) []*coordinate.Client {
	rnd := kernel.Stream(seed, "vivaldi "+t.name)
	clients := make([]*coordinate.Client, t.members)
	for i := range clients {
		clients[i] = coordinate.NewClient(rnd)
	}
	for range cycles {
		for i, c := range clients {
			j := rnd.IntN(t.members)
			if i == j {
				continue
			}
			if err := c.Update(fmt.Sprint(j), clients[j].Coordinate(), t.rtt(min(i, j), max(i, j))); err != nil {
				panic(err)
			}
		}
	}
	return clients
}

// evaluate compares the predicted round-trip time between every two members with the
// true one.
func (t topology) evaluate(clients []*coordinate.Client) (a accuracy) {
	pairs := 0
	for i := range clients {
		for j := i + 1; j < len(clients); j++ {
			truth := t.rtt(i, j).Seconds()
			relErr := math.Abs(clients[i].DistanceTo(clients[j].Coordinate()).Seconds()-truth) / truth
			a.worst = max(a.worst, relErr)
			a.mean += relErr
			pairs++
		}
	}
	a.mean /= float64(pairs)
	return a
}

// vivaldi writes how well network coordinates predict round-trip times.
func vivaldi(w io.Writer, cycles int) {
	fmt.Fprintf(w, "\nError of the predicted round trips, %% of the round trip, %d cycles\n\n%32s%12s%12s\n",
		cycles, "", "mean", "worst")
	for _, t := range topologies() {
		ours := t.medians(cycles)
		for _, row := range []struct {
			label, source string
			accuracy
		}{{t.name, "published", t.published}, {"", "ours", ours}} {
			fmt.Fprintf(w, "%-32s%12.3f%12.3f  %s\n", row.label, 100*row.mean, 100*row.worst, row.source)
		}
	}
	fmt.Fprint(w, vivaldiNotes)
}

const vivaldiNotes = `
Notes

In each cycle, every member measures the round-trip time to one random other
member, as the failure detector's pings do. Our figures are medians of 11 runs with
different seeds. The published figures are the bounds that Serf's tests enforce for
these parameters after 1000 cycles of a single run; that run has a fixed seed, and
the bounds were set just above its results. Runs can differ a lot: on the third
topology, three of the eleven end with some members still oscillating around their
positions, with a mean error of 0.12 to 0.24 %.

For the first three topologies, eight dimensions plus a height can represent the
distances exactly. The last one cannot be embedded in any space, and shows the
resulting error. The paper's median error over 1740 Internet hosts is 11 %.
`
