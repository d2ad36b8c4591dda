package linear

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// draw renders one operation per line, as a bar from its call to its return. The bars
// show the order of events, not their durations.
//
//	c1  |----------|      put k=1
//	c2       |-------->   put k=2: unknown
func draw(ops []Op) string {
	columns := columnsOf(ops)
	width, nameWidth := 0, 0
	for _, op := range ops {
		nameWidth = max(nameWidth, len(op.Client))
	}
	for _, c := range columns {
		width = max(width, c+1)
	}
	for _, op := range ops {
		if op.Unknown {
			width = max(width, columns[op.Call]+len("|-->"))
		}
	}
	var b strings.Builder
	for _, op := range ops {
		bar := strings.Repeat(" ", columns[op.Call]) + "|"
		if op.Unknown {
			bar += strings.Repeat("-", width-len(bar)-1) + ">"
		} else {
			bar += strings.Repeat("-", max(0, columns[op.Return]-len(bar))) + "|"
		}
		fmt.Fprintf(&b, "%-*s  %-*s  %v\n", nameWidth, op.Client, width, bar, op)
	}
	return b.String()
}

// columnsOf assigns a column to each call and return time.
func columnsOf(ops []Op) map[time.Duration]int {
	const columnsPerStep = 4
	var times []time.Duration
	for _, op := range ops {
		times = append(times, op.Call)
		if !op.Unknown {
			times = append(times, op.Return)
		}
	}
	slices.Sort(times)
	columns := map[time.Duration]int{}
	for i, t := range slices.Compact(times) {
		columns[t] = i * columnsPerStep
	}
	return columns
}
