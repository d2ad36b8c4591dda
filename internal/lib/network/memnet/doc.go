// Package memnet is a TCP and UDP network in memory, with delay, packet loss and
// partitions. It waits only on timers and condition variables, so inside a
// testing/synctest bubble it runs in virtual time.
//
//	n := memnet.New(seed)
//	a, b := n.Boot(addrA), n.Boot(addrB) // each is a network.Network
//	l, err := b.Listen("tcp", "127.0.0.2:8300")
//	c, err := a.DialContext(ctx, "tcp", "127.0.0.2:8300")
//
//	heal := n.Add(memnet.Rule{From: addrA, To: addrB, Port: 8300, Loss: 1})
//	b.PowerOff()
//
// # The model
//
// A [Rule] delays or drops packets in one direction, to one port or to all. A
// datagram is delayed independently of the others, so datagrams can be reordered.
//
// Each Write on a TCP connection is one segment. A segment that is dropped, or whose
// acknowledgment is dropped, is retransmitted with exponential backoff, and holds up
// the segments behind it. So under a one-way partition a request can arrive although
// its response never does:
//
//	a --- request ---> b     delivered
//	a  x-- ack ------- b     dropped: a retransmits after 0.2 s, 0.4 s, 0.8 s, ...
//
// A host that is killed closes its sockets, and its peers notice at once. A host that
// loses power is silent; once it boots again, it resets the old connections that still
// send to it.
//
// There is no flow control, congestion control or keepalive, and Write never blocks.
// That is deliberate: net/http holds a mutex while it writes, and a goroutine that
// waits for a mutex keeps virtual time from advancing.
package memnet
