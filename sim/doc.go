// Package sim plays whole clusters in one thread, under a virtual clock, with
// every failure replayable from its seed. The servers in it are the very code
// that the agent runs; only what is around them is simulated:
//
//	            scenario: servers, faults, what clients do, what must come of it
//	                                   |
//	+----------------------------------v----------------------------------------+
//	| world: one queue of events, ordered by (virtual time, sequence)           |
//	|                                                                           |
//	|  host n1                    network                       host n2         |
//	|  +--------------------+     datagrams: lost, doubled,     +-------------+ |
//	|  | process:           |     late, overtaking              | process     | |
//	|  |   server.Server  <-+---> gossip exchanges          <---+->  ...      | |
//	|  |   wal.WAL          |     connections between servers:  |             | |
//	|  +---------+----------+     in order, stalled, reset      +------+------+ |
//	|            v                                                     v        |
//	|  sim/disk: loses, tears and reorders what was not synced       disk       |
//	+--------------+---------------------------------------------+--------------+
//	               v                                             v
//	     trace: a line for each event that              checkers: rules that are
//	     matters, and a hash of all                     looked at after every event
//
// The simplest use is
//
//	go run ./cmd/sim run first-light -seed 1
//
// and, from Go,
//
//	s, err := sim.Load("first-light")
//	r, err := s.Play(sim.Options{Seed: 1, Out: os.Stdout})
//	// r.Failure says which rule broke, or is nil
//
// # Where things are
//
//	scenarios/   the texts of the scenarios that come with the program
//	scenario     the language in which they are written
//	world        the engine: hosts, processes, clocks, disks, network, clients
//	check        the rules that must hold, and what finds out when one is broken
//	model        a slow and obvious copy of the stores, to compare the real ones with
//	fault        the kinds of faults, and the ledger that counts them
//	random       makes scenarios up
//	search       plays random scenarios until a rule breaks
//	shrink       makes a failing scenario small
//	story        explains a failure, and draws a run
//	command      the command line of cmd/sim
//	bugs         plants known bugs, to see which rules catch them
//	web          the simulator and the book in a browser
//	experiment   measures the tables of the papers again
//	crowd        thousands of gossip members, without servers
//
// Below them: kernel (events and random streams), disk (loses what was not
// synced), history (what clients did and were told) and linear (decides whether
// a history is linearizable).
//
// # Determinism
//
// A run depends on the scenario and the seed, and on nothing else. It has one
// goroutine and one virtual clock. Each link, disk, server and client draws from
// a random stream of its own, so one more message on one link does not change
// what happens on the others. Every message, datagram and line goes into the
// trace's hash: two runs of one seed have the same hash.
//
// # What is simulated, and how faithfully
//
// A host has a disk and, while its agent runs, a process: a server or a client
// agent. Each process has a clock of its own, which starts at zero and may
// drift. A crash cuts the power: of what was not synced, the disk keeps what a
// real disk might keep. "disk HOSTS crash=lost", torn or kept decides it; by
// default, chance does so for each write. A kill ends the process only, and the
// system keeps what the process wrote. Messages that were sent before still
// arrive.
//
// A connection between two servers behaves like TCP. Connecting takes a round
// trip. A lost packet is sent again after 200 ms, then after 400 ms, and what is
// behind it waits. A cut stalls the connection. If the cut heals within ten
// seconds, everything that waited arrives, late and in order; otherwise the
// server is told which messages may be lost.
//
// Writes go to the real log, package wal, on the simulated disk. While one sync
// is under way, further writes gather for the next one.
//
// Each process also has the real agent's registry of services and checks, and
// anti-entropy copies it into the catalog. The services run on the hosts, and
// their true health is known: what agents, catalog and DNS say is compared with
// it.
//
// # Several datacenters
//
// "datacenters 3" starts three clusters. Each has servers, a client agent and a
// gossip pool of its own. Their servers meet in a second pool, and carry requests
// from one datacenter to another:
//
//	dc1                                     dc2
//	a1.dc1 --> s1.dc1, s2.dc1, s3.dc1 --> s1.dc2, s2.dc2, s3.dc2 --> their leader
//
// A step is about the hosts of dc1, or of the datacenter that it names: "crash
// leader in dc2". The name of a datacenter stands for all its hosts: "cut dc1 ->
// dc2". A request says which datacenter is to answer: "get color via a1.dc1 dc=dc2".
// Package wan decides how it travels, for the simulator as for the real agent.
//
//	go run ./cmd/sim run datacenter-goes-dark -html dark.html
//
// # Faults
//
// A fault is either a rate, which strikes with a probability whenever it can, or
// a step of the scenario. A step that is aimed at the leader waits until there
// is one. The [Ledger] counts how often each kind was configured, struck, and
// changed something. A run in which the faults did not come as configured
// fails. A scenario that comes with the program also fails if one of its faults
// did nothing or one of its triggers never fired.
//
// Three faults need a word:
//
//   - A clock only leaps ahead, because a monotonic clock does so. A follower
//     whose clock leaps by more than the lease's margin may vote while the old
//     leader still trusts its lease: leases need clocks that run almost alike
//     (thesis 6.4.1). Random runs leap by less.
//   - A server whose disk was wiped, or set back to an older copy, has forgotten
//     its promises. The cluster survives that as long as the others remember
//     theirs. Random runs break several things at once, so they wipe only
//     servers that were replaced or removed before ("wipe n3 if=out").
//   - A damaged message between servers, or a damaged datagram, is refused by
//     its checksum. Requests that an agent forwards over HTTP/2 have only TCP's
//     checksum, and are not damaged here.
//
// # From a failure to its reason
//
// A search plays random scenarios on all cores; its outcome does not depend on
// how many there are. After twenty seconds of faults, servers that make a quorum
// recover. They must do everything that is promised while the others stay in
// trouble. Then all recover. Other seeds have one fault at a time: they last
// up to 30 minutes, edit services and checks, or do an operator's chores.
//
//	go run ./cmd/sim search -seeds 1000 -only raft
//	go run ./cmd/sim shrink -seed 407 -only raft -o found.txt
//
// Shrinking leaves few faults, few servers and single requests. Where possible,
// a step then waits for an event ("when n2 leads, after it appends 7: cut n2 ->
// n3") instead of a time, so it still fits when an edit elsewhere changes the
// timing.
//
// With Options.Record a run keeps every event with its cause. That changes
// nothing in the run. [Scenario.Explain] plays a failing run again and tells what
// led to the failure; "sim run -html" draws it.
package sim
