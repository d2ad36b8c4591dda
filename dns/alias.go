package dns

import (
	"cmp"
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
func (l *lookup) aliasRecords(ctx context.Context, addr string, ttl uint32) ([]record, error) {
	target := dns.Fqdn(addr)
	if !isDomainName(target) {
		return nil, nil
	}
	alias := []dns.RR{&dns.CNAME{Hdr: header(l.owner, dns.TypeCNAME, ttl), Target: target}}
	switch l.qtype {
	case dns.TypeCNAME:
		return []record{{answer: alias}}, nil
	case dns.TypeA, dns.TypeAAAA, dns.TypeANY:
		found, err := l.followAlias(ctx, target, l.optional)
		return prependAliases(alias, found), err
	}
	return nil, nil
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

// followAlias returns the addresses of name, or an error if they cannot currently be
// determined. It returns neither if name has none, or if the client must resolve name
// itself because there are no recursors or the chain is too long.
func (l *lookup) followAlias(ctx context.Context, name string, optional bool) (found []record, err error) {
	next := *l
	next.optional, next.aliasChain = optional, append(slices.Clone(l.aliasChain), l.name)
	next.setQuestion(name, dns.TypeA)
	if l.qtype == dns.TypeAAAA {
		next.qtype = dns.TypeAAAA
	}
	switch {
	case slices.Contains(next.aliasChain, next.name):
		return nil, errAliasLoop
	case len(next.aliasChain) > maxAliasChain:
	case next.zone != "":
		found, err = next.localRecords(ctx)
	case len(l.h.cfg.Recursion.Servers) > 0:
		found, err = next.queryRecursors(ctx)
	}
	l.recursorQueries = next.recursorQueries
	if isNoName(err) {
		return nil, nil // the alias itself exists
	}
	l.limits.answers = min(l.limits.answers, next.limits.answers) // the alias lookup may have used a lower limit
	return found, err
}

// queryRecursors resolves an alias outside the local zones through the recursors. If
// the reply is truncated, it retries over TCP (RFC 2181, section 9), because the client
// must get all addresses.
func (l *lookup) queryRecursors(ctx context.Context) ([]record, error) {
	if l.recursorQueries >= maxRecursorQueries || ctx.Err() != nil {
		return nil, errNoRecursor
	}
	l.recursorQueries++
	q := new(dns.Msg).SetQuestion(l.owner, l.qtype).SetEdns0(uint16(udpReceiveSize), false)
	q.Id = uint16(l.rng.Uint32())
	r := l.exchange(ctx, q, l.transport)
	if r != nil && r.Truncated && l.transport == UDP {
		r = cmp.Or(l.exchange(ctx, q, TCP), r)
	}
	if r == nil {
		return nil, errNoRecursor
	}
	if r.Rcode == dns.RcodeNameError {
		return nil, errNoName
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
	if r.Truncated && len(found) == 0 {
		return nil, errNoRecursor
	}
	return prependAliases(aliases, found), nil
}
