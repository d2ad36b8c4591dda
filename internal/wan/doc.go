// Package wan keeps a directory of all datacenters and of their servers, and says
// which server gets a request for another datacenter.
//
// The servers of all datacenters gossip in one pool, the WAN pool. The directory is
// made from its members:
//
//	d := wan.New("dc1", serverID)
//	d.Update(pool.Members(), pool.RTT) // whenever the members change
//	d.Names()                          // [dc1 dc3 dc2]: the nearest first
//	d.Route("dc2", "")                 // its servers, as a forward.Pool
//
// A request goes from any agent to a server of its own datacenter, from there to one
// server of the other datacenter, and there to the leader if needed. Package forward
// selects the server for the step between the datacenters.
//
// One deadline holds for the whole way. A read is tried again on another server, a
// write that may have arrived never. What was forwarded once is not forwarded again.
//
// If gossip says that a server has failed, that is a hint: maybe only the link
// between two other datacenters is cut. Such a server is asked last, but it is asked.
//
// A name belongs to one cluster. Each server stores a [Binding] for each name, and
// routes only to servers of the bound cluster. Servers exchange their bindings in a
// [Message]: the higher version wins, and then the cluster that was seen first. Gossip
// can only suggest a cluster for a name that no other server has bound.
//
// [Missing] and [Directory.Refuse] keep the pool in order: all servers of a datacenter
// are in it, and no second cluster of a name. A refused cluster is a [Candidate] until
// it stops or an operator accepts it.
//
// No election, write or lookup in the own datacenter needs this package.
package wan
