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
func TestSmallExchangesDoNotWaitForThoseOfState(t *testing.T) {
	small, state := exchangesOfAJoin(t)
	log := slog.New(slog.DiscardHandler)
	port, err := Listen(network.System, netip.MustParseAddrPort(loopback.Net(t)+"1:8301"), newGuard("", log), log)
	if err != nil {
		t.Fatal(err)
	}
	busy, goOn := make(chan struct{}), make(chan struct{})
	port.Stream = func(_ context.Context, _ netip.AddrPort, b []byte) ([]byte, error) {
		if swim.IsState(b) {
			busy <- struct{}{}
			<-goOn
		}
		return b, nil
	}
	go port.Run(t.Context())
	to := port.tcp.Addr().(*net.TCPAddr).AddrPort()
	ask := func(b []byte) error {
		_, err := port.exchange(t.Context(), swim.Stream{To: to, Data: b})
		return err
	}
	answers := make(chan error, statesServed)
	for range statesServed {
		go func() { answers <- ask(state) }()
		<-busy
	}
	for range statesWaiting { // they wait in the place of others
		port.states.Inside <- struct{}{}
	}
	if err := ask(state); !errors.Is(err, errRefused) {
		t.Errorf("one exchange of state too many: %v", err)
	}
	if err := ask(small); err != nil {
		t.Errorf("a small exchange: %v", err)
	}
	close(goOn)
	for range statesServed {
		if err := <-answers; err != nil {
			t.Errorf("an exchange of state: %v", err)
		}
	}
}

// exchangesOfAJoin returns what a joining agent sends: first its name, then its
// state.
func exchangesOfAJoin(t *testing.T) (first, second []byte) {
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
	answer, err := host.StreamRequest(0, joiner.Self().Addr, s.Data)
	joiner.StreamReply(0, s.ID, answer, err)
	return s.Data, joiner.Effects().Streams[0].Data
}
