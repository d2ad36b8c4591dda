package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Parameters of the soak test.
const (
	soakClients = 200 // concurrent clients
	soakReports = 10  // reports during the test
)

// runSoak runs a soak test to find leaks. For the duration set by -for, many clients
// connect, make a few requests and disconnect. It prints the servers' footprint before,
// during and after the test. Tombstones of deleted keys use memory for 15 minutes, so
// set -rest longer than that to see memory return to its baseline.
func runSoak(ctx context.Context, b *bench) error {
	targets := b.targets
	if b.cluster != nil {
		// Report the memory of each target's own process instead of the whole
		// cluster's.
		for i := range targets {
			targets[i].pids = nil
		}
		for i, addr := range b.cluster.http {
			for j := range targets {
				if targets[j].http == addr {
					targets[j].pids = b.cluster.pids()[i : i+1]
				}
			}
		}
	}
	defer func() {
		cleanUp(targets[0].http)
		for _, t := range targets {
			for n := range numInstances {
				requestOnce(t.http, "PUT", fmt.Sprintf("/v1/agent/service/deregister/bench-soak-%d", n), nil)
			}
		}
	}()
	run := func(d time.Duration, label string) error {
		clients, failed, err := soakFor(ctx, targets, d)
		if err != nil {
			return err
		}
		return printSoakReport(ctx, b, targets, fmt.Sprintf("%s: %d clients ran, %d failed", label, clients, failed))
	}
	if err := run(min(b.durations.measure, 10*time.Second), "before"); err != nil { // warms up pools and caches
		return err
	}
	for i := range soakReports {
		if err := run(b.durations.measure/soakReports, fmt.Sprintf("%d of %d", i+1, soakReports)); err != nil {
			return err
		}
	}
	if b.idleTime == 0 {
		return nil
	}
	fmt.Fprintf(b.out, "no clients for %v\n", b.idleTime)
	if err := sleep(ctx, b.idleTime); err != nil {
		return err
	}
	return printSoakReport(ctx, b, targets, "after")
}

// printSoakReport waits for the servers to close the clients' connections, and then
// prints each server's footprint.
func printSoakReport(ctx context.Context, b *bench, targets []target, label string) error {
	if err := sleep(ctx, 2*time.Second); err != nil {
		return err
	}
	fmt.Fprintf(b.out, "%s\n  ", label)
	for _, t := range targets {
		fp, err := readFootprint(t)
		if err != nil {
			return err
		}
		fmt.Fprintf(b.out, "  %s: %.0f goroutines, %.1f MiB resident, %.1f MiB live, %.0f tombstones;",
			t.name, fp.goroutines, float64(fp.rssBytes)/(1<<20), fp.liveBytes/(1<<20), fp.tombstones)
	}
	fmt.Fprintln(b.out)
	return nil
}

// soakFor runs clients for the duration d. It returns how many ran and how many failed.
func soakFor(ctx context.Context, targets []target, d time.Duration) (clients, failed int64, err error) {
	var stop atomic.Bool
	var total, failures atomic.Int64
	var running sync.WaitGroup
	for i := range soakClients {
		running.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(i), uint64(d)))
			for !stop.Load() {
				if soakClient(rng, targets[rng.IntN(len(targets))].http) != nil {
					failures.Add(1)
				}
				total.Add(1)
			}
		})
	}
	err = sleep(ctx, d)
	stop.Store(true)
	running.Wait()
	return total.Load(), failures.Load(), err
}

// soakClient runs one client: a connection, some requests, and a blocking query.
func soakClient(rng *rand.Rand, addr string) error {
	c, err := dial(addr, 4096)
	if err != nil {
		return err
	}
	defer c.Close()
	for range 1 + rng.IntN(5) {
		if _, err := c.doOK(soakRequest(rng)); err != nil {
			return err
		}
	}
	if rng.IntN(4) == 0 {
		if err := soakSession(rng, c); err != nil {
			return err
		}
	}
	return soakWatch(rng, c)
}

// soakSession locks a key. It usually releases the lock, but sometimes lets the
// session's TTL expire instead.
func soakSession(rng *rand.Rand, c *conn) error {
	resp, err := c.do(encodeRequest("PUT", "/v1/session/create",
		[]byte(`{"TTL":"10s","Behavior":"delete","LockDelay":"0s"}`)))
	if err != nil {
		return err
	}
	switch resp.status {
	case 200:
	case 404:
		return nil // the agent does not support sessions
	default:
		return fmt.Errorf("/v1/session/create: %d %.200s", resp.status, resp.body)
	}
	var s struct{ ID string }
	if err := json.Unmarshal(resp.body, &s); err != nil {
		return fmt.Errorf("/v1/session/create: %w", err)
	}
	if _, err := c.doOK(encodeRequest("PUT", fmt.Sprintf("/v1/kv/bench/soak/lock%d?acquire=%s",
		rng.IntN(10), s.ID), nil)); err != nil {
		return err
	}
	if rng.IntN(10) == 0 {
		return nil
	}
	_, err = c.doOK(encodeRequest("PUT", "/v1/session/destroy/"+s.ID, nil))
	return err
}

// soakWatch sends a blocking query, and waits for the response half of the time.
func soakWatch(rng *rand.Rand, c *conn) error {
	path := [...]string{
		"/v1/kv/bench/soak/0", "/v1/kv/bench/soak/?recurse",
		"/v1/kv/bench/nothing", "/v1/health/service/" + serviceName, "/v1/catalog/services",
	}[rng.IntN(5)]
	resp, err := c.do(encodeRequest("GET", path, nil))
	if err != nil {
		return err
	}
	sep := "?"
	if strings.Contains(path, "?") {
		sep = "&"
	}
	wait := time.Duration(1+rng.IntN(500)) * time.Millisecond
	if _, err := c.Write(encodeRequest("GET", fmt.Sprintf("%s%sindex=%d&wait=%v",
		path, sep, resp.index, wait), nil)); err != nil {
		return err
	}
	if rng.IntN(2) == 0 {
		return nil // disconnect during the query
	}
	_, err = c.read()
	return err
}

// soakRequest returns a random write request.
func soakRequest(rng *rand.Rand) []byte {
	n := rng.IntN(100)
	switch rng.IntN(5) {
	case 0:
		return encodeRequest("PUT", "/v1/catalog/register", registration(n%numInstances))
	case 1:
		return encodeRequest("PUT", "/v1/agent/service/register",
			fmt.Appendf(nil, `{"Name":"bench-soak-%d","Port":80}`, n%numInstances))
	case 2:
		return encodeRequest("DELETE", fmt.Sprintf("/v1/kv/bench/soak/%d", n), nil)
	}
	return encodeRequest("PUT", fmt.Sprintf("/v1/kv/bench/soak/%d", n), nthValue(rng.Int()))
}
