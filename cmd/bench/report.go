package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// row is one line of the report: the medians of a workload's rounds on one
// target. Times are in microseconds.
type row struct {
	Workload, Target string
	Program          string `json:",omitempty"`
	Rounds           int
	Rate             float64 // responses per second, or 0
	P50, P90         float64
	P99, P999, Max   float64
	CPU              float64 // per response, summed over all agents; 0 if unknown
	Ratio            float64 // rate divided by that of the first target
	OfBare           float64 // rate divided by that of the bare handler, or 0
	Errors           uint64
	Error            string  `json:",omitempty"` // one of the errors
	Versus           []ratio `json:",omitempty"` // speed divided by that of each program of -against
}

// summarize returns the medians of the samples.
func summarize(w workload, t target, samples []*sample) row {
	r := row{Workload: w.name, Target: t.name, Rounds: len(samples), Program: t.program}
	micros := func(d time.Duration) float64 { return float64(d) / 1e3 }
	quantile := func(q float64) float64 {
		return medianOf(samples, func(s *sample) float64 { return micros(s.latencies.Summary().Quantile(q)) })
	}
	r.Rate = medianOf(samples, (*sample).rate)
	r.P50, r.P90, r.P99, r.P999 = quantile(0.5), quantile(0.9), quantile(0.99), quantile(0.999)
	r.Max = medianOf(samples, func(s *sample) float64 { return micros(s.latencies.Summary().Max) })
	r.CPU = medianOf(samples, func(s *sample) float64 {
		return micros(s.cpu) / float64(max(1, s.latencies.Summary().Count))
	})
	for _, s := range samples {
		if r.Errors += s.errors; s.err != nil {
			r.Error = s.err.Error()
		}
	}
	return r
}

// medianOf returns the median of f over the samples.
func medianOf(samples []*sample, f func(*sample) float64) float64 {
	return median(mapSlice(samples, f))
}

func median(values []float64) float64 {
	all := slices.Sorted(slices.Values(values))
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// setRatios fills in the ratios of a workload's rows.
func setRatios(rows []row) {
	bare := slices.IndexFunc(rows, func(r row) bool { return r.Target == "bare" })
	for i := range rows {
		if rows[0].Rate > 0 {
			rows[i].Ratio = rows[i].Rate / rows[0].Rate
		}
		if bare >= 0 && rows[bare].Rate > 0 {
			rows[i].OfBare = rows[i].Rate / rows[bare].Rate
		}
	}
}

// writeTable prints the rows as a table.
func writeTable(out io.Writer, rows []row) {
	tw := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(tw, "workload\tprogram\ttarget\tper s\tp50\tp90\tp99\tp99.9\tmax\tCPU\tratio\tof bare\terrors")
	last := ""
	for _, r := range rows {
		name := r.Workload
		if name == last {
			name = ""
		}
		last = r.Workload
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\n",
			name, cmp.Or(r.Program, "-"), r.Target, formatRate(r.Rate),
			formatMicros(r.P50), formatMicros(r.P90), formatMicros(r.P99), formatMicros(r.P999),
			formatMicros(r.Max), formatMicros(r.CPU),
			formatRatio(r.Ratio), formatRatio(r.OfBare), r.Errors)
	}
	tw.Flush()
	for _, r := range rows {
		if r.Error != "" {
			fmt.Fprintf(out, "%s at %s: %s\n", r.Workload, strings.TrimSpace(r.Program+" "+r.Target), r.Error)
		}
	}
}

func writeJSON(out io.Writer, rows any) error {
	enc := json.NewEncoder(out)
	enc.SetIndent("", "  ")
	return enc.Encode(rows)
}

// formatRate formats a rate, or returns "-" for 0.
func formatRate(v float64) string {
	if v == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f", v)
}

// formatMicros formats a time in microseconds with about three significant digits, or
// returns "-" for 0.
func formatMicros(v float64) string {
	switch {
	case v == 0:
		return "-"
	case v < 100:
		return fmt.Sprintf("%.1fµs", v)
	case v < 1e3:
		return fmt.Sprintf("%.0fµs", v)
	case v < 1e5:
		return fmt.Sprintf("%.2fms", v/1e3)
	}
	return fmt.Sprintf("%.0fms", v/1e3)
}

func formatRatio(v float64) string {
	if v == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", v)
}
