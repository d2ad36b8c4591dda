// Package memnet implements an in-memory TCP and UDP network with delay, packet loss,
// partitions and slow links. It blocks only on timers and condition variables, so it
// runs in virtual time inside a testing/synctest bubble.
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
// sending to it. A paused host accepts connections, but does not respond on them.
//
// A rule with a Bandwidth is a slow link. Connections take turns on it, one packet each,
// so a large transfer delays only the data behind it on its own connection. There is no
// congestion control or keepalive.
//
// Write blocks while the connection holds 10 MiB that the peer has not read, or the
// Buffer of a rule. A goroutine that waits for a sync.Mutex keeps virtual time from
// advancing, so do not give a small Buffer to a sender that holds a contended mutex
// while it writes. The HTTP/2 client of net/http does; its servers do not. FromPort
// selects only the server's direction:
//
//	n.AddRule(memnet.Rule{From: addrB, FromPort: 8300, Bandwidth: 50_000, Buffer: 64 << 10})
package memnet
