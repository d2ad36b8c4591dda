package dns

import (
	"context"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/address"
)

// serviceRecords returns the records for a service: its addresses, its addresses and
// ports, or its nodes' metadata. As in Consul, a service with no healthy instance is
// reported as nonexistent.
func (l *lookup) serviceRecords(ctx context.Context, dc string, t parsedName) ([]record, error) {
	name, tag := t.name, t.tag
	if t.preferUDP {
		// Unhealthy instances count here. Otherwise, when the last instance tagged udp
		// failed, clients would get the ports of the TCP instances.
		f := catalog.Filter{Tags: []string{"udp"}}
		s, err := l.h.sampler.Sample(ctx, l.rng, dc, name, f, 1)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(s.Instances, f.Matches) {
			tag = "udp"
		}
	}
	draw := l.serviceDraws(ctx, dc, name, tag)
	first, err := draw(l.sampleSize(), false)
	if err != nil {
		return nil, err
	}
	if len(first.instances) == 0 {
		return nil, errNoName
	}
	healthy := picker{batch: first, draw: draw, limit: l.sampleSize()}
	return l.instanceRecords(ctx, dc, healthy, ttlSeconds(l.h.cfg.TTL.forService(name)))
}

// instanceRecords returns the records for the given instances. ttl is in seconds.
func (l *lookup) instanceRecords(ctx context.Context, dc string, healthy picker, ttl uint32) ([]record, error) {
	l.limits.answers = l.limits.instances
	switch l.qtype {
	case dns.TypeSRV:
		l.limits.answers = min(l.limits.answers, l.limits.size/minSRVSize)
		return l.srvRecords(ctx, dc, healthy, ttl), nil
	case dns.TypeTXT:
		return l.metaRecords(healthy, ttl), nil
	case dns.TypeANY:
		found, err := l.addressRecords(ctx, healthy, ttl)
		return append(found, l.metaRecords(healthy, ttl)...), err
	}
	return l.addressRecords(ctx, healthy, ttl)
}

// addressRecords returns a record for each distinct address of the instances. If none
// has an IP address but one has a host name, it returns an alias for that name. A name
// can have only one CNAME and no other records alongside it (RFC 1034, section 3.6.2).
func (l *lookup) addressRecords(ctx context.Context, healthy picker, ttl uint32) ([]record, error) {
	maxRecords := l.recordsNeeded()
	if limit := l.h.cfg.Instances.maxAddresses(); limit > 0 {
		maxRecords = min(maxRecords, limit)
	}
	found := make([]record, 0, min(minSample, maxRecords))
	seen := make(map[netip.Addr]bool)
	alias := ""
	wantsAddresses := l.qtype == dns.TypeA || l.qtype == dns.TypeAAAA || l.qtype == dns.TypeANY
	for inst := healthy.next(l); inst != nil; inst = healthy.next(l) {
		addrs := l.addressesOf(inst)
		if !addrs.HasIP() && isDomainName(dns.Fqdn(addrs.Main.Address)) {
			alias = addrs.Main.Address
		}
		for _, ip := range addrs.IPs {
			if ip.IsValid() && !seen[ip.Addr()] && len(found) < maxRecords {
				seen[ip.Addr()] = true
				found = l.appendIP(found, ip.Addr(), ttl)
			}
		}
		if len(found) >= maxRecords || len(seen) > 0 && !wantsAddresses {
			break
		}
	}
	if len(seen) == 0 && alias != "" {
		// The TTL is 0, because a cached CNAME would hide the name's SRV records.
		return l.aliasRecords(ctx, alias, 0)
	}
	return found, nil
}

// addressesOf returns the addresses of an instance. If the instance's own address is
// the queried name, which would make it an alias of itself, the node's addresses are
// used instead.
func (l *lookup) addressesOf(inst *catalog.Instance) address.Set {
	s := inst.Service
	addrs := address.OfService(s.Address, s.Port, s.TaggedAddresses, l.useWAN)
	if host := addrs.Main.Address; host != "" && !addrs.HasIP() && dns.CanonicalName(host) == l.name {
		addrs.Main.Address = ""
	}
	return addrs.OnNode(l.nodeAddresses(inst.Node))
}

func (l *lookup) nodeAddresses(n *catalog.Node) address.Set {
	return address.OfNode(n.Address, n.TaggedAddresses, l.useWAN)
}

