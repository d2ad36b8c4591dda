package main

import (
	"context"
	"log/slog"
	"net"
	"time"

	"praetor/api/client"
	"praetor/internal/agent/config"
	"praetor/internal/agent/telemetry"
)

// statsdInterval is the time between two reports to statsd, as in Consul.
const statsdInterval = 10 * time.Second

// maxDatagram is how much statsd gets in one packet. It fits everywhere.
const maxDatagram = 1400

// reportToStatsd sends the agent's metrics to statsd at each tick, until ctx
// ends. It reads them from the agent's own API.
func reportToStatsd(ctx context.Context, cfg config.Statsd, node string, agent client.Config, ticks <-chan time.Time, log *slog.Logger) {
	c, err := client.New(agent)
	if err != nil {
		log.Error("agent: nothing goes to statsd", "error", err)
		return
	}
	conn, err := net.Dial("udp", cfg.Address)
	if err != nil {
		log.Error("agent: nothing goes to statsd", "address", cfg.Address, "error", err)
		return
	}
	defer conn.Close()
	s := telemetry.Statsd{Prefix: cfg.Prefix, Host: node, Tags: cfg.Tags}
	if cfg.NoHost {
		s.Host = ""
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		m, err := c.Agent.Metrics(ctx)
		if err != nil {
			log.Debug("agent: no report to statsd", "error", err)
			continue
		}
		var packet []byte
		for _, line := range s.Lines(m) {
			if len(packet)+len(line) > maxDatagram {
				_, _ = conn.Write(packet) // nobody may listen, and later somebody
				packet = packet[:0]
			}
			packet = append(append(packet, line...), '\n')
		}
		_, _ = conn.Write(packet)
	}
}
