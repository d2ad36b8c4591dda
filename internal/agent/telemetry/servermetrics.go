package telemetry

import (
	"sync/atomic"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/lib/metric"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
)

// ServerMetrics collects a server's write and Raft metrics.
type ServerMetrics struct {
	commits       metric.Distribution // write latency while this server was the leader
	writes        writeTimes
	appends       metric.Distribution // latency of one log append, including fsync
	leaderAppends metric.Distribution // the appends while this server was the leader
	applies       metric.Distribution
	reconciles    metric.Distribution
	Entries       atomic.Uint64 // the number of entries written to the log on disk

	roles         [raft.Leader + 1]atomic.Uint64 // transitions into each role
	leaderChanges atomic.Uint64
	leading       atomic.Bool

	last *server.Status // accessed only on the server's event loop
}

// writeTimes holds write latencies by command type.
type writeTimes struct {
	kvs, catalog, txn, acl, operator, other metric.Distribution // by state.CommandName
	register, deregister                    metric.Distribution // subsets of catalog
}

func (t *writeTimes) forCommand(name string) *metric.Distribution {
	switch name {
	case "kvs":
		return &t.kvs
	case "catalog":
		return &t.catalog
	case "txn":
		return &t.txn
	case "acl":
		return &t.acl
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
	if kind, payload, _ := state.SplitCommand(cmd, state.NewestLevel); kind == state.KindCatalog && len(payload) > 1 {
		switch catalog.Op(payload[1]) { // follows the version byte
		case catalog.OpRegister:
			m.writes.register.Add(elapsed)
		case catalog.OpDeregister:
			m.writes.deregister.Add(elapsed)
		}
	}
}

// RecordAppend records the latency of a completed log append.
func (m *ServerMetrics) RecordAppend(start time.Time) {
	elapsed := time.Since(start)
	m.appends.Add(elapsed)
	if m.leading.Load() {
		m.leaderAppends.Add(elapsed)
	}
}

// Stopwatches returns the stopwatches with which the server's core times its work.
func (m *ServerMetrics) Stopwatches() server.Stopwatches {
	return server.Stopwatches{Apply: stopwatch(&m.applies), Reconcile: stopwatch(&m.reconciles)}
}

func stopwatch(d *metric.Distribution) server.Stopwatch {
	var start time.Time
	return func(running bool) {
		if running {
			start = time.Now()
		} else {
			d.AddSince(start)
		}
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
	m.leading.Store(status.Leading)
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
	times("consul.raft.wal.append", &m.appends)
	times("consul.raft.leader.dispatchLog", &m.leaderAppends)
	times("consul.raft.fsm.apply", &m.applies)
	times("consul.leader.reconcile", &m.reconciles)
	times("consul.catalog.register", &m.writes.register)
	times("consul.catalog.deregister", &m.writes.deregister)
	times("consul.acl.apply", &m.writes.acl)
	times("consul.kvs.apply", &m.writes.kvs)
	times("consul.catalog.apply", &m.writes.catalog)
	times("consul.txn.apply", &m.writes.txn)
	times("consul.operator.apply", &m.writes.operator)
}
