package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/metric"
	"praetor/internal/lib/network"
)

// Limits bounds the work of a Server. It refuses questions beyond the limits at
// once and does not queue them: under overload, a queue only delays every
// answer until the client has given up (issues 534, 1535).
type Limits struct {
	Queries     int           // questions at a time; SERVFAIL for more
	Recursions  int           // questions at a time that wait for a recursor; SERVFAIL for more
	Connections int           // over TCP; more are closed
	Time        time.Duration // for one question; and over TCP, for the client to read the reply
}

// DefaultLimits returns limits for one agent on one machine. Time is less than
// the 5 s after which common resolvers ask again.
func DefaultLimits() Limits {
	return Limits{Queries: 1024, Recursions: 256, Connections: 512, Time: 4 * time.Second}
}

// A Server answers the questions that arrive at one address, over UDP and TCP,
// with a Handler.
type Server struct {
	handler atomic.Pointer[Handler]
	source  Source
	limits  Limits
	log     *slog.Logger

	rngs rngSource

	querySlots     semaphore // questions
	recursionSlots semaphore // exchanges with recursors
	connSlots      semaphore // clients over TCP
	asyncSlots     semaphore // their questions about other zones
	offers         offerSet  // of TCP, to clients over UDP
	shed           atomic.Uint64
	times          metric.Distribution

	udp     *dns.Server
	tcp     net.Listener
	serving sync.WaitGroup

	drain, stop context.CancelFunc
	draining    context.Context // ended by drain: accept no more questions
	stopped     context.Context // ended by stop: give up the current questions
}

// rngSource gives each question its own random source, because goroutines cannot
// share one.
type rngSource struct {
	mu  sync.Mutex
	rng *rand.Rand // guarded by mu
}

func (s *rngSource) next() *rand.Rand {
	s.mu.Lock()
	defer s.mu.Unlock()
	return rand.New(rand.NewPCG(s.rng.Uint64(), s.rng.Uint64()))
}

// A semaphore limits how many goroutines do something at a time.
type semaphore chan struct{}

// tryAcquire reports whether there is room, and takes it. It never waits.
func (s semaphore) tryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

func (s semaphore) release() { <-s }

// NewServer returns a server that does not listen yet. It asks recursors over
// the network, unless cfg has its own Exchange. Nobody else may use rng
// afterwards. The error says what is wrong in cfg.
func NewServer(cfg Config, src Source, limits Limits, rng *rand.Rand, log *slog.Logger) (*Server, error) {
	s := &Server{
		source:         src,
		limits:         limits,
		log:            log,
		rngs:           rngSource{rng: rng},
		querySlots:     make(semaphore, limits.Queries),
		recursionSlots: make(semaphore, limits.Recursions),
		connSlots:      make(semaphore, limits.Connections),
		asyncSlots:     make(semaphore, limits.Recursions),
	}
	if err := s.Configure(cfg); err != nil {
		return nil, err
	}
	s.stopped, s.stop = context.WithCancel(context.Background())
	s.draining, s.drain = context.WithCancel(s.stopped)
	return s, nil
}

// Configure replaces the configuration. It is safe to call while the server runs:
// queries in progress finish with the old one. After an error nothing has changed.
func (s *Server) Configure(cfg Config) error {
	if cfg.Recursion.Exchange == nil {
		// The recursors share the time for a question, so that there is time
		// for the last one.
		share := s.limits.Time / time.Duration(max(1, len(cfg.Recursion.Servers)))
		cfg.Recursion.Exchange = networkExchange(cfg.Recursion, min(cfg.Recursion.Timeout, share))
	}
	cfg.Recursion.Exchange = s.limitRecursions(cfg.Recursion.Exchange)
	h, err := NewHandler(cfg, s.source)
	if err == nil {
		s.handler.Store(h)
	}
	return err
}

// limitRecursions returns an Exchange that fails at once when too many others wait. So a
// recursor that is down does not block the questions about our own zone.
func (s *Server) limitRecursions(exchange Exchange) Exchange {
	return func(ctx context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error) {
		if !s.recursionSlots.tryAcquire() {
			s.shed.Add(1)
			return nil, errors.New("dns: too many questions wait for recursors")
		}
		defer s.recursionSlots.release()
		return exchange(ctx, q, transport, server)
	}
}

// Times returns how long the questions took, except for those that were refused
// because of the Limits.
func (s *Server) Times() *metric.Distribution { return &s.times }

// Start listens on addr ("host:port") over UDP and TCP, and serves until
// Shutdown. Port 0 means any port that is free for both.
func (s *Server) Start(addr string) error {
	packets, listener, err := listen(addr)
	if err != nil {
		return err
	}
	return s.Serve(packets, listener)
}

