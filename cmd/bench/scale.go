package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Parameters of the "scale" workload.
const (
	scaleFactor      = 10
	minScaleSize     = 2000                   // smaller states cannot fill the results
	scaleMeasureTime = 200 * time.Millisecond // for each request at each size
	scaleIdleTime    = time.Second
	minScaleSamples  = 3
)

// A scaleRequest is a request whose result has the same size in a state of any size.
type scaleRequest struct {
	name string
	open func(target) opener
}

// scaleRequests lists the measured requests. Each response must contain a given text, so
// that an empty result does not pass for a fast one.
func scaleRequests() []scaleRequest {
	send := func(method, path, want string, bodies ...string) func(target) opener {
		requests := mapSlice(bodies, func(body string) []byte { return encodeRequest(method, path, []byte(body)) })
		return func(t target) opener { return httpLoad(t, requests, want) }
	}
	get := func(path, want string) func(target) opener { return send("GET", path, want, "") }
	lookup := func(name string, qtype uint16) func(target) opener {
		return func(t target) opener { return dnsLoad(t.dns, name, qtype) }
	}
	const kv, txn = "/v1/kv/" + scalePrefix, `[{"KV":{"Verb":"%s","Key":"` + scalePrefix + `%s"}}]`
	return []scaleRequest{
		{"read a key", get(kv+"small/1", "small/1")},
		{"list 20 folders", get(kv+"keys/?keys&separator=/", "keys/19/")},
		{"page of 20 keys", get(kv+"keys/?keys&limit=20&after="+scalePrefix+"keys/10/", "keys/10/")},
		{"page of 20 entries", get(kv+"keys/?recurse&limit=20", "keys/00/")},
		{"one key among tombstones", get(kv+"deleted/?recurse", "deleted/kept")},
		{"txn get-tree of 10 keys", send("PUT", "/v1/txn", "small/9", fmt.Sprintf(txn, "get-tree", "small/"))},
		{"txn delete-tree of 0 keys", send("PUT", "/v1/txn", "Results", fmt.Sprintf(txn, "delete-tree", "keys/none"))},
		{"write beside the watchers", send("PUT", kv+"watched/other", "true", "a", "b")},
		{"sessions of a node", get("/v1/session/node/"+scaleNode(0), scaleNode(0))},
		{"services of a node", get("/v1/catalog/node/"+scaleNode(0), "large")},
		{"list of services", get("/v1/catalog/services", "large")},
		{"health of 3 instances", get("/v1/health/service/small?passing", scaleNode(2))},
		{"health of 3 by tag", get("/v1/health/service/large?tag=canary", scaleNode(2))},
		{"3 critical checks", get("/v1/health/state/critical", "critical")},
		{"web UI's failing checks", get("/v1/health/state/any?stale&filter=Status+!%3D+%22passing%22", "critical")},
		{"DNS A, large service", lookup("large.service.consul", typeA)},
		{"DNS SRV, 3 by tag", lookup("canary.large.service.consul", typeSRV)},
		{"operator/usage", get("/v1/operator/usage", "Nodes")},
		{"autopilot health", get("/v1/operator/autopilot/state", "Servers")},
		{"agent/metrics", get("/v1/agent/metrics", "Gauges")},
		{"agent/self", get("/v1/agent/self", "Config")},
		{"status/leader", get("/v1/status/leader", ":")},
	}
}

// A scaleCost is the cost of one request, or of an idle second.
type scaleCost struct {
	time   time.Duration
	allocs float64 // heap allocations in the leader's process
}

// scaleResult holds the measurements at one size.
type scaleResult struct {
	costs    []scaleCost // by request; the last is the leader's CPU time while idle
	resident int64       // the leader's memory in bytes
}

