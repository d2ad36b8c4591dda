package dns

import (
	"cmp"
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

// preparedQueryRecords returns the records for a prepared query, in the same form as
// for a service. The query selects the instances and may also determine their order and
// the TTL.
func (l *lookup) preparedQueryRecords(ctx context.Context, dc, name string) ([]record, error) {
	client := catalog.QuerySource{Node: l.h.cfg.NodeName, Addr: l.client, Limit: l.sampleSize()}
	result, err := l.h.src.Query(ctx, l.rng, dc, name, client)
	if err != nil {
		return nil, err
	}
	if result == nil {
		return nil, errNoName
	}
	if len(result.Execution.Instances) == 0 {
		// A datacenter that did not respond may have instances, so NXDOMAIN could be
		// wrong.
		if result.Execution.Silent > 0 {
			return nil, errUnavailable
		}
		return nil, errNoName
	}
	ttl, hasTTL := result.DNS.Lifetime()
	if !hasTTL {
		ttl = l.h.cfg.TTL.forService(strings.ToLower(result.Service)) // the patterns are in lower case
	}
	draw := func(limit int, ipv6 bool) (batch, error) {
		client.Limit, client.IPv6 = limit, ipv6
		more, err := l.h.src.Query(ctx, l.rng, dc, name, client)
		if err != nil || more == nil || more.Execution.Datacenter != result.Execution.Datacenter {
			return batch{}, err
		}
		return batchOf(&more.Execution), nil
	}
	foundIn := cmp.Or(result.Execution.Datacenter, dc)
	l.setDatacenter(foundIn)
	healthy := picker{batch: batchOf(&result.Execution), draw: draw, limit: l.sampleSize()}
	healthy.sorted = result.Execution.Sorted
	return l.instanceRecords(ctx, foundIn, healthy, ttlSeconds(ttl))
}

func batchOf(e *catalog.Execution) batch {
	b := batch{make([]*catalog.Instance, len(e.Instances)), e.Partial}
	for i := range b.instances {
		b.instances[i] = &e.Instances[i]
	}
	return b
}

// optionOf returns the first EDNS0 option of type T in m, or nil if there is none.
func optionOf[T dns.EDNS0](m *dns.Msg) (none T) {
	if opt := m.IsEdns0(); opt != nil {
		for _, o := range opt.Option {
			if found, ok := o.(T); ok {
				return found
			}
		}
	}
	return none
}

// addOption adds an option to m, unless m does not use EDNS0.
func addOption(m *dns.Msg, o dns.EDNS0) {
	if opt := m.IsEdns0(); opt != nil {
		opt.Option = append(opt.Option, o)
	}
}

// subnetOf returns the client subnet option (RFC 7871) of m, or nil if it has none.
func subnetOf(m *dns.Msg) *dns.EDNS0_SUBNET { return optionOf[*dns.EDNS0_SUBNET](m) }

// clientOf returns the client's address: the query's client subnet if present, and
// otherwise the sender's address. A subnet with a prefix length of 0 is ignored,
// because it means that the client does not want to be identified.
func clientOf(q *dns.Msg, from netip.Addr) netip.Addr {
	if s := subnetOf(q); s != nil && s.SourceNetmask > 0 {
		if addr, ok := netip.AddrFromSlice(s.Address); ok {
			return addr.Unmap()
		}
	}
	return from
}

// echoSubnet tells the resolver for which clients it may cache the answer: those that
// share the first scope bits of the query's subnet (RFC 7871, section 7.2.1).
func echoSubnet(r, q *dns.Msg, scope uint8) {
	if s := subnetOf(q); s != nil {
		echo := *s
		echo.SourceScope = min(scope, s.SourceNetmask)
		addOption(r, &echo)
	}
}
