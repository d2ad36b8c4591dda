package dns

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
)

// maxIdleWorkers is the number of goroutines that stay around to serve datagrams.
const maxIdleWorkers = 128

// A udpReader serves the datagrams of one socket on reusable goroutines. A dns.Server
// would start a goroutine for each datagram, and growing its stack costs about as much as
// the lookup. So udpReader never returns a datagram to the dns.Server, which only sets
// the socket's options and closes it.
type udpReader struct {
	dns.Reader // for TCP, and unused
	s          *Server

	work    chan datagram // unbuffered, so a send succeeds only if a worker is idle
	idle    atomic.Int32
	workers sync.WaitGroup
}

// A datagram is a query and its origin.
type datagram struct {
	data    []byte
	from    net.Addr
	session *dns.SessionUDP // nil if the socket is bound to a single address
}

// ReadUDP implements dns.Reader.
func (r *udpReader) ReadUDP(conn *net.UDPConn, _ time.Duration) ([]byte, *dns.SessionUDP, error) {
	return nil, nil, r.serve(conn)
}

// ReadPacketConn implements dns.PacketConnReader.
func (r *udpReader) ReadPacketConn(conn net.PacketConn, _ time.Duration) ([]byte, net.Addr, error) {
	return nil, nil, r.serve(conn)
}

// serve reads datagrams until reading fails, as it does at shutdown, and then waits for
// the queries in progress.
func (r *udpReader) serve(conn net.PacketConn) error {
	r.work = make(chan datagram)
	defer r.workers.Wait()
	defer close(r.work)
	// A socket that listens on all addresses must reply from the one that was queried.
	wildcard, _ := conn.(*net.UDPConn)
	if wildcard != nil && !wildcard.LocalAddr().(*net.UDPAddr).IP.IsUnspecified() {
		wildcard = nil
	}
	buf := make([]byte, udpReceiveSize)
	for {
		var d datagram
		var n int
		var err error
		if wildcard == nil {
			n, d.from, err = conn.ReadFrom(buf)
		} else if n, d.session, err = dns.ReadFromSessionUDP(wildcard, buf); err == nil {
			d.from = d.session.RemoteAddr()
		}
		if err != nil {
			return err
		}
		d.data = append(d.data, buf[:n]...)
		select {
		case r.work <- d:
		default:
			r.workers.Go(func() { r.runWorker(conn, d) })
		}
	}
}

// runWorker serves d, and then further datagrams unless enough other workers are idle.
func (r *udpReader) runWorker(conn net.PacketConn, d datagram) {
	buf := make([]byte, dns.MinMsgSize) // larger replies get their own
	w := r.s.newWorker(UDP)
	for ok := true; ok; {
		if reply := w.respond(d.data, addrOf(d.from), buf); reply != nil {
			if err := d.send(conn, reply); err != nil && !errors.Is(err, net.ErrClosed) {
				r.s.log.Debug("cannot send DNS reply", "to", d.from, "error", err)
			}
		}
		if ok = r.idle.Add(1) <= maxIdleWorkers; ok {
			d, ok = <-r.work
		}
		r.idle.Add(-1)
	}
}

// send sends the reply to d.
func (d datagram) send(conn net.PacketConn, reply []byte) (err error) {
	if d.session != nil {
		_, err = dns.WriteToSessionUDP(conn.(*net.UDPConn), reply, d.session)
	} else {
		_, err = conn.WriteTo(reply, d.from)
	}
	return err
}
