// Package mux multiplexes short HTTP requests and their responses as frames on
// one connection. A client agent uses it to forward user requests to a server,
// because HTTP/2's per-request overhead (flow control, header compression and
// several goroutines) exceeds the work that such a request needs.
//
//	c := mux.NewClient(ctx, dial) // an http.RoundTripper
//	if mux.Fits(req) {
//		resp, err := c.RoundTrip(req) // on ErrTooLong, use another transport
//	}
//
//	err := mux.Serve(ctx, conn, handler, draining, log) // on the server
//
// Both sides hold each message entirely in memory: a request body of at most
// MaxBody bytes, and a response of at most MaxResponse bytes. No flow control is
// needed. Larger or slower requests should use another transport. A frame delays all
// those behind it, so the response to a read, which the client can repeat elsewhere,
// may have only MaxRead bytes. Older servers allow MaxResponse for reads too.
//
// # Wire format
//
// The server first sends one byte, the version. Then each side sends frames
// (package wire) with one of the payloads below. A string is a uvarint length
// followed by its bytes. Headers are a uvarint count followed by a name and a
// value for each.
//
//	          0              8
//	         +--------------+--------+--------+------+---------+-- ... --+
//	request  | id (u64)     | method | target | host | headers | body    |
//	         +--------------+--------+--------+------+---------+-- ... --+
//	         | id (u64)     | outcome (u8) | status  | headers | body    |  response
//	         +--------------+--------------+---------+---------+-- ... --+
//	         | 0            |                                               heartbeat
//	         +--------------+--------------+
//	         | 0            | 1 (u8)       |                                goodbye
//	         +--------------+--------------+
//
// Responses may arrive in any order. A client sends a heartbeat every 5 s, which the
// server echoes. A client closes the connection if no frame begins for 10 s, and a server
// after 30 s. A frame that has begun may take as long as it makes progress (package
// progress).
//
// A server that is about to stop says goodbye. The client then sends no more requests, and
// disconnects once it has all its responses. Older clients ignore a goodbye.
//
// Invariants:
//
//   - An ID is used only once per connection. A response to an abandoned request is
//     dropped.
//   - A *net.OpError with Op "dial" means that the server has definitely not seen the
//     request. Any other error means that it may have.
//   - One write sends all frames that are queued at that moment.
//   - A request never blocks the connection's reader. A request over the concurrency
//     limit gets status 429.
package mux
