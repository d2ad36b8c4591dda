package dns

import (
	"context"
	"slices"

	"github.com/miekg/dns"
)

// These limits cap the cost of following aliases for one query.
const (
	maxAliasChain      = 3 // consecutive aliases within the local zones
	maxRecursorQueries = 3 // queries sent to recursors
)

// aliasRecords returns the records for a catalog address that is a host name: a CNAME,
// followed by that name's addresses.
func (l *lookup) aliasRecords(ctx context.Context, addr string, ttl uint32) []record {
	switch l.qtype {
	case dns.TypeA, dns.TypeAAAA, dns.TypeANY, dns.TypeCNAME:
	default:
		return nil
	}
	target, ok := toFQDN(addr)
	if !ok {
		return nil
	}
	alias := []dns.RR{&dns.CNAME{Hdr: header(l.owner, dns.TypeCNAME, ttl), Target: target}}
	if l.qtype == dns.TypeCNAME {
		return []record{{answer: alias}}
	}
	return prependAliases(alias, l.followAlias(ctx, target))
}

// prependAliases adds the CNAME records in aliases to the front of the first record in
// found. The other records stay separate, so that a reply can be truncated between
// them.
func prependAliases(aliases []dns.RR, found []record) []record {
	if len(found) == 0 && len(aliases) > 0 {
		return []record{{answer: aliases}}
	}
	if len(found) > 0 {
		found[0].answer = append(aliases, found[0].answer...)
	}
	return found
}

// toFQDN returns a host name with a trailing dot and reports whether it is a valid DNS
// name. A name that ends in a backslash is invalid, because the backslash would escape
// the dot.
func toFQDN(addr string) (string, bool) {
	name := dns.Fqdn(addr)
	_, ok := dns.IsDomainName(name)
	return name, ok && dns.IsFqdn(name) && name != "."
}

// followAlias returns the addresses of name. It returns nil if they cannot currently be
// resolved, in which case the client gets only the alias and can resolve it itself.
func (l *lookup) followAlias(ctx context.Context, name string) []record {
	next := *l
	next.aliasChain = append(slices.Clone(l.aliasChain), l.name)
	next.setQuestion(name, l.qtype)
	defer func() { l.recursorQueries = next.recursorQueries }()
	if len(next.aliasChain) > maxAliasChain || slices.Contains(next.aliasChain, next.name) {
		return nil
	}
	if next.qtype != dns.TypeAAAA {
		next.qtype = dns.TypeA
	}
	if next.zone == "" {
		return next.queryRecursors(ctx)
	}
	found, err := next.localRecords(ctx)
	if err != nil {
		return nil
	}
	l.limits.answers = min(l.limits.answers, next.limits.answers) // the alias lookup may have used a lower limit
	return found
}

// queryRecursors resolves an alias outside the local zones through the recursors. If
// the reply is truncated, it retries over TCP (RFC 2181, section 9), because the client
// must get all addresses.
func (l *lookup) queryRecursors(ctx context.Context) []record {
	if l.recursorQueries >= maxRecursorQueries {
		return nil
	}
	l.recursorQueries++
	q := new(dns.Msg).SetQuestion(dns.Fqdn(l.owner), l.qtype).SetEdns0(uint16(udpReceiveSize), false)
	q.Id = uint16(l.rng.Uint32())
	r := l.h.exchange(ctx, l.rng, q, l.transport)
	if r != nil && r.Truncated && l.transport == UDP {
		if full := l.h.exchange(ctx, l.rng, q, TCP); full != nil {
			r = full
		}
	}
	if r == nil || r.Rcode != dns.RcodeSuccess {
		return nil
	}
	var aliases []dns.RR
	var found []record
	for _, rr := range r.Answer {
		switch rr.Header().Rrtype {
		case dns.TypeCNAME:
			aliases = append(aliases, rr)
		case l.qtype:
			found = append(found, record{answer: []dns.RR{rr}})
		}
	}
	return prependAliases(aliases, found)
}
