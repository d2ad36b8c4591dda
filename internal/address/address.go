// Package address selects the addresses at which a client reaches a node or a service
// instance. DNS and the HTTP API share it so that their results agree.
//
// The selection has two steps:
//
//  1. The main address is the registered one. For a client that uses WAN addresses, the
//     address tagged "wan" replaces it.
//  2. The tags lan_ipv4 and lan_ipv6, or wan_ipv4 and wan_ipv6, override the main
//     address if they are in the same IP family, and otherwise add an address in the
//     other family.
//
// A tagged address without a port inherits the port from the previous step. As in
// Consul, the "lan" tag is informational only.
package address

import (
	"cmp"
	"net/netip"

	"praetor/catalog"
)

// A Set holds the addresses of a node or service instance. For a node, the ports are 0.
type Set struct {
	// Main is the address to use when a response has room for only one. It may be a
	// host name, or "" for a service that uses its node's address.
	Main catalog.ServiceAddress
	// IPs holds the IPv4 and IPv6 addresses, in that order. Either may be invalid.
	IPs [2]netip.AddrPort
}

// HasIP reports whether the set has an IP address.
func (s Set) HasIP() bool { return s.IPs[0].IsValid() || s.IPs[1].IsValid() }

// The tags for each index of Set.IPs.
var (
	lanTags = [2]string{"lan_ipv4", "lan_ipv6"}
	wanTags = [2]string{"wan_ipv4", "wan_ipv6"}
)

// OfNode returns the addresses of a node, given its registered and tagged addresses.
// wan is true if the client uses WAN addresses.
func OfNode(registered string, tagged map[string]string, wan bool) Set {
	return selectAddresses(catalog.ServiceAddress{Address: registered}, wan, func(tag string) catalog.ServiceAddress {
		return catalog.ServiceAddress{Address: tagged[tag]}
	})
}

// OfService is like OfNode but for a service. It ignores the service's node.
func OfService(registered string, port int, tagged map[string]catalog.ServiceAddress, wan bool) Set {
	return selectAddresses(catalog.ServiceAddress{Address: registered, Port: port},
		wan, func(tag string) catalog.ServiceAddress {
			// Agents copy the registered address into the family tags, and some do so even
			// if the service has a "wan" address. Such a copy must not override the "wan"
			// address.
			if a := tagged[tag]; tag == "wan" || a.Address != registered {
				return a
			}
			return catalog.ServiceAddress{}
		})
}

// OnNode returns the addresses of the service s, filled in from its node. If the
// service has no main address, it uses the node's main address, and also the node's IP
// address in each family for which it has none of its own.
func (s Set) OnNode(node Set) Set {
	if s.Main.Address != "" {
		return s
	}
	s.Main.Address = node.Main.Address
	for i, ip := range node.IPs {
		if ip.IsValid() && !s.IPs[i].IsValid() {
			s.IPs[i] = netip.AddrPortFrom(ip.Addr(), uint16(s.Main.Port))
		}
	}
	return s
}

// selectAddresses implements the selection described in the package comment.
func selectAddresses(registered catalog.ServiceAddress, wan bool, tagged func(string) catalog.ServiceAddress) Set {
	base := registered
	if wan {
		a := tagged("wan")
		base = catalog.ServiceAddress{Address: cmp.Or(a.Address, base.Address), Port: cmp.Or(a.Port, base.Port)}
	}
	s := Set{Main: base}
	ip, mainFamily := parseIP(base.Address)
	if ip.IsValid() {
		s.IPs[mainFamily] = netip.AddrPortFrom(ip, uint16(base.Port))
	}
	for family := range s.IPs {
		var a catalog.ServiceAddress
		if wan {
			a = tagged(wanTags[family])
		}
		// Without a separate WAN address, assume that the LAN address is reachable from
		// everywhere.
		if a.Address == "" && base.Address == registered.Address {
			a = tagged(lanTags[family])
		}
		ip, tagFamily := parseIP(a.Address)
		if tagFamily != family {
			continue
		}
		a.Port = cmp.Or(a.Port, base.Port)
		s.IPs[family] = netip.AddrPortFrom(ip, uint16(a.Port))
		// The tag replaces Main if it is in the same family, or if it is a WAN tag and
		// there is no main address yet.
		if family == mainFamily || wan && s.Main.Address == "" && tagged(wanTags[family]).Address != "" {
			s.Main = a
		}
	}
	return s
}

// parseIP parses an IP address and returns it with its index in Set.IPs. The index is
// -1 if text is not an IP address.
func parseIP(text string) (ip netip.Addr, family int) {
	if text == "" { // common case; avoid allocating an error
		return ip, -1
	}
	ip, err := netip.ParseAddr(text)
	switch ip = ip.Unmap(); {
	case err != nil:
		return ip, -1
	case ip.Is4():
		return ip, 0
	}
	return ip, 1
}
