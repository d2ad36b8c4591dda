package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"sync"
	"time"

	"praetor/internal/lib/progress"
	"praetor/internal/lib/wire"
	"praetor/internal/server"
	"praetor/raft"
)

// Links sends messages to the other servers. It has one link per server: a goroutine
// with a bounded queue and one TCP connection. A connection carries messages in one
// direction only; the other server has its own link back. If a link cannot connect, it
// drops its queued messages and reports them as undelivered.
type Links struct {
	ctx    context.Context
	self   raft.NodeID
	dialer Dialer

	onUndelivered func(server.PeerMessage) // called for a message that definitely did not arrive
	onLost        func(raft.NodeID)        // called when the latest messages to a server may not have arrived

	mu   sync.Mutex
	byID map[raft.NodeID]*link
}

// Limits of a link. Limiting the number of queued messages also limits their total
// size, because raft.Config limits the bytes in flight to a follower.
const (
	linkQueueLength         = 4096
	dialTimeout             = 2 * time.Second        // when an agent connects to a server
	linkDialTimeout         = 500 * time.Millisecond // between servers; short, to detect a healed partition quickly
	redialAfter             = 50 * time.Millisecond
	linkIdleTimeout         = 10 * time.Minute // a link closes after being idle this long
	maxRetransmits          = 4                // reconnect after this many unacknowledged retransmissions
	retransmitCheckInterval = 500 * time.Millisecond
)

// NewLinks returns the Links for the server with ID self. Each link is created by the
// first Send to its server.
func NewLinks(
	ctx context.Context, d Dialer, self raft.NodeID, onUndelivered func(server.PeerMessage), onLost func(raft.NodeID),
) *Links {
	return &Links{
		ctx: ctx, self: self, dialer: d, onUndelivered: onUndelivered, onLost: onLost, byID: map[raft.NodeID]*link{},
	}
}

// link is the connection to one server.
type link struct {
	links *Links
	to    raft.NodeID
	queue chan server.PeerMessage
	frame []byte // reused to encode each message
}

// Send queues a message. It never blocks.
func (ls *Links) Send(m server.PeerMessage) {
	ls.mu.Lock()
	l, ok := ls.byID[m.To]
	if !ok {
		l = &link{links: ls, to: m.To, queue: make(chan server.PeerMessage, linkQueueLength)}
		ls.byID[m.To] = l
		go l.run()
	}
	full := false
	select {
	case l.queue <- m:
	default:
		full = true
	}
	ls.mu.Unlock()
	if full {
		ls.onUndelivered(m)
	}
}

// run connects and sends until the agent stops or the link has been idle for
// linkIdleTimeout.
func (l *link) run() {
	for {
		idle := time.NewTimer(linkIdleTimeout)
		select {
		case m := <-l.queue:
			idle.Stop()
			for next := &m; next != nil; {
				next = l.connectAndSend(*next)
			}
		case <-idle.C:
			if l.retire() {
				return
			}
		case <-l.links.ctx.Done():
			return
		}
	}
}

// retire removes the link from Links.byID unless a message has been queued, and reports
// whether it removed the link.
func (l *link) retire() bool {
	l.links.mu.Lock()
	defer l.links.mu.Unlock()
	if len(l.queue) > 0 {
		return false
	}
	delete(l.links.byID, l.to)
	return true
}

// connectAndSend opens a connection and sends the message in first, then further
// messages until the connection breaks or goes idle. If this server's
// credentials change, it returns the next message, to be sent on a new connection.
func (l *link) connectAndSend(first server.PeerMessage) (next *server.PeerMessage) {
	credentials := l.links.dialer.credentials()
	ctx, cancel := context.WithTimeout(l.links.ctx, linkDialTimeout)
	raw, err := l.links.dialer.Network.DialContext(ctx, "tcp", first.Addr.String())
	cancel()
	if err != nil {
		l.drop(first)
		return nil
	}
	defer raw.Close()
	conn, err := l.links.dialer.Handshake(raw, first.Addr, portPeer)
	if err != nil {
		l.drop(first)
		return nil
	}
	defer conn.Close()
	defer func() {
		if next == nil {
			l.links.onLost(l.to)
		}
	}()
	closed := watchClose(conn)
	go closeIfUnacknowledged(raw, closed)
	w := bufio.NewWriterSize(progress.NewWriter(conn), 64<<10)
	w.Write(wire.AppendFrame(nil, []byte(l.links.self)))
	idle := time.NewTimer(linkIdleTimeout)
	defer idle.Stop()
	for m := first; ; {
		if m.Addr.IsValid() && m.Addr != first.Addr {
			l.drop(m) // the server has a new address; reconnect for the next message
			return nil
		}
		if l.write(w, m) != nil {
			return nil
		}
		idle.Reset(linkIdleTimeout)
		select {
		case m = <-l.queue:
			if l.links.dialer.credentials() != credentials && m.Addr == first.Addr {
				return new(m)
			}
		case <-closed:
			return nil
		case <-idle.C:
			return nil
		case <-l.links.ctx.Done():
			return nil
		}
	}
}

// write sends m together with the messages that are already queued. It stops after about
// 1 MiB, so that the caller notices new credentials under sustained load.
func (l *link) write(w *bufio.Writer, m server.PeerMessage) error {
	for written := 0; ; {
		// Reserve four bytes for the frame's length prefix.
		buf := server.AppendPeer(append(l.frame[:0], 0, 0, 0, 0), m.Body)
		l.frame = buf
		binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
		if _, err := w.Write(buf); err != nil {
			return err
		}
		if written += len(buf); written > 1<<20 {
			return w.Flush()
		}
		select {
		case m = <-l.queue:
		default:
			return w.Flush()
		}
	}
}

// drop reports m and all queued messages as undelivered. It keeps doing so for
// redialAfter, to delay the next connection attempt.
func (l *link) drop(m server.PeerMessage) {
	l.links.onUndelivered(m)
	wait := time.NewTimer(redialAfter)
	defer wait.Stop()
	for {
		select {
		case m := <-l.queue:
			l.links.onUndelivered(m)
		case <-wait.C:
			return
		case <-l.links.ctx.Done():
			return
		}
	}
}

// watchClose returns a channel that is closed when the peer closes the connection. The
// peer never sends any data.
func watchClose(conn net.Conn) <-chan struct{} {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		var b [1]byte
		conn.Read(b[:])
	}()
	return closed
}

// closeIfUnacknowledged closes conn if its data goes unacknowledged. Otherwise, TCP's
// exponential backoff would keep the link silent long after a partition has healed. It
// returns when done is closed.
func closeIfUnacknowledged(conn net.Conn, done <-chan struct{}) {
	ticker := time.NewTicker(retransmitCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if retransmitCount(conn) >= maxRetransmits {
				conn.Close()
				return
			}
		case <-done:
			return
		}
	}
}

// retransmitCount returns how many times conn has retransmitted its oldest
// unacknowledged data. An in-memory connection reports this itself; for other
// connections, the count comes from the kernel.
func retransmitCount(conn net.Conn) int {
	if c, ok := conn.(interface{ Retransmits() int }); ok {
		return c.Retransmits()
	}
	return retransmits(conn)
}
