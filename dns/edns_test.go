package dns

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"
)

func TestClientSubnetAndADBitAreForwarded(t *testing.T) {
	q := newQuery("www.example.", dns.TypeA).SetEdns0(512, false)
	q.AuthenticatedData = true
	addOption(q, &dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0123456789abcdef"})
	addOption(q, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IP{192, 0, 2, 0}})
	cfg := configWithRecursors(1, func(_ context.Context, got *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
		options := got.IsEdns0().Option
		if !got.AuthenticatedData || len(options) != 1 || options[0].String() != "192.0.2.0/24/0" {
			t.Errorf("recursor received\n%s\nwant the AD bit, and the subnet as the only option", got)
		}
		r := new(dns.Msg).SetReply(got).SetEdns0(4096, false)
		echoSubnet(r, got, 16)
		addOption(r, &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeStaleAnswer, ExtraText: strings.Repeat("x", 600)})
		return r, nil
	})
	r := mustReply(t, cfg, sampleSource(), q)
	s, e := subnetOf(r), optionOf[*dns.EDNS0_EDE](r)
	if s == nil || s.String() != "192.0.2.0/24/16" || e == nil || e.InfoCode != dns.ExtendedErrorCodeStaleAnswer {
		t.Errorf("got\n%s\nwant the recursor's scope and extended error", r)
	}
}

func TestRejectionsKeepOPTRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.start(sampleSource())
		badSubnet := &dns.EDNS0_LOCAL{Code: dns.EDNS0SUBNET}
		for desc, test := range map[string]struct {
			edit  func(*dns.Msg)
			rcode int
		}{
			"update":        {func(q *dns.Msg) { q.Opcode = dns.OpcodeUpdate }, dns.RcodeNotImplemented},
			"no question":   {func(q *dns.Msg) { q.Question = nil }, dns.RcodeFormatError},
			"two questions": {func(q *dns.Msg) { q.Question = append(q.Question, q.Question...) }, dns.RcodeFormatError},
			"bad option":    {func(q *dns.Msg) { addOption(q, badSubnet) }, dns.RcodeFormatError},
		} {
			for _, network := range []string{"udp", "tcp"} {
				q := newQuery("n1.node.consul.", dns.TypeA).SetEdns0(1232, false)
				test.edit(q)
				if r := n.exchange(network, q); r.Rcode != test.rcode || r.Id != q.Id || countOPT(r) != 1 {
					t.Errorf("%s over %s: got\n%s\nwant code %d and an OPT record", desc, network, r, test.rcode)
				}
			}
		}
	})
}
