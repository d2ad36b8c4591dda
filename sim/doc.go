// Package sim runs whole clusters in one thread under a virtual clock, so every failure
// can be replayed from its seed. It is meant to be imported. The simulated servers run
// the same code as the real agent; only their environment is simulated:
//
//	            scenario: servers, faults, client requests, expectations
//	                                   |
//	+----------------------------------v----------------------------------------+
//	| world: one queue of events, ordered by (virtual time, sequence)           |
//	|                                                                           |
//	|  host n1                    network                       host n2         |
//	|  +--------------------+     datagrams: lost, duplicated,  +-------------+ |
//	|  | process:           |     delayed, reordered            | process     | |
//	|  |   server.Server  <-+---> gossip exchanges          <---+->  ...      | |
//	|  |   wal.WAL          |     connections between servers:  |             | |
//	|  +---------+----------+     in order, stalled, reset      +------+------+ |
//	|            v                                                     v        |
//	|  sim/disk: loses, tears and reorders unsynced writes           disk       |
//	+--------------+---------------------------------------------+--------------+
//	               v                                             v
//	     trace: one line per significant                checkers: invariants that are
//	     event, and a hash of all events                checked after every event
//
// The simplest use is
//
//	go run ./cmd/sim run first-run -seed 1
//
// and, from Go,
//
//	s, err := sim.Load("first-run")
//	r, err := s.Play(sim.Options{Seed: 1, Out: os.Stdout})
//	// r.Failure names the violated invariant, or is nil
//
// # Packages
//
//	scenarios/   the built-in scenarios
//	scenario     the scenario language
//	world        the engine: hosts, processes, clocks, disks, network, clients
//	check        the invariants and their checkers
//	model        a naive reference implementation of the stores
//	fault        the fault kinds, and the ledger that counts them
//	random       generates random scenarios
//	search       runs random scenarios until an invariant is violated
//	shrink       minimizes a failing scenario
//	story        explains a failure and visualizes a run
//	command      the command line of cmd/sim
//	bugs         plants known bugs to see which invariants catch them
//	web          the simulator and the book in a browser
//	experiment   reproduces the measurements in the papers
//	crowd        thousands of gossip members, without servers
//
// These build on kernel (event queue and random streams), disk (a disk that loses
// unsynced writes), history (client requests and responses) and linear (a
// linearizability checker).
//
// # Determinism
//
// A run depends only on the scenario and the seed. It uses one goroutine and one
// virtual clock. Each link, disk, server and client has its own random stream, so an
// extra message on one link does not affect the others. Every message, datagram and
// trace line is added to the trace hash, and two runs with the same seed have the same
// hash.
//
// # What is simulated, and how faithfully
//
// A host has a disk and, while its agent is running, a process: a server or a client
// agent. Each process has its own clock, which starts at zero and may drift. A crash is
// a power failure: unsynced writes survive or not, as on a real disk. "disk HOSTS
// crash=lost" (or torn, or kept) fixes the outcome; by default it is random for each
// write. A kill stops only the process, and the operating system retains everything
// that the process wrote. Messages already in flight still arrive.
//
// A connection between two servers behaves like TCP. Connecting takes one round trip. A
// lost packet is retransmitted after 200 ms, then after 400 ms, and blocks the packets
// behind it. A partition stalls the connection. If the partition heals within ten
// seconds, all queued messages arrive, late but in order; otherwise the server is
// notified which messages may have been lost.
//
// Writes go through the real write-ahead log, package wal, to the simulated disk. While
// a sync is in progress, further writes are batched for the next sync.
//
// Each process also runs the real agent's registry of services and checks, which
// anti-entropy syncs to the catalog. The simulator knows the actual health of each
// service instance and compares it with what the agents, the catalog and DNS report.
//
// # Multiple datacenters
//
// "datacenters 3" starts three clusters, each with its own servers, client agent and
// gossip pool. All servers also join a WAN pool and forward requests between
// datacenters:
//
//	dc1                                     dc2
//	a1.dc1 --> s1.dc1, s2.dc1, s3.dc1 --> s1.dc2, s2.dc2, s3.dc2 --> their leader
//
// A step applies to the hosts of dc1 unless it names another datacenter: "crash leader
// in dc2". A datacenter's name selects all of its hosts: "cut dc1 -> dc2". A request
// can name its target datacenter: "get color via a1.dc1 dc=dc2". Package wan routes the
// request, just as in the real agent.
//
//	go run ./cmd/sim run datacenter-failover -html dark.html
//
// # Faults
//
// A fault is either probabilistic or scripted. A probabilistic fault, called a rate,
// may fire at every opportunity, such as every packet. A scripted fault is a step in
// the scenario; a step that targets the leader waits until there is a leader. The
// [Ledger] counts how often each fault kind was configured, fired, and had an effect. A
// run fails if its faults did not fire as configured. A built-in scenario also fails if
// one of its faults had no effect or one of its triggers never fired.
//
// Three faults have limitations:
//
//   - Clocks only jump forward, like a monotonic clock. A follower whose clock jumps by
//     more than the lease margin may vote while the old leader still relies on its
//     lease: leases require bounded clock drift (thesis 6.4.1). Random runs use smaller
//     jumps.
//   - A server whose disk was wiped, or rolled back to an older copy, has lost its
//     votes and acknowledged entries. The cluster survives this as long as the other
//     servers retain theirs. Random runs inject several faults at once, so they wipe
//     only servers that have already been replaced or removed ("wipe n3 if=out").
//   - A corrupted datagram or message between servers is rejected by its checksum.
//     Requests that an agent forwards over HTTP/2 are protected only by TCP's checksum,
//     and the simulator does not corrupt them.
//
// # Finding and explaining failures
//
// A search runs random scenarios on all cores; the result does not depend on the number
// of cores. A typical run injects faults for twenty seconds and then lets a quorum of
// servers recover. That quorum must uphold every guarantee while the other servers
// remain faulty. Then all servers recover. Other runs inject one fault at a time: they
// last up to 30 minutes, edit services and checks, or perform routine maintenance.
//
//	go run ./cmd/sim search -seeds 1000 -only raft
//	go run ./cmd/sim shrink -seed 407 -only raft -o found.txt
//
// Shrinking reduces a scenario to a few faults, a few servers and individual requests.
// Where possible, it triggers a step on an event ("when n2 leads, after it appends 7:
// cut n2 -> n3") instead of at a fixed time, so the scenario still works when an
// unrelated code change shifts the timing.
//
// With Options.Record, a run records every event and its cause. Recording does not
// affect the run. [Scenario.Explain] replays a failing run and reports what led to the
// failure; "sim run -html" visualizes it.
package sim
