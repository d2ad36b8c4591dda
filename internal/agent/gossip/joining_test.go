package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"praetor/internal/agent/loop"
	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/dev/loopback"
	"praetor/swim"
)

// An agent that was stopped or crashed rejoins the members that it knew. An agent that
// left gracefully does so only with -rejoin.
func TestRejoinAfterLeaveOnlyIfConfigured(t *testing.T) {
	data := tempDir(t)
	for _, c := range []struct {
		left, rejoin bool
		want         []string
	}{
		{false, false, []string{"seed", "10.0.0.7:8301"}},
		{false, true, []string{"seed", "10.0.0.7:8301"}},
		{true, false, []string{"seed"}},
		{true, true, []string{"seed", "10.0.0.7:8301"}},
	} {
		k := knownMembers{Left: c.left, Addrs: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.7:8301")}}
		p := &Pool{join: Join{Targets: []string{"seed"}, Dir: data, File: datadir.MembersLAN, Rejoin: c.rejoin}}
		if err := p.saveMembers(k); err != nil {
			t.Fatal(err)
		}
		if got := p.targets(); !slices.Equal(got, c.want) {
			t.Errorf("left %v, -rejoin %v: targets() = %v, want %v", c.left, c.rejoin, got, c.want)
		}
	}
	if got := (&Pool{join: Join{Targets: []string{"seed"}}}).targets(); !slices.Equal(got, []string{"seed"}) {
		t.Errorf("without a file: targets() = %v, want [seed]", got)
	}
}

// Membership can change while an agent is leaving, for example when a whole cluster
// shuts down. The file must still record that the agent has left.
func TestLeftFlagSurvivesMembershipChanges(t *testing.T) {
	p := &Pool{
		Loop: loop.New(loop.Clock{}), log: slog.New(slog.DiscardHandler),
		join: Join{Dir: tempDir(t), File: datadir.MembersLAN}, changed: make(chan struct{}),
	}
	close(p.Loop.Done) // makes Leave return without announcing
	setMember := func(addr string) {
		p.members.Store(&[]swim.Member{{Name: addr, Addr: netip.MustParseAddrPort(addr)}})
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go p.persistMembers(ctx)
	for _, addr := range []string{"10.0.0.7:8301", "10.0.0.8:8301"} {
		setMember(addr)
		for range 2 { // the second send completes once the first is handled
			p.changed <- struct{}{}
		}
		k := readKnownMembers(p.join.Dir, p.join.File)
		if want := addr == "10.0.0.8:8301"; len(k.Addrs) == 0 || k.Left != want {
			t.Errorf("with %s: %+v; want left %v", addr, k, want)
		}
		_ = p.Leave(ctx)
	}
}

// A name may have several addresses. The first may belong to a machine that is
// down, or be an IPv6 address on which no agent listens.
func TestJoinTriesAllAddressesOfHost(t *testing.T) {
	prefix := loopback.Net(t)
	log := slog.New(slog.DiscardHandler)
	startMember(t, prefix, 1, log)
	p := startMember(t, prefix, 2, log)
	p.lookup = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		switch host {
		case "servers":
			return []netip.Addr{netip.MustParseAddr(prefix + "9"), netip.MustParseAddr(prefix + "1")}, nil
		case "itself":
			return []netip.Addr{netip.MustParseAddr(prefix + "2")}, nil
		}
		return nil, errors.New("no such host")
	}
	if n, _, err := p.joinAny(t.Context(), []string{"itself", "unknown", "servers"}); n != 1 || err == nil {
		t.Errorf("joinAny() = %d, %v; want 1 and an error for the unknown host", n, err)
	}
	if n := len(p.Members()); n != 2 {
		t.Errorf("got %d members, want 2", n)
	}
}

// A server without a log bootstraps once onContacted is called. It must wait for any
// target that may hold the cluster's data, but not for a former client.
func TestJoinWaitsOnlyForPossibleServers(t *testing.T) {
	down := netip.MustParseAddrPort("10.0.0.9:8301")
	server := map[string]string{agenttags.TagRole: agenttags.RoleServer}
	for _, c := range []struct {
		name       string
		members    []swim.Member // in addition to a client that is now down
		configured []string
		want       bool
	}{
		{"only a client", nil, nil, true},
		{"a server that left", []swim.Member{{Name: "s", Tags: server, State: swim.Left}}, nil, true},
		{"a server", []swim.Member{{Name: "s", Tags: server, Addr: down}}, nil, false},
		{"a failed server", []swim.Member{{Name: "s", Tags: server, State: swim.Dead}}, nil, false},
		{"a configured target", nil, []string{"10.0.0.8"}, false},
	} {
		before := &Pool{join: Join{Dir: tempDir(t), File: datadir.MembersLAN}}
		members := append(c.members, swim.Member{Name: "client", Addr: down})
		before.members.Store(&members)
		if err := before.saveMembers(before.knownMembers()); err != nil {
			t.Fatal(err)
		}
		after := &Pool{Loop: loop.New(loop.Clock{}), log: slog.New(slog.DiscardHandler), join: before.join}
		after.join.Targets, after.join.RequiredPeers, after.join.MaxAttempts = c.configured, 8, 1
		after.members.Store(new([]swim.Member))
		close(after.Loop.Done) // makes every join fail
		contacted := false
		if err := after.JoinCluster(t.Context(), func() { contacted = true }); err == nil || contacted != c.want {
			t.Errorf("%s: JoinCluster() = %v, contacted %t; want an error and %t", c.name, err, contacted, c.want)
		}
	}
}

// An agent must keep trying configured servers that have left or that it has never
// seen. The gossip protocol itself reconnects to failed members.
func TestRetriesConfiguredAddressesWithoutMember(t *testing.T) {
	addr := netip.MustParseAddrPort
	p := &Pool{join: Join{Port: 8301}}
	p.members.Store(&[]swim.Member{
		{Name: "here", Addr: addr("10.0.0.1:8301")},
		{Name: "failed", Addr: addr("10.0.0.2:8301"), State: swim.Dead},
		{Name: "left", Addr: addr("10.0.0.3:8301"), State: swim.Left},
		{Name: "old-name", Addr: addr("10.0.0.4:8301"), State: swim.Left},
		{Name: "new-name", Addr: addr("10.0.0.4:8301")},
	})
	aliases := map[netip.AddrPort]bool{addr("10.0.0.5:8301"): true}
	got := p.missingAddrs(t.Context(), []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6"}, aliases)
	slices.SortFunc(got, netip.AddrPort.Compare)
	if want := []netip.AddrPort{addr("10.0.0.3:8301"), addr("10.0.0.6:8301")}; !slices.Equal(got, want) {
		t.Errorf("missingAddrs() = %v, want %v", got, want)
	}
}
