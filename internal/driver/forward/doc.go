// Package forward decides which server gets a forwarded request, when to give up
// on that server, and whether to try another. Client agents use it for their own
// datacenter, servers for other datacenters, and the simulator for both.
//
// A [Pool] holds the servers of one datacenter. A [Request] is a step function:
//
//	r := pool.NewRequest(now, forward.Options{Read: true, Hold: 7 * time.Second})
//	e := r.Step(now, forward.Tick)     // e.Send is the server; call again at e.Wake
//	e = r.Step(now, forward.Responded) // or whatever became of the attempt
//
// Requests stay with one server while it works. A timeout cannot tell a slow
// request from a dead server, so a request that waits triggers probes, which ask a
// server for its leader. All requests share them, and an idle agent sends none.
//
//	0 ms     a write goes to s1, the leader, which has just been partitioned
//	250 ms   no response: probe s1
//	450 ms   no response to the probe either: probe s2 and s3
//	550 ms   s2 reports a new leader: new requests go to s2
//	850 ms   the write fails with an unknown outcome
//
// Invariants:
//
//   - A write that may have reached a log is never sent again.
//   - Before its timeout, an attempt is abandoned only if its server is silent or
//     has no leader, and another server has just responded.
//   - After a server has rejected a request for lack of a leader, the request goes
//     only to a server that has reported a leader since.
package forward
