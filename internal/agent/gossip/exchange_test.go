package gossip

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"

	"praetor/internal/dev/loopback"
	"praetor/internal/lib/network"
	"praetor/swim"
)

// While the number of exchanges of all state is at its limit, another one is
// refused, but small exchanges are still answered.
func TestSmallExchangesBypassStateExchangeLimit(t *testing.T) {
	small, state := joinRequests(t)
	log := slog.New(slog.DiscardHandler)
	port, err := Listen(network.System, netip.MustParseAddrPort(loopback.Net(t)+"1:8301"), newGuard("", log), log)
	if err != nil {
		t.Fatal(err)
	}
	busy, release := make(chan struct{}), make(chan struct{})
	port.Stream = func(_ context.Context, _ netip.AddrPort, b []byte) ([]byte, error) {
		if swim.IsState(b) {
			busy <- struct{}{}
			<-release
		}
		return b, nil
	}
	go port.Run(t.Context())
	to := port.tcp.Addr().(*net.TCPAddr).AddrPort()
	send := func(b []byte) error {
		_, err := port.exchange(t.Context(), swim.Stream{To: to, Data: b})
		return err
	}
	results := make(chan error, maxActiveStateSyncs)
	for range maxActiveStateSyncs {
		go func() { results <- send(state) }()
		<-busy
	}
	for range maxQueuedStateSyncs { // they wait in the place of others
		port.stateQueue.Admitted <- struct{}{}
	}
	if err := send(state); !errors.Is(err, errRejected) {
		t.Errorf("one exchange of state too many: %v", err)
	}
	if err := send(small); err != nil {
		t.Errorf("a small exchange: %v", err)
	}
	close(release)
	for range maxActiveStateSyncs {
		if err := <-results; err != nil {
			t.Errorf("an exchange of state: %v", err)
		}
	}
}

// joinRequests returns what a joining agent sends: first its name, then its
// state.
func joinRequests(t *testing.T) (first, second []byte) {
	pool := func(name, addr string) *swim.Pool {
		cfg := swim.DefaultLAN()
		cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = name, name, netip.MustParseAddrPort(addr), rand.New(rand.NewPCG(1, 1))
		p, err := swim.New(0, cfg)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	joiner, host := pool("joiner", "10.0.0.1:1"), pool("host", "10.0.0.2:1")
	joiner.Join(0, host.Self().Addr)
	s := joiner.Effects().Streams[0]
	reply, err := host.StreamRequest(0, joiner.Self().Addr, s.Data)
	joiner.StreamReply(0, s.ID, reply, err)
	return s.Data, joiner.Effects().Streams[0].Data
}
