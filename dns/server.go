package dns

import (
	"cmp"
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

// Limits caps the work that a Server takes on. Queries over the limits are rejected
// immediately rather than queued, because under overload a queue only delays every
// reply until the client has given up (Consul issues 534, 1535).
type Limits struct {
	// Queries limits concurrent queries; excess ones get SERVFAIL.
	Queries int
	// Recursions limits the queries that wait for each recursor. Beyond it, a query for
	// the busiest domain moves on to the next recursor, or gets SERVFAIL after the last.
	// A waiting query and its connection do not count toward the other limits.
	Recursions int
	// Connections limits TCP connections; excess ones are closed.
	Connections int
	// Time is the timeout for a query's lookups in the Source, and for a TCP client to
	// read the reply. The last recursor is asked within this time.
	Time time.Duration
}

// DefaultLimits returns limits suitable for one agent on one machine. Time is shorter
// than the 5 seconds after which common resolvers retry.
func DefaultLimits() Limits {
	return Limits{Queries: 1024, Recursions: 1024, Connections: 512, Time: 4 * time.Second}
}

// A Server uses a Handler to serve the queries that arrive at one address over UDP and
// TCP.
type Server struct {
	handler atomic.Pointer[Handler]
	source  Source
	limits  Limits
	log     *slog.Logger

	rngMu   sync.Mutex
	rng     *rand.Rand              // seeds those of the workers; guarded by rngMu
	timeout atomic.Pointer[timeout] // the most recent one

	queries, conns atomic.Int64 // in progress; see admit
	waiting        atomic.Int64 // queries that wait for recursors
	waitingTCP     atomic.Int64 // those among them that hold a connection
	recursors      sync.Map     // of *recursor, by address
	offers         offerSet     // TCP retries offered to UDP clients
	// Statistics; see Shed, Times and PTRTimes.
	shed         atomic.Uint64
	latencies    metric.Distribution
	ptrLatencies metric.Distribution

	udp     *dns.Server
	tcp     net.Listener
	serving sync.WaitGroup

	drain, stop context.CancelFunc
	draining    context.Context // canceled by drain: accept no more queries
	stopped     context.Context // canceled by stop: abort queries in progress
}

// newWorker returns a worker with its own random number generator.
func (s *Server) newWorker(transport Transport) *worker {
	s.rngMu.Lock()
	defer s.rngMu.Unlock()
	return &worker{server: s, transport: transport, rng: rand.New(rand.NewPCG(s.rng.Uint64(), s.rng.Uint64()))}
}

// admit increments count unless that would exceed the limit. Each query that waits for
// recursors raises the limit by one, so that it displaces no other query or connection.
func (s *Server) admit(count, waiting *atomic.Int64, limit int) bool {
	if count.Add(1) <= int64(limit)+waiting.Load() {
		return true
	}
	count.Add(-1)
	s.shed.Add(1)
	return false
}

// NewServer returns a server that is not yet listening. It contacts recursors over the
// network unless cfg has its own Exchange. The server takes ownership of rng. NewServer
// returns an error if cfg is invalid.
func NewServer(cfg Config, src Source, limits Limits, rng *rand.Rand, log *slog.Logger) (*Server, error) {
	s := &Server{source: src, limits: limits, log: log, rng: rng}
	if err := s.Configure(cfg); err != nil {
		return nil, err
	}
	s.stopped, s.stop = context.WithCancel(context.Background())
	s.draining, s.drain = context.WithCancel(s.stopped)
	return s, nil
}

// Configure replaces the configuration. It is safe to call while the server is running;
// queries in progress finish with the old configuration. On error, the configuration is
// unchanged.
func (s *Server) Configure(cfg Config) error {
	if cfg.Recursion.Exchange == nil {
		cfg.Recursion.Exchange = networkExchange(cfg.Recursion)
	}
	h, err := NewHandler(cfg, s.source)
	if err == nil {
		s.handler.Store(h)
	}
	return err
}

// Times returns the distribution of query latencies, excluding queries rejected because
// of the Limits.
func (s *Server) Times() *metric.Distribution { return &s.latencies }

// PTRTimes is like Times but covers only reverse lookups.
func (s *Server) PTRTimes() *metric.Distribution { return &s.ptrLatencies }

// Start listens on addr ("host:port") over UDP and TCP, and serves until
// Shutdown. Port 0 means any port that is free for both.
func (s *Server) Start(addr string) error {
	packets, listener, err := listen(addr)
	if err != nil {
		return err
	}
	return s.Serve(packets, listener)
}

// Serve is like Start but uses already open sockets, of which the server takes
// ownership. It returns once both are being served.
func (s *Server) Serve(packets net.PacketConn, listener net.Listener) error {
	started := make(chan error, 2) // receives once when the UDP server starts and once when it stops
	if udp, ok := packets.(*net.UDPConn); ok {
		// The default buffer holds about 250 queries, so a burst from one client would
		// make the kernel drop those of others. The system may grant less.
		_ = udp.SetReadBuffer(2 << 20)
	}
	s.tcp = listener
	s.udp = &dns.Server{PacketConn: packets,
		DecorateReader:    func(r dns.Reader) dns.Reader { return &udpReader{Reader: r, s: s} },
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

// Shed returns the number of queries and connections rejected because of the Limits
// (load shedding).
func (s *Server) Shed() uint64 { return s.shed.Load() }

// Shutdown stops listening and waits until the queries in progress finish or ctx is
// done. It does nothing if the server was never started.
func (s *Server) Shutdown(ctx context.Context) error {
	if s.udp == nil {
		return nil
	}
	defer s.stop()
	s.drain()
	err := errors.Join(s.tcp.Close(), s.udp.ShutdownContext(ctx))
	cancelAbort := context.AfterFunc(ctx, s.stop)
	s.serving.Wait()
	if cancelAbort() { // the queries finished in time
		return err
	}
	return errors.Join(err, ctx.Err())
}

// addrOf returns the IP address of a client.
func addrOf(client net.Addr) netip.Addr {
	if udp, ok := client.(*net.UDPAddr); ok {
		return udp.AddrPort().Addr().Unmap()
	}
	from, _ := netip.ParseAddrPort(client.String()) // yields the zero Addr on error
	return from.Addr().Unmap()
}

// listen opens the same port for UDP and TCP. With port 0, the port that the system
// picks for UDP may already be in use for TCP, so listen tries several times.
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
func networkExchange(r Recursion) Exchange {
	dial := r.Dial
	if dial == nil {
		dial = network.System.DialContext
	}
	return func(ctx context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error) {
		client := &dns.Client{Net: "udp", Timeout: r.Timeout, UDPSize: udpReceiveSize}
		if transport == TCP {
			client.Net = "tcp"
		}
		ctx, cancel := context.WithTimeout(ctx, r.Timeout)
		defer cancel()
		conn, err := dial(ctx, client.Net, server)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		// The client observes the deadline of ctx, but not its cancellation.
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		reply, _, err := client.ExchangeWithConnContext(ctx, q, &dns.Conn{Conn: conn, UDPSize: udpReceiveSize})
		if errors.Is(err, net.ErrClosed) {
			err = cmp.Or(ctx.Err(), err)
		}
		return reply, err
	}
}
