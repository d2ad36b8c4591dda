package dns

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/slowlock"
)

// Timeouts for TCP connections.
const (
	firstQueryTimeout = 2 * time.Second // from the start of the connection
	idleTimeout       = 8 * time.Second
	acceptBackoff     = 100 * time.Millisecond // after Accept fails
)

// serveTCP accepts connections until the listener is closed. It immediately closes
// connections over the limit, so that it can keep serving the others.
func (s *Server) serveTCP(l net.Listener) {
	for {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // usually too many open files, which takes time to clear
			s.log.Warn("DNS: cannot accept a connection", "error", err)
			if !slowlock.Sleep(s.draining, acceptBackoff) {
				return
			}
		case !s.admit(&s.conns, &s.waitingTCP, s.limits.Connections):
			conn.Close()
		default:
			s.serving.Go(func() {
				defer s.conns.Add(-1)
				s.serveConn(conn)
			})
		}
	}
}

// serveConn serves the queries on one connection until the client closes it, it times
// out, or the server shuts down. It serves one query at a time, so that a client that
// stops reading cannot make the server build many replies. Only a query that waits for
// recursors lets others pass (RFC 7766, section 6.2.1.1).
func (s *Server) serveConn(conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(s.stopped, func() { conn.Close() })()
	// A deadline in the past interrupts a blocked read.
	defer context.AfterFunc(s.draining, func() { conn.SetReadDeadline(time.Unix(1, 0)) })()
	var pending sync.WaitGroup
	defer pending.Wait() // finish pending replies even if the client stops sending
	dnsConn, from := &dns.Conn{Conn: conn}, addrOf(conn.RemoteAddr())
	w := s.newWorker(TCP)
	w.turn = make(chan struct{}, 1)
	for timeout := firstQueryTimeout; ; timeout = idleTimeout {
		conn.SetReadDeadline(time.Now().Add(timeout))
		if s.draining.Err() != nil {
			return
		}
		packet, err := dnsConn.ReadMsgHeader(nil)
		if err != nil {
			return
		}
		w.turn <- struct{}{}
		pending.Go(func() {
			defer func() { <-w.turn }()
			if reply := w.respond(packet, from, nil); reply != nil {
				s.sendTCP(dnsConn, reply)
			}
		})
	}
}

// sendTCP sends a reply. It closes the connection if the client does not read the reply
// in time, because a few such clients could otherwise occupy all connections.
func (s *Server) sendTCP(client *dns.Conn, reply []byte) {
	client.SetWriteDeadline(time.Now().Add(s.limits.Time))
	if _, err := client.Write(reply); err != nil {
		s.log.Debug("cannot send DNS reply", "to", client.RemoteAddr(), "error", err)
		client.Close()
	}
}
