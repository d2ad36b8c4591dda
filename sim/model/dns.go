package model

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	wire "github.com/miekg/dns"

	"praetor/catalog"
	"praetor/dns"
)

// dnsReads returns reads that go through the real DNS handler. Each result is the
// response code followed by the sorted records.
func dnsReads() []Read {
	reads := &readList{store: Catalog}
	query := func(qtype uint16, suffix string) func(view, string, waiter) ([]string, uint64) {
		return func(v view, name string, _ waiter) ([]string, uint64) { return dig(v.Catalog, name+suffix, qtype), 0 }
	}
	services := []string{"api", "Blue.API", "cache"}
	for _, qtype := range []uint16{wire.TypeA, wire.TypeAAAA, wire.TypeSRV} {
		label := "DNS, " + wire.TypeToString[qtype]
		addReads(reads, label+" of the service", Never, services, query(qtype,
			".service.consul."), func(s *State, name string) []string {
			wanted := catalog.ServiceQuery{Service: name}
			if tag, service, ok := strings.Cut(name, "."); ok {
				wanted = catalog.ServiceQuery{Service: service, Tags: []string{tag}}
			}
			return serviceResponse(qtype, s.selectInstances(wanted))
		})
		addReads(reads, label+" of the node", Never, nodeNames[:1], query(qtype,
			".node.consul."), func(s *State, name string) []string {
			if n := s.nodes[foldCase(name)]; n != nil {
				return noErrorResponse(addressRecords(qtype, n.Address))
			}
			return nxdomain
		})
	}
	addReads(reads, "DNS, SRV of", Never, []string{"_api._tcp.service", "_api._blue.service.dc1", "api.service.dc1"},
		query(wire.TypeSRV, ".consul."), func(s *State, name string) []string {
			wanted := catalog.ServiceQuery{Service: "api"}
			if strings.Contains(name, "blue") {
				wanted.Tags = []string{"blue"}
			}
			return serviceResponse(wire.TypeSRV, s.selectInstances(wanted))
		})
	addReads(reads, "DNS, TXT of the node", Never, nodeNames[:1], query(wire.TypeTXT,
		".node.dc1.consul."), func(s *State, name string) []string {
		if n := s.nodes[foldCase(name)]; n != nil {
			return noErrorResponse(mapSlice(sortedKeys(n.Meta), func(key string) string {
				return fmt.Sprintf("%q", key+"="+n.Meta[key])
			}))
		}
		return nxdomain
	})
	addReads(reads, "DNS, SRV of the query", Never, []string{"geo", "geo-api"}, query(wire.TypeSRV,
		".query.consul."), func(s *State, name string) []string {
		if found := s.resolve(name); found != nil {
			return serviceResponse(wire.TypeSRV, s.selectInstances(found.Service))
		}
		return nxdomain
	})
	addReads(reads, "DNS, PTR of", Never, addresses,
		func(v view, ip string, _ waiter) ([]string, uint64) {
			name, _ := wire.ReverseAddr(ip)
			return dig(v.Catalog, name, wire.TypePTR), 0
		},
		func(s *State, ip string) []string {
			names := mapSlice(s.nodesAt(ip), func(n *catalog.Node) string { return n.Node + ".node.dc1.consul." })
			if len(names) == 0 {
				names = mapSlice(s.servicesAt(ip), func(name string) string { return name + ".service.dc1.consul." })
			}
			if len(names) == 0 {
				return nxdomain
			}
			return noErrorResponse(names)
		})
	return reads.all
}

var nxdomain = []string{"NXDOMAIN"}

func noErrorResponse(records []string) []string {
	return append([]string{"NOERROR"}, sortedSet(mapSlice(records, foldCase))...)
}

// serviceResponse returns the expected DNS response for a list of healthy instances.
func serviceResponse(qtype uint16, instances []catalog.Instance) []string {
	if len(instances) == 0 {
		return nxdomain
	}
	var found []string
	for _, i := range instances {
		ip, weight := cmp.Or(i.Service.Address, i.Node.Address), i.Service.Weights.Passing
		checkStatuses := mapSlice(i.Checks, func(c *catalog.Check) string { return c.Status })
		if slices.Contains(checkStatuses, catalog.Warning) && !slices.Contains(checkStatuses, catalog.Critical) {
			// a critical instance appears only if a query ignores that check
			weight = i.Service.Weights.Warning
		}
		if qtype == wire.TypeSRV {
			found = append(found, fmt.Sprintf("%s port %d weight %d", ip, i.Service.Port, weight))
		}
		found = append(found, addressRecords(qtype, ip)...)
	}
	return noErrorResponse(found)
}

func addressRecords(qtype uint16, ip string) []string {
	if v6 := strings.Contains(ip, ":"); qtype == wire.TypeA && !v6 || qtype == wire.TypeAAAA && v6 {
		return []string{ip}
	}
	return nil
}

// dig sends a DNS query to the real handler, as if over TCP, and returns the response
// code followed by the sorted records. It replaces the target of each SRV record with
// its address.
func dig(c *catalog.State, name string, qtype uint16) []string {
	h, err := dns.NewHandler(dns.DefaultConfig(), dnsSource{c})
	if err != nil {
		panic(err) // the default configuration is valid
	}
	q := &wire.Msg{Question: []wire.Question{{Name: name, Qtype: qtype, Qclass: wire.ClassINET}}}
	m := h.Reply(context.Background(), newFixedRand(), q, dns.TCP)
	data := func(rr wire.RR) string { return strings.TrimPrefix(rr.String(), rr.Header().String()) }
	found := mapSlice(m.Answer, func(rr wire.RR) string {
		srv, ok := rr.(*wire.SRV)
		if !ok {
			return data(rr)
		}
		glue := filter(m.Extra, func(rr wire.RR) bool {
			return rr.Header().Name == srv.Target && rr.Header().Rrtype != wire.TypeTXT
		})
		return fmt.Sprintf("%s port %d weight %d", strings.Join(mapSlice(glue, data), ","), srv.Port, srv.Weight)
	})
	return append([]string{wire.RcodeToString[m.Rcode]}, noErrorResponse(found)[1:]...)
}

// dnsSource adapts a catalog to dns.Source.
type dnsSource struct{ *catalog.State }

func (s dnsSource) Node(_ context.Context, _, name string) (*catalog.Node, error) {
	return first(s.State.Node(name, nil)), nil
}

func (s dnsSource) Service(_ context.Context, _, name string) ([]catalog.Instance, error) {
	return first(s.Instances(name, nil)), nil
}

func (s dnsSource) ByAddress(_ context.Context, _ string, ip netip.Addr) (dns.AddressOwners, error) {
	return dns.AddressOwners{Nodes: first(s.NodesByAddress(ip, nil)), Services: s.ServicesByAddress(ip)}, nil
}

func (s dnsSource) Query(
	_ context.Context, rng *rand.Rand, _, name string, origin catalog.QuerySource,
) (*dns.QueryAnswer, error) {
	q, _, err := s.Resolve(name, nil)
	if err != nil {
		return nil, nil // there is no such query
	}
	return &dns.QueryAnswer{
		Service: q.Service.Service, DNS: q.DNS, Execution: s.Execute(q, origin, catalog.RemoteDatacenters{}, rng),
	}, nil
}

func (dnsSource) Datacenters(context.Context) ([]string, error) { return []string{"dc1"}, nil }
