package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// workload is one of the standard benchmarks in the results table.
type workload struct {
	name        string
	description string
	conns       int  // 0 means -conns
	bare        bool // also run against the bare handlers
	// consul holds reference results for Consul 1.13, by target role, measured on two
	// cores with three server processes and 64 connections.
	consul map[string]string
	run    func(ctx context.Context, b *bench, t target) (*sample, error)
}

// workloads lists the standard workloads in table order.
var workloads = []workload{
	{"kv-put", "PUT of 64 bytes to one of 1000 keys", 0, false,
		map[string]string{"leader": "7.4k/s, p50 7.8 ms", "follower": "5.2k/s"},
		overHTTP(putRequests())},
	{"kv-put-1", "the same with one writer on one connection", 1, false,
		map[string]string{"leader": "p50 1.4 ms"},
		overHTTP(putRequests())},
	{"kv-get", "GET of a key, default consistency", 0, true,
		map[string]string{"leader": "37.6k/s", "follower": "15.3k/s"},
		overHTTP(getRequests(""))},
	{"kv-get-stale", "the same with ?stale", 0, true,
		map[string]string{"follower": "34.5k/s"},
		overHTTP(getRequests("?stale"))},
	{"kv-get-consistent", "the same with ?consistent", 0, true,
		map[string]string{"leader": "22.8k/s"},
		overHTTP(getRequests("?consistent"))},
	{"health", "GET /v1/health/service of 5 instances", 0, true,
		map[string]string{"leader": "14.7k/s", "follower": "4.7k/s"},
		overHTTP([][]byte{encodeRequest("GET", "/v1/health/service/"+serviceName+"?passing", nil)})},
	{"txn", "PUT /v1/txn: set a key and get it", 0, false, nil,
		overHTTP(txnRequests())},
	{"dns-a", "A query for 5 instances over UDP", 0, true,
		map[string]string{"leader": "28k/s", "follower": "28k/s"},
		overDNS(typeA)},
	{"dns-srv", "SRV query for 5 instances over UDP", 0, true,
		map[string]string{"leader": "19.5k/s", "follower": "19.5k/s"},
		overDNS(typeSRV)},
	{"fanout", "time from a write until each of -watchers watchers of the key wakes up", 0, false,
		map[string]string{"leader": "last 340 to 520 ms", "follower": "last 340 to 520 ms"},
		fanOut},
}

// customWorkloads lists the workloads that print their own report.
var customWorkloads = map[string]func(ctx context.Context, b *bench) error{
	"waiters":  runWaiters,
	"soak":     runSoak,
	"large":    runLarge,
	"services": runServices,
	"storm":    runStorm,
}

func overHTTP(requests [][]byte) func(context.Context, *bench, target) (*sample, error) {
	return func(ctx context.Context, b *bench, t target) (*sample, error) {
		return closedLoop(ctx, b.conns, b.durations, httpLoad(t.http, requests), t.cpu)
	}
}

func overDNS(qtype uint16) func(context.Context, *bench, target) (*sample, error) {
	return func(ctx context.Context, b *bench, t target) (*sample, error) {
		if t.dns == "" {
			return nil, errSkip
		}
		return closedLoop(ctx, b.conns, b.durations, dnsLoad(t.dns, serviceName+".service.consul", qtype), t.cpu)
	}
}

// selectWorkloads returns the workloads named in a comma-separated list, or all
// standard workloads if names is empty.
func selectWorkloads(names string) ([]workload, error) {
	if names == "" {
		return workloads, nil
	}
	var chosen []workload
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(workloads, func(w workload) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-only: unknown workload %q; run with -h for a list", name)
		}
		chosen = append(chosen, workloads[i])
	}
	return chosen, nil
}