// Serve is Start on open sockets, which then belong to the server. It returns
// when both are being served.
func (s *Server) Serve(packets net.PacketConn, listener net.Listener) error {
	started := make(chan error, 2) // it starts or stops
	s.tcp = listener
	s.udp = &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(s.serveUDP), UDPSize: udpReceiveSize,
		NotifyStartedFunc: func() { started <- nil }}
	s.serving.Go(func() { s.serveTCP(listener) })
	s.serving.Go(func() {
		err := s.udp.ActivateAndServe()
		started <- err
		if err != nil {
			s.log.Error("DNS server stopped", "address", packets.LocalAddr(), "error", err)
		}
	})
	return <-started
}

// Addr returns the address that the started server listens on.
func (s *Server) Addr() netip.AddrPort {
	return s.udp.PacketConn.LocalAddr().(*net.UDPAddr).AddrPort()
}

// Shed returns the number of questions that were refused because of the Limits.
func (s *Server) Shed() uint64 { return s.shed.Load() }

// Shutdown stops listening and waits for the current questions, but not longer
// than ctx. On a server that was never started it does nothing.
func (s *Server) Shutdown(ctx context.Context) error {
	if s.udp == nil {
		return nil
	}
	defer s.stop()
	s.drain()
	err := errors.Join(s.tcp.Close(), s.udp.ShutdownContext(ctx))
	done := make(chan struct{})
	go func() {
		s.serving.Wait()
		close(done)
	}()
	select {
	case <-done:
		return err
	case <-ctx.Done():
	}
	s.stop()
	<-done
	return errors.Join(err, ctx.Err())
}

// serveUDP answers one packet, in its own goroutine.
func (s *Server) serveUDP(w dns.ResponseWriter, q *dns.Msg) {
	from := addrOf(w.RemoteAddr())
	reply := s.handleQuery(q, UDP, from)
	if reply == nil {
		return
	}
	if s.handler.Load().offersTCP(reply) {
		reply.Truncated = s.offers.add(time.Now(), offerFor(q, from))
	}
	if err := w.WriteMsg(reply); err != nil {
		s.log.Debug("cannot send DNS reply", "to", w.RemoteAddr(), "error", err)
	}
}

// addrOf returns the IP address of a client.
func addrOf(client net.Addr) netip.Addr {
	from, _ := netip.ParseAddrPort(client.String()) // the zero Addr: not known
	return from.Addr().Unmap()
}

func (s *Server) handleQuery(q *dns.Msg, t Transport, from netip.Addr) *dns.Msg {
	if !s.querySlots.tryAcquire() {
		s.shed.Add(1)
		return s.handler.Load().emptyReply(q, dns.RcodeServerFailure)
	}
	defer s.querySlots.release()
	defer s.times.Since(time.Now())
	ctx, cancel := context.WithTimeout(s.stopped, s.limits.Time)
	defer cancel()
	return s.handler.Load().ReplyTo(ctx, s.rngs.next(), q, t, from)
}

// listen opens the same port over both transports. With port 0, the port that
// the system chooses for UDP may be taken over TCP, so listen tries a few
// times.
func listen(addr string) (net.PacketConn, net.Listener, error) {
	var lastErr error
	for range 10 {
		packets, err := net.ListenPacket("udp", addr)
		if err != nil {
			return nil, nil, fmt.Errorf("dns: listen on %s over UDP: %w", addr, err)
		}
		listener, err := net.Listen("tcp", packets.LocalAddr().String())
		if err == nil {
			return packets, listener, nil
		}
		packets.Close()
		lastErr = fmt.Errorf("dns: listen on %s over TCP: %w", addr, err)
		if _, port, _ := net.SplitHostPort(addr); port != "0" {
			break
		}
	}
	return nil, nil, lastErr
}

// networkExchange returns an Exchange with a timeout for each server.
func networkExchange(r Recursion, timeout time.Duration) Exchange {
	dial := r.Dial
	if dial == nil {
		dial = network.System.DialContext
	}
	return func(ctx context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error) {
		client := &dns.Client{Net: "udp", Timeout: timeout, UDPSize: udpReceiveSize}
		if transport == TCP {
			client.Net = "tcp"
		}
		dialCtx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		conn, err := dial(dialCtx, client.Net, server)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		reply, _, err := client.ExchangeWithConnContext(ctx, q, &dns.Conn{Conn: conn, UDPSize: udpReceiveSize})
		return reply, err
	}
}
