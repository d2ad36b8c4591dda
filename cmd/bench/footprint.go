package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// footprint is a server's memory usage and goroutine count.
type footprint struct {
	rssBytes   int64 // 0 if unknown
	goroutines float64
	liveBytes  float64 // bytes in use after the last garbage collection
	tombstones float64 // 0 for a client
}

// readFootprint reads a target's footprint from its metrics and from the operating
// system.
func readFootprint(t target) (footprint, error) {
	resp, err := requestOnce(t.http, "GET", "/v1/agent/metrics", nil)
	if err != nil {
		return footprint{}, err
	}
	var m struct {
		Gauges []struct {
			Name  string
			Value float64
		}
	}
	if err := json.Unmarshal(resp.body, &m); err != nil {
		return footprint{}, fmt.Errorf("/v1/agent/metrics: %w", err)
	}
	var fp footprint
	for _, pid := range t.pids {
		fp.rssBytes += residentBytes(pid)
	}
	for _, g := range m.Gauges {
		switch {
		case strings.HasSuffix(g.Name, "runtime.num_goroutines"):
			fp.goroutines = g.Value
		case strings.HasSuffix(g.Name, "runtime.live_bytes"):
			fp.liveBytes = g.Value
		case strings.HasSuffix(g.Name, "kvs.tombstones"):
			fp.tombstones = g.Value
		}
	}
	return fp, nil
}

// totalFootprint returns the combined footprint of the targets.
func totalFootprint(ts []target) (sum footprint, err error) {
	for _, t := range ts {
		fp, err := readFootprint(t)
		if err != nil {
			return footprint{}, err
		}
		sum.rssBytes += fp.rssBytes
		sum.goroutines += fp.goroutines
	}
	return sum, nil
}

func printFootprint(out io.Writer, n int, before, after footprint) {
	perWaiter := func(a, b float64) float64 { return (b - a) / float64(n) }
	fmt.Fprintf(out, "resident: %.0f MiB, up from %.0f MiB: %.1f KiB per waiter\n",
		float64(after.rssBytes)/(1<<20), float64(before.rssBytes)/(1<<20),
		perWaiter(float64(before.rssBytes), float64(after.rssBytes))/1024)
	fmt.Fprintf(out, "goroutines: %.0f, up from %.0f: %.2f per waiter\n",
		after.goroutines, before.goroutines, perWaiter(before.goroutines, after.goroutines))
}
