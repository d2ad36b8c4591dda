package main

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"time"

	"praetor/api/client"
	"praetor/internal/agent/config"
	"praetor/internal/agent/telemetry"
)

// statsdInterval is the interval between reports to statsd, as in Consul. It is also the
// timeout for one report.
const statsdInterval = 10 * time.Second

// maxStatsdPacketBytes is the maximum size of a statsd packet. It fits within common
// MTUs.
const maxStatsdPacketBytes = 1400

// A statsdSink is a server that accepts metrics in a dialect of the statsd protocol.
type statsdSink struct {
	network, address string
	format           telemetry.Statsd
	dial             func(ctx context.Context, network, address string) (net.Conn, error)
}

// statsdSinks returns the sinks that cfg configures for the given node.
func statsdSinks(cfg config.Telemetry, node string) (sinks []*statsdSink) {
	add := func(network, address string, format telemetry.Statsd) {
		if address != "" {
			sinks = append(sinks, &statsdSink{network, address, format, new(net.Dialer).DialContext})
		}
	}
	plain := telemetry.Statsd{Prefix: cfg.Prefix, Host: node}
	if cfg.NoHostname {
		plain.Host = ""
	}
	add("udp", cfg.Statsd, plain)
	add("tcp", cfg.Statsite, plain)
	// As in Consul, DogStatsD names have no host, because the Datadog agent adds it as a tag.
	tagged := telemetry.Statsd{Prefix: cfg.Prefix, Tags: true, GlobalTags: cfg.DogStatsdTags}
	if path, ok := strings.CutPrefix(cfg.DogStatsd, "unix://"); ok {
		add("unixgram", path, tagged)
	} else {
		add("udp", cfg.DogStatsd, tagged)
	}
	return sinks
}

// run reads the agent's metrics from its API and sends them to the sink on each tick,
// until ctx is done. It logs only the start and the end of a series of failures.
func (s *statsdSink) run(ctx context.Context, clientConfig client.Config, ticks <-chan time.Time, log *slog.Logger) {
	c, err := client.New(clientConfig)
	if err != nil {
		log.Error("agent: cannot report to statsd", "error", err)
		return
	}
	for failing := false; ; failing = err != nil {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
		switch err = s.report(ctx, c); {
		case err != nil && !failing && ctx.Err() == nil:
			log.Warn("agent: cannot send metrics; retrying in the background", "address", s.address, "error", err)
		case err == nil && failing:
			log.Info("agent: sending metrics again", "address", s.address)
		}
	}
}

// report sends one report. Each report has its own connection, so the sink may start
// late, restart or move to another address.
func (s *statsdSink) report(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, statsdInterval)
	defer cancel()
	conn, err := s.dial(ctx, s.network, s.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	m, err := c.Agent.Metrics(ctx)
	if err != nil {
		return err
	}
	for lines := s.format.Lines(m); len(lines) > 0; {
		var packet []byte
		for len(lines) > 0 && (packet == nil || len(packet)+len(lines[0]) < maxStatsdPacketBytes) {
			packet, lines = append(append(packet, lines[0]...), '\n'), lines[1:]
		}
		if _, err := conn.Write(packet); err != nil {
			return err
		}
	}
	return nil
}
