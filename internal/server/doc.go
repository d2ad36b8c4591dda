// Package server implements the server core, which combines Raft, gossip and the
// replicated state machine in one step function.
//
// The core uses no sockets, files, clocks or goroutines. A driver owns a [Server],
// passes events to it, and executes the resulting [Effects]. In this example, the
// driver writes a key:
//
//	s.Submit(now, 1, state.KVCommand(kv.Command{Op: kv.OpSet, Key: "a"}))
//	e := s.Effects(now)      // e.Writes go to the log, e.Peers to the other servers
//	s.Persisted(now, e.Writes[0].ID)
//	s.ReceivePeer(now, "n2", ack)
//	e = s.Effects(now)       // e.Responses: {ID: 1, Result: {Index: 7, OK: true}}
//
// The components, with their inputs and outputs:
//
//	       gossip packets      peer messages       requests      fsyncs, time
//	             |                   |                 |               |
//	+------------v-------------------v-----------------v---------------v----+
//	|  swim.Pool         raft.Raft <------ writes, barriers                 |
//	|     | members          | committed entries                            |
//	|     v                  v                                              |
//	|  leader tasks         state.Machine                                   |
//	|  (catalog = gossip)    |                                              |
//	+------------+-----------|-------+-----------------+---------------+----+
//	             |           |       |                 |               |
//	          Packets      View    Peers            Responses       Writes
//
// The production driver is in internal/agent and the simulated driver is in sim. Both
// run this code, so all logic that matters for correctness belongs here.
//
// Request handling:
//
//   - writes.go, forward.go: proposing writes and forwarding them to the leader
//   - barrier.go, status.go, staleness.go: delaying reads until the View is fresh
//     enough
//   - operator.go: admin commands, which the leader executes instead of appending them
//     to the log
//
// Leader tasks, starting in leader.go:
//
//   - reconcile.go, deregister.go, isolation.go: reconciling the catalog with gossip
//   - autopilot.go, serverhealth.go, membership.go: adding, promoting and removing
//     servers
//   - timers.go: expiring sessions and lock-delays
//   - history.go: starting the history, stamping commands, and dropping old records
//   - cleanup.go: removing tombstones and abandoned restores
//
// Server lifecycle:
//
//   - bootstrap.go: forming a new cluster
//   - recovery.go: recovering a cluster that has lost its quorum
//   - epochs.go: deciding whether to believe a report of a recovery
//   - security.go: following and recording the cluster's security mode
//   - divergence.go, checksum.go, statecheck.go: detecting that replicas differ
//   - commitmark.go: resuming from the disk, and detecting that the log was cut
//   - snapshot.go, loadsnapshot.go: saving and loading snapshots
//   - upgrade.go: running servers of different releases together
//   - transfer.go, shutdown.go, leave.go: transferring leadership, shutting down, and
//     leaving the cluster
//
// Agents use package serverlist to find the servers in the gossip pool.
//
// Each release supports a command level, a number that grows with the features of the
// log and the protocol (see [state.Level]). A new message kind, or a new field in a
// message, is sent only if levelOfServer shows that the receiver supports it. All
// releases but the first skip messages of an unknown kind.
//
// Invariants:
//
//   - Every write gets exactly one response. Success means that a quorum has stored the
//     write durably and that this server or the leader has applied it to its View. Any
//     error other than ErrLeadershipLost and ErrTimeout means that the write will never
//     take effect.
//   - The View changes only in log order, a whole batch at a time. Server.View returns
//     the new View before any watcher or writer is notified of the change.
//   - A Barrier succeeds only through a request to the leader that was sent after
//     Barrier was called (thesis 6.4).
//   - No Barrier succeeds, even for a stale read, while the age of the View is unknown.
//   - A follower takes no entries and no read index from a leader until it has compared
//     their logs, unless that leader is too old to compare them.
//   - Only the leader writes the catalog's serfHealth checks. It writes them through
//     the log, and only while its View is current.
//   - Neither the autopilot nor an operator can remove a voter unless a quorum of the
//     remaining voters is responsive.
//   - A session with a TTL lasts at least that long after its last renewal.
//   - Every command in the log is supported by all servers that were in the
//     configuration when it was proposed, according to what gossip reported about them.
//   - A server communicates only with servers of its own cluster, and only one server
//     ever writes a cluster's initial configuration.
package server
