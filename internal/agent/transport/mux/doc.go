// Package mux carries short HTTP requests and their answers as frames, many at
// a time on one connection. It is how a client agent passes its users' requests
// to a server: beside what HTTP/2 does for each request (flow control, headers
// that are compressed one by one, a few goroutines) the work that such a
// request asks for is small.
//
//	c := mux.NewClient(ctx, dial) // an http.RoundTripper
//	if mux.Fits(req) {
//		resp, err := c.RoundTrip(req) // ErrTooLong: the answer is, so ask in another way
//	}
//
//	err := mux.Serve(ctx, conn, reader, handler, log) // on the other side
//
// What fits is whole in memory on both sides: a body of at most MaxBody, an
// answer of at most MaxResponse. There is no flow control and none is needed.
// Longer or slower requests should go another way.
//
// # The wire
//
// The server begins with one byte, the version. Then each side sends frames
// (package wire) with one of these payloads. A string is a length, a uvarint,
// and its bytes; headers are their number, a uvarint, and for each a name and a
// value.
//
//	          0              8
//	         +--------------+--------+--------+------+---------+-- ... --+
//	request  | id (u64)     | method | target | host | headers | body    |
//	         +--------------+--------+--------+------+---------+-- ... --+
//	         | id (u64)     | outcome (u8) | status  | headers | body    |  answer
//	         +--------------+--------------+---------+---------+-- ... --+
//	         | 0            |                                               a sign of life
//	         +--------------+
//
// Answers come in any order. A client that hears nothing for 5 s sends a sign
// of life, which the server returns; if nothing comes for another 5 s the
// connection counts as broken. A server gives up a client that is silent for
// longer than that.
//
// Invariants:
//
//   - An id is used once on a connection; an answer that nobody waits for any
//     more is dropped.
//   - An error that is a *net.OpError with the Op "dial" means that the server
//     has certainly not seen the request. Any other means that it may have.
//   - One write carries all that is queued at that moment.
//   - No request keeps the reader of its connection from reading on: one that
//     is one too many is answered with 429.
package mux
