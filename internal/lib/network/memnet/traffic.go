package memnet

import "net/netip"

// A Route leads from a machine to a TCP port.
type Route struct {
	From netip.Addr
	To   netip.AddrPort
}

// Traffic counts what a machine has sent along a Route.
type Traffic struct {
	Dials       int // including those that were refused, timed out or are still in progress
	Connections int // dials that succeeded
	Bytes       int // written to those connections, not read from them
}

// Traffic returns the traffic on each route since the network was created.
func (n *Net) Traffic() map[Route]Traffic {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := make(map[Route]Traffic, len(n.traffic))
	for route, t := range n.traffic {
		all[route] = *t
	}
	return all
}

// countDial counts a dial, and returns the counters of its route.
func (h *Host) countDial(to netip.AddrPort) *Traffic {
	n, route := h.net, Route{h.addr, to}
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.dead { // it sends nothing
		return new(Traffic)
	}
	if n.traffic[route] == nil {
		n.traffic[route] = new(Traffic)
	}
	n.traffic[route].Dials++
	return n.traffic[route]
}
