package dns

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/miekg/dns"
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
			select {
			case <-time.After(acceptBackoff):
			case <-s.draining.Done():
				return
			}
		case !s.connSlots.tryAcquire():
			conn.Close()
		default:
			s.serving.Go(func() {
				defer s.connSlots.release()
				s.serveConn(conn)
			})
		}
	}
}

// serveConn serves the queries on one connection until the client closes it, it times
// out, or the server shuts down. A query for another zone may have to wait for a
// recursor, so it is handled concurrently and its reply may be sent out of order (RFC
// 7766, section 6.2.1.1). All other queries are handled one at a time, so that a client
// that stops reading holds only one reply in memory.
func (s *Server) serveConn(conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(s.stopped, func() { conn.Close() })()
	// A deadline in the past interrupts a blocked read.
	defer context.AfterFunc(s.draining, func() { conn.SetReadDeadline(time.Unix(1, 0)) })()
	var pending sync.WaitGroup
	defer pending.Wait() // finish pending replies even if the client stops sending
	dnsConn := &dns.Conn{Conn: conn}
	for timeout := firstQueryTimeout; ; timeout = idleTimeout {
		conn.SetReadDeadline(time.Now().Add(timeout))
		if s.draining.Err() != nil {
			return
		}
		packet, err := dnsConn.ReadMsgHeader(nil)
		if err != nil {
			return
		}
		q := new(dns.Msg)
		if q.Unpack(packet) != nil {
			q = &dns.Msg{MsgHdr: q.MsgHdr} // an empty question section results in FORMERR
		}
		if s.handler.Load().isLocal(q) || !s.asyncSlots.tryAcquire() {
			s.serveTCPQuery(q, dnsConn)
			continue
		}
		pending.Go(func() {
			defer s.asyncSlots.release()
			s.serveTCPQuery(q, dnsConn)
		})
	}
}

// serveTCPQuery handles one query over TCP. It closes the connection if the client does
// not read the reply in time, because a few such clients could otherwise occupy all
// connections.
func (s *Server) serveTCPQuery(q *dns.Msg, client *dns.Conn) {
	from := addrOf(client.RemoteAddr())
	reply := s.handleQuery(s.rngs.next(), q, TCP, from)
	if reply == nil {
		return
	}
	// The client can use TCP, so it may get the TC bit again for this query.
	if reply.Authoritative {
		s.offers.remove(offerFor(q, from))
	}
	client.SetWriteDeadline(time.Now().Add(s.limits.Time))
	if err := client.WriteMsg(reply); err != nil {
		s.log.Debug("cannot send DNS reply", "to", client.RemoteAddr(), "error", err)
		client.Close()
	}
}
