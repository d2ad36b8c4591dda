package memnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"praetor/internal/lib/network"
)

// A Host is one process's view of the network. It is valid until Kill or PowerOff is
// called.
type Host struct {
	net  *Net
	addr netip.Addr

	dead      bool
	listeners map[uint16]*listener
	udp       map[uint16]*packetConn
	conns     []*conn // open TCP connections

	paused bool
	held   []func() // what a paused host does when it resumes
}

var _ network.Network = (*Host)(nil)

// Boot starts a process on the machine with this address, powering the machine on if
// necessary. Any earlier process on it must have been stopped with Kill or PowerOff.
func (n *Net) Boot(addr netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.hosts[addr]; old != nil && !old.dead {
		panic("memnet: " + addr.String() + " is already running")
	}
	n.hosts[addr] = &Host{net: n, addr: addr, listeners: map[uint16]*listener{}, udp: map[uint16]*packetConn{}}
	return n.hosts[addr]
}

// Kill closes all sockets, as the kernel does when a process exits. The machine stays
// up and refuses connections.
func (h *Host) Kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.closeAll()
}

// PowerOff closes all sockets without notifying their peers. Packets for the machine
// are dropped until the next Boot.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.powered() {
		delete(h.net.hosts, h.addr)
	}
	for _, c := range h.conns {
		c.fail(syscall.ECONNABORTED)
	}
	h.closeAll()
}

// Pause makes the process look stopped to its peers until resume is called. Its machine
// still accepts connections and acknowledges data, but the process receives nothing, and
// what it sends is held back. Unlike those of a stopped process, its timers keep running.
func (h *Host) Pause() (resume func()) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.paused = true
	return func() {
		h.net.mu.Lock()
		defer h.net.mu.Unlock()
		h.paused = false
		for _, f := range h.held {
			f()
		}
		h.held = nil
	}
}

// whenRunning calls f now, or when the host resumes. The caller holds the mutex.
func (h *Host) whenRunning(f func()) {
	if h.paused {
		h.held = append(h.held, f)
	} else {
		f()
	}
}

func (h *Host) powered() bool { return h.net.hosts[h.addr] == h }

func (h *Host) closeAll() {
	h.dead = true
	for _, c := range slices.Clone(h.conns) {
		c.close()
	}
	for _, l := range h.listeners {
		l.close()
	}
	for _, p := range h.udp {
		p.close()
	}
}

// LookupNetIP implements network.Network. It resolves the names registered with
// [Net.SetName].
func (h *Host) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr}, nil
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if addrs := h.net.names[host]; len(addrs) > 0 {
		return slices.Clone(addrs), nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// resolve turns "host:port" into an address.
func (h *Host) resolve(address string) (netip.AddrPort, error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: service}
	}
	addrs, err := h.LookupNetIP(context.Background(), "ip", host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(addrs[0], uint16(port)), nil
}

// DialContext implements network.Network for "tcp" and "udp".
func (h *Host) DialContext(ctx context.Context, network, address string) (c net.Conn, err error) {
	to, err := h.resolve(address)
	switch {
	case err != nil:
	case network == "tcp":
		c, err = h.dialTCP(ctx, to)
	case network == "udp":
		c, err = h.openUDP(netip.AddrPortFrom(h.addr, 0), to)
	default:
		err = net.UnknownNetworkError(network)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(to), Err: err}
	}
	return c, nil
}

// firstEphemeralPort is the lowest port assigned to a socket that does not request a
// specific one.
const firstEphemeralPort = 32768

// bind returns the local address for a new socket. The caller holds the mutex.
func (h *Host) bind(want netip.AddrPort, inUse func(port uint16) bool) (netip.AddrPort, error) {
	port := want.Port()
	switch {
	case h.dead:
		return want, os.NewSyscallError("socket", syscall.ENETDOWN)
	case !want.Addr().IsUnspecified() && want.Addr() != h.addr:
		return want, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case inUse(port):
		return want, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	for port == 0 || inUse(port) {
		h.net.lastPort = max(h.net.lastPort+1, firstEphemeralPort)
		port = h.net.lastPort
	}
	return netip.AddrPortFrom(h.addr, port), nil
}

// socket holds the state shared by listeners, connections and UDP sockets.
type socket struct {
	host    *Host
	local   netip.AddrPort
	ready   sync.Cond // signaled whenever a blocked call may be able to return
	closed  bool
	writers int // calls of Write in progress

	readDeadline, writeDeadline time.Time
}

func (s *socket) init(h *Host, local netip.AddrPort) {
	s.host, s.local, s.ready.L = h, local, &h.net.mu
}

// wait blocks until done returns true, the socket is closed or the deadline, which may
// change meanwhile, has passed. The caller holds the mutex.
func (s *socket) wait(deadline *time.Time, done func() bool) error {
	for {
		if err := s.checkUsable(*deadline); err != nil || done() {
			return err
		}
		if deadline.IsZero() {
			s.ready.Wait()
			continue
		}
		timer := s.host.net.after(time.Until(*deadline), s.ready.Broadcast)
		s.ready.Wait()
		timer.Stop()
	}
}

// waitForInput is like wait with the read deadline, but also waits while the host is
// paused.
func (s *socket) waitForInput(arrived func() bool) error {
	return s.wait(&s.readDeadline, func() bool {
		if s.host.paused {
			s.host.whenRunning(s.ready.Broadcast)
			return false
		}
		return arrived()
	})
}

// checkUsable returns the error for an operation with this deadline, or nil if the
// operation may proceed.
func (s *socket) checkUsable(deadline time.Time) error {
	switch {
	case s.closed:
		return net.ErrClosed
	case !deadline.IsZero() && !time.Now().Before(deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// closeWith calls close with the mutex held, unless the socket is already closed.
func (s *socket) closeWith(close func()) error {
	s.ready.L.Lock()
	defer s.ready.L.Unlock()
	if s.closed {
		return &net.OpError{Op: "close", Err: net.ErrClosed}
	}
	close()
	return nil
}

// SetDeadline implements net.Conn.
func (s *socket) SetDeadline(t time.Time) error {
	s.SetWriteDeadline(t)
	return s.SetReadDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (s *socket) SetReadDeadline(t time.Time) error {
	s.ready.L.Lock()
	defer s.ready.L.Unlock()
	s.readDeadline = t
	s.ready.Broadcast()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (s *socket) SetWriteDeadline(t time.Time) error {
	s.ready.L.Lock()
	defer s.ready.L.Unlock()
	s.writeDeadline = t
	s.wakeWriter()
	return nil
}

// wakeWriter makes a blocked Write check again whether it can continue.
func (s *socket) wakeWriter() {
	if s.writers > 0 {
		s.ready.Broadcast()
	}
}

// A Connection describes an open TCP socket.
type Connection struct {
	Local, Remote netip.AddrPort
	Ended         bool // the peer has closed it, or it has failed
}

// Connections returns the TCP sockets that the process has not closed.
func (h *Host) Connections() (list []Connection) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for _, c := range h.conns {
		list = append(list, Connection{c.local, c.peer.local, c.peer.closed || c.err != 0})
	}
	return list
}

// ResetOrphans fails the connections whose peer has vanished unnoticed, as keepalive
// probes eventually would.
func (h *Host) ResetOrphans() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for _, c := range h.conns {
		vanished := c.peer.err != 0 || c.peer.closed && c.peer.retransmits > 0
		if vanished && c.err == 0 {
			c.fail(syscall.ECONNRESET)
		}
	}
}
