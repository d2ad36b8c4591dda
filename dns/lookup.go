package dns

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// maxNameServers limits the number of NS records for the zone.
const maxNameServers = 3

// A lookup holds the state for answering one query.
type lookup struct {
	*worker
	h               *Handler
	limits          replyLimits
	owner           string // the queried name, as the client spelled it
	name            string // owner in canonical form
	qtype           uint16
	zone            string   // zone of owner and of the names in the answer
	apexName        string   // owner of the SOA record; "" means zone
	aliasChain      []string // canonical names of the aliases followed so far
	recursorQueries int      // number of queries sent to recursors so far
	optional        bool     // whether the records are only for the additional section

	client netip.Addr // the zero Addr if unknown
	scope  uint8      // number of leading bits of client on which the answer may depend
	useWAN bool       // whether to return WAN addresses
}

// setQuestion sets the name and type to look up.
func (l *lookup) setQuestion(owner string, qtype uint16) {
	l.owner, l.name, l.qtype = owner, dns.CanonicalName(owner), qtype
	l.zone = l.h.zoneOf(l.name)
}

// recordsNeeded returns how many records to collect: one more than can be sent, so that
// truncation can be detected.
func (l *lookup) recordsNeeded() int { return l.limits.answers + 1 }

// localRecords returns the records for a name in a local zone.
func (l *lookup) localRecords(ctx context.Context) ([]record, error) {
	t := parseName(appendLabels(make([]string, 0, 8), strings.TrimSuffix(l.name, l.zone)))
	dc := cmp.Or(t.dc, l.h.cfg.Datacenter)
	l.setDatacenter(dc)
	switch t.kind {
	case kindApex:
		return l.apexRecords(ctx)
	case kindParent:
		return nil, l.checkDatacenter(ctx, dc)
	case kindNameServers:
		return l.serviceRecords(ctx, dc, parsedName{name: catalog.ServersService})
	case kindNode:
		return l.nodeRecords(ctx, dc, t.name)
	case kindService:
		return l.serviceRecords(ctx, dc, t)
	case kindHexAddr:
		return l.appendIP(nil, t.ip, ttlSeconds(l.h.cfg.TTL.Node)), nil
	case kindQuery:
		l.scope = 128
		return l.preparedQueryRecords(ctx, dc, t.name)
	}
	return nil, errNoName
}

// setDatacenter selects LAN or WAN addresses for records from datacenter dc.
func (l *lookup) setDatacenter(dc string) {
	l.useWAN = l.h.cfg.Instances.TranslateWAN && !strings.EqualFold(dc, l.h.cfg.Datacenter)
}

// checkDatacenter returns errNoName if datacenter dc does not exist.
func (l *lookup) checkDatacenter(ctx context.Context, dc string) error {
	if dc == l.h.cfg.Datacenter {
		return nil
	}
	all, err := l.h.src.Datacenters(ctx)
	if err == nil && !slices.ContainsFunc(all, func(d string) bool { return strings.EqualFold(d, dc) }) {
		err = errNoName
	}
	return err
}

// apexRecords returns the records for the zone apex.
func (l *lookup) apexRecords(ctx context.Context) ([]record, error) {
	var found []record
	if l.qtype == dns.TypeSOA || l.qtype == dns.TypeANY {
		found = append(found, record{answer: []dns.RR{l.h.soa(l.owner, l.zone)}})
	}
	if l.qtype != dns.TypeNS && l.qtype != dns.TypeANY {
		return found, nil
	}
	ns, err := l.nameServers(ctx)
	if err != nil { // the agent still serves the zone, but resolvers must not cache this
		if ns = l.selfAsNameServer(0); len(ns) == 0 {
			return nil, err
		}
	}
	return append(found, ns...), nil
}

// nameServers returns NS records for up to maxNameServers servers, or for this agent if
// no server is known.
func (l *lookup) nameServers(ctx context.Context) ([]record, error) {
	dc, ttl := l.h.cfg.Datacenter, ttlSeconds(l.h.cfg.TTL.Node)
	instances, err := l.h.src.Service(ctx, dc, catalog.ServersService)
	if err != nil {
		return nil, err
	}
	var found []record
	servers := picker{batch: batch{instances: l.healthyInstances(instances, "")}}
	for inst := servers.next(l); inst != nil; inst = servers.next(l) {
		ips := ipsOf(l.nodeAddresses(inst.Node))
		first := cmp.Or(ips[0], ips[1])
		if !first.IsValid() || len(found) == maxNameServers {
			continue
		}
		name, ok := hostFQDN(inst.Node.Node, "node", dc, l.zone)
		if !ok {
			// The node's name is not a valid host name, so use a name that encodes its
			// address.
			name, ips = addrFQDN(first, dc, l.zone), [2]netip.Addr{first}
		}
		rr := &dns.NS{Hdr: header(l.owner, dns.TypeNS, ttl), Ns: name}
		found = append(found, record{
			answer: []dns.RR{rr}, addrs: l.targetAddrs(ctx, endpoint{target: name, ips: ips}, ttl),
		})
	}
	if len(found) == 0 {
		return l.selfAsNameServer(ttl), nil
	}
	return found, nil
}

