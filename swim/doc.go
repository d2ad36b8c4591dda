// Package swim implements the SWIM gossip protocol, which lets each member of a pool
// track which other members are alive. Other programs may import it.
//
// Members ping each other. A member that does not respond is suspected, and is declared
// dead unless it refutes the suspicion in time. Membership updates spread by gossip,
// piggybacked on every message. The implementation includes the extensions from
// memberlist and Lifeguard.
//
// # Use
//
// A [Pool] runs the protocol for one member. It has no clock, sockets or goroutines.
// The calling program, known as the driver, passes in the current time and incoming
// messages, and then applies the resulting [Effects]:
//
//	cfg := swim.DefaultLAN()
//	cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = "web-1", id, addr, rng
//	pool, err := swim.New(now, cfg)
//	pool.Join(now, seed) // the address of any member
//	for {
//		// Wait for one of these events and call the matching method:
//		//   a datagram arrives               pool.Packet(now, from, b)
//		//   another member opens a stream    pool.StreamRequest(now, from, b)
//		//   a reply arrives on a stream      pool.StreamReply(now, id, b, err)
//		//   pool.Deadline() is reached       pool.Tick(now)
//		e := pool.Effects() // datagrams and streams to send, events to act on
//	}
//
// The Pool example runs two members in one loop. A Pool is deterministic: the same seed
// and the same calls produce byte-identical effects, because all randomness comes from
// Config.Rand and nothing depends on map iteration order.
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
//	  | still no ack: suspect web-2 and gossip it       |
//	  |                                                 |
//	  | no refutation in time: declare web-2 dead       |
//
// A healthy member whose targets are unreachable probes several members per period, so
// that a mass failure is detected almost as quickly as a single one.
//
// A suspect that is still alive learns of the suspicion and refutes it: it increments
// its incarnation number, which no other member may change, and announces that it is
// alive. The more members confirm a suspicion, the sooner it times out. A member moves
// through these states:
//
//	        no ack             no refutation         ReapAfter
//	[Alive] ------> [Suspect] ---------------> [Dead] ---------> reaped
//	 |  ^  ^            |                       |  |                 ^
//	 |  |  +--refutes---+                       |  | ForceLeave      |
//	 |  |                                       |  v                 |
//	 |  +-- a higher incarnation ---------------+--[Left] -----------+
//	 |                                              ^  |  prune      |
//	 +----------------- Leave ----------------------+  +-> [Pruned] -+
//
// Gossip can miss a member, so pairs of members periodically exchange their full state
// in a push-pull. A push-pull also brings a new member up to date and merges the two
// halves of a pool after a network partition.
//
// # Invariants
//
//   - A claim is a statement that a member has a given state at a given incarnation. Of
//     two claims about a member, the one with the higher incarnation wins. If the
//     incarnations are equal, the winner is the state that comes later in the order
//     Alive, Suspect, Dead, Left, Pruned. Members that receive the same claims
//     therefore agree, regardless of arrival order.
//   - Only a member itself raises its incarnation: to refute a claim, to change its
//     tags, or to exceed the incarnation that the pool has on record for it. A
//     restarted node can start at incarnation 0, because a join first fetches that
//     record.
//   - A name belongs to one node. While that node is alive, or failed less than
//     ReclaimAfter ago, any other node with the same name is rejected and reported.
//   - Two nodes can still acquire the same name during a partition. Each member then
//     keeps the node that it learned of first and reports the other as a conflict.
//     Claims about one node are never applied to the other. When one of the two fails
//     or leaves, the other takes over the name.
//   - A node that returns with the same ID at a new address is treated as having moved,
//     unless a process at the old address still acks pings for its name.
//   - A member declares a peer dead only after its own suspicion of that peer has timed
//     out, according to its own settings. A claim from another member that a live peer
//     is dead only starts or shortens a suspicion.
//   - Once a member has been reaped (removed from the member list), it is not added
//     again by peers that reap it slightly later.
//   - All memory use is bounded: members, names, tags, queued updates, relayed pings
//     and stream exchanges. Anything over a limit is dropped and counted in [Stats],
//     except that a new member displaces those that failed or left longest ago.
//
// # Source layout
//
//	Member lifecycle
//	  probing                           probe.go        tickProbe
//	  starting a suspicion              probe.go        probeFailed
//	  warning a suspect                 suspicion.go    warnSuspect, recordContact
//	  refuting                          update.go       applySelfClaim
//	  declaring a member dead           suspicion.go    tickSuspects
//	  joining                           join.go         Join, handleJoinRequest
//	  rejecting new members             admission.go    checkAdmission
//	  leaving                           leave.go        Leave, ForceLeave
//	  reaping                           members.go      tickReap, evictOldest
//
//	Dissemination
//	  applying a claim about a member   update.go       applyUpdate
//	  precedence of claims              claim.go        supersedes
//	  sending updates                   gossip.go       tickGossip, queue
//	  exchanging full state             pushpull.go     tickPushPull, merge
//	  reconnecting to failed members    pushpull.go     shouldReconnect
//	  sending user events               event.go        Fire
//
//	Supporting code
//	  API types                         types.go, config.go, stats.go
//	  entry points for the driver       pool.go         Tick, Packet
//	  requests and replies on streams   stream.go       StreamRequest
//	  wire encoding                     codec.go, claim.go
//	  network coordinates               coordinates.go
//	  log messages and tracepoints      tracepoints.go
//	  helpers for simulators            simulation.go
//
// # Formats
//
// A message consists of a header followed by sections. A datagram holds one message of
// at most MaxPacket bytes. A stream carries one message in each direction, of at most
// MaxStream bytes. Lengths, counts, incarnations and sequence numbers are uvarints; all
// other numbers are big-endian. Strings are length-prefixed.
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
// The checksum also covers the version. A receiver skips sections of unknown kinds, and
// drops the whole message if any section is malformed. The section kinds and their
// contents are:
//
//	 1 ping       seq | name of the target
//	 2 ack        seq | coordinate of the sender, if enabled
//	 3 nack       seq
//	 4 ping-req   seq | name | address | wants a nack (0 or 1)
//	16 alive      description
//	17 suspect    incarnation | name | ID hash | accuser's name
//	18 dead       incarnation | name | ID hash | accuser's name
//	19 left       incarnation | name | ID hash | accuser's name
//	20 pruned     incarnation | name | ID hash | accuser's name
//	24 event      Lamport time | ID (16 bytes) | name | payload | node | service | tag
//	32 join       node                          (stream, requests admission)
//	33 members    count | record ...            (stream, request and reply)
//	34 rejection  the node that holds the name  (stream, reply to join)
//	35 clock      Lamport time                  (datagram and stream)
//
//	ID hash:      CRC-32C of the member's ID (u32)
//	node:         name | ID | address
//	description:  incarnation | name | ID | address | protocols (2 x u8) | tags
//	record:       state (u8) | seconds since failed or left | description |
//	              accuser's name, if the state is suspect
//	address:      4 or 16 | that many bytes of IP | port (u16)
//	coordinate:   88 bytes, see package coordinate
//	tags:         length in bytes | key | value | key | value ..., sorted by key
//
// The first record of a members section describes the sender. The same message also
// carries the Lamport clock and the most recent user events.
//
// # Sources
//
// Comments cite two papers by short name. "swim" is Das, Gupta, Motivala, "SWIM:
// Scalable Weakly-consistent Infection-style Process Group Membership Protocol", DSN
// 2002. "lifeguard" is Dadgar, Phillips, Currey, "Lifeguard: Local Health Awareness for
// More Accurate Failure Detection", 2017, arXiv 1707.00788. Push-pull, gossip between
// probes, the fallback probe over a stream and reconnection come from HashiCorp's
// memberlist and Serf.
package swim
