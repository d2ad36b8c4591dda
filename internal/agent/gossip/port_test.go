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

// realNetwork creates ports on loopback addresses. If key is zero, gossip is not
// encrypted.
func realNetwork(key keyring.Key) nettest.Network {
	var mu sync.Mutex // held by handlers and conditions
	return nettest.Network{
		Open: func(t *testing.T, h nettest.Handler) nettest.Edge {
			addr := netip.MustParseAddrPort(loopback.Net(t) + "1:8301")
			log := slog.New(slog.DiscardHandler)
			guard := newGuard("", log)
			if err := guard.loadRing(key); err != nil {
				t.Fatal(err)
			}
			port, err := Listen(network.System, addr, guard, log)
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
			done := make(chan struct{})
			go func() { port.Run(ctx); close(done) }()
			shutdown := func() { cancel(); <-done }
			t.Cleanup(shutdown)
			return nettest.Edge{
				Addr:  addr,
				Do:    func(ps []swim.Packet, ss []swim.Stream) { port.Send(ps); port.StartStreams(ctx, ss, reply) },
				Close: shutdown,
			}
		},
		Until: func(t *testing.T, what string, ok func() bool) {
			t.Helper()
			eventually(t, what, func() bool { mu.Lock(); defer mu.Unlock(); return ok() })
		},
	}
}

func TestPortConformance(t *testing.T) {
	nettest.Test(t, func(*testing.T) nettest.Network { return realNetwork(keyring.Key{}) })
}

func TestEncryptedPortConformance(t *testing.T) {
	key, err := keyring.ParseKey("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=")
	if err != nil {
		t.Fatal(err)
	}
	nettest.Test(t, func(*testing.T) nettest.Network { return realNetwork(key) })
}
