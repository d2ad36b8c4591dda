package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/limit"
	"praetor/internal/agent/transport/mux"
	"praetor/internal/agent/trust"
	"praetor/internal/header"
	"praetor/internal/lib/pace"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/progress"
	"praetor/internal/lib/wire"
	"praetor/internal/server"
	"praetor/internal/wan"
	"praetor/raft"
)

// The server port accepts four protocols. The first byte of a connection
// selects one:
//
//	'P'  messages from another server: one frame with its ID, then one frame for
//	     each message, in this direction only (wire.AppendFrame, server.AppendPeer)
//	'F'  short requests that an agent forwards: frames (package mux)
//	'H'  all other requests that an agent forwards: HTTP/2
//	'B'  datacenter bindings: one frame with a JSON-encoded wan.Message in each
//	     direction
//
// The byte 'T' starts TLS, and one of the bytes above follows inside the TLS session
// (package trust). A connection that starts with any other byte is closed.
const (
	portPeer     = trust.ProtocolRaft
	portMux      = 'F'
	portHTTP     = 'H'
	portBindings = trust.ProtocolBindings
)

// Limits of the server port.
const (
	MaxAgentConns = 4096 // open connections over which agents forward requests
	// reserved for other servers and new connections; at most a quarter of the total
	ReservedConns     = 256
	helloTimeout      = 10 * time.Second // for the first message of a protocol
	maxHelloSize      = 256              // bytes in a server's ID
	maxForwardStreams = 16384            // concurrent requests on one forwarding connection
)

// Port accepts connections from other agents.
type Port struct {
	listener   net.Listener
	gate       Gate
	receive    func(ctx context.Context, from raft.NodeID, b server.PeerBody) error
	bindings   func(wan.Message) wan.Message // nil without a WAN pool
	handler    http.Handler
	httpServer *http.Server
	log        *slog.Logger

	forwarded       *handoffListener
	streams, frames *pace.Lane // pace the reading of HTTP/2 and of package mux
	maxConns        int
	agentSlots      chan struct{} // semaphore for connections that forward requests

	draining   context.Context // canceled by Drain
	startDrain context.CancelFunc
	busy       atomic.Int64 // the mux connections and HTTP/2 requests for which Drain waits

	mu          sync.Mutex
	conns       map[net.Conn]struct{}
	pending     []pendingConn // the conns that have not completed their handshake, oldest first
	fullWarning limit.Warning
}

type pendingConn struct {
	conn     net.Conn
	isServer bool // see Gate.IsServer
}

// NewPort returns a Port that accepts connections from l. conns limits the number of
// concurrent connections, and is at most MaxAgentConns+ReservedConns.
func NewPort(
	l net.Listener, conns int, h http.Handler, receive func(
		context.Context, raft.NodeID, server.PeerBody,
	) error, log *slog.Logger,
) *Port {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	h = markForeign(h)
	s := &http.Server{
		ConnContext: withCaller, Protocols: &protocols, ReadHeaderTimeout: helloTimeout,
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: maxForwardStreams, MaxReadFrameSize: maxFrameSize},
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	p := &Port{
		listener: l, gate: openGate{}, receive: receive, log: log, handler: h, httpServer: s,
		forwarded:  newHandoffListener(l.Addr()),
		streams:    pace.NewLane(),
		frames:     pace.NewLane(),
		maxConns:   conns,
		agentSlots: make(chan struct{}, conns-min(ReservedConns, conns/4)),
		conns:      map[net.Conn]struct{}{},
	}
	p.draining, p.startDrain = context.WithCancel(context.Background())
	s.Handler = p.countBusy(h)
	progress.Limit(s)
	return p
}

// Run accepts connections until ctx is done.
func (p *Port) Run(ctx context.Context) {
	go p.httpServer.Serve(p.forwarded)
	context.AfterFunc(ctx, p.close) // even if the listener fails first
	for {
		c := limit.Accept(ctx, p.listener, p.log.With("port", "server"))
		if c == nil {
			return
		}
		excess := p.track(c)
		if excess != nil {
			p.warnFull(excess, p.maxConns)
			excess.Close()
		}
		if excess != c {
			go p.serve(ctx, c)
		}
	}
}

func (p *Port) warnFull(c net.Conn, maxConns int) {
	p.mu.Lock()
	times := p.fullWarning.Count()
	p.mu.Unlock()
	if times > 0 {
		p.log.Warn("server port: too many connections, closing the newest",
			"limit", maxConns, "from", c.RemoteAddr(), "times", times)
	}
}

func (p *Port) close() {
	p.listener.Close()
	p.forwarded.Close()
	p.mu.Lock()
	for c := range p.conns {
		c.Close()
	}
	p.mu.Unlock()
	p.httpServer.Close()
}

// track registers a new connection, and returns the one to close if the port is full.
// That is c itself, unless c comes from a server's address. It then displaces the oldest
// connection that has not completed its handshake, preferably one from another address.
func (p *Port) track(c net.Conn) (excess net.Conn) {
	isServer := p.gate.IsServer(c.RemoteAddr())
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.conns) >= p.maxConns {
		if !isServer || len(p.pending) == 0 {
			return c
		}
		i := max(0, slices.IndexFunc(p.pending, func(c pendingConn) bool { return !c.isServer }))
		excess = p.pending[i].conn
		p.pending = slices.Delete(p.pending, i, i+1)
		delete(p.conns, excess)
	}
	p.conns[c], p.pending = struct{}{}, append(p.pending, pendingConn{c, isServer})
	return excess
}

