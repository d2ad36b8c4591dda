// Package wan maintains a directory of all datacenters and their servers, and routes
// requests to other datacenters.
//
// The servers of all datacenters gossip in a single pool, the WAN pool. The directory
// is built from its members:
//
//	d := wan.New("dc1", serverID)
//	d.Update(pool.Members(), pool.RTT) // whenever the members change
//	d.Names()                          // [dc1 dc3 dc2]: the nearest first
//	d.Route("dc2", "")                 // its servers, as a forward.Pool
//
// A request travels from any agent to a server in the local datacenter, then to a
// server in the target datacenter, and then to that datacenter's leader if necessary.
// Package forward selects the server for the hop between datacenters.
//
// One deadline covers the whole route. A read is retried on another server, but a write
// that may have been received is never retried. A request is forwarded between
// datacenters at most once.
//
// A failure reported by gossip is only a hint, because the broken link may be between
// two other datacenters. A failed server is therefore still tried, after all other
// servers.
//
// A datacenter name belongs to one cluster. Each server stores a [Binding] for each
// name and routes only to servers of the bound cluster. Servers exchange their bindings
// in a [Message]; the higher version wins, and ties go to the cluster that was seen
// first. A cluster that appears in gossip is bound to its name only if no other server
// already has a binding for that name.
//
// [MissingServers] finds the servers of a datacenter that have yet to join the pool,
// and [Directory.CheckAdmission] keeps out a second cluster with the same name. A
// rejected cluster is a [Candidate] until it stops or an operator accepts it.
//
// Elections, writes and lookups in the local datacenter do not depend on this package.
package wan
