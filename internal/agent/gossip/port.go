package gossip

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/agent/limit"
	"praetor/internal/lib/network"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/progress"
	"praetor/internal/lib/wire"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Port connects the membership core to the network. It has a UDP socket for datagrams
// and, on the same port number, a TCP listener for exchanges of one frame in each
// direction. Its Guard encrypts and decrypts all traffic, and serves keyring requests
// itself (keyring_rpc.go).
type Port struct {
	net   network.Network
	udp   network.PacketConn
	tcp   net.Listener
	Guard *Guard
	log   *slog.Logger

	// Handlers for incoming datagrams and exchanges. Set them before calling Run.
	Packet func(from netip.AddrPort, b []byte)
	Stream func(ctx context.Context, from netip.AddrPort, b []byte) ([]byte, error)

	inbound    chan struct{} // semaphore for exchanges started by other members
	stateQueue limit.Queue   // limits the inbound full-state exchanges
	outbound   chan struct{} // semaphore for exchanges started by the core
}

// Limits of the gossip port. A push-pull of 10,000 members fits in one frame.
const (
	maxPacket          = 64 << 10
	maxExchange        = 16 << 20
	maxFrame           = maxExchange + keyring.Overhead
	streamTimeout      = 10 * time.Second // for a keyring request, or for each piece of an exchange
	maxInboundStreams  = 128
	maxOutboundStreams = 128
	inboundSlotWait    = 100 * time.Millisecond
	// In a pool of thousands of members, a full-state exchange keeps the event loop
	// busy for milliseconds. The number of these exchanges is limited because, on a
	// server, the same loop also sends Raft heartbeats.
	maxActiveStateSyncs = 4
	maxQueuedStateSyncs = 24
	stateSyncWait       = 3 * time.Second
)

// MaxExchangeTime is the value for swim.Config.TCPTimeout. It can be long enough for a
// large pool on a slow link, because the port itself ends an exchange that stalls.
const MaxExchangeTime = 5 * time.Minute

// Listen opens the UDP socket and the TCP listener on addr.
func Listen(n network.Network, addr netip.AddrPort, guard *Guard, log *slog.Logger) (*Port, error) {
	tcp, err := n.Listen("tcp", addr.String())
	if err != nil {
		return nil, err
	}
	udp, err := n.ListenUDP(addr)
	if err != nil {
		tcp.Close()
		return nil, err
	}
	udp.SetReadBuffer(2 << 20)
	return &Port{
		net: n, udp: udp, tcp: tcp, Guard: guard, log: log,
		inbound:    make(chan struct{}, limit.SystemFiles().GossipConns(maxInboundStreams)),
		stateQueue: limit.NewQueue(maxActiveStateSyncs, maxQueuedStateSyncs),
		outbound:   make(chan struct{}, maxOutboundStreams),
	}, nil
}

// Close closes both sockets. Use it for a port whose Run method has not been called.
func (port *Port) Close() {
	port.udp.Close()
	port.tcp.Close()
}

// Run serves both sockets until ctx is done.
func (port *Port) Run(ctx context.Context) {
	stop := context.AfterFunc(ctx, port.Close)
	defer stop()
	go port.readPackets(ctx)
	for {
		c := limit.Accept(ctx, port.tcp, port.log.With("port", "gossip"))
		if c == nil {
			return
		}
		select {
		case port.inbound <- struct{}{}:
			go port.serve(ctx, c)
		case <-time.After(inboundSlotWait):
			port.Guard.recordDrop(remoteAddr(c), errBusy)
			c.Close() // the peer retries or tries another member
		}
	}
}

func (port *Port) readPackets(ctx context.Context) {
	buf := make([]byte, maxPacket)
	for {
		n, from, err := port.udp.ReadFromUDPAddrPort(buf)
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			continue // for example, a member that we wrote to has closed its port
		}
		from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
		if b, ok := port.Guard.openDatagram(from, slices.Clone(buf[:n])); ok {
			port.Packet(from, b)
		}
	}
}