// endHandshake keeps c from being displaced, and returns a function that unregisters it.
func (p *Port) endHandshake(c net.Conn) (untrack func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.pending, func(other pendingConn) bool { return other.conn == c }); i >= 0 {
		p.pending = slices.Delete(p.pending, i, i+1)
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.conns, c)
	}
}

// admit acquires a slot for a connection that forwards requests, if one is free. The
// remaining slots are reserved for servers, so that a server can receive its leader's
// messages however many agents connect.
func (p *Port) admit(c net.Conn) (release func(), err error) {
	select {
	case p.agentSlots <- struct{}{}:
		return func() { <-p.agentSlots }, nil
	default:
		p.warnFull(c, cap(p.agentSlots))
		return func() {}, errors.New("too many agents are connected")
	}
}

// serve determines which protocol a connection uses and serves it.
func (p *Port) serve(ctx context.Context, raw net.Conn) {
	c, caller, err := p.gate.Accept(raw)
	untrack := p.endHandshake(raw)
	if err != nil {
		untrack()
		raw.Close()
		return
	}
	r := bufio.NewReaderSize(c, 64<<10)
	c.SetReadDeadline(time.Now().Add(helloTimeout))
	if caller.Protocol != portPeer && caller.Protocol != portBindings {
		var release func()
		release, err = p.admit(c)
		untrackConn := untrack
		untrack = func() { release(); untrackConn() }
	}
	if err == nil && caller.Protocol == portHTTP {
		c.SetReadDeadline(time.Time{})
		p.forwarded.handOff(&handoffConn{Conn: c, r: r, onClose: untrack, foreign: caller.Foreign, lane: p.streams})
		return
	} else if err == nil {
		err = p.serveFrames(ctx, c, r, caller)
	}
	untrack()
	c.Close()
	if err != nil && !errors.Is(err, io.EOF) && ctx.Err() == nil {
		p.log.Debug("server port: connection closed", "from", c.RemoteAddr(), "reason", err)
	}
}

// serveFrames serves a connection with any protocol but HTTP/2.
func (p *Port) serveFrames(ctx context.Context, c net.Conn, r *bufio.Reader, caller trust.Caller) (err error) {
	defer panics.Recover(p.log, &err)
	switch kind := caller.Protocol; {
	case kind == portPeer:
		return p.servePeer(ctx, c, r)
	case kind == portBindings && p.bindings != nil:
		return p.serveBindings(c, r)
	case kind == portMux:
		p.busy.Add(1)
		defer p.busy.Add(-1)
		if p.draining.Err() != nil { // Drain may have stopped waiting during the handshake
			return errStopping
		}
		return mux.Serve(context.WithValue(ctx, foreignKey{}, caller.Foreign),
			c, p.handler, p.frames, p.draining.Done(), p.log)
	}
	return fmt.Errorf("unknown protocol byte %#x", caller.Protocol)
}

// servePeer receives another server's messages.
func (p *Port) servePeer(ctx context.Context, c net.Conn, r *bufio.Reader) error {
	hello, err := wire.ReadFrame(r, nil, maxHelloSize)
	if err != nil {
		return err
	}
	c.SetReadDeadline(time.Time{})
	from := raft.NodeID(hello)
	for {
		// Each message needs its own memory, because its entries go into the
		// log.
		b, err := wire.ReadFrame(r, nil, server.MaxPeerMessage)
		if err != nil {
			return err
		}
		body, err := server.DecodePeer(b)
		switch {
		case errors.Is(err, wire.ErrNewer):
			p.log.Debug("server port: message skipped", "from", from, "reason", err)
			continue
		case err != nil:
			return fmt.Errorf("message from %s: %w", from, err)
		}
		if err := p.receive(ctx, from, body); err != nil {
			return err
		}
	}
}

// foreignKey is the context key that holds trust.Caller.Foreign for a connection.
type foreignKey struct{}

func withCaller(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, foreignKey{}, c.(*handoffConn).foreign)
}

// markForeign marks a request as coming from another datacenter if its caller
// authenticated only as a server of another datacenter, even if the request's headers
// do not say so.
func markForeign(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Value(foreignKey{}) == true && r.Header.Get(header.FromDatacenter) == "" {
			r.Header.Set(header.FromDatacenter, "unknown")
		}
		h.ServeHTTP(w, r)
	})
}

// handoffListener is a net.Listener for an http.Server. It accepts the connections that
// are passed to handOff.
type handoffListener struct {
	addr  net.Addr
	conns chan net.Conn
	once  sync.Once
	done  chan struct{}
}

func newHandoffListener(addr net.Addr) *handoffListener {
	return &handoffListener{addr: addr, conns: make(chan net.Conn), done: make(chan struct{})}
}

func (l *handoffListener) handOff(c net.Conn) {
	select {
	case l.conns <- c:
	case <-l.done:
		c.Close()
	}
}

// Accept implements net.Listener.
func (l *handoffListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *handoffListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *handoffListener) Addr() net.Addr { return l.addr }

// handoffConn is a connection whose first bytes have already been buffered in r.
type handoffConn struct {
	net.Conn
	r       *bufio.Reader
	once    sync.Once
	onClose func()
	foreign bool // see trust.Caller.Foreign
	lane    *pace.Lane
}

// Read implements net.Conn. net/http reads one frame at a time, and starts a goroutine for
// each request, so this paces their arrival.
func (c *handoffConn) Read(b []byte) (int, error) {
	defer c.lane.Wait()
	return c.r.Read(b)
}

// Close implements net.Conn.
func (c *handoffConn) Close() error {
	c.once.Do(c.onClose)
	return c.Conn.Close()
}
