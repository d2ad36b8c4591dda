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

// A topology is a set of members whose round trips are known, to see how well
// coordinates predict them.
type topology struct {
	name      string
	members   int
	rtt       func(i, j int) time.Duration // for i < j
	published accuracy
}

// accuracy is how wrong the predictions are, relative to the round trips.
type accuracy struct{ mean, worst float64 }

// topologies are those of Serf's own tests, with the errors that it allows itself
// there, after a thousand cycles.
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

// runs is how often each terrain is explored, with other random numbers.
const runs = 11

// medians explores the terrain several times and returns the median of each
// figure.
func (t topology) medians(cycles int) accuracy {
	var means, worsts []float64
	for run := range runs {
		a := t.evaluate(t.simulate(uint64(run), cycles))
		means, worsts = append(means, a.mean), append(worsts, a.worst)
	}
	slices.Sort(means)
	slices.Sort(worsts)
	return accuracy{means[runs/2], worsts[runs/2]}
}

// simulate lets every member measure one other at random in each cycle.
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

// evaluate compares the predictions for all pairs with the truth.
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

// vivaldi is the table of how well network coordinates predict round trips.
func vivaldi(w io.Writer, cycles int) {
	fmt.Fprintf(w, "\nError of the predicted round trips, %% of the round trip, %d cycles\n\n%32s%12s%12s\n", cycles, "", "mean", "worst")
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

In a cycle every member measures the round trip to one other, at random, which
is what the failure detector's pings give it. Ours are medians of 11 runs with
different random numbers. Published are the bounds that Serf's own tests hold
these parameters to, after 1000 cycles of one run: its generator was seeded, and
the bounds were set just above what came out. A run is sometimes much better or
worse than another: on the third terrain three of the eleven settle where some
members still swing around their places, with a mean error of 0.12 to 0.24 %.

On the first three terrains a space of eight dimensions and a height can express
the distances exactly. The last one cannot be laid out in any space, and shows
what that costs. The paper's median error over 1740 hosts of the Internet is 11 %.
`