// serve handles one exchange started by another member.
func (port *Port) serve(ctx context.Context, c net.Conn) {
	defer func() { <-port.inbound }()
	defer c.Close()
	b, err := readExchange(c, streamTimeout)
	if errors.Is(err, wire.ErrTooLong) {
		port.Guard.recordDrop(remoteAddr(c), &dropError{
			dropOversized, "invalid exchange: " + err.Error() +
				"; the sender appears to be another program, such as a Consul agent, which cannot join a Praetor cluster",
		})
		return
	}
	if err != nil {
		port.log.Debug("gossip: exchange rejected", "from", c.RemoteAddr(), "reason", err)
		return
	}
	if kind, sealed := keyring.IsSealed(b); sealed && kind == keyring.Control {
		defer panics.Recover(port.log, nil) // the peer sees the connection close without a reply
		c.SetDeadline(time.Now().Add(streamTimeout))
		port.Guard.serveKeyringRPC(c, b)
		return
	}
	from := remoteAddr(c)
	b, nonce, err := port.Guard.open(keyring.Exchange, keyring.Nonce{}, b)
	if err != nil {
		port.Guard.recordDrop(from, err)
		return
	}
	isPushPull := swim.IsPushPull(b)
	if isPushPull && !port.stateQueue.Enter(stateSyncWait) {
		port.Guard.recordDrop(from, errBusy)
		return // the peer retries or tries another member
	}
	reply, err := port.Stream(ctx, from, b)
	if isPushPull {
		port.stateQueue.Leave() // before the reply, so that a slow peer does not hold the slot
	}
	if err != nil {
		port.log.Info("gossip: exchange rejected", "from", c.RemoteAddr(), "reason", err)
		return
	}
	reply, _ = port.Guard.seal(keyring.Exchange, nonce, reply)
	progress.NewWriter(c).Write(wire.AppendFrame(nil, reply))
}

// readExchange reads the request or the reply of an exchange.
func readExchange(c net.Conn, timeout time.Duration) ([]byte, error) {
	r := progress.NewReader(c)
	r.Restart(timeout)
	return wire.ReadFrame(r, nil, maxFrame)
}

// errBusy rejects an exchange that may succeed if retried.
var errBusy = &dropError{dropBusy, "too many concurrent exchanges"}

// remoteAddr returns the remote address of a TCP connection.
func remoteAddr(c net.Conn) netip.AddrPort { return c.RemoteAddr().(*net.TCPAddr).AddrPort() }

// Send sends datagrams. They are dropped if the socket buffer is full, as can happen
// anywhere in the network.
func (port *Port) Send(ps []swim.Packet) {
	for _, p := range ps {
		b, _ := port.Guard.seal(keyring.Datagram, keyring.Nonce{}, p.Data)
		port.udp.WriteToUDPAddrPort(b, p.To)
	}
}

// StartStreams starts the exchanges that the core requested, and calls reply with the
// result of each.
func (port *Port) StartStreams(ctx context.Context, ss []swim.Stream, reply func(swim.StreamID, []byte, error)) {
	for _, s := range ss {
		select {
		case port.outbound <- struct{}{}:
			go func() {
				defer func() { <-port.outbound }()
				b, err := port.exchange(ctx, s)
				reply(s.ID, b, err)
				if err == nil && swim.IsPushPull(s.Data) && port.Guard.Encrypts() {
					// on failure, the next exchange tries again
					_ = port.Guard.catchUp(ctx, port.net, s.To, port.Guard.ring.Load())
				}
			}()
		default:
			go reply(s.ID, nil, errBusy)
		}
	}
}

// exchange performs one exchange with another member.
func (port *Port) exchange(ctx context.Context, s swim.Stream) ([]byte, error) {
	ring := port.Guard.ring.Load()
	b, err := port.exchangeWith(ctx, s, ring)
	if errors.Is(err, errRejected) && port.Guard.Encrypts() && port.Guard.replacePrimary(ctx, port.net, s.To, ring) {
		return port.exchangeWith(ctx, s, port.Guard.ring.Load())
	}
	if spare := port.Guard.spare.Load(); spare != nil && errors.Is(err, errRejected) {
		if b, err := port.exchangeWith(ctx, s, spare); err == nil {
			port.Guard.adoptSpare(spare)
			return b, nil
		}
	}
	return b, err
}

// exchangeWith performs one exchange, encrypted with the primary key of ring.
func (port *Port) exchangeWith(ctx context.Context, s swim.Stream, ring *keyring.Ring) ([]byte, error) {
	c, err := dialGossip(ctx, port.net, s.To)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	request, nonce := port.Guard.sealWith(ring, keyring.Exchange, keyring.Nonce{}, s.Data)
	if _, err := progress.NewWriter(c).Write(wire.AppendFrame(nil, request)); err != nil {
		return nil, err
	}
	// The request may still be in the socket's buffer.
	b, err := readExchange(c, streamTimeout+time.Duration(len(request))*progress.TimePerByte)
	if errors.Is(err, io.EOF) {
		err = errRejected
	}
	if err != nil {
		return nil, err
	}
	b, _, err = port.Guard.openWith(ring, keyring.Exchange, nonce, b)
	if err != nil {
		port.Guard.recordDrop(s.To, err)
	}
	return b, err
}

// dialGossip connects to a member. The connection's deadline is in streamTimeout.
func dialGossip(ctx context.Context, n network.Network, to netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	c, err := n.DialContext(ctx, "tcp", to.String())
	if err == nil {
		c.SetDeadline(time.Now().Add(streamTimeout))
	}
	return c, err
}

// errRejected means that the peer closed the connection without responding. The reason
// is unknown to this agent.
var errRejected = errors.New("the peer closed the connection without responding: it may have a different -datacenter, -encrypt key or version, or be busy; see its log")
