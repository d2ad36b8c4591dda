package limit

// OpenFiles is how many files the system lets the agent have open, including
// connections. A server that cannot open the next segment of its log stops. The
// connections of others therefore get only a share of the files:
//
//	the agent itself   100, for its log, snapshots, links to servers and checks
//	of the others      HTTP             a half, on a client agent three quarters
//	                   a server's port  a quarter
//	                   DNS over TCP     an eighth
//	                   gossip over TCP  a sixteenth in each pool
//
// Go has already raised the limit to the highest that the agent may set itself.
type OpenFiles int

const (
	reservedFiles = 100
	FewFiles      = 4096    // the agent logs a warning if there are fewer
	manyFiles     = 1 << 20 // assumed if the limit is unknown
)

// share returns a part of the files that the agent does not need itself, but at
// most limit.
func (n OpenFiles) share(num, denom, limit int) int {
	return max(1, min(limit, (int(n)-reservedFiles)*num/denom))
}

// HTTP returns how many HTTP connections there may be.
func (n OpenFiles) HTTP(server bool) int {
	if server {
		return n.share(1, 2, manyFiles)
	}
	return n.share(3, 4, manyFiles)
}

// Port returns how many connections a server's port may have.
func (n OpenFiles) Port(limit int) int { return n.share(1, 4, limit) }

// Gossip returns how many connections others may have to one gossip port.
func (n OpenFiles) Gossip(limit int) int { return n.share(1, 16, limit) }

// DNS returns how many connections each of so many addresses may have.
func (n OpenFiles) DNS(addresses, limit int) int { return n.share(1, 8*max(1, addresses), limit) }
