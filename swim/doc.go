// Package swim tells each member of a group which other members are alive.
//
// Members ping each other. A member that does not answer is suspected, and is
// declared dead if it does not object in time. News of members spreads by
// gossip: each message carries some. The protocol is SWIM with the improvements
// of memberlist and Lifeguard.
//
// # Use
//
// A [Pool] is one member's part in the protocol. It has no clock, no socket and
// no goroutine. Its driver, the program around it, tells it what the time is and
// what has arrived, and then carries out the [Effects]:
//
//	cfg := swim.DefaultLAN()
//	cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = "web-1", id, addr, rng
//	pool, err := swim.New(now, cfg)
//	pool.Join(now, seed) // the address of any member
//	for {
//		// Wait for one of these, and make the call:
//		//   a datagram arrives               pool.Packet(now, from, b)
//		//   another member opens a stream    pool.StreamRequest(now, from, b)
//		//   a stream brings a reply          pool.StreamReply(now, id, b, err)
//		//   the time is pool.Deadline()      pool.Tick(now)
//		e := pool.Effects() // datagrams and streams to send, events to act on
//	}
//
// The example of Pool runs two members in one loop. The same seed and the same
// calls give the same effects, byte for byte: all randomness comes from
// Config.Rand, and nothing depends on the order of a map.
//
// # How it works
//
// In each protocol period a member probes one other member:
//
//	web-1                      web-2                  web-3
//	  | ping                     |                      |
//	  |------------------------->X                      |
//	  | no ack: ask web-3 to ping web-2                 |
//	  |------------------------------------------------>|
//	  |                          X<---------------------|
//	  | still no ack: suspect web-2, and tell the others|
//	  |                                                 |
//	  | no refutation in time: declare web-2 dead       |
//
// A suspect that is alive hears of the suspicion and refutes it. It raises its
// incarnation, a number that only the member itself may raise, and says that it
// is alive. The more members agree on a suspicion, the sooner it ends. A member
// goes through these states:
//
//	        no ack             no refutation         ReapAfter
//	[Alive] ------> [Suspect] ---------------> [Dead] ---------> forgotten
//	 |  ^  ^            |                       |  |                 ^
//	 |  |  +--refutes---+                       |  | ForceLeave      |
//	 |  |                                       |  v                 |
//	 |  +-- a higher incarnation ---------------+--[Left] -----------+
//	 |                                              ^  |  prune      |
//	 +----------------- Leave ----------------------+  +-> [Pruned] -+
//
// Gossip may miss a member. So from time to time two members exchange all that
// they know, which is called a push-pull. It also brings a new member up to date
// and joins the two halves of a group after a network partition.
//
// # Invariants
//
//   - Of two claims about a member the one with the higher incarnation wins. At
//     the same incarnation the later state wins. So members that hear the same
//     claims agree, in whatever order the claims arrive.
//   - Only the member itself raises its incarnation: to refute, to change its
//     tags, or to go above what the group remembers of it. A restarted node may
//     begin at incarnation 0, because a join first asks what the group remembers.
//   - A name belongs to one node. While the first node is alive, or failed less
//     than ReclaimAfter ago, another node with its name is refused and reported.
//   - Two nodes can still get the same name while a partition divides the group.
//     Then each member keeps the node that it knew first and reports the other.
//     Claims about one are never taken for claims about the other. When one of
//     them goes, the other takes its place.
//   - A node that returns with its ID at another address has moved, unless a
//     process at the old address still answers to its name.
//   - A member declares another dead only after it has suspected that member
//     itself, for as long as its own settings say. If others say that a live
//     member is dead, that only begins a suspicion or shortens one.
//   - A forgotten member is not learned again from others that remember it a
//     little longer.
//   - All memory is bounded: members, names, tags, queued updates, relayed pings,
//     exchanges. What does not fit is dropped and counted in [Stats].
//
// # Where to find what
//
//	The life of a member
//	  it is probed                      probe.go        startProbe
//	  it is suspected                   probe.go        probeFailed
//	  it is warned, and can refute      suspicion.go    warn, recordContact
//	  it refutes                        update.go         applySelfClaim
//	  it is declared dead               suspicion.go    tickSuspects
//	  it joins                          join.go         Join, admission
//	  it is kept out of the group       admission.go     strangers
//	  it leaves, or is made to          leave.go        Leave, ForceLeave
//	  it is forgotten                   members.go      tickReap
//
//	News
//	  a claim about a member arrives    update.go         hear
//	  which of two claims wins          claim.go        supersedes
//	  news is sent                      gossip.go       tickGossip, queue
//	  two members exchange everything   pushpull.go     tickPushPull, merge
//	  a failed member is tried again    pushpull.go     reconnects
//	  a user event is sent              event.go        Fire
//
//	The rest
//	  the types of the interface        types.go, config.go, stats.go
//	  calls from the driver             pool.go         Tick, Packet
//	  requests and replies on streams   stream.go       StreamRequest
//	  messages as bytes                 codec.go, claim.go
//	  distances between members         coordinates.go
//	  the sentences of the log          steps.go
//	  help for simulators               simulation.go
//
// # Formats
//
// Every message is a header and sections. A datagram is one message of at most
// MaxPacket bytes. A stream carries one message each way, of at most MaxStream
// bytes. Lengths, counts, incarnations and sequence numbers are uvarints. A
// string is its length and its bytes. All other numbers are big-endian.
//
//	0         1                 5
//	+---------+-----------------+----------------+---------+---------+-----
//	| version | CRC-32C of what | label (string) | section | section | ...
//	|  = 1    | follows (u32)   |                |         |         |
//	+---------+-----------------+----------------+---------+---------+-----
//
//	section:
//	+-----------+--------+------ ... ------+
//	| kind (u8) | length | length bytes    |
//	+-----------+--------+------ ... ------+
//
// The checksum also covers the version. A receiver skips a section of an unknown
// kind. It drops a message as a whole if one of its sections is malformed. These
// are the kinds and their contents:
//
//	 1 ping       seq | name of the member that is meant
//	 2 ack        seq | coordinate of the sender, if it keeps one
//	 3 nack       seq
//	 4 ping-req   seq | name | address | wants a nack (0 or 1)
//	16 alive      description
//	17 suspect    incarnation | name | ID hash | accuser's name
//	18 dead       incarnation | name | ID hash | accuser's name
//	19 left       incarnation | name | ID hash | accuser's name
//	20 pruned     incarnation | name | ID hash | accuser's name
//	24 event      Lamport time | ID (16 bytes) | name | payload | node | service | tag
//	32 join       node                          (stream, asks for admission)
//	33 members    count | record ...            (stream, request and reply)
//	34 refusal    the node that has the name    (stream, reply to join)
//	35 clock      Lamport time                  (datagram and stream)
//
//	ID hash:      CRC-32C of the member's ID (u32)
//	node:         name | ID | address
//	description:  incarnation | name | ID | address | protocols (2 x u8) | tags
//	record:       state (u8) | seconds since it ended | description |
//	              accuser's name, if the state is suspect
//	address:      4 or 16 | that many bytes of IP | port (u16)
//	coordinate:   88 bytes, see package coordinate
//	tags:         length in bytes | key | value | key | value ..., by key
//
// The first record of a members section describes the sender. The same message
// carries the clock of user events and the newest user events.
//
// # Sources
//
// Comments cite two papers by a short name. swim: Das, Gupta, Motivala, "SWIM:
// Scalable Weakly-consistent Infection-style Process Group Membership Protocol",
// DSN 2002. lifeguard: Dadgar, Phillips, Currey, "Lifeguard: Local Health
// Awareness for More Accurate Failure Detection", 2017, arXiv 1707.00788.
// Push-pull, gossip between probes, the fallback probe by stream and the
// reconnects come from HashiCorp's memberlist and Serf.
package swim
