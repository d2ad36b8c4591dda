package gossip

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"testing"

	"praetor/internal/dev/loopback"
	"praetor/internal/lib/network"
	"praetor/swim"
	"praetor/swim/keyring"
	"praetor/swim/nettest"
)

// realNetwork creates ports on addresses of the loopback network. With a zero
// key, gossip is not encrypted.
func realNetwork(key keyring.Key) nettest.Network {
	var mu sync.Mutex // held by handlers and conditions
	return nettest.Network{
		Open: func(t *testing.T, h nettest.Handler) nettest.Edge {
			at := netip.MustParseAddrPort(loopback.Net(t) + "1:8301")
			log := slog.New(slog.DiscardHandler)
			guard := newGuard("", log)
			if err := guard.loadRing("", key); err != nil {
				t.Fatal(err)
			}
			port, err := Listen(network.System, at, guard, log)
			if err != nil {
				t.Fatal(err)
			}
			port.Packet = func(from netip.AddrPort, b []byte) { mu.Lock(); defer mu.Unlock(); h.Packet(from, b) }
			port.Stream = func(_ context.Context, from netip.AddrPort, b []byte) ([]byte, error) {
				mu.Lock()
				defer mu.Unlock()
				return h.Stream(from, b)
			}
			reply := func(id swim.StreamID, b []byte, err error) { mu.Lock(); defer mu.Unlock(); h.Reply(id, b, err) }
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan struct{})
			go func() { port.Run(ctx); close(ended) }()
			shut := func() { cancel(); <-ended }
			t.Cleanup(shut)
			return nettest.Edge{
				Addr:  at,
				Do:    func(ps []swim.Packet, ss []swim.Stream) { port.Send(ps); port.Ask(ctx, ss, reply) },
				Close: shut,
			}
		},
		Until: func(t *testing.T, what string, ok func() bool) {
			t.Helper()
			eventually(t, what, func() bool { mu.Lock(); defer mu.Unlock(); return ok() })
		},
	}
}

func TestGossipPortIsAnEdge(t *testing.T) {
	nettest.Test(t, func(*testing.T) nettest.Network { return realNetwork(keyring.Key{}) })
}

func TestEncryptedGossipPortIsAnEdge(t *testing.T) {
	key, err := keyring.ParseKey("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	nettest.Test(t, func(*testing.T) nettest.Network { return realNetwork(key) })
}
