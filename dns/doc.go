// Package dns answers DNS questions from the catalog. A program that resolves
// the name web.service.consul gets the addresses of the healthy instances of
// web:
//
//	$ dig +short web.service.consul
//	10.0.0.1
//
// # What can be asked
//
//	[TAG.]NAME.service[.DC].consul         a service: A, AAAA, SRV, TXT, ANY
//	_NAME._TAG[.service][.DC].consul       the same by RFC 2782; _tcp is any tag; so is _udp if no instance has it
//	NAME.query[.DC].consul                 a prepared query: as a service
//	_NAME._tcp.query[.DC].consul           the same by RFC 2782
//	NODE.node[.DC].consul                  a machine: A, AAAA, TXT (its metadata), ANY
//	HEX.addr[.DC].consul                   an address written in hex, for SRV targets
//	1.0.0.10.in-addr.arpa                  the nodes at 10.0.0.1, or the services: PTR; ip6.arpa likewise
//	consul, ns.consul                      the zone: SOA, NS and the servers' addresses
//
// The label "dc" may mark the datacenter: web.service.dc2.dc.consul. Upper and
// lower case mean the same; a reply repeats the name as the client wrote it.
// Questions about other zones go to the recursors, or are refused if there are
// none.
//
// # Other datacenters
//
// A name with a datacenter is looked up there, and one without never leaves our
// own. Only a prepared query may fail over to other datacenters. The names in an
// answer have the datacenter of the node. An unknown datacenter does not exist
// (NXDOMAIN); if one cannot be reached, the answer is not known (SERVFAIL).
//
// # How a question is answered
//
// A [Handler] computes a reply from the question, the transport, the [Source]
// and random numbers. It has no socket, no clock and no state, so the same code
// runs in a test, in the simulator and in an agent. A [Server] adds UDP, TCP
// and the [Limits].
//
//	question ── refusal ── parseName ── Source ── healthyInstances ── shuffled ── fill ── reply
//	            NOTIMP     target       catalog   leaves out the      order       size
//	            FORMERR                           unhealthy ones                  TC bit
//	            REFUSED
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
// The scripts in testdata show every rule in this form.
//
// # Invariants
//
//   - No answer has an instance with a critical check, of its own or of its node.
//   - A reply is never larger than the client accepts. If any answer fits, the reply has at
//     least one.
//   - A question about our zone never goes to a recursor.
//   - NXDOMAIN means that the name does not exist, and that no name below it exists. The
//     templates of prepared queries are an exception, because nobody knows all names that
//     they match.
//   - If the answer is not known now, the reply is SERVFAIL, never NXDOMAIN.
//   - One question costs at most one lookup in a Source for each name in a chain of aliases,
//     and three questions to recursors. A truncated reply of a recursor costs one more
//     question over TCP.
//
// # A message
//
// The format is that of RFC 1035, 4.1; miekg/dns packs and unpacks it.
//
//	 0               2               4
//	+---------------+---------------+
//	| id            | QR op AA TC RD RA rcode
//	+---------------+---------------+
//	| questions     | answers       |   how many of each follow
//	+---------------+---------------+
//	| authority     | additional    |
//	+---------------+---------------+
//	| question: name, type, class   |
//	+-------------------------------+
//	| records: name (2 bytes if it stood before), type (2), class (2),
//	|   TTL in seconds (4), length of the data (2), data
//	+-------------------------------+
//
// # Answers that do not fit
//
// The TC bit of a reply says that something is missing, and that the client
// should ask again over TCP. Then it gets everything. But TCP may not work, as
// with a container whose port is published for UDP only. This is what clients
// do with a reply that has both addresses and TC:
//
//	                       EDNS0  TCP works          TCP does not work
//	glibc, musl 1.2.4      no     asks again, all    fails
//	musl before 1.2.4      no     uses the part      uses the part
//	Go, unbound            yes    asks again, all    ask again over UDP
//	HAProxy                yes    ignores the reply and asks again over UDP
//	dnsmasq                as its client; it passes TC on, without the addresses
//
// So a client without EDNS0 gets no TC bit. It gets three addresses, chosen at
// random, which is enough to connect, and can have all if it starts with TCP. A
// client with EDNS0 gets the TC bit. If it asks the same again over UDP, it gets
// the part that fits, without the bit. [UDPLimits] can turn TC on or off for all.
//
// # Differences from Consul
//
// Consul sets the TC bit only if it is told to (issues 375, 788). If not all
// answers fit, each of those that are left has its addresses (1931, 2335), for
// all types of questions (17228). PTR uses an index (10577). The reply for a name
// that exists only as a part of others (service.consul) is NOERROR, so that
// resolvers that ask label by label find the names below it (RFC 8020, RFC 9156).
// Questions beyond the limits are refused at once, not queued (534, 1535).
//
// Sources: RFC 1034 and 1035 (DNS), 2181 (TC), 2308 (negative answers), 2782
// (SRV), 1464 (TXT), 6891 (EDNS0), 7766 (TCP), 7871 (client subnets), 9715
// (fragments), and Consul's documentation of its DNS interface.
package dns
