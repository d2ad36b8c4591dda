package faulttest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// zoneData is what TestZone registers in the first datacenter.
var zoneData = []string{
	`PUT catalog/register {"Node":"db1","Address":"10.0.0.1","NodeMeta":{"rack":"r1"},
		"TaggedAddresses":{"lan_ipv6":"2001:db8::1","wan":"203.0.113.1"},
		"Service":{"Service":"db","Port":5432,"Tags":["primary","v1.2"],"Weights":{"Passing":7,"Warning":2}}}`,
	`PUT catalog/register {"Node":"db2","Address":"10.0.0.2","Check":{"CheckID":"c","ServiceID":"db","Status":"warning"},
		"Service":{"Service":"db","Port":5433,"Address":"10.0.1.2","Weights":{"Passing":7,"Warning":2},
		"TaggedAddresses":{"wan":{"Address":"203.0.113.2","Port":15433}}}}`,
	`PUT catalog/register {"Node":"db3","Address":"10.0.0.3","Service":{"Service":"db","Port":1},
		"Check":{"CheckID":"c","Status":"critical"}}`,
	`PUT catalog/register {"Node":"odd name","Address":"10.0.0.4","Service":{"Service":"odd","Port":4}}`,
	`PUT catalog/register {"Node":"cloud","Address":"host.example.com","Service":{"Service":"cloud","Port":443}}`,
	`PUT catalog/register {"Node":"inner","Address":"db1.node.consul"}`,
	`PUT catalog/register {"Node":"loop","Address":"loop.node.consul"}`,
	`PUT catalog/register {"Node":"gone","Address":"missing.example.com"}`,
	`PUT catalog/register {"Node":"lost","Address":"broken.example.com"}`,
	`PUT catalog/register {"Node":"six","Address":"2001:db8::6","Service":{"Service":"six","Address":"2001:db8::7","Port":6}}`,
	`POST query {"Name":"best","Service":{"Service":"db","OnlyPassing":true},"DNS":{"TTL":"9s"}}`,
	`POST query {"Name":"any-","Template":{"Type":"name_prefix_match"},"Service":{"Service":"${name.suffix}"}}`,
}

// zoneCases maps a query to its response according to docs/manual/dns.md. See describeDNS for
// the format. Services have a time to live of 5 s, and nodes of 3 s.
var zoneCases = [][2]string{
	{"db.service.consul A", "5 A 10.0.0.1, 5 A 10.0.1.2"},
	{"DB.Service.dc1.Consul A", "5 A 10.0.0.1, 5 A 10.0.1.2"},
	{"db.service.alt.test A", "5 A 10.0.0.1, 5 A 10.0.1.2"},
	{"db.service.consul AAAA", "5 AAAA 2001:db8::1"},
	{"db.service.consul SRV", "5 SRV 1 2 5433 0a000102.addr.dc1.consul., 5 SRV 1 7 5432 db1.node.dc1.consul. " +
		"+ 10.0.0.1 10.0.1.2 2001:db8::1"},
	{"db.service.consul TXT", `5 TXT "rack=r1"`},
	{"db.service.consul MX", ""},
	{"primary.db.service.consul A", "5 A 10.0.0.1"},
	{"v1.2.db.service.consul A", "5 A 10.0.0.1"},
	{"other.db.service.consul A", "NXDOMAIN"},
	{"_db._tcp.service.consul A", "5 A 10.0.0.1, 5 A 10.0.1.2"},
	{"_db._udp.service.consul A", "5 A 10.0.0.1, 5 A 10.0.1.2"},
	{"_db._primary.service.consul A", "5 A 10.0.0.1"},
	{"odd.service.consul SRV", "5 SRV 1 1 4 0a000004.addr.dc1.consul. + 10.0.0.4"},
	{"six.service.consul SRV", "5 SRV 1 1 6 20010db8000000000000000000000007.addr.dc1.consul. + 2001:db8::7"},
	{"none.service.consul A", "NXDOMAIN"},
	{"db.service.dc9.consul A", "NXDOMAIN"},
	{"best.query.consul A", "9 A 10.0.0.1"},
	{"_best._tcp.query.consul SRV", "9 SRV 1 7 5432 db1.node.dc1.consul. + 10.0.0.1 2001:db8::1"},
	{"any-odd.query.consul A", "5 A 10.0.0.4"},
	{"none.query.consul A", "NXDOMAIN"},

	{"db3.node.consul A", "3 A 10.0.0.3"},
	{"db1.node.consul ANY", `3 A 10.0.0.1, 3 AAAA 2001:db8::1, 3 TXT "rack=r1"`},
	{"db1.node.consul TXT", `3 TXT "rack=r1"`},
	{"six.node.consul A", ""},
	{"none.node.consul A", "NXDOMAIN"},
	{"0a000102.addr.dc1.consul A", "3 A 10.0.1.2"},
	{"20010db8000000000000000000000007.addr.consul AAAA", "3 AAAA 2001:db8::7"},
	{"0a0001.addr.consul A", "NXDOMAIN"},

	{"cloud.node.consul A", "0 A " + recursedAddress + ", 3 CNAME host.example.com."},
	{"cloud.service.consul A", "0 A " + recursedAddress + ", 0 CNAME host.example.com."},
	{"cloud.service.consul SRV", "5 SRV 1 1 443 host.example.com. + " + recursedAddress},
	{"inner.node.consul A", "3 A 10.0.0.1, 3 CNAME db1.node.consul."},
	{"gone.node.consul A", "3 CNAME missing.example.com."},
	{"lost.node.consul A", "SERVFAIL"},
	{"loop.node.consul A", "SERVFAIL"},

	{"1.0.0.10.in-addr.arpa PTR", "3 PTR db1.node.dc1.consul."},
	{"2.1.0.10.in-addr.arpa PTR", "3 PTR db.service.dc1.consul."},
	{"4.0.0.10.in-addr.arpa PTR", "3 PTR 0a000004.addr.dc1.consul."},
	{"1.113.0.203.in-addr.arpa PTR", "3 PTR db1.node.dc1.consul."},
	{"6" + strings.Repeat(".0", 23) + ".8.b.d.0.1.0.0.2.ip6.arpa PTR", "3 PTR six.node.dc1.consul."},
	{"9.9.9.10.in-addr.arpa A", "0 A " + recursedAddress},

	{"consul SOA", "SOA"},
	{"consul NS", "3 NS s11.node.dc1.consul. + 127.77.1.1"},
	{"ns.consul A", "5 A 127.77.1.1"},
	{"service.consul A", ""},
	{"node.dc2.consul A", ""},
	{"service.dc9.consul A", "NXDOMAIN"},
	{"a.b.c.consul A", "NXDOMAIN"},

	{"example.com A", "0 A " + recursedAddress},
	{"missing.example.com A", "NXDOMAIN"},
	{"broken.example.com A", "SERVFAIL"},
	{"silent.example.com A", "SERVFAIL"},
}

