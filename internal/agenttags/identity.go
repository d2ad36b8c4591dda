package agenttags

import "praetor/raft"

// Identity identifies a cluster and its recovery epoch. With each request to a server,
// an agent sends the identity that it expects the server to have. The zero value
// matches any server.
type Identity struct {
	Cluster raft.ClusterID
	Epoch   raft.Epoch // the latest recovery that the agent has seen
}

// Accepts reports whether an agent that expects id may use a server with the given
// identity. The server must belong to the same cluster and must not have missed a
// recovery.
func (id Identity) Accepts(server Identity) bool {
	return id.Cluster == 0 || id.Cluster == server.Cluster && id.Epoch <= server.Epoch
}
