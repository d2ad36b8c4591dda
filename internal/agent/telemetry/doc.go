// Package telemetry exposes an agent's logs, metrics, events and host information.
//
//   - /v1/agent/monitor: logstream.go, and logjson.go for the JSON format
//   - /v1/agent/metrics: gauges.go, process.go, and health.go and servermetrics.go on
//     servers; package metricname describes every metric
//   - statsd: statsd.go
//   - /v1/agent/host: host.go
//   - /v1/event/list: events.go
//   - Raft events in the agent's log: raftlog.go
package telemetry