// remoteZoneCases are queries to the second datacenter, which gets WAN addresses.
var remoteZoneCases = [][2]string{
	{"db.service.dc1.consul A", "5 A 203.0.113.1, 5 A 203.0.113.2"},
	{"db.service.dc1.consul SRV", "5 SRV 1 2 15433 cb007102.addr.dc1.consul., 5 SRV 1 7 5432 db1.node.dc1.consul. " +
		"+ 203.0.113.1 203.0.113.2"},
	{"db1.node.dc1.consul A", "3 A 203.0.113.1"},
	{"best.query.dc1.consul A", "9 A 203.0.113.1"},
	{"db.service.consul A", "NXDOMAIN"},
}

// exchangeDNS sends a query such as "a.node.consul TXT". size is the payload size that it offers
// through EDNS0, or 0 for a query without EDNS0.
func (u *user) exchangeDNS(query, transport string, size uint16) (reply *dns.Msg) {
	name, qtype, _ := strings.Cut(query, " ")
	q := new(dns.Msg).SetQuestion(name+".", dns.StringToType[qtype])
	if size > 0 {
		q.SetEdns0(size, false)
	}
	u.roundTrip(u.via, "DNS "+query, func(ctx context.Context, _ *process, r *response) error {
		conn, err := u.userHost.DialContext(ctx, transport, u.via.addr.String()+":8600")
		if err != nil {
			return err
		}
		defer conn.Close()
		// A reply that exceeds size is cut off, and so fails to parse.
		reply, _, err = (&dns.Client{Timeout: 10 * time.Second}).ExchangeWithConnContext(ctx, q, &dns.Conn{Conn: conn})
		r.status, r.body = 200, ""
		return err
	}).requireDefinite()
	return reply
}

// describeDNS returns the error code of a reply, or else the time to live, type and data of its
// answers, followed by the addresses in its additional section.
func describeDNS(m *dns.Msg) string {
	if m.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[m.Rcode]
	}
	var answers, addrs []string
	for _, rr := range m.Answer {
		text := fmt.Sprint(rr.Header().Ttl, " ", dns.TypeToString[rr.Header().Rrtype], " ", recordData(rr))
		if rr.Header().Rrtype == dns.TypeSOA { // its serial number is the time
			text = "SOA"
		}
		answers = append(answers, text)
	}
	for _, rr := range m.Extra {
		if t := rr.Header().Rrtype; t == dns.TypeA || t == dns.TypeAAAA {
			addrs = append(addrs, recordData(rr))
		}
	}
	slices.Sort(answers)
	slices.Sort(addrs)
	return strings.TrimSuffix(strings.Join(answers, ", ")+" + "+strings.Join(addrs, " "), " + ")
}

func recordData(rr dns.RR) string { return strings.TrimPrefix(rr.String(), rr.Header().String()) }

