package agent

import (
	"context"
	"fmt"
	"math"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/api"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/agent/config"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/network"
	"praetor/swim"
)

// The agent must pass its DNS settings on to package dns.
func TestDNSConfig(t *testing.T) {
	a := &Agent{opts: Options{Network: network.System}, cfg: &config.Config{DNS: config.DNS{
		OnlyPassing: true, UDPLimit: 5, Truncate: true, OfferTCP: true, MaxAddresses: 2, NodeMetaTXT: true,
	}}}
	got := a.dnsConfig(a.cfg.DNS)
	if diff := cmp.Diff(dns.UDPLimits{AnswerLimit: 5, Truncate: true, OfferTCP: true}, got.UDP); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(dns.Instances{OnlyPassing: true, MaxAddresses: 2, NodeMetaTXT: true}, got.Instances); diff != "" {
		t.Error(diff)
	}
	a.cfg.DNS.UDPLimit = 0
	if got := a.dnsConfig(a.cfg.DNS).UDP.AnswerLimit; got != math.MaxInt {
		t.Errorf("AnswerLimit with UDPLimit 0 = %d, want math.MaxInt", got)
	}
}

// Go programs look up service instances with the standard library's resolver. If the
// resolver can use TCP, it must find every instance. If it cannot, as when a container
// publishes only the UDP port, it must still find some.
func TestGoResolverFindsInstancesWithAndWithoutTCP(t *testing.T) {
	testdepth.SkipIfShort(t, "starts an agent")
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	withTCP, udpOnly := newResolver(a, true), newResolver(a, false)
	for _, count := range []int{3, 50, 130} {
		name := fmt.Sprint("web", count)
		for i := range count {
			d := api.ServiceDefinition{Name: name, ID: fmt.Sprint(name, "-", i), Address: fmt.Sprintf("10.0.%d.%d", count, i), Port: 80}
			if err := a.services.RegisterService(t.Context(), d, false); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, fmt.Sprint("all addresses of ", name), func() bool {
			found, _ := withTCP.LookupHost(t.Context(), name+".service.consul.")
			return len(found) == count
		})
		want := min(count, 70) // about 70 fit in the resolver's 1,232-byte limit
		for range 3 {
			found, err := udpOnly.LookupHost(t.Context(), name+".service.consul.")
			if err != nil || len(found) < want {
				t.Errorf("LookupHost(%s) over UDP = %d addresses, %v; want at least %d", name, len(found), err, want)
			}
		}
		_, servers, err := udpOnly.LookupSRV(t.Context(), "", "", name+".service.consul.")
		if err != nil || len(servers) < min(count, 10) {
			t.Errorf("LookupSRV(%s) over UDP = %d records, %v; want more records and no error", name, len(servers), err)
		}
		eventually(t, fmt.Sprint("all SRV records of ", name), func() bool {
			_, found, _ := withTCP.LookupSRV(t.Context(), "", "", name+".service.consul.")
			return len(found) == count
		})
	}
}

// newResolver returns a resolver that queries the agent. The UDP-only resolver uses a
// different source address, as if it ran on another machine.
func newResolver(a *Agent, tcp bool) *net.Resolver {
	server := a.dns[0].Addr()
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		if tcp {
			return new(net.Dialer).DialContext(ctx, network, server.String())
		}
		if strings.HasPrefix(network, "tcp") {
			return nil, syscall.ECONNREFUSED
		}
		return net.DialUDP("udp", &net.UDPAddr{IP: server.Addr().Next().AsSlice()}, net.UDPAddrFromAddrPort(server))
	}}
}

func TestFallbackTrustsGossipUnlessAloneWithNothingLeft(t *testing.T) {
	instance := func(node string, check string) catalog.Instance {
		return catalog.Instance{Node: &catalog.Node{Node: node}, Checks: []*catalog.Check{{CheckID: check}}}
	}
	for _, tc := range []struct {
		peer        swim.State // of member c
		nodes, want string
	}{
		{swim.Alive, "abcxz", "cxz"}, {swim.Suspect, "abc", "c"}, {swim.Alive, "ab", ""},
		{swim.Dead, "abcs", "s"}, {swim.Dead, "abc", "abc"},
	} {
		members := []swim.Member{{Name: "a", State: swim.Dead}, {Name: "b", State: swim.Left}, {Name: "c", State: tc.peer},
			{Name: "s", State: swim.Alive}, {Name: "x", State: swim.Dead}}
		var all []catalog.Instance
		for node := range strings.SplitSeq(tc.nodes, "") {
			if node == "x" { // an external node with a former member's name
				all = append(all, instance(node, "ping"))
			} else {
				all = append(all, instance(node, catalog.SerfHealth))
			}
		}
		got := ""
		for _, i := range withoutFailedNodes(all, members, "s") {
			got += i.Node.Node
		}
		if got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
