// Package server is the core of one server: Raft, gossip and the replicated state
// in one step function.
//
// It knows no sockets, files, clocks or goroutines. A driver owns a [Server],
// tells it what happens, and does what its [Effects] say. Here the driver writes
// a key:
//
//	s.Submit(now, 1, state.KVCommand(kv.Command{Op: kv.OpSet, Key: "a"}))
//	e := s.Effects(now)      // e.Writes go to the log, e.Peers to the other servers
//	s.Persisted(now, e.Writes[0].ID)
//	s.ReceivePeer(now, "n2", acknowledgement)
//	e = s.Effects(now)       // e.Answers: {ID: 1, Result: {Index: 7, OK: true}}
//
// The parts, and what goes in and out:
//
//	       gossip packets      peer messages       requests      fsyncs, time
//	             |                   |                 |               |
//	+------------v-------------------v-----------------v---------------v----+
//	|  swim.Pool         raft.Raft <------ writes, barriers                 |
//	|     | members          | committed entries                            |
//	|     v                  v                                              |
//	|  duties of a leader   state.Machine                                   |
//	|  (catalog = gossip)    |                                              |
//	+------------+-----------|-------+-----------------+---------------+----+
//	             |           |       |                 |               |
//	          Packets      View    Peers            Answers         Writes
//
// The real driver is in internal/agent, the simulated one in sim. Both run this
// code, so whatever matters for correctness belongs here.
//
// Requests:
//
//   - writes.go, forward.go: a write gets into the log, at this server or the leader
//   - barrier.go, status.go, staleness.go: a read waits until the View is fresh enough
//   - operator.go: commands that the leader carries out instead of logging them
//
// Duties of a leader, which begin in leader.go:
//
//   - reconcile.go, deregister.go, isolation.go: the catalog follows gossip
//   - autopilot.go, serverhealth.go, membership.go: the right servers are voters
//   - timers.go: sessions and lock-delays end in time
//   - cleanup.go: tombstones and abandoned restores are removed
//
// A server's life:
//
//   - bootstrap.go: the first servers form a cluster
//   - recovery.go: the survivors form it again after a majority is lost
//   - snapshot.go, loadsnapshot.go: the state is saved, and read again
//   - upgrade.go: servers of several releases work together
//   - transfer.go, shutdown.go, leave.go: a server hands over, stops, or leaves
//
// Package roster, beneath this one, is how agents find the servers in gossip.
//
// A new message to a server, or a new field in one, is sent only if levelOfServer
// says that the receiver knows it. Servers after the first release skip messages of
// an unknown kind.
// [state.Level] says how commands and formats change.
//
// Invariants:
//
//   - A write has exactly one answer. Success means that a quorum holds the write
//     durably, and that the View of this server or of the leader has it. Any error
//     but ErrLeadershipLost and ErrTimeout means that it never changes anything.
//   - View changes only in log order, whole batches at a time, and is published
//     before anybody hears of the change.
//   - A Barrier that succeeds began its question to the leader after it was asked
//     for (thesis 6.4).
//   - No Barrier succeeds, not even a stale one, while the age of the View is unknown.
//   - Only the leader writes the serfHealth checks of the catalog, through the log,
//     and only when its View is current.
//   - No voter is removed, by the autopilot or by an operator, unless those of the
//     others that answer are a quorum.
//   - A session with a TTL lives at least that long after its last renewal.
//   - Every command in the log is understood by all servers that were in the
//     configuration when it was proposed, as far as gossip knew them.
//   - A server speaks only to servers of its own cluster, and only one server ever
//     writes the first configuration of a cluster.
package server
