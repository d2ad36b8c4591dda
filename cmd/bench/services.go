package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"
)

// Parameters of the "services" workload.
const (
	servicePrefix       = "bench-many-"
	serviceBatches      = 4                      // lines in the report
	catalogPollInterval = 100 * time.Millisecond // interval between catalog polls
)

// runServices registers -services services, each with a check, on the client agent, and
// waits until they appear in the catalog. It registers them in equal batches. If later
// batches take longer, the cost of a registration grows with the number of services.
func runServices(ctx context.Context, b *bench) error {
	if b.cluster == nil {
		return errors.New("the services workload needs its own cluster; use -start")
	}
	client := b.cluster.http[numServers]
	c, err := dial(client, 4096)
	if err != nil {
		return err
	}
	defer c.Close()
	fmt.Fprintf(b.out, "%-10s %12s %12s   CPU time of each agent\n", "services", "registered", "in catalog")
	for step := range serviceBatches {
		cpuBefore, start := b.cluster.cpu(), time.Now()
		from, to := b.services*step/serviceBatches, b.services*(step+1)/serviceBatches
		for n := from; n < to; n++ {
			body := fmt.Appendf(nil, `{"Name":"%s%d","Port":80,"Check":{"TTL":"1h","Status":"passing"}}`,
				servicePrefix, n)
			if _, err := c.doOK(encodeRequest("PUT", "/v1/agent/service/register", body)); err != nil {
				return err
			}
		}
		registered := time.Since(start)
		if err := b.cluster.waitForServices(ctx, to); err != nil {
			return err
		}
		fmt.Fprintf(b.out, "%4d-%-5d %12s %12s  ",
			from, to, formatSeconds(registered), formatSeconds(time.Since(start)))
		for i, after := range b.cluster.cpu() {
			fmt.Fprintf(b.out, " %s %s;", b.cluster.agents[i].name, formatSeconds(after-cpuBefore[i]))
		}
		fmt.Fprintln(b.out)
	}
	return nil
}

// cpu returns the CPU time that each agent has used.
func (c *cluster) cpu() (times []time.Duration) {
	for _, pid := range c.pids() {
		times = append(times, cpuTime(pid))
	}
	return times
}

// waitForServices waits until the catalog has n of the services.
func (c *cluster) waitForServices(ctx context.Context, n int) error {
	for {
		resp, err := requestOnce(c.http[0], "GET", "/v1/catalog/services?stale", nil)
		if err == nil && bytes.Count(resp.body, []byte(servicePrefix)) >= n {
			return nil
		}
		if err := sleep(ctx, catalogPollInterval); err != nil {
			return err
		}
	}
}
