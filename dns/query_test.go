package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/dev/script"
	"praetor/swim/coordinate"
)

// addQuery creates the prepared query that a script command describes.
func (m *memorySource) addQuery(t *testing.T, c script.Command) {
	q := &catalog.Query{ID: fmt.Sprint("id-", c.Arg(0)), Name: c.Arg(0), DNS: catalog.QueryDNS{TTL: c.Named["ttl"]}}
	q.Service.Service, q.Service.OnlyPassing = c.Named["service"], c.Has("passing")
	if c.Has("dcs") {
		q.Service.Failover.Datacenters = strings.Split(c.Named["dcs"], ",")
	}
	if c.Has("tags") {
		q.Service.Tags = strings.Split(c.Named["tags"], ",")
	}
	if c.Has("template") {
		q.Template = catalog.QueryTemplate{Type: catalog.NamePrefixMatch, Regexp: c.Named["template"]}
	}
	all, index := m.queries.Queries(nil)
	txn := m.queries.Txn()
	if err := txn.Apply(index+uint64(len(all))+1, catalog.Command{Op: catalog.OpCreateQuery, Query: q}); err != nil {
		t.Fatalf("%s: %v", c.Pos, err)
	}
	m.queries = txn.Commit()
}

// Query scans one datacenter after another for the instances that the query selects.
func (m *memorySource) Query(_ context.Context, _ *rand.Rand, dc, name string, _ catalog.QuerySource) (*QueryAnswer, error) {
	if _, err := m.datacenter(dc); err != nil {
		return nil, err
	}
	q, _, err := m.queries.Resolve(name, nil)
	if err != nil {
		return nil, nil
	}
	result := &QueryAnswer{Service: q.Service.Service, DNS: q.DNS}
	for _, dc := range append([]string{dc}, q.Service.Failover.Datacenters...) {
		d, err := m.datacenter(dc)
		if err != nil {
			result.Execution.Silent++
			continue
		}
		for _, inst := range d.instances {
			if strings.EqualFold(inst.Service.Service, q.Service.Service) && q.Service.Selects(inst) {
				result.Execution.Instances = append(result.Execution.Instances, inst)
			}
		}
		if len(result.Execution.Instances) > 0 {
			result.Execution.Datacenter = dc
			break
		}
	}
	return result, nil
}

// A query can sort its instances by distance from this agent or from the client. The
// client's address is the sender's, or the one that a resolver supplies through EDNS0.
func TestPreparedQuerySortsByDistance(t *testing.T) {
	txn := catalog.New().Txn()
	apply := func(c catalog.Command) {
		t.Helper()
		if err := txn.Apply(1, c); err != nil {
			t.Fatal(err)
		}
	}
	for i := 1; i <= 4; i++ {
		n := catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprint("10.0.0.", i)}
		apply(catalog.Command{
			Op: catalog.OpRegister, Registration: catalog.Registration{Node: n, Service: &catalog.Service{Service: "web", Port: i}},
		})
		coord := coordinate.Origin()
		coord.Height = float64(i) / 1000
		apply(catalog.Command{Op: catalog.OpUpdateCoordinates, Coordinates: []catalog.Coordinate{{Node: n.Node, Coord: coord}}})
	}
	for _, near := range []string{catalog.NearAgent, catalog.NearIP, "n2"} {
		apply(catalog.Command{Op: catalog.OpCreateQuery, Query: &catalog.Query{ID: near, Name: near,
			Service: catalog.ServiceQuery{Service: "web", Near: near}, DNS: catalog.QueryDNS{TTL: "7s"}}})
	}
	apply(catalog.Command{Op: catalog.OpCreateQuery, Query: &catalog.Query{ID: "t", Name: "catch-",
		Template: catalog.QueryTemplate{Type: catalog.NamePrefixMatch}, Service: catalog.ServiceQuery{Service: "${name.suffix}"}}})
	state := txn.Commit()
	cfg := DefaultConfig()
	cfg.NodeName = "n3"
	h, err := NewHandler(cfg, SnapshotSource(func() *catalog.State { return state }, "dc1"))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, from, subnet string
		want               string
	}{
		{"_agent.query.consul.", "10.0.0.1", "", "n3 n1 n2 n4"},
		{"n2.query.dc1.consul.", "10.0.0.1", "", "n2 n1 n3 n4"},
		{"_ip.query.consul.", "10.0.0.4", "", "n4 n1 n2 n3"},
		{"_ip.query.consul.", "10.0.0.4", "10.0.0.2", "n2 n1 n3 n4"},
	} {
		q := newQuery(test.name, dns.TypeSRV).SetEdns0(4096, false)
		if test.subnet != "" {
			opt := q.IsEdns0()
			opt.Option = append(opt.Option, &dns.EDNS0_SUBNET{
				Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 32, Address: net.ParseIP(test.subnet),
			})
		}
		r := h.ReplyTo(context.Background(), rand.New(rand.NewPCG(1, 1)), q, UDP, netip.MustParseAddr(test.from))
		checkReply(t, q, r, UDP)
		var order []string
		for _, rr := range r.Answer {
			node, _, _ := strings.Cut(rr.(*dns.SRV).Target, ".")
			order = append(order, node)
			if rr.Header().Ttl != 7 {
				t.Errorf("%s: TTL = %d, want 7", test.name, rr.Header().Ttl)
			}
		}
		if got := strings.Join(order, " "); got != test.want {
			t.Errorf("%s from %s %s: got %s, want %s", test.name, test.from, test.subnet, got, test.want)
		}
		echo := subnetOf(r)
		if (echo != nil) != (test.subnet != "") || echo != nil && echo.SourceScope != 32 {
			t.Errorf("%s: echoed subnet = %v, want scope 32 if the query has a subnet and none otherwise", test.name, echo)
		}
	}
	for name, rcode := range map[string]int{"catch-web.query.consul.": dns.RcodeSuccess, "catch-db.query.consul.": dns.RcodeNameError,
		"t.query.consul.": dns.RcodeNameError, "n2.query.dc2.consul.": dns.RcodeNameError} {
		if r := h.Reply(context.Background(), rand.New(rand.NewPCG(1, 1)), newQuery(name, dns.TypeA), UDP); r.Rcode != rcode {
			t.Errorf("%s: unexpected rcode %s", name, dns.RcodeToString[r.Rcode])
		}
	}
}

// A resolver that sends client subnets must be told for which clients it may cache the
// answer. An answer that does not depend on the client has scope 0.
func TestReplyEchoesClientSubnetWithScope(t *testing.T) {
	q := newQuery("n1.node.consul.", dns.TypeA).SetEdns0(1232, false)
	opt := q.IsEdns0()
	opt.Option = append(opt.Option, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(192, 0, 2, 0)})
	echo := subnetOf(mustReply(t, DefaultConfig(), sampleSource(), q))
	if echo == nil || echo.SourceNetmask != 24 || echo.SourceScope != 0 {
		t.Errorf("echoed subnet = %v, want a /24 with scope 0", echo)
	}
}

func TestZeroLengthClientSubnetIsIgnored(t *testing.T) {
	q := newQuery("n1.node.consul.", dns.TypeA).SetEdns0(1232, false)
	opt := q.IsEdns0()
	opt.Option = append(opt.Option, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, Address: net.IPv4zero})
	if from := netip.MustParseAddr("192.0.2.9"); clientOf(q, from) != from {
		t.Errorf("clientOf() = %v, want the sender's address", clientOf(q, from))
	}
}
