package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

// As on Linux, the retransmission timeout doubles from minRTO up to maxRTO. After
// maxRetransmits attempts, about 15 minutes, the connection fails.
const (
	minRTO         = 200 * time.Millisecond
	maxRTO         = 2 * time.Minute
	maxRetransmits = 15
)

// conn is one end of a TCP connection.
type conn struct {
	socket
	peer *conn
	err  syscall.Errno // why the connection has failed, or 0

	traffic *Traffic // nil at the end that accepted the connection

	received bytes.Buffer // arrived, but not read yet
	eof      bool         // the peer's FIN has arrived

	writing   bool      // keeps concurrent writes from interleaving
	unsent    []segment // waiting for their turn on a slow link
	onLink    bool      // a packet is in a link's queue, and a timer is pending for the next one
	inTransit int       // bytes in unsent and unacked

	unacked     []segment // in order; a timer is pending for the first one
	retransmits int       // retransmissions of unacked[0]
	finSent     bool
}

// segment is the data of one Write, or the FIN that ends the stream.
type segment struct {
	data      []byte
	fin       bool
	cut       bool // the connection breaks after this segment
	arrival   time.Time
	lost      bool // this transmission is dropped
	delivered bool // an earlier transmission arrived, but its acknowledgment was dropped
}

func newConn(h *Host, local netip.AddrPort) *conn {
	c := new(conn)
	c.init(h, local)
	h.conns = append(h.conns, c)
	return c
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	c.ready.L.Lock()
	defer c.ready.L.Unlock()
	err := c.waitForInput(func() bool { return len(b) == 0 || c.received.Len() > 0 || c.eof || c.err != 0 })
	switch {
	case err != nil:
	case len(b) == 0 || c.received.Len() > 0:
		c.peer.wakeWriter()
		return c.received.Read(b)
	case c.eof:
		return 0, io.EOF
	default:
		err = os.NewSyscallError("read", c.err)
	}
	return 0, c.opError("read", err)
}

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// send transmits a segment after wait, behind any unacknowledged ones.
func (c *conn) send(s segment, wait time.Duration) {
	c.schedule(&s, wait)
	if c.unacked = append(c.unacked, s); len(c.unacked) == 1 {
		c.host.net.after(time.Until(s.arrival), c.advance)
	}
}

// schedule plans a transmission of s that starts after wait. It decides when the
// segment arrives and whether it is lost.
func (c *conn) schedule(s *segment, wait time.Duration) {
	delay, lost := c.host.net.transmit(c.local, c.peer.local)
	s.arrival, s.lost = time.Now().Add(wait+delay), lost
}

// advance delivers the segments that are due, and sets the timer for the next one.
func (c *conn) advance() {
	for len(c.unacked) > 0 {
		s := &c.unacked[0]
		if wait := time.Until(s.arrival); wait > 0 {
			c.host.net.after(wait, c.advance)
			return
		}
		if c.retransmits > 0 { // use the current rules, not those from when the timer was set
			_, s.lost = c.host.net.transmit(c.local, c.peer.local)
		}
		switch acked := c.deliver(s); {
		case c.err != 0:
		case acked:
			c.acknowledge()
		case c.retransmits == maxRetransmits:
			c.fail(syscall.ETIMEDOUT)
		default:
			c.schedule(s, min(minRTO<<c.retransmits, maxRTO))
			c.retransmits++
		}
	}
}

// acknowledge removes the first segment. If that segment had to be retransmitted, its
// acknowledgment tells the sender which later segments are missing, and the sender
// resends them without waiting for a timeout.
func (c *conn) acknowledge() {
	c.inTransit -= len(c.unacked[0].data)
	c.wakeWriter()
	c.unacked = slices.Delete(c.unacked, 0, 1)
	for i := range c.unacked {
		if c.retransmits > 0 && c.unacked[i].lost {
			c.schedule(&c.unacked[i], 0)
		}
	}
	c.retransmits = 0
}

// deliver hands s to the peer and reports whether the acknowledgment makes it back. A
// peer that no longer has the connection responds with a reset instead.
func (c *conn) deliver(s *segment) (acked bool) {
	n, p := c.host.net, c.peer
	if s.lost || n.hosts[p.local.Addr()] == nil {
		return false
	}
	_, lost := n.transmit(p.local, c.local)
	switch {
	// The peer no longer has the connection if its end has failed, or if it has closed
	// and has nothing left to send. A closed peer still acknowledges a FIN.
	case p.err != 0 || p.closed && !s.fin && len(p.unacked)+len(p.unsent) == 0:
		if !lost {
			c.fail(syscall.ECONNRESET)
		}
		return false
	case !s.delivered && !p.closed:
		p.received.Write(s.data)
		p.eof, s.delivered = s.fin || s.cut, true
		p.ready.Broadcast()
	}
	if s.cut {
		c.fail(syscall.ECONNRESET)
	}
	return !lost
}

// fail aborts this end of the connection without notifying the peer.
func (c *conn) fail(err syscall.Errno) {
	c.err, c.unsent, c.unacked = err, nil, nil
	c.peer.wakeWriter()
	c.ready.Broadcast()
}

// Retransmits returns how many times the oldest unacknowledged segment has been
// retransmitted, like TCP_INFO on Linux.
func (c *conn) Retransmits() int {
	c.ready.L.Lock()
	defer c.ready.L.Unlock()
	return max(0, c.retransmits-1) // the last one is still waiting for its timer
}

// CloseWrite ends the stream to the peer, like [net.TCPConn.CloseWrite].
func (c *conn) CloseWrite() error { return c.closeWith(c.sendFIN) }

func (c *conn) sendFIN() {
	if !c.finSent && c.err == 0 {
		c.finSent = true
		c.queue(segment{fin: true})
		c.wakeWriter()
	}
}

// Close implements net.Conn. Data that was written is still delivered.
func (c *conn) Close() error { return c.closeWith(c.close) }

func (c *conn) close() {
	c.sendFIN()
	c.closed = true
	c.peer.wakeWriter()
	c.host.conns = slices.DeleteFunc(c.host.conns, func(other *conn) bool { return other == c })
	c.ready.Broadcast()
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.local) }
