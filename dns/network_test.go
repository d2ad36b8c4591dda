package dns

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/network/memnet"
)

var (
	serverAddr = netip.MustParseAddrPort("10.9.0.1:53")
	clientIP   = netip.MustParseAddr("10.9.0.2")
)

// A testNet is a Server, its recursors and a client host on an in-memory network. It
// must be used in a synctest bubble.
type testNet struct {
	*memnet.Net
	t      *testing.T
	cfg    Config
	limits Limits
	server *Server
	client *memnet.Host

	wrapListener func(net.Listener) net.Listener // applied to the server's, if not nil

	mu  sync.Mutex
	log strings.Builder
}

func newTestNet(t *testing.T) *testNet {
	n := &testNet{Net: memnet.New(1), t: t, cfg: DefaultConfig(), limits: DefaultLimits()}
	n.client = n.Boot(clientIP)
	return n
}

func (n *testNet) Write(p []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(p)
}

// logged returns how often text occurs in the server's log.
func (n *testNet) logged(text string) int {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return strings.Count(n.log.String(), text)
}

func (n *testNet) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNet) listen(host *memnet.Host, addr netip.AddrPort) (net.PacketConn, net.Listener) {
	packets, err := host.ListenUDP(addr)
	n.must(err)
	listener, err := host.Listen("tcp", addr.String())
	n.must(err)
	return packets, listener
}

// start runs the server until the test ends.
func (n *testNet) start(src Source) {
	host := n.Boot(serverAddr.Addr())
	n.cfg.Recursion.Dial = host.DialContext
	var err error
	n.server, err = NewServer(n.cfg, src, n.limits, rand.New(rand.NewPCG(1, 1)), slog.New(slog.NewTextHandler(n, nil)))
	n.must(err)
	packets, listener := n.listen(host, serverAddr)
	if n.wrapListener != nil {
		listener = n.wrapListener(listener)
	}
	n.must(n.server.Serve(packets, listener))
	n.t.Cleanup(func() {
		if n.server.draining.Err() == nil {
			n.must(n.server.Shutdown(context.Background()))
		}
		time.Sleep(time.Hour) // let the recursors' delayed replies end
		n.checkIdle()
	})
}

// checkIdle checks that the server has released everything that its queries held.
func (n *testNet) checkIdle() {
	n.t.Helper()
	s := n.server
	s.offers.mu.Lock()
	defer s.offers.mu.Unlock()
	if held := [...]int64{s.queries.Load(), s.conns.Load(), s.waiting.Load(), s.waitingTCP.Load()}; held != [4]int64{} {
		n.t.Errorf("queries, connections, waiting queries and those over TCP = %v, want none", held)
	}
	if s.offers.delayed != 0 {
		n.t.Errorf("%d queries count as delayed by an offer", s.offers.delayed)
	}
	for _, r := range s.recursors.Range {
		r := r.(*recursor)
		r.mu.Lock()
		if len(r.pending)+len(r.domains) > 0 {
			n.t.Errorf("%s: %d attempts and %d domains remain", r.address, len(r.pending), len(r.domains))
		}
		r.mu.Unlock()
	}
}

// never is the delay of a reply that is not sent.
const never = time.Duration(-1)

// addRecursor adds a recursor that resolves every name to its own address, which it
// returns, after the given delay.
func (n *testNet) addRecursor(delay func(name string) time.Duration) string {
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, 1, byte(1 + len(n.cfg.Recursion.Servers))}), 53)
	n.cfg.Recursion.Servers = append(n.cfg.Recursion.Servers, addr.String())
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		if d := delay(q.Question[0].Name); d != never {
			time.Sleep(d)
			r := new(dns.Msg).SetReply(q)
			r.Answer = ipRRs(q.Question[0].Name, addr.Addr(), 0)
			_ = w.WriteMsg(r)
		}
	})
	packets, listener := n.listen(n.Boot(addr.Addr()), addr)
	for _, s := range []*dns.Server{{PacketConn: packets, Handler: handler}, {Listener: listener, Handler: handler}} {
		go s.ActivateAndServe()
		n.t.Cleanup(func() { _ = s.Shutdown() })
	}
	synctest.Wait()
	return addr.Addr().String()
}

func after(d time.Duration) func(string) time.Duration {
	return func(string) time.Duration { return d }
}

func (n *testNet) dial(network string) *dns.Conn {
	conn, err := n.client.DialContext(context.Background(), network, serverAddr.String())
	if err != nil {
		panic(err)
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return &dns.Conn{Conn: conn, UDPSize: dns.MaxMsgSize / 16}
}

// exchange sends q from a new socket. If there is no reply, it returns an empty message.
func (n *testNet) exchange(network string, q *dns.Msg) *dns.Msg {
	conn := n.dial(network)
	defer conn.Close()
	_ = conn.WriteMsg(q) // reading fails as well
	r, err := conn.ReadMsg()
	if err != nil {
		return new(dns.Msg)
	}
	return r
}

// resolve returns the last address in the answer for name, or else the response code.
func (n *testNet) resolve(network, name string) string {
	r := n.exchange(network, newQuery(name, dns.TypeA))
	if !r.Response {
		return "no reply"
	}
	if len(r.Answer) > 0 {
		if a, ok := r.Answer[len(r.Answer)-1].(*dns.A); ok {
			return a.A.String()
		}
	}
	return dns.RcodeToString[r.Rcode]
}

// wantResolved checks the result of resolve and its maximum duration.
func (n *testNet) wantResolved(network, name, want string, within time.Duration) {
	n.t.Helper()
	start := time.Now()
	if got := n.resolve(network, name); got != want || time.Since(start) > within {
		n.t.Errorf("%s over %s: got %s after %v, want %s within %v", name, network, got, time.Since(start), want, within)
	}
}
