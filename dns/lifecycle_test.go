package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/lib/slowlock"
)

// slack covers the latency of the in-memory network.
const slack = 10 * time.Millisecond

func (n *testNet) wantElapsed(what string, start time.Time, want time.Duration) {
	n.t.Helper()
	if got := time.Since(start); got < want-slack || got > want+slack {
		n.t.Errorf("%s after %v, want %v", what, got, want)
	}
}

// A delayedSource takes the given time for each node lookup.
type delayedSource struct {
	Source
	delay time.Duration
}

func (s delayedSource) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if !slowlock.Sleep(ctx, s.delay) {
		return nil, ctx.Err()
	}
	return s.Source.Node(ctx, dc, name)
}

func TestEveryQueryGetsItsFullTime(t *testing.T) {
	for delay, want := range map[time.Duration]string{3980 * time.Millisecond: "10.0.0.1", time.Hour: "SERVFAIL"} {
		overEachTransport(t, func(n *testNet, network string) {
			n.start(delayedSource{sampleSource(), delay})
			var clients sync.WaitGroup
			for i := range 12 {
				clients.Go(func() { n.wantResolved(network, "n1.node.consul.", want, n.limits.Time+slack) })
				time.Sleep(time.Millisecond << i)
			}
			clients.Wait()
		})
	}
}

func TestSilentConnectionIsClosed(t *testing.T) {
	for queries, want := range []time.Duration{firstQueryTimeout, idleTimeout, idleTimeout, idleTimeout} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNet(t)
			n.start(sampleSource())
			conn, pause := n.dial("tcp"), firstQueryTimeout
			defer conn.Close()
			for range queries {
				time.Sleep(pause - slack)
				n.must(conn.WriteMsg(newQuery("n1.node.consul.", dns.TypeA)))
				_, err := conn.ReadMsg()
				n.must(err)
				pause = idleTimeout
			}
			start := time.Now()
			_, err := conn.ReadMsg()
			n.wantElapsed(fmt.Sprint(err), start, want)
		})
	}
}

func TestShutdownWaitsForQueriesUntilItsDeadline(t *testing.T) {
	for _, name := range []string{"n1.node.consul.", "a.test."} {
		for _, timeout := range []time.Duration{time.Second / 2, time.Minute} {
			overEachTransport(t, func(n *testNet, network string) {
				n.addRecursor(after(time.Second))
				n.start(delayedSource{sampleSource(), time.Second})
				idle, result := n.dial("tcp"), make(chan string, 1)
				defer idle.Close()
				go func() { result <- n.resolve(network, name) }()
				time.Sleep(slack / 2)
				ctx, cancel := context.WithTimeout(n.t.Context(), timeout)
				defer cancel()
				start := time.Now()
				err := n.server.Shutdown(ctx)
				n.wantElapsed("Shutdown returned", start, min(timeout, time.Second))
				inTime, got := timeout > time.Second, <-result
				if (err == nil) != inTime || (net.ParseIP(got) != nil) != inTime || n.logged("failed to answer") > 0 {
					n.t.Errorf("%s: Shutdown() within %v = %v, the client got %s, and the log is %q", name, timeout, err, got, &n.log)
				}
			})
		}
	}
}

func TestEveryReloadTakesEffectUnlessInvalid(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		addrs := []string{n.addRecursor(after(0)), n.addRecursor(after(0))}
		n.start(sampleSource())
		conn := n.dial(network)
		defer conn.Close()
		for _, i := range []int{1, 0, 1} {
			cfg := n.cfg
			cfg.Recursion.Servers = n.cfg.Recursion.Servers[i : i+1]
			n.must(n.server.Configure(cfg))
			if cfg.Recursion.Servers = []string{":"}; n.server.Configure(cfg) == nil {
				n.t.Error("an invalid recursor was accepted")
			}
			n.must(conn.WriteMsg(newQuery("a.test.", dns.TypeA)))
			if r, err := conn.ReadMsg(); err != nil || len(r.Answer) != 1 || r.Answer[0].(*dns.A).A.String() != addrs[i] {
				n.t.Errorf("got %v, %v; want the answer of %s", r, err, addrs[i])
			}
		}
	})
}

// Rejections must neither use up the limits nor raise them.
func TestLimitsAreExactInEveryBurst(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		const limit, excess = maxIdleWorkers + 2, 3
		n.limits.Queries, n.limits.Connections = limit, limit
		if network == "tcp" {
			n.limits.Queries *= 2
		}
		n.addRecursor(after(1500 * time.Millisecond))
		n.start(delayedSource{sampleSource(), time.Second})
		for burst := range 2 {
			var clients sync.WaitGroup
			// Only a waiting query over TCP may raise the limit on connections.
			for _, network := range []string{"udp", "tcp"} {
				clients.Go(func() { n.wantResolved(network, "a.test.", "10.9.1.1", 2*time.Second) })
			}
			time.Sleep(slack)
			for i := range limit + excess {
				want := "10.0.0.1"
				if i >= limit {
					want = map[string]string{"udp": "SERVFAIL", "tcp": "no reply"}[network]
				}
				clients.Go(func() { n.wantResolved(network, "n1.node.consul.", want, time.Second+slack) })
				time.Sleep(time.Millisecond)
			}
			clients.Wait()
			time.Sleep(slack)
			if n.checkIdle(); n.server.Shed() != uint64(excess*(burst+1)) {
				n.t.Errorf("Shed() = %d after %d bursts, want %d each", n.server.Shed(), burst+1, excess)
			}
		}
	})
}

