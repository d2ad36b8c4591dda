package dns

import (
	"context"
	"slices"

	"github.com/miekg/dns"
)

// These limits bound the cost of aliases for one question.
const (
	maxTrail = 3 // aliases in a row within our own zones
	maxAsked = 3 // questions to recursors
)

// host answers for a host name from the catalog: with a CNAME, followed by the
// addresses of that name.
func (l *lookup) host(ctx context.Context, addr string, ttl uint32) []record {
	switch l.qtype {
	case dns.TypeA, dns.TypeAAAA, dns.TypeANY, dns.TypeCNAME:
	default:
		return nil
	}
	target, ok := nameOf(addr)
	if !ok {
		return nil
	}
	alias := []dns.RR{&dns.CNAME{Hdr: header(l.owner, dns.TypeCNAME, ttl), Target: target}}
	if l.qtype == dns.TypeCNAME {
		return []record{{answer: alias}}
	}
	return afterAliases(alias, l.follow(ctx, target))
}

// afterAliases puts the aliases before the first of the records to which they
// lead. The other records stay separate, so that a reply can be cut between
// them.
func afterAliases(aliases []dns.RR, found []record) []record {
	if len(found) == 0 && len(aliases) > 0 {
		return []record{{answer: aliases}}
	}
	if len(found) > 0 {
		found[0].answer = append(aliases, found[0].answer...)
	}
	return found
}

// nameOf returns a host name with its final dot, if DNS can express it. A
// backslash at the end of the name would escape that dot.
func nameOf(addr string) (string, bool) {
	name := dns.Fqdn(addr)
	_, ok := dns.IsDomainName(name)
	return name, ok && dns.IsFqdn(name) && name != "."
}

// follow returns the addresses of name. It returns nil if they cannot be found
// now; the client gets the name and can ask for it.
func (l *lookup) follow(ctx context.Context, name string) []record {
	next := *l
	next.inOrder = false
	next.owner, next.trail = name, append(slices.Clone(l.trail), dns.CanonicalName(l.owner))
	if len(next.trail) > maxTrail || slices.Contains(next.trail, dns.CanonicalName(name)) {
		return nil
	}
	if next.qtype != dns.TypeAAAA {
		next.qtype = dns.TypeA
	}
	if next.zone = l.h.zoneOf(dns.CanonicalName(name)); next.zone == "" {
		return next.ask(ctx)
	}
	found, err := next.find(ctx)
	if err != nil {
		return nil
	}
	l.cut.answers = min(l.cut.answers, next.cut.answers) // next has looked for no more than that
	return found
}

// ask asks the recursors about an alias outside of our zones. If the reply is
// truncated, it asks again over TCP (RFC 2181, 9), because the client must get
// all addresses.
func (l *lookup) ask(ctx context.Context) []record {
	if *l.asked >= maxAsked {
		return nil
	}
	*l.asked++
	q := new(dns.Msg).SetQuestion(dns.Fqdn(l.owner), l.qtype).SetEdns0(uint16(usualUDP), false)
	q.Id = uint16(l.rng.Uint32())
	r := l.h.exchange(ctx, l.rng, q, l.over)
	if r != nil && r.Truncated && l.over == UDP {
		if whole := l.h.exchange(ctx, l.rng, q, TCP); whole != nil {
			r = whole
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
	return afterAliases(aliases, found)
}
