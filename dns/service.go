package dns

import (
	"context"
	"net/netip"
	"slices"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/address"
)

// service answers for a service: with its addresses, its addresses and ports,
// or the metadata of its nodes. A service without a healthy instance does not
// exist, as in Consul.
func (l *lookup) service(ctx context.Context, dc string, t target) ([]record, error) {
	name, tag := t.name, t.tag
	all, err := l.h.src.Service(ctx, dc, name)
	if err != nil {
		return nil, err
	}
	// Unhealthy instances count here: when the last one for UDP fails, its
	// clients must not get the ports for TCP.
	if t.udp && slices.ContainsFunc(all, func(in catalog.Instance) bool { return hasTag(&in, "udp") }) {
		tag = "udp"
	}
	live := l.healthyInstances(all, tag)
	if len(live) == 0 {
		return nil, errNoName
	}
	return l.instances(ctx, dc, live, seconds(l.h.cfg.TTL.lookupTTL(name))), nil
}

// instances answers with the given instances. ttl is in seconds.
func (l *lookup) instances(ctx context.Context, dc string, live []*catalog.Instance, ttl uint32) []record {
	l.cut.answers = l.cut.instances
	switch l.qtype {
	case dns.TypeSRV:
		l.cut.answers = min(l.cut.answers, l.cut.size/minServer)
		return l.srvRecords(ctx, dc, live, ttl)
	case dns.TypeTXT:
		return l.metaRecords(live, ttl)
	case dns.TypeANY:
		return append(l.addresses(ctx, live, ttl), l.metaRecords(live, ttl)...)
	}
	return l.addresses(ctx, live, ttl)
}

// addresses returns each address of the instances once. If none has an IP
// address, but one has a host name, the answer is an alias for that name. A
// name can have only one CNAME, and no other records beside it (RFC 1034,
// 3.6.2).
func (l *lookup) addresses(ctx context.Context, live []*catalog.Instance, ttl uint32) []record {
	most := l.room()
	if limit := l.h.cfg.Instances.MostAddresses; limit > 0 {
		most = min(most, limit)
	}
	found := make([]record, 0, min(len(live), most))
	seen := make(map[netip.Addr]bool)
	alias := ""
	for in := range l.shuffled(live) {
		at := l.addressesOf(in)
		if !at.HasIP() {
			alias = at.Main.Address
		}
		for _, ip := range at.IPs {
			if ip.IsValid() && !seen[ip.Addr()] && len(found) < most {
				seen[ip.Addr()] = true
				found = append(found, l.ip(ip.Addr(), ttl)...)
			}
		}
		if len(found) >= most {
			break
		}
	}
	if len(seen) == 0 && alias != "" {
		return l.host(ctx, alias, ttl)
	}
	return found
}

// addressesOf returns the addresses of the instance. If its own address is the
// name in the question, it would be an alias of itself, so the node's count.
func (l *lookup) addressesOf(in *catalog.Instance) address.Set {
	s := in.Service
	at := address.OfService(s.Address, s.Port, s.TaggedAddresses, l.outside)
	if own := at.Main.Address; own != "" && !at.HasIP() && dns.CanonicalName(own) == dns.CanonicalName(l.owner) {
		at.Main.Address = ""
	}
	return at.OnNode(l.nodeAddresses(in.Node))
}

func (l *lookup) nodeAddresses(n *catalog.Node) address.Set {
	return address.OfNode(n.Address, n.TaggedAddresses, l.outside)
}

// A place is where an instance listens.
type place struct {
	target string
	port   uint16
	ips    [2]netip.Addr // of the target; both are invalid for a host name
}

// srvRecords returns an SRV record (RFC 2782) for each place where an instance
// listens, with the addresses of its target.
func (l *lookup) srvRecords(ctx context.Context, dc string, live []*catalog.Instance, ttl uint32) []record {
	found := make([]record, 0, min(len(live), l.room()))
	places := make(map[place]bool)
	targets := make(map[string]bool)
	for in := range l.shuffled(live) {
		for _, p := range l.placesOf(dc, in) {
			if p.target == "" || places[p] {
				continue
			}
			places[p] = true
			srv := &dns.SRV{Hdr: header(l.owner, dns.TypeSRV, ttl), Priority: 1, Weight: weight(in), Port: p.port, Target: p.target}
			rec := record{answer: []dns.RR{srv}}
			if !targets[p.target] {
				targets[p.target] = true
				rec.addrs = l.targetAddrs(ctx, p, ttl)
				rec.meta = l.metaOf(p.target, in.Node, ttl)
			}
			if found = append(found, rec); len(found) >= l.room() {
				return found
			}
		}
	}
	return found
}

// placesOf returns the places of an instance; an unused one has no target. The
// targets resolve to exactly the instance's addresses. So the node's name is the
// target only if the node has the same addresses. Otherwise each address is a
// place of its own, because a name below "addr" stands for one address.
func (l *lookup) placesOf(dc string, in *catalog.Instance) (places [2]place) {
	at := l.addressesOf(in)
	if !at.HasIP() {
		if target, ok := nameOf(at.Main.Address); ok {
			places[0] = place{target: target, port: uint16(at.Main.Port)}
		}
		return places
	}
	v4, v6 := at.IPs[0], at.IPs[1]
	onePort := !v4.IsValid() || !v6.IsValid() || v4.Port() == v6.Port()
	if ips := ipsOf(at); onePort && ips == ipsOf(l.nodeAddresses(in.Node)) {
		if target, ok := hostFQDN(in.Node.Node, "node", dc, l.zone); ok {
			return [2]place{{target, max(v4.Port(), v6.Port()), ips}}
		}
	}
	for i, ip := range at.IPs {
		if ip.IsValid() {
			places[i] = place{addrFQDN(ip.Addr(), dc, l.zone), ip.Port(), [2]netip.Addr{ip.Addr()}}
		}
	}
	return places
}

func ipsOf(at address.Set) [2]netip.Addr { return [2]netip.Addr{at.IPs[0].Addr(), at.IPs[1].Addr()} }

// targetAddrs returns the addresses of a place's target. For a host name this
// costs a question, so the caller asks only once for each target.
func (l *lookup) targetAddrs(ctx context.Context, p place, ttl uint32) (addrs []dns.RR) {
	for _, ip := range p.ips {
		if ip.IsValid() {
			addrs = append(addrs, ipRRs(p.target, ip, ttl)...)
		}
	}
	if addrs != nil {
		return addrs
	}
	for _, f := range l.follow(ctx, p.target) {
		addrs = append(addrs, f.answer...)
	}
	return addrs
}

// metaRecords returns the metadata of each node once.
func (l *lookup) metaRecords(live []*catalog.Instance, ttl uint32) []record {
	var found []record
	seen := make(map[string]bool)
	for in := range l.shuffled(live) {
		if seen[in.Node.Node] {
			continue
		}
		seen[in.Node.Node] = true
		if rrs := metaRRs(l.owner, in.Node, ttl); len(rrs) > 0 {
			found = append(found, record{answer: rrs})
		}
		if len(found) >= l.room() {
			break
		}
	}
	return found
}
