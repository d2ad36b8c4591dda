// Package federation connects a server to the servers of other datacenters.
//
// # Membership
//
// Either all servers of a datacenter are in the WAN pool or none is (membership.go).
// Joining a single server is enough. That server uses the LAN pool to find the local
// servers that are missing from the WAN pool and joins them. Every other server repeats
// this check.
//
// When an operator removes the datacenter from the WAN pool, one server leaves and
// announces this in the LAN pool through agenttags.TagWANToggles. The other servers follow,
// including any that were down at the time. Until an operator joins again, the servers
// form a private pool instead. Its messages carry a different label, so other
// datacenters cannot pull the servers back in.
//
// # Bindings
//
// A binding records which cluster owns a datacenter name. Package wan defines the rules.
// A server stores its bindings (bindings.go) and exchanges them with all other servers
// in rounds (exchange.go). Only an operator can replace one (accept.go).
package federation
