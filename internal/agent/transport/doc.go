// Package transport carries all traffic between agents except gossip.
//
// The traffic goes to the server port (8300), mainly in three protocols:
//
//	server  --- Links: Raft messages -------------------> Port --> the server core
//	client  --- Servers: short requests, as frames -----> Port --> Handler --> HTTP API
//	client  --- Servers: other requests, over HTTP/2 ---> Port --> Handler --> HTTP API
//
// A client agent holds no cluster state. It forwards user requests unchanged:
//
//	servers := transport.NewServers(ctx, dialer, "dc1", leaderWait, log)
//	servers.SetMembers(pool.Members())    // servers are discovered by gossip
//	http.Handle("/", servers.Proxy())
//
// proxy.go relays those requests and their responses.
// forward.go drives package forward, which selects a server and never resends a
// write that may have been applied. leader.go helps it find the servers that
// have a leader, and rejection.go recognizes the responses that another server
// might improve on. protocols.go and streams.go hold the connections, and
// drain.go moves the agents off a stopping server. rpc_client.go sends the
// agent's own requests, which [Cluster] describes, and rpc_server.go serves
// them. DNS lookups belong to package lookup.
//
// Package trust encrypts the connections and decides who may open one
// (secure.go).
//
// A client records which cluster it belongs to (owncluster.go), and servers of
// other clusters reject its requests.
//
// A server forwards requests for another datacenter to a server there, over the
// same port ([Datacenters]). Package wan tracks those servers.
package transport
