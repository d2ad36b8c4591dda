package experiment

import (
	"fmt"
	"io"
	"slices"
	"time"

	"praetor/sim/crowd"
	"praetor/swim"
)

// massFailure writes how long one survivor takes to declare every stopped member failed
// when many members stop at once.
func massFailure(w io.Writer, trials int) {
	title := fmt.Sprintf("Seconds until the last of many simultaneous failures is declared, %d trials per row", trials)
	writeHeader(w, title, "SWIM", "ours", "slowest")
	for _, row := range []struct{ stopped, members int }{{1, 33}, {10, 33}, {20, 33}, {30, 33}, {66, 100}, {90, 100}} {
		plain := massFailureTimes(variants[0].config(4), row.stopped, row.members, trials)
		times := massFailureTimes(swim.DefaultLAN(), row.stopped, row.members, trials)
		fmt.Fprintf(w, "%-22s%9.1f%9.1f%9.1f\n", fmt.Sprintf("%d of %d", row.stopped, row.members),
			median(plain).Seconds(), median(times).Seconds(), slices.Max(times).Seconds())
	}
	fmt.Fprint(w, massFailureNotes)
}

// massFailureTimes returns, for each trial, the time until the first member of the pool
// lists only the survivors as live.
func massFailureTimes(gossip swim.Config, stopped, members, trials int) (times []time.Duration) {
	const warmup = 10 * time.Second
	for trial := range trials {
		c := crowd.New(fastNetwork(members, uint64(trial+1), gossip))
		c.Run(warmup)
		for i := range stopped {
			c.Kill(members - 1 - i)
		}
		c.RunUntil(warmup+time.Hour, func() bool { return c.Members()[0].Pool.Alive() == members-stopped })
		times = append(times, c.Now()-warmup)
	}
	return times
}