// runScale measures requests with constant-size results at the leader, multiplies the
// keys, tombstones, nodes, instances, sessions and watchers by ten, and measures again.
// A request whose cost depends only on its result has ratios near 1.
func runScale(ctx context.Context, b *bench) error {
	switch {
	case b.cluster == nil:
		return errors.New("the scale workload needs its own cluster; use -start")
	case b.scaleSize < minScaleSize:
		return fmt.Errorf("-size is %d, but must be at least %d", b.scaleSize, minScaleSize)
	}
	state := &scaleState{addr: b.targets[0].http}
	defer state.close()
	requests := scaleRequests()
	var results [2]scaleResult
	for i, keys := range []int{b.scaleSize, b.scaleSize * scaleFactor} {
		size := scaleSizeFor(keys)
		progress("growing to %v", size)
		err := state.grow(ctx, size)
		if err == nil {
			results[i], err = b.measureScale(ctx, requests)
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(b.out, "%s: %v\n", []string{"small", "large"}[i], size)
	}
	b.printScale(requests, results[0], results[1])
	return nil
}

// measureScale measures every request, and then the idle leader.
func (b *bench) measureScale(ctx context.Context, requests []scaleRequest) (r scaleResult, err error) {
	leader := b.targets[0]
	for _, req := range requests {
		cost, err := measureRequest(ctx, leader, req.open(leader))
		if err != nil {
			return r, fmt.Errorf("%s: %w", req.name, err)
		}
		progress("  %s: %v", req.name, cost.time)
		r.costs = append(r.costs, cost)
	}
	pid := b.cluster.agents[slices.Index(b.cluster.http, leader.http)].PID()
	cpu := cpuTime(pid)
	allocs, err := countAllocs(leader.http, func() error { return sleep(ctx, scaleIdleTime) })
	r.costs, r.resident = append(r.costs, scaleCost{cpuTime(pid) - cpu, allocs}), residentBytes(pid)
	return r, err
}

// measureRequest repeats a request on one connection, and returns its median latency
// and its mean number of allocations.
func measureRequest(ctx context.Context, t target, open opener) (scaleCost, error) {
	do, closeConn, err := open(0)
	if err != nil {
		return scaleCost{}, err
	}
	defer closeConn()
	var times []time.Duration
	allocs, err := countAllocs(t.http, func() error {
		for end := time.Now().Add(scaleMeasureTime); len(times) < minScaleSamples || time.Now().Before(end); {
			start := time.Now()
			if err := errors.Join(do(len(times)), ctx.Err()); err != nil {
				return err
			}
			times = append(times, time.Since(start))
		}
		return nil
	})
	if err != nil {
		return scaleCost{}, err
	}
	slices.Sort(times)
	return scaleCost{times[len(times)/2], allocs / float64(len(times))}, nil
}

// countAllocs returns how many allocations the agent at addr makes while f runs. It
// subtracts those of reading the counter.
func countAllocs(addr string, f func() error) (float64, error) {
	first, err1 := mallocCount(addr)
	before, err2 := mallocCount(addr)
	err3 := f()
	after, err4 := mallocCount(addr)
	return max(0, after-before-(before-first)), errors.Join(err1, err2, err3, err4)
}

// mallocCount returns the number of allocations that an agent has made.
func mallocCount(addr string) (float64, error) {
	return readGauge(addr, "consul.runtime.malloc_count")
}

// readGauge returns the value of one of an agent's gauges.
func readGauge(addr, name string) (float64, error) {
	resp, err := requestOnce(addr, "GET", "/v1/agent/metrics", nil)
	if err != nil {
		return 0, err
	}
	var m struct {
		Gauges []struct {
			Name  string
			Value float64
		}
	}
	if err := json.Unmarshal(resp.body, &m); err != nil {
		return 0, fmt.Errorf("%s: /v1/agent/metrics: %w", addr, err)
	}
	for _, g := range m.Gauges {
		if g.Name == name {
			return g.Value, nil
		}
	}
	return 0, fmt.Errorf("%s reports no gauge %s", addr, name)
}

// printScale prints the report, and records the figures that -against compares.
func (b *bench) printScale(requests []scaleRequest, small, large scaleResult) {
	growth := func(from, to float64) string {
		if from == 0 {
			return "-"
		}
		return fmt.Sprintf("%.1f", to/from)
	}
	whole := func(v float64) string { return fmt.Sprintf("%.0f", v) }
	table := [][]string{{"request", "small µs", "large µs", "ratio", "small allocs", "large allocs", "ratio"}}
	names := append(mapSlice(requests, func(r scaleRequest) string { return r.name }), "CPU of an idle second")
	for i, name := range names {
		s, l := small.costs[i], large.costs[i]
		from, to := s.time.Seconds()*1e6, l.time.Seconds()*1e6
		table = append(table, []string{
			name, whole(from), whole(to), growth(from, to), whole(s.allocs),
			whole(l.allocs), growth(s.allocs, l.allocs),
		})
		if i < len(requests) { // idle CPU time is often 0, which has no ratio
			b.figures = append(b.figures, figure{name + ", large (µs)", to})
		}
	}
	writeMarkdown(b.out, table)
	from, to := float64(small.resident>>20), float64(large.resident>>20)
	fmt.Fprintf(b.out, "\nleader's resident memory: %.0f MiB, then %.0f MiB (ratio %s)\n", from, to, growth(from, to))
	b.figures = append(b.figures, figure{"resident, large (MiB)", to})
}
