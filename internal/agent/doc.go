// Package agent assembles a running agent. It supplies the deterministic cores with the
// sockets, files, clock and goroutines that they lack.
//
//	a, err := agent.Start(agent.Options{Config: cfg, Version: "1.0", Log: log})
//	...
//	err = a.Leave(ctx) // only when leaving permanently
//	a.Stop()           // a leader transfers leadership first
//
// # Components
//
//	users                     other agents
//	HTTP, DNS                 gossip port (8301)       server port (8300)
//	   |                           |                        |
//	+--v---------+  +--------------v-------+  +-------------v-----------+
//	| api, dns   |  | gossip               |  | transport               |
//	| httpaccess |  | sockets, encryption, |  | server messages,        |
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
// A client agent has no driver. Its gossip pool runs standalone and discovers the
// servers, and package transport forwards user requests to one of them.
//
// Package loop runs each core on a single goroutine. Package telemetry provides the log
// stream and metrics, and package limit protects the agent from resource exhaustion.
//
// # Where to look
//
//   - Startup and shutdown: agent.go. The two roles: server.go and client.go.
//   - What a request passes through on each port: handlers.go.
//   - The write path: store.go, driver.go, disk.go.
//   - The read path: (*driver).Barrier in store.go. It usually needs no round trip,
//     because the core publishes each new state atomically and the leader holds a
//     lease.
//   - Tokens: acl.go, and aclcluster.go for requests that agents make on their own
//     behalf. The agent that serves a request checks its token. The agent that receives
//     it from the user checks the source address: httpaccess.go.
//   - The cluster's security mode: security.go. The files: package datadir.
//   - TLS and access to the server port: package trust. Certificates: package pki.
//   - The WAN pool and the list of datacenters: package federation.
//   - DNS lookups, their cache, and prepared query failover: package lookup.
//
// Sockets, name resolution, random numbers and the file system come from [Options],
// so that package faulttest can run whole clusters of agents under injected faults.
//
// # Invariants
//
//   - If a gossip key is set, gossip is authenticated before it is parsed. Keys never
//     appear in logs or errors.
//   - A loop never blocks. It sends through bounded queues, and a message that does not
//     fit is dropped or reported as undelivered, so two loops cannot deadlock.
//   - All ports are open before the agent announces itself, and the data directory is
//     locked before it is read.
//   - The core's Persisted method is called only after an fsync that covers the write.
//     Once an fsync has failed, Persisted is never called again and the agent stops.
package agent