// An endpoint is a target and port on which an instance listens.
type endpoint struct {
	target string
	port   uint16
	ips    [2]netip.Addr // addresses of target; both invalid for a host name
}

// srvRecords returns an SRV record (RFC 2782) for each distinct endpoint of the
// instances, along with the addresses of its target.
func (l *lookup) srvRecords(ctx context.Context, dc string, healthy picker, ttl uint32) []record {
	found := make([]record, 0, min(minSample, l.recordsNeeded()))
	seenEndpoints := make(map[endpoint]bool)
	seenTargets := make(map[string]bool)
	for inst := healthy.next(l); inst != nil; inst = healthy.next(l) {
		for _, ep := range l.endpointsOf(dc, inst) {
			if ep.target == "" || seenEndpoints[ep] {
				continue
			}
			seenEndpoints[ep] = true
			srv := &dns.SRV{
				Hdr: header(l.owner, dns.TypeSRV, ttl), Priority: 1, Weight: srvWeight(inst),
				Port: ep.port, Target: ep.target,
			}
			rec := record{answer: []dns.RR{srv}}
			if !seenTargets[ep.target] {
				seenTargets[ep.target] = true
				rec.addrs = l.targetAddrs(ctx, ep, ttl)
				rec.meta = l.metaFunc(ep.target, inst.Node, ttl)
			}
			if found = append(found, rec); len(found) >= l.recordsNeeded() {
				return found
			}
		}
	}
	return found
}

// endpointsOf returns the endpoints of an instance; unused elements have no target. The
// targets must resolve to exactly the instance's addresses, so the node's name is used
// only if the node has the same addresses. Otherwise each address gets its own
// endpoint, because a name under "addr" encodes a single address.
func (l *lookup) endpointsOf(dc string, inst *catalog.Instance) (endpoints [2]endpoint) {
	addrs := l.addressesOf(inst)
	if !addrs.HasIP() {
		if target := dns.Fqdn(addrs.Main.Address); isDomainName(target) {
			endpoints[0] = endpoint{target: target, port: uint16(addrs.Main.Port)}
		}
		return endpoints
	}
	v4, v6 := addrs.IPs[0], addrs.IPs[1]
	samePort := !v4.IsValid() || !v6.IsValid() || v4.Port() == v6.Port()
	if ips := ipsOf(addrs); samePort && ips == ipsOf(l.nodeAddresses(inst.Node)) {
		if target, ok := hostFQDN(inst.Node.Node, "node", dc, l.zone); ok {
			// The ports are equal, or one address is absent and has port 0.
			return [2]endpoint{{target, max(v4.Port(), v6.Port()), ips}}
		}
	}
	for i, ip := range addrs.IPs {
		if ip.IsValid() {
			endpoints[i] = endpoint{addrFQDN(ip.Addr(), dc, l.zone), ip.Port(), [2]netip.Addr{ip.Addr()}}
		}
	}
	return endpoints
}

func ipsOf(addrs address.Set) [2]netip.Addr {
	return [2]netip.Addr{addrs.IPs[0].Addr(), addrs.IPs[1].Addr()}
}

// targetAddrs returns the address records for an endpoint's target. For a host name
// this requires a lookup, so callers should call it only once per target.
func (l *lookup) targetAddrs(ctx context.Context, ep endpoint, ttl uint32) (addrs []dns.RR) {
	for _, ip := range ep.ips {
		if ip.IsValid() {
			addrs = append(addrs, ipRRs(ep.target, ip, ttl)...)
		}
	}
	if addrs != nil {
		return addrs
	}
	found, _ := l.followAlias(ctx, ep.target, true) // the client can look up the target itself
	for _, f := range found {
		addrs = append(addrs, f.answer...)
	}
	return addrs
}

// metaRecords returns the metadata of each node once.
func (l *lookup) metaRecords(healthy picker, ttl uint32) []record {
	var found []record
	seen := make(map[string]bool)
	for inst := healthy.next(l); inst != nil; inst = healthy.next(l) {
		if seen[inst.Node.Node] {
			continue
		}
		seen[inst.Node.Node] = true
		if rrs := metaRRs(l.owner, inst.Node, ttl); len(rrs) > 0 {
			found = append(found, record{answer: rrs})
		}
		if len(found) >= l.recordsNeeded() {
			break
		}
	}
	return found
}
