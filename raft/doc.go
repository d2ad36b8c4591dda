// Package raft implements the Raft consensus algorithm, which replicates a log across
// several servers. It is intended for use by other programs.
//
// Clients submit commands to one server, the leader, which appends them to its log and
// replicates them to the other servers, its followers. A command is committed once the
// leader knows that a majority has stored it on disk. A committed command cannot be
// lost, and every server applies committed commands in the same order. All servers
// therefore reach the same state, and the cluster survives the failure of any minority.
//
// # Getting started: one server
//
// A [Raft] is a single server. It is a pure state machine with no clock, goroutines,
// sockets or files. The caller, known as the driver, passes in the current time and
// each event, then calls [Raft.Effects] to find out what to do.
//
//	r, err := raft.New(now, raft.Config{ID: "n1", Rand: rnd}, raft.Stored{})
//	err = r.Bootstrap(now, 42, raft.Configuration{
//		Voters: []raft.Peer{{ID: "n1", Addr: "10.0.0.1:8300"}},
//	})
//	index, term, err := r.Propose(now, [][]byte{[]byte("set x 1")})
//	for r.HasEffects() {
//		e := r.Effects()
//		if e.Write != nil {
//			save(e.Write)                // write it to disk, and sync
//			r.Persisted(now, e.Write.ID) // one server is a majority: committed
//		}
//		for _, entry := range e.Committed {
//			apply(entry) // the next Effects returns the command, at index
//		}
//	}
//
// The package example contains the complete program.
//
// # Several servers: the driver loop
//
// A cluster also needs a network and a timer. The driver waits for the next event,
// passes it to the server, and executes the resulting effects:
//
//	for {
//		select { // in outline
//		case <-timer at r.Deadline():  r.Tick(now)
//		case m := <-network:           r.Receive(now, m)
//		case id := <-disk:             r.Persisted(now, id)
//		case cmds := <-clients:        r.Propose(now, cmds)
//		}
//		e := r.Effects()
//		send(e.Messages)   // they may be lost
//		save(e.Write)      // in the background; call Persisted when done
//		apply(e.Committed) // each entry once, in order
//		respond(e.Reads)   // each after its index is applied
//	}
//
// [Effects] documents the remaining fields, which deal with snapshots. All commands
// proposed between two calls to Effects share one write, one sync and one message per
// follower.
//
// Given the same calls and the same Config.Rand, a server always produces the same
// effects. A simulator can therefore run this code and replay any failure it finds.
//
// # How a command is committed
//
// n1 is the leader of n2 and n3. All logs end with entry 4/2 (index 4, term 2). A
// client submits the command x to n1:
//
//	n1, the leader                 n2                    n3
//	Propose(x): entry 5/2
//	  write #7: 5/2 x
//	  append after 4/2: 5/2 x ---> write #4: 5/2 x
//	  append after 4/2: 5/2 x -------------------------> write #9: 5/2 x
//	                               Persisted(4)
//	  <------------------- match 5
//	Persisted(7)
//	  n1 and n2 have 5: committed
//	  apply 5/2 x, reply to the client
//	  append after 5/2 commit 5 -> apply 5/2 x
//	                                                     Persisted(9)
//
// n2 acknowledges the entry only after its write is durable. The driver does not have
// to enforce this ordering: Effects holds back each message until the writes it depends
// on are durable.
//
// The scripts in testdata cover about sixty more cases, including the figures from the
// paper. Each script starts with a diagram.
//
// # Invariants
//
// The first five invariants are the paper's guarantees (raft figure 3). The tests check
// all six after every step of random schedules, and the first five in every state that
// three servers can reach within small limits (exhaustive_test.go).
//
//   - Election safety: a term has at most one leader.
//   - Leader append-only: a leader never overwrites or removes entries in its log.
//   - Log matching: if two logs have an entry with the same index and term, they are
//     identical up to that entry.
//   - Leader completeness: a committed entry is in the log of every later leader.
//   - State machine safety: no two servers apply different entries at the same index.
//   - Linearizable reads: a read sees every write that was acknowledged before the read
//     started.
//
// [Raft.Check] lists the invariants of a single server. All invariants depend on the
// driver meeting these requirements:
//
//   - It performs writes in order, and each write is atomic.
//   - It calls Persisted only for writes that will survive a crash.
//   - It never runs two servers on one disk, and never starts a server on another
//     server's disk.
//   - The time it passes in is non-negative and may have any origin. The clocks of two
//     servers need not agree, but they must not drift apart by more than
//     Config.LeaseMargin during one Config.LeaseTimeout.
//
// # Guide to the source
//
//	Elections
//	  starting a campaign                 election.go     campaign, startElection
//	  granting or rejecting a vote        election.go     handleVoteRequest
//	  counting votes                      quorum.go       tally
//	  becoming leader                     election.go     becomeLeader
//	  stepping down without a majority    leader.go       hasMajority
//	  transferring leadership             transfer.go     Transfer
//	The log
//	  appending a command                 leader.go       Propose
//	  sending entries                     replication.go  replicate, sendAppend
//	  accepting or rejecting entries      replication.go  handleAppendRequest
//	  finding where logs diverge          log.go          buildRejection, nextIndexAfter
//	  committing an entry                 leader.go       advanceCommit
//	  delaying a message for the disk     effects.go      send, sendDurable
//	  delivering committed entries        effects.go      Effects
//	Reads
//	  confirming a read                   read.go         Read, finishConfirmedReads
//	  reading under a lease               read.go         LeaseUntil
//	Snapshots
//	  compacting the log                  snapshot.go     Compact
//	  sending a snapshot                  snapshot.go     sendSnapshot
//	  receiving a snapshot                snapshot.go     handleSnapshotPart
//	Membership
//	  bootstrapping a cluster             raft.go         Bootstrap
//	  adding and removing members         membership.go   ChangeMembers
//	  rejoining after a disk is lost      recovering.go
//	  recovering from a lost majority     recover.go      Raft.Recover, Epoch
//
// Start reading at raft.go, the entry point for every event. types.go, message.go and
// configuration.go define the data types, codec.go encodes them, and options.go holds
// the settings and errors. status.go reports a server's state, tracepoints.go lists the
// events it logs, and invariants.go checks its invariants.
//
// # Formats
//
// Numbers are unsigned varints (uv) below 2^63 unless stated otherwise. Strings and
// byte slices are length-prefixed (see package praetor/internal/lib/wire). A message is
// encoded as:
//
//	0         1        2
//	+---------+--------+----------+----------+------------+---------+------+
//	| version | kind   | from str | to str   | cluster uv | term uv | body |
//	| u8 = 1  | u8     | <= 255 B | <= 255 B | 64 bits    |         |      |
//	+---------+--------+----------+----------+------------+---------+------+
//
// The body depends on the kind (b is a single byte, 0 or 1):
//
//	 1 VoteRequest    last index, last term, b pre, b transfer
//	 2 VoteResponse   b pre, b granted
//	 3 AppendRequest  prev index, prev term, commit, count, entries
//	 4 AppendAccept   match
//	 5 AppendReject   prev index, hint term, hint index
//	 6 Heartbeat      round (64 bits), sent at, commit
//	 7 HeartbeatAck   round (64 bits), sent at
//	 8 SnapshotPart   meta, offset (64 bits), b last, bytes <= 4 MiB
//	 9 SnapshotAck    index, received (64 bits)
//	10 TimeoutNow
//	11 ReadRequest    seq (64 bits), mode
//	12 ReadResponse   seq (64 bits), index, b ok
//	13 StaleTerm
//	14 Fork           last index, last term
//
// An entry in a message omits its index, which follows from its position. Its term is
// encoded as the difference from the previous entry's term, or from prev term for the
// first entry.
//
//	+---------+---------------+------------------------+
//	| kind u8 | term delta uv | data: bytes <= 8 MiB   |
//	+---------+---------------+------------------------+
//
// [AppendSnapshotMeta] and [AppendConfiguration] document the remaining formats.
//
// # Sources
//
// Comments cite sections of the following works, as in "raft 5.3" or "thesis 6.4".
//
// raft: D. Ongaro, J. Ousterhout, "In Search of an Understandable Consensus
// Algorithm (Extended Version)", 2014.
//
// thesis: D. Ongaro, "Consensus: Bridging Theory and Practice", 2014.
//
// The rule that makes single-server changes safe: D. Ongaro, "bug in
// single-server membership changes", raft-dev, 10 July 2015.
package raft
