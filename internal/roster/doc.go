// Package roster reads from gossip which agents are servers, and which of them a
// client asks.
//
// Every agent gossips some tags about itself, and [AgentOf] reads them:
//
//	a server   role=consul  dc=dc1  port=8300  build=1.2.0  level=2  cluster=9f3c0a
//	a client   role=node    dc=dc1             build=1.2.0
//
// A client keeps a [ServerList] and updates it whenever members come or go:
//
//	var list roster.ServerList
//	list.Update(pool.Members(), "dc1", clientID)
//	servers.Update(list.Servers()) // a forward.Pool, which selects one for each request
//
// The list holds the servers of one datacenter, and of those only the ones that
// belong to the client's own cluster. [Home] remembers which cluster that is.
package roster
