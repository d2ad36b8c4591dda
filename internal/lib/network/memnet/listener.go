package memnet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"praetor/internal/lib/slowlock"
)

// listener is a listening TCP socket.
type listener struct {
	socket
	backlog []*conn // established, but not accepted yet
}

// Listen implements network.Network for "tcp".
func (h *Host) Listen(network, address string) (net.Listener, error) {
	want, err := h.resolve(address)
	if network != "tcp" {
		err = net.UnknownNetworkError(network)
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if err == nil {
		want, err = h.bind(want, func(port uint16) bool { return h.listeners[port] != nil })
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Addr: net.TCPAddrFromAddrPort(want), Err: err}
	}
	l := new(listener)
	l.init(h, want)
	h.listeners[want.Port()] = l
	return l, nil
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.ready.L.Lock()
	defer l.ready.L.Unlock()
	if err := l.waitForInput(func() bool { return len(l.backlog) > 0 }); err != nil {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: err}
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.local) }

// Close implements net.Listener.
func (l *listener) Close() error { return l.closeWith(l.close) }

func (l *listener) close() {
	l.closed = true
	delete(l.host.listeners, l.local.Port())
	for _, c := range l.backlog {
		c.close()
	}
	l.ready.Broadcast()
}

// Like Linux, a dial retransmits its SYN after 1 s, 2 s, 4 s and so on, six times.
const (
	synTimeout = time.Second
	synRetries = 6
)

// errNoResponse means that a SYN or its response was dropped.
var errNoResponse = os.NewSyscallError("connect", syscall.ETIMEDOUT)

func (h *Host) dialTCP(ctx context.Context, to netip.AddrPort) (*conn, error) {
	traffic := h.countDial(to)
	for try := 0; ; try++ {
		c, err := h.handshake(ctx, to, traffic)
		if err != errNoResponse || try == synRetries {
			return c, err
		}
		if err := sleep(ctx, synTimeout<<try); err != nil {
			return nil, err
		}
	}
}

// handshake makes one attempt to connect, which takes one round trip.
func (h *Host) handshake(ctx context.Context, to netip.AddrPort, traffic *Traffic) (*conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	local, err := h.bind(netip.AddrPortFrom(h.addr, 0), func(uint16) bool { return false })
	if err != nil {
		return nil, err
	}
	synDelay, synLost := n.transmit(local, to)
	ackDelay, ackLost := n.transmit(to, local)
	n.mu.Unlock()
	err = sleep(ctx, synDelay+ackDelay)
	n.mu.Lock()
	switch peer := n.hosts[to.Addr()]; {
	case err != nil:
		return nil, err
	case synLost || ackLost || peer == nil || h.dead:
		return nil, errNoResponse
	case peer.listeners[to.Port()] == nil:
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	default:
		client, server := newConn(h, local), newConn(peer, to)
		client.peer, server.peer = server, client
		l := peer.listeners[to.Port()]
		l.backlog = append(l.backlog, server)
		l.ready.Broadcast()
		client.traffic = traffic
		traffic.Connections++
		return client, nil
	}
}

// sleep waits for d. If ctx is canceled first, it returns the error that an interrupted
// dial would.
func sleep(ctx context.Context, d time.Duration) error {
	if !slowlock.Sleep(ctx, d) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return os.ErrDeadlineExceeded
	}
	return ctx.Err()
}
