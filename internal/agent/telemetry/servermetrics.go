package telemetry

import (
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/internal/lib/metric"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

// ServerMetrics collects a server's write and Raft metrics.
type ServerMetrics struct {
	commits    metric.Distribution // write latency while this server was the leader
	writes     writeTimes
	AppendTime metric.Distribution // latency of one log append, including fsync
	Entries    atomic.Uint64       // the number of entries written to the log on disk

	roles         [raft.Leader + 1]atomic.Uint64 // transitions into each role
	leaderChanges atomic.Uint64

	last *server.Status // accessed only on the server's event loop
}

// writeTimes holds write latencies by command type. The field names match the names
// that state.CommandName returns.
type writeTimes struct{ kvs, catalog, txn, operator, other metric.Distribution }

func (t *writeTimes) forCommand(name string) *metric.Distribution {
	switch name {
	case "kvs":
		return &t.kvs
	case "catalog":
		return &t.catalog
	case "txn":
		return &t.txn
	case "operator":
		return &t.operator
	}
	return &t.other
}

// RecordWrite records the latency of a completed write.
func (m *ServerMetrics) RecordWrite(cmd []byte, start time.Time, isLeader bool) {
	elapsed := time.Since(start)
	m.writes.forCommand(state.CommandName(cmd)).Add(elapsed)
	if isLeader {
		m.commits.Add(elapsed)
	}
}

// RecordStatus counts the role and leader changes since the previous status. A Status
// is immutable, so an unchanged pointer means that nothing has changed.
func (m *ServerMetrics) RecordStatus(status *server.Status) {
	old := m.last
	if status == old {
		return
	}
	m.last = status
	if old == nil || old.Role != status.Role {
		m.roles[status.Role].Add(1)
	}
	if status.Leader != "" && (old == nil || old.Leader != status.Leader) {
		m.leaderChanges.Add(1)
	}
}

// Report appends the metrics to dst, using Consul's names where they exist.
func (m *ServerMetrics) Report(dst *api.Metrics) {
	count := func(name string, n uint64) { dst.Counters = append(dst.Counters, api.Count(name, n, nil)) }
	times := func(name string, d *metric.Distribution) { dst.Samples = append(dst.Samples, api.Times(name, d, nil)) }
	commits := m.commits.Summary()
	count("consul.raft.apply", commits.Count)
	count("consul.raft.state.leader", m.roles[raft.Leader].Load())
	count("consul.raft.state.candidate", m.roles[raft.Candidate].Load())
	count("consul.raft.state.follower", m.roles[raft.Follower].Load())
	count("consul.raft.leader.changes", m.leaderChanges.Load())
	count("consul.raft.wal.entries_written", m.Entries.Load())
	times("consul.raft.commitTime", &m.commits)
	times("consul.raft.wal.append", &m.AppendTime)
	times("consul.kvs.apply", &m.writes.kvs)
	times("consul.catalog.apply", &m.writes.catalog)
	times("consul.txn.apply", &m.writes.txn)
	times("consul.operator.apply", &m.writes.operator)
}