// A flakyListener fails until the given time.
type flakyListener struct {
	net.Listener
	until time.Time
}

func (l flakyListener) Accept() (net.Conn, error) {
	if time.Now().Before(l.until) {
		return nil, errors.New("too many open files")
	}
	return l.Listener.Accept()
}

func TestFailedAcceptIsRetriedAfterPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.wrapListener = func(l net.Listener) net.Listener { return flakyListener{l, time.Now().Add(3 * acceptBackoff)} }
		n.start(sampleSource())
		if n.wantResolved("tcp", "n1.node.consul.", "10.0.0.1", 3*acceptBackoff+slack); n.logged("cannot accept") != 3 {
			t.Errorf("log: %s\nwant 3 warnings", &n.log)
		}
	})
}

func TestUndecodableQueryIsFormatError(t *testing.T) {
	padded := func(size int) []byte {
		q := newQuery("n1.node.consul.", dns.TypeA).SetEdns0(1232, false)
		addOption(q, &dns.EDNS0_PADDING{Padding: make([]byte, size-q.Len()-4)})
		b, _ := q.Pack()
		return b
	}
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.start(sampleSource())
		for i, test := range []struct {
			message []byte
			rcode   int
			hasOPT  bool
		}{
			{padded(maxQuerySize), dns.RcodeSuccess, true},
			{padded(maxQuerySize + 1), dns.RcodeFormatError, false},
			{padded(100)[:99], dns.RcodeFormatError, true},
			{padded(100)[:headerSize], dns.RcodeFormatError, false},
		} {
			var r dns.Msg
			n.must(r.Unpack(n.server.newWorker(TCP).respond(slices.Clone(test.message), clientIP, nil)))
			if r.Rcode != test.rcode || (r.IsEdns0() != nil) != test.hasOPT {
				t.Errorf("message %d: got\n%v\nwant code %d and OPT = %v", i, &r, test.rcode, test.hasOPT)
			}
		}
	})
}

func TestRecursorIsSilentFromThirdMissedDomainUntilItReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		first := n.addRecursor(exceptDead)
		second := n.addRecursor(after(0))
		n.start(sampleSource())
		ask := func(name, want string, takes time.Duration) {
			start := time.Now()
			n.wantResolved("udp", name, want, takes+slack)
			n.wantElapsed(name+" was resolved", start, takes)
		}
		for range 2 {
			// This one does not count, because the recursor replies to another query meanwhile.
			time.AfterFunc(time.Second, func() { ask("a.test.", first, 100*time.Millisecond) })
			for _, name := range []string{"dead0.test.", "dead.", "a.dead1.test.", "dead.DEAD1.test.", "dead2.test.", "dead3.test."} {
				ask(name, second, n.cfg.Recursion.Timeout)
			}
			for _, name := range []string{"dead4.test.", "dead5.test.", "a.test."} {
				ask(name, second, silentWait)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestFailedRecursorIsSkippedAtOnceAndLoggedOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.cfg = configWithRecursors(3, func(_ context.Context, q *dns.Msg, _ Transport, server string) (*dns.Msg, error) {
			switch server {
			case "192.0.2.0:53":
				return new(dns.Msg).SetRcode(q, dns.RcodeRefused), nil
			case "192.0.2.1:53":
				return nil, errors.New("unreachable")
			}
			return new(dns.Msg).SetRcode(q, dns.RcodeNameError), nil
		})
		n.start(sampleSource())
		for i := range 9 {
			n.wantResolved("udp", fmt.Sprint("d", i, ".test."), "NXDOMAIN", slack)
			time.Sleep(warningInterval / 4)
		}
		if n.logged("\n") != 6 || n.logged("failures=4 replied_in_last_second=true") != 2 || n.logged("second=false") != 3 {
			t.Errorf("log:\n%s\nwant three warnings about each of two recursors", &n.log)
		}
	})
}

func TestLateFailureDoesNotShortenNextRecursorsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.cfg = configWithRecursors(3, func(_ context.Context, q *dns.Msg, _ Transport, server string) (*dns.Msg, error) {
			switch server {
			case "192.0.2.0:53":
				time.Sleep(1100 * time.Millisecond)
				return nil, errors.New("unreachable")
			case "192.0.2.1:53":
				time.Sleep(900 * time.Millisecond)
				return new(dns.Msg).SetReply(q), nil
			}
			return new(dns.Msg).SetRcode(q, dns.RcodeNameError), nil
		})
		n.cfg.Recursion.Timeout = time.Second
		n.start(sampleSource())
		n.wantResolved("udp", "a.test.", "NOERROR", 2*time.Second)
	})
}

func TestOfferLastsWhileItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s offerSet
		key := offerKey{client: clientIP}
		wantAccepted := func(when string) {
			if start := time.Now(); !s.shouldOffer(key) || time.Since(start) > 0 {
				t.Errorf("%s, the accepted offer is forgotten", when)
			}
		}
		for range 3 {
			s.accept(key)
			time.Sleep(offerTTL)
			wantAccepted("at the end of its TTL")
		}
		for i := range 3 * maxOffers {
			if s.accept(offerKey{size: uint16(i)}); i%(maxOffers-2) == 0 {
				wantAccepted("among many others")
			}
		}
	})
}
