// Package agent puts an agent together. It gives the pure cores what they do
// not have themselves: sockets, files, a clock and goroutines.
//
//	a, err := agent.Start(agent.Options{Config: cfg, Version: "1.0", Log: log})
//	...
//	err = a.Leave(ctx) // only if the agent goes for good
//	a.Stop()           // a leader hands over first
//
// # The parts
//
//	users                     other agents
//	HTTP, DNS                 gossip port (8301)       server port (8300)
//	   |                           |                        |
//	+--v---------+  +--------------v-------+  +-------------v-----------+
//	| api, dns   |  | gossip               |  | transport               |
//	| httpaccess |  | sockets, encryption, |  | messages of servers,    |
//	|            |  | joining              |  | forwarded requests      |
//	+--+---+-----+  +--------------+-------+  +-------------+-----------+
//	   |   |                       |                        |
//	   |   |  +--------------------v------------------------v-----+   +------+
//	   |   +->| driver (on servers): server.Server                |-->| disk |
//	   |      +------------------------^--------------------------+   +------+
//	   |                               | registrations
//	+--v-------------------------------+--+
//	| services: definitions, checks       |
//	+-------------------------------------+
//
// A client agent has no driver. Its gossip pool runs alone and tells it the
// servers; package transport forwards the requests of its users to one of them.
//
// Package loop runs each core on one goroutine. Package telemetry has the log
// stream and the metrics, package limit keeps others from using up the agent.
//
// # Where to look
//
//   - Start and stop: agent.go. The two roles: server.go and client.go.
//   - The way of a write: store.go, driver.go, disk.go.
//   - The way of a read: (*driver).Barrier in store.go. It usually asks nobody, because
//     the core publishes each new state atomically and a leader has a lease.
//   - Tokens: acl.go; for what agents ask for themselves, aclcluster.go. The agent that
//     answers checks the token. The one that the user asks checks the address: httpaccess.go.
//   - TLS, and who may use the server port: package trust. Certificates: package pki.
//   - The pool that connects datacenters: gossippools.go. How all servers of a
//     datacenter get into it, or out of it: federation.go. Names in other datacenters,
//     and queries that fail over: package lookup.
//
// Sockets, name lookups, random numbers and the disk of the log come from [Options], so
// that package faulttest can run whole clusters of agents under injected faults.
//
// # Invariants
//
//   - With a key, gossip is authenticated before it is parsed, and no key gets into a
//     log or an error.
//   - A loop never waits. What it sends goes into a bounded queue; beyond the bound it
//     is dropped, or reported as undelivered. So two loops cannot wait for each other.
//   - All ports are open before the agent tells anybody of itself, and the data
//     directory is locked before it is read.
//   - Persisted is called only after an fsync that covers the write. After one fsync
//     has failed it is never called again, and the agent stops.
package agent
