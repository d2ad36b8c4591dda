package memnet

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"praetor/internal/lib/network"
)

// The limits of a UDP socket.
const (
	maxDatagramBytes = 65507 // the largest payload over IPv4
	maxQueued        = 1024  // datagrams waiting to be read; any more are dropped
)

// packetConn is a UDP socket.
type packetConn struct {
	socket
	remote netip.AddrPort // the only peer of a dialed socket; otherwise zero
	queue  []datagram
}

type datagram struct {
	from netip.AddrPort
	data []byte
}

// ListenUDP implements network.Network.
func (h *Host) ListenUDP(addr netip.AddrPort) (network.PacketConn, error) {
	p, err := h.openUDP(addr, netip.AddrPort{})
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: net.UDPAddrFromAddrPort(addr), Err: err}
	}
	return p, nil
}

func (h *Host) openUDP(local, remote netip.AddrPort) (*packetConn, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	local, err := h.bind(local, func(port uint16) bool { return h.udp[port] != nil })
	if err != nil {
		return nil, err
	}
	p := &packetConn{remote: remote}
	p.init(h, local)
	h.udp[local.Port()] = p
	return p, nil
}

// WriteToUDPAddrPort implements network.PacketConn.
func (p *packetConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	n := p.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	err := p.checkUsable(p.writeDeadline)
	if err == nil && len(b) > maxDatagramBytes {
		err = os.NewSyscallError("sendto", syscall.EMSGSIZE)
	}
	if err != nil {
		return 0, &net.OpError{Op: "write", Net: "udp", Err: err}
	}
	if delay, lost := n.transmit(p.local, to); !lost {
		d := datagram{p.local, slices.Clone(b)}
		p.host.whenRunning(func() { n.after(n.enqueue(p.local, to, len(d.data))+delay, func() { n.deliver(d, to) }) })
	}
	return len(b), nil
}

func (n *Net) deliver(d datagram, to netip.AddrPort) {
	h := n.hosts[to.Addr()]
	if h == nil {
		return
	}
	if p := h.udp[to.Port()]; p != nil && len(p.queue) < maxQueued && (!p.remote.IsValid() || p.remote == d.from) {
		p.queue = append(p.queue, d)
		p.ready.Broadcast()
	}
}

// ReadFromUDPAddrPort implements network.PacketConn.
func (p *packetConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	p.ready.L.Lock()
	defer p.ready.L.Unlock()
	if err := p.waitForInput(func() bool { return len(p.queue) > 0 }); err != nil {
		return 0, netip.AddrPort{}, &net.OpError{Op: "read", Net: "udp", Err: err}
	}
	d := p.queue[0]
	p.queue = slices.Delete(p.queue, 0, 1)
	return copy(b, d.data), d.from, nil
}

// ReadFrom implements net.PacketConn.
func (p *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := p.ReadFromUDPAddrPort(b)
	return n, net.UDPAddrFromAddrPort(from), err
}

// WriteTo implements net.PacketConn.
func (p *packetConn) WriteTo(b []byte, to net.Addr) (int, error) {
	return p.WriteToUDPAddrPort(b, to.(*net.UDPAddr).AddrPort())
}

// Read implements net.Conn.
func (p *packetConn) Read(b []byte) (int, error) {
	n, _, err := p.ReadFromUDPAddrPort(b)
	return n, err
}

// Write implements net.Conn.
func (p *packetConn) Write(b []byte) (int, error) { return p.WriteToUDPAddrPort(b, p.remote) }

// SetReadBuffer implements network.PacketConn. It has no effect.
func (p *packetConn) SetReadBuffer(int) error { return nil }

// LocalAddr implements net.Conn.
func (p *packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.local) }

// RemoteAddr implements net.Conn.
func (p *packetConn) RemoteAddr() net.Addr { return net.UDPAddrFromAddrPort(p.remote) }

// Close implements net.Conn.
func (p *packetConn) Close() error { return p.closeWith(p.close) }

func (p *packetConn) close() {
	p.closed = true
	delete(p.host.udp, p.local.Port())
	p.ready.Broadcast()
}
