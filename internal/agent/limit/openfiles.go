package limit

// OpenFiles is the system's limit on the agent's open files, including connections. A
// server that cannot open its next log segment stops, so incoming connections get only
// a share of the limit:
//
//	reserved        100, for the log, snapshots, links to servers and checks
//	the remainder   HTTP             1/2 on a server, 3/4 on a client agent
//	                the server port  1/4
//	                DNS over TCP     1/8, and as much again for queries to recursors
//	                gossip over TCP  1/16 for each pool
//
// The Go runtime has already raised the soft limit to the hard limit.
type OpenFiles int

const (
	reservedFiles = 100
	LowFileLimit  = 4096    // the agent warns if the limit is below this
	maxFileLimit  = 1 << 20 // upper bound; also assumed if the limit is unknown
)

// share returns the fraction num/denom of the unreserved files, capped at limit.
func (n OpenFiles) share(num, denom, limit int) int {
	return max(1, min(limit, (int(n)-reservedFiles)*num/denom))
}

// HTTPConns returns the maximum number of HTTP connections.
func (n OpenFiles) HTTPConns(isServer bool) int {
	if isServer {
		return n.share(1, 2, maxFileLimit)
	}
	return n.share(3, 4, maxFileLimit)
}

// ServerPortConns returns the maximum number of connections to the server port, at most
// limit.
func (n OpenFiles) ServerPortConns(limit int) int { return n.share(1, 4, limit) }

// GossipConns returns the maximum number of incoming connections to one gossip port, at
// most limit.
func (n OpenFiles) GossipConns(limit int) int { return n.share(1, 16, limit) }

// DNSConns returns the maximum number of TCP connections for each DNS address, at most
// limit.
func (n OpenFiles) DNSConns(addresses, limit int) int { return n.share(1, 8*max(1, addresses), limit) }
