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
	"praetor/dns"
	"praetor/internal/agent/config"
	"praetor/internal/lib/network"
)

// Package dns must get the settings in the agent's configuration.
func TestDNSConfig(t *testing.T) {
	a := &Agent{opts: Options{Network: network.System}, cfg: &config.Config{DNS: config.DNS{
		OnlyPassing: true, UDPLimit: 5, Truncate: true, OfferTCP: true, MaxAddresses: 2, NodeMetaTXT: true,
	}}}
	got := a.dnsConfig(a.cfg.DNS)
	if diff := cmp.Diff(dns.UDPLimits{AnswerLimit: 5, Truncate: true, OfferTCP: true}, got.UDP); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(dns.Instances{OnlyPassing: true, MostAddresses: 2, NodeMetaTXT: true}, got.Instances); diff != "" {
		t.Error(diff)
	}
	a.cfg.DNS.UDPLimit = 0
	if got := a.dnsConfig(a.cfg.DNS).UDP.AnswerLimit; got != math.MaxInt {
		t.Errorf("no limit became %d", got)
	}
}

// Programs in Go find the instances of a service with the resolver of the
// standard library. If it can use TCP, it must find all of them. If not, as with
// a container that publishes its port for UDP only, it must find some.
func TestGoResolverFindsInstancesWithAndWithoutTCP(t *testing.T) {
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
		want := min(count, 70) // as many fit into the 1,232 bytes that the resolver accepts
		for range 3 {
			found, err := udpOnly.LookupHost(t.Context(), name+".service.consul.")
			if err != nil || len(found) < want {
				t.Errorf("%s over UDP only: %d addresses, %v; want at least %d", name, len(found), err, want)
			}
		}
		_, servers, err := udpOnly.LookupSRV(t.Context(), "", "", name+".service.consul.")
		if err != nil || len(servers) < min(count, 10) {
			t.Errorf("%s over UDP only: %d servers, %v", name, len(servers), err)
		}
		eventually(t, fmt.Sprint("all servers of ", name), func() bool {
			_, found, _ := withTCP.LookupSRV(t.Context(), "", "", name+".service.consul.")
			return len(found) == count
		})
	}
}

// newResolver returns a resolver that asks the agent. One without TCP has another
// address, as if it were on another machine.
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
