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
	conns       int    // 0 means -conns
	bare        bool   // also run against the bare handlers
	dns         bool   // uses DNS instead of HTTP
	etcd        string // the equivalent operation of etcdload, if any
	run         func(ctx context.Context, b *bench, t target) (*sample, error)
}

// appliesTo reports whether the workload can run against t.
func (w workload) appliesTo(t target) bool {
	switch {
	case t.kind == kindBare:
		return w.bare
	case t.kind == kindEtcd:
		return w.etcd != ""
	case w.dns:
		return t.dns != ""
	}
	return t.role != "cached"
}

// measure takes one sample of the workload at t.
func (w workload) measure(ctx context.Context, b *bench, t target) (*sample, error) {
	if t.kind == kindEtcd {
		return overEtcd(ctx, b, t, w.etcd)
	}
	return w.run(ctx, b, t)
}

// workloads lists the standard workloads in table order.
var workloads = []workload{
	{name: "kv-put", description: "PUT of 64 bytes to one of 1000 keys", etcd: "put",
		run: overHTTP(putRequests(), "true")},
	{name: "kv-put-1", description: "the same with one writer on one connection", conns: 1, etcd: "put",
		run: overHTTP(putRequests(), "true")},
	{name: "kv-get", description: "GET of a key, default consistency", bare: true, etcd: "get",
		run: overHTTP(getRequests(""), keyPrefix)},
	{name: "kv-get-stale", description: "the same with ?stale", bare: true, etcd: "get-serializable",
		run: overHTTP(getRequests("?stale"), keyPrefix)},
	{name: "kv-get-consistent", description: "the same with ?consistent", bare: true, etcd: "get",
		run: overHTTP(getRequests("?consistent"), keyPrefix)},
	{name: "health", description: "GET /v1/health/service of 5 instances", bare: true,
		run: overHTTP([][]byte{encodeRequest("GET", "/v1/health/service/"+serviceName+"?passing", nil)}, serviceName)},
	{name: "txn", description: "PUT /v1/txn: set a key and get it",
		run: overHTTP(txnRequests(), keyPrefix)},
	{name: "dns-a", description: "A query for 5 instances over UDP", bare: true, dns: true,
		run: overDNS(typeA)},
	{name: "dns-srv", description: "SRV query for 5 instances over UDP", bare: true, dns: true,
		run: overDNS(typeSRV)},
	{name: "fanout", description: "time from a write until each of -watchers watchers of the key wakes up",
		run: fanOut},
}

// customWorkloads lists the workloads that print their own report.
var customWorkloads = map[string]func(ctx context.Context, b *bench) error{
	"waiters":  runWaiters,
	"soak":     runSoak,
	"large":    runLarge,
	"scale":    runScale,
	"services": runServices,
	"storm":    runStorm,
}

func overHTTP(requests [][]byte, want string) func(context.Context, *bench, target) (*sample, error) {
	return func(ctx context.Context, b *bench, t target) (*sample, error) {
		return closedLoop(ctx, b.conns, b.durations, httpLoad(t, requests, want), t.cpu)
	}
}

func overDNS(qtype uint16) func(context.Context, *bench, target) (*sample, error) {
	return func(ctx context.Context, b *bench, t target) (*sample, error) {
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
