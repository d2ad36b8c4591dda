package dns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/address"
	"praetor/internal/dev/testdepth"
)

// sourceWith returns a Source for dc2 that contains the given registrations.
func sourceWith(t *testing.T, regs ...catalog.Registration) Source {
	txn := catalog.New().Txn()
	for i, r := range regs {
		if err := txn.Apply(uint64(i+1), catalog.Command{Op: catalog.OpRegister, Registration: r}); err != nil {
			t.Fatal(err)
		}
	}
	state := txn.Commit()
	return SnapshotSource(func() *catalog.State { return state }, "dc2")
}

// A dcClient sends queries about dc2 from the datacenter dc.
type dcClient struct {
	t         *testing.T
	src       Source
	dc        string
	translate bool
}

func (c dcClient) query(name string, qtype uint16) *dns.Msg {
	cfg := DefaultConfig()
	cfg.Datacenter, cfg.Instances.TranslateWAN = c.dc, c.translate
	return mustReply(c.t, cfg, c.src, newQuery(name, qtype))
}

func (c dcClient) ips(name string) []string {
	return append(answerData(c.query(name, dns.TypeA)), answerData(c.query(name, dns.TypeAAAA))...)
}

// endpoints returns the addresses and ports in the SRV answer for web. It fails the
// test unless all other record types are consistent with them.
func (c dcClient) endpoints(desc string) (found []string) {
	const web = "web.service.dc2.consul."
	r := c.query(web, dns.TypeSRV)
	var all []string
	for _, rr := range r.Answer {
		srv := rr.(*dns.SRV)
		glue := answerData(&dns.Msg{
			Answer: slices.DeleteFunc(slices.Clone(r.Extra), func(rr dns.RR) bool { return rr.Header().Name != srv.Target }),
		})
		if ips := c.ips(srv.Target); !slices.Equal(ips, glue) {
			c.t.Errorf("%s: %s resolves to %v, but the additional records are %v", desc, srv.Target, ips, glue)
		}
		for _, ip := range glue {
			all, found = append(all, ip), append(found, netip.AddrPortFrom(netip.MustParseAddr(ip), srv.Port).String())
		}
	}
	if ips := c.ips(web); len(ips) == 0 || !slices.Equal(ips, all) {
		c.t.Errorf("%s: A and AAAA return %v, but SRV returns %v", desc, ips, all)
	}
	for _, ip := range all {
		reverse, _ := dns.ReverseAddr(ip)
		if names := answerData(dcClient{c.t, c.src, "dc2", false}.query(reverse, dns.TypePTR)); len(names) != 1 ||
			!slices.Contains(c.ips(names[0]), ip) {
			c.t.Errorf("%s: the PTR of %s is %v, want one name that resolves back to it", desc, ip, names)
		}
	}
	return found
}

// taggedAddresses returns the tagged addresses selected by the low six bits of mask.
// Bit 6 makes the wan address IPv6. subnet distinguishes a node's addresses from a
// service's.
func taggedAddresses(mask, subnet int) map[string]catalog.ServiceAddress {
	tags := map[string]catalog.ServiceAddress{}
	for i, tag := range []string{"lan", "lan_ipv4", "lan_ipv6", "wan", "wan_ipv4", "wan_ipv6"} {
		format := "10.%d.1.%d"
		if strings.HasSuffix(tag, "6") || tag == "wan" && mask&64 != 0 {
			format = "fd0%d::1:%d"
		}
		if mask&(1<<i) != 0 {
			tags[tag] = catalog.ServiceAddress{Address: fmt.Sprintf(format, subnet, i+1), Port: 8000 + i}
		}
	}
	return tags
}

func TestAllRecordTypesAgreeForEveryTaggedAddress(t *testing.T) {
	testdepth.SkipIfShort(t, "it tries 1,536 combinations of addresses")
	for mask := range 128 {
		for _, serviceAddr := range []string{"", "10.2.0.1", "fd02::1"} {
			// Each pair is the node's mask and the service's mask. 63 selects all six
			// tags.
			for _, masks := range [][2]int{{mask, 0}, {0, mask}, {mask, mask}, {63, mask}} {
				node := catalog.Node{Node: "n1", Address: "10.1.0.1", TaggedAddresses: map[string]string{}}
				for tag, a := range taggedAddresses(masks[0], 1) {
					node.TaggedAddresses[tag] = a.Address
				}
				s := &catalog.Service{Service: "web", Address: serviceAddr, Port: 80, TaggedAddresses: taggedAddresses(masks[1], 2)}
				src, desc := sourceWith(t, catalog.Registration{Node: node, Service: s}), fmt.Sprint(node, *s)
				local := dcClient{t, src, "dc2", true}.endpoints(desc)
				if remote := (dcClient{t, src, "dc1", false}).endpoints(desc); !slices.Equal(remote, local) {
					t.Errorf("%s: %v without translation, but %v locally", desc, remote, local)
				}
				remote := dcClient{t, src, "dc1", true}.endpoints(desc)
				httpAddr := address.OfService(serviceAddr, 80, s.TaggedAddresses, true).Main
				if httpAddr.Address != "" &&
					!slices.Contains(remote, netip.AddrPortFrom(netip.MustParseAddr(httpAddr.Address), uint16(httpAddr.Port)).String()) {
					t.Errorf("%s: HTTP returns %v, but DNS returns %v", desc, httpAddr, remote)
				}
			}
		}
	}
}

