package dns

import (
	"context"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// A QueryAnswer is the result of a prepared query.
type QueryAnswer struct {
	Service   string // the service whose instances the query selects
	DNS       catalog.QueryDNS
	Execution catalog.Execution
}

// preparedQueryRecords answers for a prepared query, as for a service. The query selects the
// instances, and may also decide their order and the TTL of the answer.
func (l *lookup) preparedQueryRecords(ctx context.Context, dc, name string) ([]record, error) {
	client := catalog.Asker{Node: l.h.cfg.NodeName, Addr: l.client}
	result, err := l.h.src.Query(ctx, l.rng, dc, name, client)
	if err != nil {
		return nil, err
	}
	if result == nil {
		return nil, errNoName
	}
	if len(result.Execution.Instances) == 0 {
		if result.Execution.Silent > 0 {
			return nil, errUnavailable
		}
		return nil, errNoName
	}
	ttl, hasTTL := result.DNS.Lifetime()
	if !hasTTL {
		ttl = l.h.cfg.TTL.lookupTTL(strings.ToLower(result.Service)) // the patterns are in lower case
	}
	if result.Execution.Datacenter != "" {
		dc = result.Execution.Datacenter
		l.setDatacenter(dc)
	}
	healthy := make([]*catalog.Instance, len(result.Execution.Instances))
	for i := range healthy {
		healthy[i] = &result.Execution.Instances[i]
	}
	l.sorted = result.Execution.Sorted
	return l.instanceRecords(ctx, dc, healthy, seconds(ttl)), nil
}

// subnetOf returns the client's subnet from the question (RFC 7871), or nil if
// the question has none.
func subnetOf(q *dns.Msg) *dns.EDNS0_SUBNET {
	if opt := q.IsEdns0(); opt != nil {
		for _, o := range opt.Option {
			if s, ok := o.(*dns.EDNS0_SUBNET); ok {
				return s
			}
		}
	}
	return nil
}

// clientOf returns the address of the client: the subnet in the question, or
// else the address of the sender. A subnet of 0 bits does not count, because
// that client does not want to be identified.
func clientOf(q *dns.Msg, from netip.Addr) netip.Addr {
	if s := subnetOf(q); s != nil && s.SourceNetmask > 0 {
		if addr, ok := netip.AddrFromSlice(s.Address); ok {
			return addr.Unmap()
		}
	}
	return from
}

// echoSubnet tells the resolver for which clients it may cache the answer: if
// the answer is personal, only for the subnet in the question, and else for all
// (RFC 7871, 7.2.1).
func echoSubnet(r, q *dns.Msg, clientSpecific bool) {
	s, opt := subnetOf(q), r.IsEdns0()
	if s == nil || opt == nil {
		return
	}
	echo := *s
	echo.SourceScope = 0
	if clientSpecific {
		echo.SourceScope = s.SourceNetmask
	}
	opt.Option = append(opt.Option, &echo)
}
