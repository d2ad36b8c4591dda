package federation

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/loop"
	"praetor/internal/agent/transport"
	"praetor/internal/agenttags"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network"
	"praetor/internal/lib/panics"
	"praetor/internal/server"
	"praetor/internal/wan"
	"praetor/raft"
	"praetor/swim"
)

// brokenNetwork panics when it is dialed.
type brokenNetwork struct{ network.Network }

func (brokenNetwork) DialContext(context.Context, string, string) (net.Conn, error) { panic("bug") }

var remote = wan.Binding{
	Name: "dc2", Identity: agenttags.Identity{Cluster: 2},
	Servers: []wan.Server{{
		Name: "b.dc2", Gossip: netip.MustParseAddrPort("10.0.2.1:8302"), Addr: netip.MustParseAddrPort("10.0.2.1:8300"),
	}},
}

// newBroken returns the Federation of a cluster's only server, on a brokenNetwork.
func newBroken(t *testing.T) *Federation {
	log, rand := slog.New(slog.DiscardHandler), entropy.Source{}
	cfg := swim.DefaultLAN()
	cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = "a", "a", netip.MustParseAddrPort("10.0.1.1:8301"), rand.NewRand()
	core, err := swim.New(0, cfg)
	if err != nil {
		t.Fatal(err)
	}
	port, err := gossip.Listen(network.System, netip.MustParseAddrPort("127.0.0.1:0"), nil, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(port.Close)
	status := new(server.Status)
	status.Identity.Cluster, status.Config.Voters = 1, []raft.Peer{{ID: "a"}}
	f, err := New(t.Context(), Options{
		Config: &config.Config{Node: config.Node{Name: "a", Datacenter: "dc1"}}, NodeID: "a", Log: log,
		DialWAN: transport.Dialer{Network: brokenNetwork{}},
		LAN:     gossip.NewPool(loop.NewClock(), core, port, gossip.Join{}, gossip.Events{}, log),
		Status:  func() *server.Status { return status },
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestPanicInCheckFailsThePath(t *testing.T) {
	f, path := newBroken(t), api.Path{}
	f.checkPath(t.Context(), &path, func() error { return f.probeTCP(t.Context(), "10.0.2.1:8302") })
	if path.Error != panics.ErrInternal.Error() {
		t.Errorf("path = %+v, want an internal error", path)
	}
}

func TestPanicInProbeDoesNotCountAsStoppedServer(t *testing.T) {
	f := newBroken(t)
	f.Datacenters = nil // Ping panics
	if _, err := f.runningServers(t.Context(), remote); !errors.Is(err, panics.ErrInternal) {
		t.Errorf("runningServers: %v, want an internal error", err)
	}
}

func TestPanicInExchangeFailsTheRound(t *testing.T) {
	f := newBroken(t)
	if r := f.runRound(t.Context(), true); !r.hasQuorum {
		t.Fatal("a round without peers has no quorum")
	}
	f.Change(func(d *wan.Directory) { d.Load([]wan.Binding{remote}) })
	if r := f.runRound(t.Context(), true); r.hasQuorum || len(r.unreachable) != 1 {
		t.Errorf("round = %+v, want no quorum and one unreachable server", r)
	}
}
