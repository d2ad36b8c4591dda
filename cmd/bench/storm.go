package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/dev/loopback"
)

// Parameters of the "storm" workload.
const (
	stormRate        = 200         // writes per second
	stormWindow      = time.Second // all agents start within this window
	agentsPerNetwork = 250         // agents per loopback network
)

// runStorm restarts -agents agents simultaneously, as after a power failure, while
// other clients write. This process runs at a lower priority than the servers, so on a
// busy host the longest write latency is mostly time spent waiting for a CPU.
func runStorm(ctx context.Context, b *bench) error {
	if b.cluster == nil {
		return errors.New("the storm workload needs its own cluster; use -start")
	}
	yieldCPU() // as if the simulated agents were on other machines
	s := &stormRun{bench: b}
	for _, flag := range b.cluster.joinFlags {
		_, addr, _ := strings.Cut(flag, "=")
		s.servers = append(s.servers, netip.MustParseAddrPort(addr))
	}
	release, err := s.startAgents()
	defer release()
	if err != nil {
		return err
	}
	b.printStepHeader()
	if err := b.runStep(ctx, fmt.Sprintf("add %d agents to the catalog", b.agents), stormRate, s.joinAll); err != nil {
		return err
	}
	if err := b.printMemory(ctx); err != nil {
		return err
	}
	if err := b.runStep(ctx, "restart all simultaneously", stormRate, s.restart); err != nil {
		return err
	}
	fmt.Fprintf(b.out, "  failed exchanges that were retried: %d\n", s.failed.Load())
	return b.printMemory(ctx)
}

type stormRun struct {
	*bench
	servers []netip.AddrPort // gossip addresses
	agents  []*simulatedAgent
	failed  atomic.Int64
}

// startAgents starts the simulated agents on loopback networks. release stops them and
// frees the networks.
func (s *stormRun) startAgents() (release func(), err error) {
	var cleanups []func()
	release = func() {
		for _, cleanup := range cleanups {
			cleanup()
		}
	}
	prefix := ""
	for n := range s.bench.agents {
		if n%agentsPerNetwork == 0 {
			var cleanup func()
			if prefix, cleanup, err = loopback.Acquire(); err != nil {
				return release, err
			}
			cleanups = append(cleanups, cleanup)
		}
		a, err := startSimulatedAgent(n, netip.MustParseAddr(fmt.Sprint(prefix, 1+n%agentsPerNetwork)))
		if err != nil {
			return release, err
		}
		cleanups = append(cleanups, func() { a.udp.Close() })
		s.agents = append(s.agents, a)
	}
	return release, nil
}

// joinAll makes all agents known to the servers: they join the first agent, which then
// joins each server.
func (s *stormRun) joinAll(ctx context.Context) error {
	seed := s.agents[0]
	for _, a := range s.agents[1:] {
		if err := a.join(seed.config.Addr, seed.serve); err != nil {
			return err
		}
	}
	for _, to := range s.servers {
		if err := seed.join(to, seed.exchange); err != nil {
			return err
		}
	}
	return s.waitForCatalog(ctx)
}

// restart restarts all agents, and waits until each has joined and is healthy.
func (s *stormRun) restart(ctx context.Context) error {
	err := runWorkers(len(s.agents), func(n int) error {
		sleep(ctx, rand.N(stormWindow))
		if err := s.agents[n].restart(); err != nil {
			return err
		}
		failed, err := s.agents[n].joinAny(ctx, s.servers)
		s.failed.Add(int64(failed))
		return err
	})
	return errors.Join(err, s.waitForCatalog(ctx))
}

// waitForCatalog waits until all agents are healthy in the catalog.
func (s *stormRun) waitForCatalog(ctx context.Context) error {
	for {
		resp, err := requestOnce(s.cluster.http[0], "GET", "/v1/health/state/passing?stale", nil)
		if err == nil && bytes.Count(resp.body, []byte(`"Node":"bench-agent-`)) >= len(s.agents) {
			return nil
		}
		if err := sleep(ctx, catalogPollInterval); err != nil {
			return err
		}
	}
}
