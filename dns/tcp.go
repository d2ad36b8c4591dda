package dns

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// The timeouts of a connection over TCP.
const (
	firstQueryTimeout = 2 * time.Second // from the start of the connection
	idleTimeout       = 8 * time.Second
	acceptBackoff     = 100 * time.Millisecond // after a connection that could not be accepted
)

// serveTCP accepts connections until the listener is closed. It closes
// connections beyond the limit at once, so that it can serve the others.
func (s *Server) serveTCP(l net.Listener) {
	for {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // usually there are too many open files, and that does not change at once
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

// serveConn answers the questions of one connection, until the client closes it
// or sends nothing for a while, or the server shuts down. A question about
// another zone may wait for a recursor. It does not delay the next questions:
// its answer is sent when it is known (RFC 7766, 6.2.1.1). All other questions
// are answered one at a time, so that a client that does not read has only one
// answer in our memory.
func (s *Server) serveConn(conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(s.stopped, func() { conn.Close() })()
	defer context.AfterFunc(s.draining, func() { conn.SetReadDeadline(time.Unix(1, 0)) })()
	var pending sync.WaitGroup
	defer pending.Wait() // a client that sends no more questions still gets its answers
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
			q = &dns.Msg{MsgHdr: q.MsgHdr} // no question: that is a format error
		}
		if s.handler.Load().isLocal(q) || !s.asyncSlots.tryAcquire() {
			s.replyTo(q, dnsConn)
			continue
		}
		pending.Go(func() {
			defer s.asyncSlots.release()
			s.replyTo(q, dnsConn)
		})
	}
}

// replyTo answers one question over TCP. It closes the connection of a client
// that does not read the reply in time. Otherwise a few such clients could
// occupy all connections.
func (s *Server) replyTo(q *dns.Msg, client *dns.Conn) {
	from := addrOf(client.RemoteAddr())
	reply := s.handleQuery(q, TCP, from)
	if reply == nil {
		return
	}
	if reply.Authoritative {
		s.offers.remove(offerFor(q, from))
	}
	client.SetWriteDeadline(time.Now().Add(s.limits.Time))
	if err := client.WriteMsg(reply); err != nil {
		s.log.Debug("cannot send DNS reply", "to", client.RemoteAddr(), "error", err)
		client.Close()
	}
}
