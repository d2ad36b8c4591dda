package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"praetor/internal/lib/progress"
)

// A backlog estimates how long a slow link may still need for the large transfers between
// this agent and one server. They fill the queues of the sockets and the routers, so
// heartbeats and PINGs on both connections may be late although the server is alive.
type backlog struct {
	created time.Time
	until   atomic.Int64 // a duration since created; concurrent updates may be lost
}

// add records that a transfer has taken this long to advance. On a fast link, that is next
// to nothing. A hung server earns nothing either.
func (b *backlog) add(took time.Duration) {
	d := min(b.remaining()+3*took, progress.Timeout)
	b.until.Store(int64(time.Since(b.created) + d))
}

func (b *backlog) remaining() time.Duration {
	return max(0, time.Duration(b.until.Load())-time.Since(b.created))
}

// A backlogConn is a connection whose read deadlines allow for a backlog.
type backlogConn struct {
	net.Conn
	backlog *backlog
}

// SetReadDeadline implements net.Conn. t must not be zero.
func (c backlogConn) SetReadDeadline(t time.Time) error {
	return c.Conn.SetReadDeadline(t.Add(c.backlog.remaining()))
}

// A liveConn is an HTTP/2 connection that fails when the server falls silent. net/http
// would wait for the reply to a PING, but on a slow link that reply queues behind data.
// Any byte proves as much.
type liveConn struct {
	backlogConn
	uploads bool // it carries only uploads, whose pace shows in the server's window updates
}

// Read implements net.Conn. It fails after two periods of silence, the second of which
// follows a PING.
func (c liveConn) Read(p []byte) (n int, err error) {
	start := time.Now()
	for range 2 {
		_ = c.SetReadDeadline(time.Now().Add(pingAfter)) // if this fails, so does the read
		if n, err = c.Conn.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	if took := time.Since(start); c.uploads && n > 0 && took < pingAfter/2 { // not the reply to a PING
		c.backlog.add(took)
	}
	return n, err
}

// A download is a response body whose pace is recorded.
type download struct {
	io.ReadCloser
	backlog *backlog
}

// Read implements io.Reader.
func (d download) Read(p []byte) (int, error) {
	start := time.Now()
	n, err := d.ReadCloser.Read(p)
	if n > 0 {
		d.backlog.add(time.Since(start))
	}
	return n, err
}
