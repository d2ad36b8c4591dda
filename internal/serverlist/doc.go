// Package serverlist holds the servers that a client agent should use.
//
// A client keeps a [List] and updates it whenever the gossip membership changes:
//
//	var list serverlist.List
//	list.Update(pool.Members(), "dc1", clientID)
//	servers.Update(list.Servers()) // a forward.Pool, which selects one for each request
//
// The list holds only the servers of one datacenter that belong to the client's own
// cluster, which [ClusterIdentity] records.
package serverlist
