// Package forward decides which server gets a forwarded request, when to give up
// on that server, and whether to try another. Client agents use it for their own
// datacenter, servers for other datacenters, and the simulator for both.
//
// A [Pool] holds the servers of one datacenter. A [Request] is a state machine that the
// caller advances with Step:
//
//	r := pool.NewRequest(now, forward.Options{Read: true, LeaderWait: 7 * time.Second})
//	e := r.Step(now, forward.Tick)     // e.Send is the server; call again at e.Wake
//	e = r.Step(now, forward.Responded) // or another outcome of the attempt
//
// Requests keep going to the same server as long as it works. A timeout cannot
// distinguish a slow request from a dead server, so a request that has been waiting
// triggers probes. A probe asks a server which leader it knows. Probes are shared by
// all requests, and an idle agent sends none.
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
//   - An attempt is abandoned before its timeout only if its server is unresponsive or
//     has no leader, and another server has responded recently.
//   - After a server rejects a request because it has no leader, the request is sent
//     only to a server that has reported a leader since then.
//   - Retry budgets count from the start of the current outage, not from the arrival of
//     the request. A blocking query survives any number of failures, one at a time.
package forward
