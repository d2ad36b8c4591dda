// Package roster uses gossip to determine which agents are servers, and which servers a
// client agent should use.
//
// Every agent gossips tags about itself, which [ParseAgent] parses:
//
//	a server   role=consul  dc=dc1  port=8300  build=1.2.0  level=2  cluster=9f3c0a
//	a client   role=node    dc=dc1             build=1.2.0
//
// A client keeps a [ServerList] and updates it whenever the membership changes:
//
//	var list roster.ServerList
//	list.Update(pool.Members(), "dc1", clientID)
//	servers.Update(list.Servers()) // a forward.Pool, which selects one for each request
//
// The list holds only the servers of one datacenter that belong to the client's own
// cluster, which [ClusterIdentity] records.
package roster
