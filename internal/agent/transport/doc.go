// Package transport carries what agents say to each other, apart from gossip.
//
// All of it goes to the server port (8300), in one of three protocols:
//
//	server  --- Links: messages of Raft ----------------> Port --> the server's core
//	client  --- Servers: short requests, as frames -----> Port --> Handler --> HTTP API
//	client  --- Servers: others, over HTTP/2 -----------> Port --> Handler --> HTTP API
//
// A client agent has no state. It forwards the requests of its users as they
// are:
//
//	servers := transport.NewServers(ctx, dialer, "dc1", hold, log)
//	servers.SetMembers(pool.Members())    // gossip knows the servers
//	http.Handle("/", servers.Proxy())
//
// forward.go drives package forward, which selects the server and never resends a
// write that may have been applied. leader.go lets it find the servers that have a
// leader. rpc_client.go has the requests that an agent makes for
// itself, for its services and for DNS; rpc_server.go is the server's side of them.
// Both sides of that are the interface [Cluster].
//
// Package trust encrypts the connections and decides who may open one
// (secure.go).
//
// A client remembers the cluster that it belongs to (owncluster.go), and a
// server of another cluster refuses it.
//
// A server sends requests for another datacenter to a server there, over the
// same port ([Datacenters]). Package wan knows those servers.
package transport
