// Package raft keeps the same log on several servers.
//
// Clients give commands to one server, the leader. It appends them to its log
// and sends them to the others, its followers. A command is committed once the
// leader knows that a majority has it on disk. From then on it cannot be lost,
// and every server applies it, in the same order. So all servers hold the same
// state, and the cluster survives the failure of any minority.
//
// # First use: one server
//
// A [Raft] is one server. It only computes: it has no clock, goroutine, socket
// or file. The caller, called the driver here, tells it the time and what has
// happened. [Raft.Effects] then says what the driver must do.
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
//			r.Persisted(now, e.Write.ID) // a majority of one has it: committed
//		}
//		for _, entry := range e.Committed {
//			apply(entry) // the next Effects hands out the command here, at index
//		}
//	}
//
// The package's example is this program in full.
//
// # Several servers: the driver's loop
//
// A cluster needs a network and a timer as well. The driver waits for the next
// event, passes it on, and carries out the effects:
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
//		save(e.Write)      // in the background; Persisted reports the end
//		apply(e.Committed) // each entry once, in order
//		answer(e.Reads)    // each once its index is applied
//	}
//
// [Effects] lists the remaining parts, which carry snapshots. All commands that
// are proposed between two calls of Effects share one write, one sync and one
// message to each follower.
//
// The same calls with the same Config.Rand always give the same effects. A
// simulator can therefore run this code and replay every failure that it finds.
//
// # How a command is committed
//
// n1 leads n2 and n3. All logs end with entry 4/2, which means index 4, term 2.
// A client gives n1 the command x:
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
//	  apply 5/2 x, answer the client
//	  append after 5/2 commit 5 -> apply 5/2 x
//	                                                     Persisted(9)
//
// n2 confirms the entry only after its write is durable. The driver need not
// know such rules: Effects holds back each message until the disk has what the
// message promises.
//
// The scripts in testdata play some sixty more cases, among them the figures of
// the paper. Each script begins with a picture.
//
// # Invariants
//
// The paper promises the first five (raft figure 3). The tests check all six
// after every step of random schedules, and the first five in every state that
// three servers can reach within small bounds (exhaustive_test.go).
//
//   - Election safety: a term has at most one leader.
//   - Leader append-only: a leader never overwrites or removes entries of its
//     log.
//   - Log matching: if two logs have an entry with the same index and term, they
//     are the same up to that entry.
//   - Leader completeness: a committed entry is in the log of every later leader.
//   - State machine safety: no two servers apply different entries at one index.
//   - Linearizable reads: a read sees every write that was acknowledged before
//     the read began.
//
// [Raft.Check] lists the invariants within one server. They all rely on the
// driver, which must keep these rules:
//
//   - It carries out the writes in order, each as a whole or not at all.
//   - It calls Persisted only for writes that survive a crash.
//   - It never runs two servers on one disk, and never starts a server on the
//     disk of another.
//   - Its time is not negative and starts anywhere. The clocks of two servers may
//     show different times. But while one of them measures Config.LeaseTimeout,
//     the other must not gain or lose more than Config.LeaseMargin.
//
// # Where to find what
//
//	Elections
//	  a server campaigns                  election.go     campaign, startElection
//	  a vote is granted or refused        election.go     handleVoteRequest
//	  votes are counted                   quorum.go       tally
//	  a candidate becomes leader          election.go     becomeLeader
//	  a leader without majority resigns   leader.go       hasMajority
//	  the leadership is handed over       transfer.go     Transfer
//	The log
//	  a command is appended               leader.go       Propose
//	  entries are sent                    replication.go  replicate, sendAppend
//	  a follower takes or rejects them    replication.go  handleAppendRequest
//	  the leader finds where logs differ  log.go          reject, nextAfter
//	  an entry is committed               leader.go       advanceCommit
//	  a message waits for the disk        effects.go      send, sendDurable
//	  committed entries are handed out    effects.go      Effects
//	Reads
//	  a read is confirmed                 read.go         Read, finishConfirmedReads
//	  a lease replaces the confirmation   read.go         LeaseUntil
//	Snapshots
//	  the log is shortened                snapshot.go     Compact
//	  a snapshot is sent                  snapshot.go     sendSnapshot
//	  a snapshot is received              snapshot.go     handleSnapshotPart
//	Members
//	  a cluster is founded                raft.go         Bootstrap
//	  members are added or removed        membership.go   ChangeMembers
//	  a server has lost its disk          recovering.go
//	  a majority is lost for good         recover.go      Raft.Recover, Epoch
//
// raft.go is the place to start reading: each event enters there. types.go,
// message.go and configuration.go define the data, codec.go turns it into bytes,
// and options.go holds the settings and the errors. status.go reports on a
// server, steps.go lists what it logs, and invariants.go tests its invariants.
//
// # Formats
//
// Numbers are unsigned varints (uv) below 2^63 unless stated otherwise. Strings
// and bytes follow their length (package praetor/internal/lib/wire). A message:
//
//	0         1        2
//	+---------+--------+----------+----------+------------+---------+------+
//	| version | kind   | from str | to str   | cluster uv | term uv | body |
//	| u8 = 1  | u8     | <= 255 B | <= 255 B | 64 bits    |         |      |
//	+---------+--------+----------+----------+------------+---------+------+
//
// The bodies by kind, where b is a byte 0 or 1:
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
// An entry in a message has no index, because its place tells it. Instead of its
// term it has the difference to the term of the entry before. The first entry
// counts from prev term.
//
//	+---------+---------------+------------------------+
//	| kind u8 | term delta uv | data: bytes <= 8 MiB   |
//	+---------+---------------+------------------------+
//
// [AppendSnapshotMeta] and [AppendConfiguration] draw the remaining formats.
//
// # Sources
//
// The comments refer to sections of these works, as in "raft 5.3" or "thesis
// 6.4".
//
// raft: D. Ongaro, J. Ousterhout, "In Search of an Understandable Consensus
// Algorithm (Extended Version)", 2014.
//
// thesis: D. Ongaro, "Consensus: Bridging Theory and Practice", 2014.
//
// The rule that makes single-server changes safe: D. Ongaro, "bug in
// single-server membership changes", raft-dev, 10 July 2015.
package raft
