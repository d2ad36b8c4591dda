// Package dns serves DNS queries from the catalog. It is a public package that other
// programs may import. A client that resolves the name web.service.consul gets the
// addresses of the healthy instances of web:
//
//	$ dig +short web.service.consul
//	10.0.0.1
//
// # Supported names
//
//	[TAG.]NAME.service[.DC].consul         a service: A, AAAA, SRV, TXT, ANY
//	_NAME._TAG[.service][.DC].consul       RFC 2782 form; _tcp matches any tag, as does _udp if no instance has it
//	NAME.query[.DC].consul                 a prepared query: same types as a service
//	_NAME._tcp.query[.DC].consul           RFC 2782 form
//	NODE.node[.DC].consul                  a node: A, AAAA, TXT (its metadata), ANY
//	HEX.addr[.DC].consul                   an address written in hex, for SRV targets
//	1.0.0.10.in-addr.arpa                  the nodes at 10.0.0.1, or the services: PTR; ip6.arpa likewise
//	consul, ns.consul                      the zone: SOA, NS and the servers' addresses
//
// The datacenter may be followed by the label "dc": web.service.dc2.dc.consul. Names
// are case-insensitive, and a reply preserves the client's spelling. Queries for other
// zones are forwarded to the recursors (upstream resolvers), or get REFUSED if there
// are none.
//
// # Other datacenters
//
// A name that includes a datacenter is looked up in that datacenter. Any other name is
// looked up only locally, except that a prepared query may fail over. Names in an
// answer include the node's datacenter. An unknown datacenter yields NXDOMAIN, and an
// unreachable one SERVFAIL.
//
// # Query processing
//
// A [Handler] computes a reply from the query, the transport, the [Source] and a random
// number generator. It has no sockets, clock or state, so the same code runs in tests,
// in the simulator and in an agent. A [Server] adds UDP, TCP and the [Limits].
//
//	query ── checkQuery ── parseName ── Source ── healthyInstances ── picker ──── fillReply ── reply
//	         NOTIMP        target       catalog   drops unhealthy     order       size
//	         FORMERR                              instances                       TC bit
//	         REFUSED
//
// # An example
//
// web runs on n1 (passing), n2 (warning) and n3 (critical):
//
//	$ dig web.service.consul SRV
//	web.service.consul. 0 IN SRV 1 2 80 n2.node.dc1.consul.    weight 2, because of the warning
//	web.service.consul. 0 IN SRV 1 10 80 n1.node.dc1.consul.
//	;; additional: the targets' addresses
//	n2.node.dc1.consul. 0 IN A 10.0.0.2
//	n1.node.dc1.consul. 0 IN A 10.0.0.1
//
// The scripts in testdata illustrate every rule in this format.
//
// # Invariants
//
//   - An answer never includes an instance with a critical service or node check.
//   - A reply is never larger than the client accepts. If any answer record fits,
//     the reply has at least one.
//   - A query for the local zone is never sent to a recursor.
//   - NXDOMAIN means that neither the name nor any name below it exists (RFC 8020),
//     with two exceptions, because a [Source] finds only whole names. One is a
//     suffix of a node, tag or query name that contains dots: com.node.consul yields
//     NXDOMAIN even if a.com.node.consul exists. The other is the names that a
//     prepared query template matches.
//   - If the answer cannot currently be determined, the reply is SERVFAIL, never
//     NXDOMAIN or an alias without its addresses. Without recursors, an alias that
//     leaves the zone is left for the client to follow.
//   - A query costs at most one Source lookup for each name in a CNAME chain, and
//     at most three queries to each recursor. A truncated reply from a recursor costs
//     one more query over TCP.
//   - On a [Server], a dead recursor or domain affects only its own queries (see
//     recursor.go), and a panic in the Source or the Exchange fails only one query.
//
// # Message format
//
// The format is that of RFC 1035, 4.1; miekg/dns packs and unpacks it.
//
//	 0               2               4
//	+---------------+---------------+
//	| id            | QR op AA TC RD RA rcode
//	+---------------+---------------+
//	| questions     | answers       |   number of records in each section
//	+---------------+---------------+
//	| authority     | additional    |
//	+---------------+---------------+
//	| question: name, type, class   |
//	+-------------------------------+
//	| records: name (2 bytes if compressed), type (2), class (2),
//	|   TTL in seconds (4), length of the data (2), data
//	+-------------------------------+
//
// # Truncation
//
// The TC bit in a reply indicates that records are missing and that the client should
// retry over TCP, which returns all of them. However, TCP may not work, for example
// when a container publishes only the UDP port. Clients handle a reply that has both
// addresses and the TC bit as follows:
//
//	                       EDNS0  TCP works          TCP does not work
//	glibc, musl 1.2.4      no     retries, gets all  fails
//	musl before 1.2.4      no     uses the subset    uses the subset
//	Go, unbound            yes    retries, gets all  retries over UDP
//	HAProxy                yes    ignores the reply and retries over UDP
//	dnsmasq                same as its client; forwards TC without the addresses
//
// A client without EDNS0 therefore does not get the TC bit. It gets three randomly
// chosen addresses, which is enough to connect, and can get all of them by using TCP
// from the start. A client with EDNS0 gets the TC bit. If its host repeats the query over
// UDP and not over TCP, it gets the records that fit, without the bit (see offer.go).
// [UDPLimits] can turn TC on or off for all clients.
//
// # Differences from Consul
//
//   - Consul sets the TC bit only if configured to (Consul issues 375, 788).
//   - When not all answers fit, the remaining ones keep their address records
//     (Consul issues 1931, 2335), for every query type (Consul issue 17228).
//   - PTR lookups use an index (Consul issue 10577).
//   - An empty non-terminal such as service.consul yields NOERROR, so that
//     resolvers that query label by label find the names below it (RFC 8020,
//     RFC 9156).
//   - Queries over the limits are rejected immediately rather than queued
//     (Consul issues 534, 1535).
//
// Sources: RFC 1034 and 1035 (DNS), 2181 (TC), 2308 (negative answers), 2782
// (SRV), 1464 (TXT), 6891 (EDNS0), 7766 (TCP), 7871 (client subnets), 8914
// (extended errors), 9715 (fragments), and Consul's documentation of its DNS
// interface.
package dns
