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

// statsdInterval is the interval between reports to statsd, as in Consul.
const statsdInterval = 10 * time.Second

// maxStatsdPacketBytes is the maximum size of a statsd packet. It fits within common
// MTUs.
const maxStatsdPacketBytes = 1400

// reportToStatsd reads the agent's metrics from its API and sends them to statsd on
// each tick, until ctx is done.
func reportToStatsd(ctx context.Context, cfg config.Statsd, node string, clientConfig client.Config, ticks <-chan time.Time, log *slog.Logger) {
	c, err := client.New(clientConfig)
	if err != nil {
		log.Error("agent: cannot report to statsd", "error", err)
		return
	}
	conn, err := net.Dial("udp", cfg.Address)
	if err != nil {
		log.Error("agent: cannot report to statsd", "address", cfg.Address, "error", err)
		return
	}
	defer conn.Close()
	s := telemetry.Statsd{Prefix: cfg.Prefix, Host: node, Tags: cfg.Tags}
	if cfg.NoHostname {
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
			log.Debug("agent: cannot read metrics; skipping a statsd report", "error", err)
			continue
		}
		var packet []byte
		for _, line := range s.Lines(m) {
			if len(packet)+len(line) > maxStatsdPacketBytes {
				_, _ = conn.Write(packet) // statsd may not be listening yet
				packet = packet[:0]
			}
			packet = append(append(packet, line...), '\n')
		}
		_, _ = conn.Write(packet)
	}
}
