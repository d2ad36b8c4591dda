// Package memnet implements an in-memory TCP and UDP network with delay, packet loss
// and partitions. It blocks only on timers and condition variables, so it runs in
// virtual time inside a testing/synctest bubble.
//
//	n := memnet.New(seed)
//	a, b := n.Boot(addrA), n.Boot(addrB) // each is a network.Network
//	l, err := b.Listen("tcp", "127.0.0.2:8300")
//	c, err := a.DialContext(ctx, "tcp", "127.0.0.2:8300")
//
//	heal := n.AddRule(memnet.Rule{From: addrA, To: addrB, Port: 8300, Loss: 1})
//	b.PowerOff()
//
// # The model
//
// A [Rule] delays or drops packets in one direction, to one port or to all. A
// datagram is delayed independently of the others, so datagrams can be reordered.
//
// Each Write on a TCP connection is one segment. If a segment or its acknowledgment is
// dropped, the segment is retransmitted with exponential backoff and blocks the
// segments after it. Under a one-way partition, a request can therefore arrive even
// though its response never does:
//
//	a --- request ---> b     delivered
//	a  x-- ack ------- b     dropped: a retransmits after 0.2 s, 0.4 s, 0.8 s, ...
//
// A killed host closes its sockets, so its peers notice immediately. A host that loses
// power goes silent; after it reboots, it resets any old connection that is still
// sending to it.
//
// There is no flow control, congestion control or keepalive, and Write never blocks.
// That is deliberate: net/http holds a mutex while it writes, and a goroutine that
// waits for a mutex keeps virtual time from advancing.
package memnet
