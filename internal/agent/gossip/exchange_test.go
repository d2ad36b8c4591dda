package gossip

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/dev/loopback"
	"praetor/internal/lib/network"
	"praetor/internal/lib/network/memnet"
	"praetor/swim"
)

// When full-state exchanges are at their limit, an additional one is rejected, but
// small exchanges are still served.
func TestSmallExchangesBypassStateExchangeLimit(t *testing.T) {
	small, state := joinRequests(t)
	log := slog.New(slog.DiscardHandler)
	port, err := Listen(network.System, netip.MustParseAddrPort(loopback.Net(t)+"1:8301"), newGuard("", log), log)
	if err != nil {
		t.Fatal(err)
	}
	busy, release := make(chan struct{}), make(chan struct{})
	port.Stream = func(_ context.Context, _ netip.AddrPort, b []byte) ([]byte, error) {
		if swim.IsPushPull(b) {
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
	for range maxQueuedStateSyncs { // fill the wait queue
		port.stateQueue.Admitted <- struct{}{}
	}
	if err := send(state); !errors.Is(err, errRejected) {
		t.Errorf("state exchange over the limit = %v, want errRejected", err)
	}
	if err := send(small); err != nil {
		t.Errorf("small exchange failed: %v", err)
	}
	close(release)
	for range maxActiveStateSyncs {
		if err := <-results; err != nil {
			t.Errorf("state exchange failed: %v", err)
		}
	}
}

func TestExchangeIsLimitedByProgress(t *testing.T) {
	const size = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		n, log := memnet.New(1), slog.New(slog.DiscardHandler)
		listen := func(addr netip.AddrPort) *Port {
			port, err := Listen(n.Boot(addr.Addr()), addr, newGuard("", log), log)
			if err != nil {
				t.Fatal(err)
			}
			port.Stream = func(_ context.Context, _ netip.AddrPort, _ []byte) ([]byte, error) { return make([]byte, size), nil }
			go port.Run(t.Context())
			return port
		}
		to := netip.MustParseAddrPort("10.0.0.2:8301")
		port := listen(netip.MustParseAddrPort("10.0.0.1:8301"))
		listen(to)
		small, _ := joinRequests(t)
		request := swim.Stream{To: to, Data: append(small, make([]byte, size)...)}
		n.AddRule(memnet.Rule{Bandwidth: 50_000})
		if reply, err := port.exchange(t.Context(), request); len(reply) != size {
			t.Errorf("at 400 kbit/s: got %d bytes and %v, want %d bytes", len(reply), err, size)
		}
		n.AddRule(memnet.Rule{FromPort: to.Port(), Bandwidth: 1000})
		start := time.Now()
		request.Data = small
		if _, err := port.exchange(t.Context(), request); err == nil || time.Since(start) > streamTimeout+time.Second {
			t.Errorf("trickling reply: got %v after %v, want an error after %v", err, time.Since(start), streamTimeout)
		}
	})
}

// joinRequests returns the two requests that a joining agent sends: first its name,
// then its state.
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
