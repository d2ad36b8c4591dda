// Package crowd simulates large gossip pools. Hundreds or thousands of members run the
// production code of package swim on one goroutine, in virtual time, over a network
// that delays and drops datagrams. Package experiment uses it to reproduce the figures
// of the SWIM and Lifeguard papers. It is exported only for the project's own commands.
//
//	c := crowd.New(crowd.Config{Members: 1000, Seed: 1, Gossip: swim.DefaultLAN(), Loss: 0.01})
//	c.Run(30 * time.Second)
//	c.Kill(7)
//	c.Run(60 * time.Second)
//	// c.OnEvent was called with each member's membership events
//
// Initially, all members know each other at incarnation 0. Their protocol periods start
// at random times, as in a long-running pool. The same configuration always gives
// exactly the same run.
//
// A datagram takes between Delay and Delay+Jitter and is lost with probability Loss. A
// stream exchange takes three times as long as a datagram. A member that is down
// refuses the connection.
//
// A member may stall: it repeatedly gets no CPU, or handles no messages, for some time
// and then runs briefly. During a stall, datagrams queue in its socket buffer and are
// dropped once the buffer is full.
//
// Package world simulates complete servers with disks, connections and faults. That
// costs more per agent, so world handles dozens of agents, while this package handles
// thousands.
package crowd