// selfAsNameServer returns an NS record for this agent, unless its name is not a valid
// host name.
func (l *lookup) selfAsNameServer(ttl uint32) []record {
	name, ok := hostFQDN(l.h.cfg.NodeName, "node", l.h.cfg.Datacenter, l.zone)
	if !ok {
		return nil
	}
	return []record{{answer: []dns.RR{&dns.NS{Hdr: header(l.owner, dns.TypeNS, ttl), Ns: name}}}}
}

// nodeRecords returns the records for a node. It ignores the node's health, because a
// client that looks up a machine by name wants that specific machine.
func (l *lookup) nodeRecords(ctx context.Context, dc, name string) ([]record, error) {
	n, err := l.h.src.Node(ctx, dc, name)
	if err != nil {
		return nil, err
	}
	if n == nil {
		return nil, errNoName
	}
	ttl := ttlSeconds(l.h.cfg.TTL.Node)
	var found []record
	addrs := l.nodeAddresses(n)
	for _, ip := range addrs.IPs {
		if ip.IsValid() {
			found = l.appendIP(found, ip.Addr(), ttl)
		}
	}
	if !addrs.HasIP() {
		aliasTTL := ttl
		if len(n.Meta) > 0 {
			aliasTTL = 0 // a cached CNAME would hide the TXT records
		}
		if found, err = l.aliasRecords(ctx, addrs.Main.Address, aliasTTL); err != nil {
			return nil, err
		}
	}
	switch {
	case l.qtype == dns.TypeTXT || l.qtype == dns.TypeANY:
		for _, rr := range metaRRs(l.owner, n, ttl) {
			found = append(found, record{answer: []dns.RR{rr}})
		}
	case len(found) > 0:
		found[len(found)-1].meta = l.metaFunc(l.owner, n, ttl)
	}
	return found, nil
}

// metaFunc returns a function that builds the additional records for a node's metadata,
// or nil if there are none to add.
func (l *lookup) metaFunc(owner string, n *catalog.Node, ttl uint32) func() []dns.RR {
	if !l.h.cfg.Instances.NodeMetaTXT || len(n.Meta) == 0 {
		return nil
	}
	return func() []dns.RR { return metaRRs(owner, n, ttl) }
}

// reverseRecords returns PTR records for the nodes that have the address (RFC 1035,
// section 3.5), or for the services if no node has it. The Source indexes addresses,
// whereas Consul scanned all nodes (Consul issue 10577). It returns errNotAuthoritative
// for a name that is not a reverse name, or that a recursor may know.
func (l *lookup) reverseRecords(ctx context.Context) ([]record, error) {
	ip, ok := parseReverse(l.name)
	if isPartialReverseName(l.name) && len(l.h.cfg.Recursion.Servers) == 0 {
		return l.partialReverseRecords(), nil
	}
	if !ok {
		return nil, errNotAuthoritative
	}
	l.zone = l.h.cfg.Domain
	// The SOA record of a negative answer is owned by the parent of the queried name.
	parent, _ := dns.NextLabel(l.owner, 0)
	l.apexName = l.owner[parent:]
	dc := l.h.cfg.Datacenter
	owners, err := l.h.src.ByAddress(ctx, dc, ip)
	if err != nil {
		return nil, err
	}
	names := ptrTargets(owners, dc, l.zone, ip)
	if len(names) == 0 && len(l.h.cfg.Recursion.Servers) > 0 {
		return nil, errNotAuthoritative
	}
	if len(names) == 0 {
		return nil, errNoName
	}
	if l.qtype != dns.TypePTR && l.qtype != dns.TypeANY {
		return nil, nil
	}
	var found []record
	for _, name := range names[:min(len(names), l.recordsNeeded())] {
		ptr := &dns.PTR{Hdr: header(l.owner, dns.TypePTR, ttlSeconds(l.h.cfg.TTL.Node)), Ptr: name}
		found = append(found, record{answer: []dns.RR{ptr}})
	}
	return found, nil
}

// partialReverseRecords returns the records for a reverse name that contains only part
// of an address, such as 10.in-addr.arpa. Registered addresses may lie below it, so the
// name exists (RFC 8020). A resolver that sends such queries treats one of these names
// as this server's zone, but does not say which. Treating each name as a zone of its
// own makes every negative answer valid (RFC 2308, section 3).
func (l *lookup) partialReverseRecords() []record {
	l.zone, l.apexName = l.h.cfg.Domain, l.owner
	if l.qtype == dns.TypeSOA || l.qtype == dns.TypeANY {
		return []record{{answer: []dns.RR{l.h.soa(l.owner, l.zone)}}}
	}
	return nil
}

// ptrTargets returns the DNS names of the nodes in h or, if there are none, of its
// services. It omits services whose names are not valid host names.
func ptrTargets(h AddressOwners, dc, zone string, ip netip.Addr) (names []string) {
	for _, n := range h.Nodes {
		fqdn, ok := hostFQDN(n.Node, "node", dc, zone)
		if !ok { // for example, the name has a space, a 70-letter label or consecutive dots
			fqdn = addrFQDN(ip, dc, zone)
		}
		names = append(names, fqdn)
	}
	if len(names) > 0 {
		return names
	}
	for _, name := range h.Services {
		if fqdn, ok := hostFQDN(name, "service", dc, zone); ok {
			names = append(names, fqdn)
		}
	}
	return names
}
