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

// The constants of "storm".
const (
	stormRate   = 200         // writes per second
	stormWithin = time.Second // in which all agents start
	perNetwork  = 250         // agents of a loopback network
)

// storm restarts -agents agents at once, as after a power failure, while other
// clients write. This process has a lower priority than the servers, so on a
// busy host the longest wait of a writer is mostly a wait for a processor.
func storm(ctx context.Context, b *bench) error {
	if b.cluster == nil {
		return errors.New("storm works on a cluster of its own: give -start")
	}
	yieldCPU() // as if the simulated agents were on other machines
	s := &stormRun{bench: b}
	for _, flag := range b.cluster.join {
		_, addr, _ := strings.Cut(flag, "=")
		s.servers = append(s.servers, netip.MustParseAddrPort(addr))
	}
	giveBack, err := s.play()
	defer giveBack()
	if err != nil {
		return err
	}
	b.tellSteps()
	if err := b.step(ctx, fmt.Sprintf("%d agents get into the catalog", b.agents), stormRate, s.introduce); err != nil {
		return err
	}
	if err := b.tellMemory(ctx); err != nil {
		return err
	}
	if err := b.step(ctx, "all start again at once", stormRate, s.restart); err != nil {
		return err
	}
	fmt.Fprintf(b.out, "  exchanges that failed, and were tried again: %d\n", s.failed.Load())
	return b.tellMemory(ctx)
}

type stormRun struct {
	*bench
	servers []netip.AddrPort // their gossip addresses
	agents  []*playedAgent
	failed  atomic.Int64
}

// play starts the simulated agents on loopback networks. giveBack stops them
// and frees the networks.
func (s *stormRun) play() (giveBack func(), err error) {
	var ends []func()
	giveBack = func() {
		for _, end := range ends {
			end()
		}
	}
	prefix := ""
	for n := range s.bench.agents {
		if n%perNetwork == 0 {
			var end func()
			if prefix, end, err = loopback.Take(); err != nil {
				return giveBack, err
			}
			ends = append(ends, end)
		}
		a, err := playAgent(n, netip.MustParseAddr(fmt.Sprint(prefix, 1+n%perNetwork)))
		if err != nil {
			return giveBack, err
		}
		ends = append(ends, func() { a.udp.Close() })
		s.agents = append(s.agents, a)
	}
	return giveBack, nil
}

// introduce makes all agents known to the servers: they join the first agent,
// which then joins each server.
func (s *stormRun) introduce(ctx context.Context) error {
	host := s.agents[0]
	for _, a := range s.agents[1:] {
		if err := a.join(host.config.Addr, host.serve); err != nil {
			return err
		}
	}
	for _, to := range s.servers {
		if err := host.join(to, host.exchange); err != nil {
			return err
		}
	}
	return s.inCatalog(ctx)
}

// restart restarts all agents, and waits until each has joined and is healthy.
func (s *stormRun) restart(ctx context.Context) error {
	err := eachWorker(len(s.agents), func(n int) error {
		pause(ctx, rand.N(stormWithin))
		if err := s.agents[n].restart(); err != nil {
			return err
		}
		failed, err := s.agents[n].joinAny(ctx, s.servers)
		s.failed.Add(int64(failed))
		return err
	})
	return errors.Join(err, s.inCatalog(ctx))
}

// inCatalog waits until all agents are healthy in the catalog.
func (s *stormRun) inCatalog(ctx context.Context) error {
	for {
		a, err := ask(s.cluster.http[0], "GET", "/v1/health/state/passing?stale", nil)
		if err == nil && bytes.Count(a.body, []byte(`"Node":"bench-agent-`)) >= len(s.agents) {
			return nil
		}
		if err := pause(ctx, manyLook); err != nil {
			return err
		}
	}
}
