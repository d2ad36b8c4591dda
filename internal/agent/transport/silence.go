package transport

import (
	"errors"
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

// add records n bytes that were sent or received.
func (b *backlog) add(n int) {
	d := min(b.remaining()+time.Duration(n)*progress.TimePerByte, progress.Timeout)
	b.until.Store(int64(time.Since(b.created) + d))
}

func (b *backlog) remaining() time.Duration {
	return max(0, time.Duration(b.until.Load())-time.Since(b.created))
}

// A patientConn is a connection whose read deadlines allow for a backlog.
type patientConn struct {
	net.Conn
	backlog *backlog
}

// SetReadDeadline implements net.Conn. t must not be zero.
func (c patientConn) SetReadDeadline(t time.Time) error {
	return c.Conn.SetReadDeadline(t.Add(c.backlog.remaining()))
}

// A liveConn is an HTTP/2 connection that fails when the server falls silent. net/http
// would wait for the reply to a PING, but on a slow link that reply queues behind data.
// Any byte proves as much.
type liveConn struct{ patientConn }

// Read implements net.Conn. It fails after two periods of silence, the second of which
// follows a PING.
func (c liveConn) Read(p []byte) (n int, err error) {
	for range 2 {
		_ = c.SetReadDeadline(time.Now().Add(pingAfter)) // if this fails, so does the read
		if n, err = c.Conn.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	c.backlog.add(n)
	return n, err
}

// Write implements net.Conn.
func (c liveConn) Write(p []byte) (int, error) {
	c.backlog.add(len(p))
	return c.Conn.Write(p)
}