func TestOtherDatacentersGetWANAddress(t *testing.T) {
	type tags = map[string]catalog.ServiceAddress
	serviceAddr := catalog.ServiceAddress{Address: "10.7.0.5", Port: 80} // Praetor releases copy this into wan_ipv4
	for want, tagged := range map[string]tags{
		"198.51.100.5:443":               {"wan_ipv4": serviceAddr, "wan": {Address: "198.51.100.5", Port: 443}},
		"[2001:db8::5]:80":               {"wan_ipv4": serviceAddr, "wan": {Address: "2001:db8::5"}},
		"10.7.0.5:443":                   {"wan_ipv4": serviceAddr, "wan": {Port: 443}},
		"198.51.100.6:444":               {"wan_ipv4": {Address: "198.51.100.6", Port: 444}},
		"198.51.100.7:443":               {"wan_ipv4": {Address: "198.51.100.7"}, "wan": {Address: "198.51.100.5", Port: 443}},
		"10.7.0.5:80 [fd00::5]:81":       {"wan_ipv4": serviceAddr, "lan_ipv6": {Address: "fd00::5", Port: 81}},
		"198.51.100.5:80":                {"wan": {Address: "198.51.100.5"}, "lan_ipv6": {Address: "fd00::5"}},
		"10.7.0.5:80 [2001:db8::5]:8443": {"wan_ipv6": {Address: "2001:db8::5", Port: 8443}},
	} {
		src := sourceWith(t, catalog.Registration{
			Node:    catalog.Node{Node: "n1", Address: "10.1.0.1"},
			Service: &catalog.Service{Service: "web", Address: serviceAddr.Address, Port: serviceAddr.Port, TaggedAddresses: tagged},
		})
		if got := strings.Join(dcClient{t, src, "dc1", true}.endpoints(want), " "); got != want {
			t.Errorf("%v: got %s, want %s", tagged, got, want)
		}
	}
}

func TestPTRPrefersLANAddressesAndDropsReplacedOnes(t *testing.T) {
	node := func(name, lan, wan string) catalog.Registration {
		return catalog.Registration{Node: catalog.Node{Node: name, Address: lan, TaggedAddresses: map[string]string{"wan": wan}}}
	}
	const shared = "198.51.100.5"
	n1, n2 := node("n1", "10.1.0.1", shared), node("n2", "10.1.0.2", shared)
	for want, regs := range map[string][]catalog.Registration{
		"n1.node.dc2.consul. n2.node.dc2.consul.": {n1, n2},
		"gateway.node.dc2.consul.":                {n1, n2, node("gateway", shared, shared)},
		"n2.node.dc2.consul.":                     {n1, n2, node("n1", "10.1.0.1", "198.51.100.6")},
	} {
		r := dcClient{t, sourceWith(t, regs...), "dc2", false}.query("5.100.51.198.in-addr.arpa.", dns.TypePTR)
		if got := strings.Join(answerData(r), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUDPLabelSelectsTagIfAnyInstanceHasIt(t *testing.T) {
	node := catalog.Node{Node: "n1", Address: "10.1.0.1"}
	tcp := catalog.Registration{Node: node, Service: &catalog.Service{ID: "t", Service: "phone", Port: 1, Tags: []string{"tcp"}}}
	udp := catalog.Registration{Node: node, Service: &catalog.Service{ID: "u", Service: "phone", Port: 2, Tags: []string{"UDP"}}}
	down := catalog.Registration{Node: node, Checks: []catalog.Check{{Node: "n1", CheckID: "c", ServiceID: "u", Status: catalog.Critical}}}
	for want, regs := range map[string][]catalog.Registration{
		"1 1 1 n1.node.dc2.consul.": {tcp}, "1 1 2 n1.node.dc2.consul.": {tcp, udp}, "": {tcp, udp, down},
	} {
		for _, name := range []string{"_phone._udp.service.consul.", "_phone._udp.consul."} {
			r := dcClient{t, sourceWith(t, regs...), "dc2", false}.query(name, dns.TypeSRV)
			if got := strings.Join(answerData(r), ", "); got != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
}