// TestZone sends every form of query to a server, to client agents with and without use_cache,
// and to another datacenter.
func TestZone(t *testing.T) {
	for _, l := range []layout{plainLayout(1, 1), {Servers: []int{1, 1}, Encryption: "key", DownPolicy: "deny"}} {
		runScript(t, l, func(in *incident) {
			for i, n := range in.nodes {
				n.config["alt_domain"] = "alt.test"
				n.config["dns_config"] = object{"use_cache": i == 2, "node_ttl": "3s", "service_ttl": object{"*": "5s"}}
			}
			in.operator.setUp()
			for _, request := range zoneData {
				in.sendOperation(operation{request: request}, strings.Clone).wantOK()
			}
			in.sleep(2 * time.Second)
			for _, n := range in.nodes {
				for _, c := range map[bool][][2]string{true: zoneCases, false: remoteZoneCases}[n.dc == in.dc] {
					tryCase(t, c[0]+" at "+n.name, func() { in.viaAgent(n).expectZone(c[0], c[1]) })
				}
			}
		})
	}
}

func (u *user) expectZone(query, want string) {
	for _, transport := range []string{"udp", "tcp"} {
		m := u.exchangeDNS(query, transport, 1232)
		if got := describeDNS(m); got != want {
			u.failf("the response over %s is %q, want %q", transport, got, want)
		}
		isNegative := want == "" || want == "NXDOMAIN"
		if isNegative && strings.Contains(query, "consul") && (len(m.Ns) != 1 || !m.Authoritative) {
			u.failf("a negative response needs the zone's SOA record:\n%v", m)
		}
	}
}

// TestLargeDNSResponses checks how many of 100 instances each kind of client gets, and that every
// instance has a chance.
func TestLargeDNSResponses(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		in.operator.setUp()
		for i := range 110 {
			status := []string{"passing", "critical"}[i/100]
			in.put("catalog/register", object{"Node": fmt.Sprint("n", i), "Address": fmt.Sprint("10.0.", i/100, ".", i),
				"Service": object{"Service": "big"}, "Check": object{"CheckID": "c", "Status": status}})
		}
		for _, n := range in.dc.nodes[:2] {
			u := in.viaAgent(n)
			expect := func(query, transport string, size uint16, lo, hi int, truncated bool) *dns.Msg {
				m := u.exchangeDNS(query, transport, size)
				if len(m.Answer) < lo || len(m.Answer) > hi || m.Truncated != truncated || strings.Contains(m.String(), "10.0.1.") {
					u.failf("want %d to %d healthy instances, and TC %v, from %s:\n%v", lo, hi, truncated, n, m)
				}
				return m
			}
			seen := map[string]bool{}
			for range 12 {
				for _, rr := range expect("big.service.consul A", "udp", 0, 3, 3, false).Answer {
					seen[recordData(rr)] = true
				}
			}
			if len(seen) < 12 { // 30 on average
				u.failf("36 answers named only %d instances", len(seen))
			}
			// A client that retries over TCP keeps getting TC. One that retries over UDP gets what fits.
			expect("big.service.consul A", "udp", 1232, 0, 75, true)
			expect("big.service.consul A", "tcp", 1232, 100, 100, false)
			expect("big.service.consul A", "udp", 1232, 0, 75, true)
			expect("big.service.consul SRV", "udp", 1232, 0, 40, true)
			expect("big.service.consul SRV", "udp", 1232, 10, 40, false)
			expect("big.service.consul SRV", "tcp", 0, 100, 100, false)
			expect("big.service.consul A", "udp", 4096, 100, 100, false)
			expect("large.example.com A", "tcp", 0, 100, 100, false)
			expect("large.example.com A", "udp", 0, 0, 31, true)

			n.config["dns_config"] = object{"a_record_limit": 5, "udp_answer_limit": 2, "enable_truncate": true}
			n.saveConfig()
			u.put("agent/reload", nil)
			expect("big.service.consul A", "tcp", 0, 5, 5, false)
			expect("big.service.consul A", "udp", 0, 2, 2, true)
		}
	})
}

// TestRecursorFailover checks how long an agent waits for a recursor that is down or silent.
func TestRecursorFailover(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		n, stopped, silent := in.dc.nodes[0], address(9, 3), address(9, 4)
		in.net.Boot(stopped).Kill()
		n.config["recursors"] = []string{stopped.String(), silent.String(), in.external.addr.String()}
		n.config["dns_config"] = object{"recursor_timeout": "1s"}
		in.startServers()
		u := in.viaAgent(n)
		for i, limit := range []time.Duration{2100, 2100, 2100, 110} { // it learns from three domains
			u.sendDNS(fmt.Sprint("www.example", i, ".com."), dns.TypeA).wantBody(recursedAddress).wantWithin(limit * time.Millisecond)
		}

		delete(n.config, "recursors")
		n.saveConfig()
		u.put("agent/reload", nil)
		u.put("catalog/register", object{"Node": "cloud", "Address": "host.example.com"})
		u.expectZone("example.com A", "REFUSED")
		u.expectZone("cloud.node.consul A", "0 CNAME host.example.com.")
		u.expectZone("9.9.9.10.in-addr.arpa PTR", "NXDOMAIN")
		u.expectZone("10.in-addr.arpa SOA", "SOA")
	})
}
