package progress

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// How long a request may write nothing after its client has stopped sending. An upload
// may be a snapshot, which the servers then have to load.
const (
	hangupGrace = time.Minute
	uploadGrace = 15 * time.Minute
	uploadSize  = 1 << 20 // a body that may be longer than this is an upload
)

// UntilHangup returns a context that is done when the context of r is, or when the client
// has stopped sending. w must be the writer that the server passed to its handler.
//
// An HTTP/1 client that closes its sending side may be gone, or may be waiting for its
// response, as socat and nc -N do (RFC 9112, section 9.6). A server cannot tell without
// writing. net/http cancels the request's context in both cases, but under [Limit] the
// request continues, until it has written nothing for a minute. A handler that would
// wait longer should respond as soon as the context from UntilHangup is done.
// HTTP/2 has no such ambiguity, because it cancels a request explicitly.
func UntilHangup(w http.ResponseWriter, r *http.Request) context.Context {
	if w, ok := w.(*response); ok && w.hangup != nil {
		return w.hangup
	}
	return r.Context()
}

// HungUp reports whether ctx belongs to an HTTP/1 request whose client has stopped sending.
func HungUp(ctx context.Context) bool {
	c, ok := ctx.Value(connectionKey{}).(*connection)
	if !ok {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.response.hangup != nil && c.response.hangup.Err() != nil
}

// A connection serves HTTP/1 requests, one at a time. They share its context, timer and
// response, so that a request allocates none of them.
type connection struct {
	conn             net.Conn
	setWriteDeadline func(time.Time) error
	ctx              context.Context
	cancel           context.CancelFunc

	mu       sync.Mutex
	response response      // hangup is nil between requests
	timer    *time.Timer   // calls check; nil if no check is due
	grace    time.Duration // of the current request
	written  int64         // response.out.total at the last check
	idle     time.Duration // since the hangup or the last write
}

type connectionKey struct{}

func newConnection(ctx context.Context, conn net.Conn) *connection {
	c := &connection{conn: conn, setWriteDeadline: conn.SetWriteDeadline}
	ctx = context.WithValue(ctx, http.LocalAddrContextKey, conn.LocalAddr()) // net/http adds it only to its own context
	c.ctx, c.cancel = context.WithCancel(context.WithValue(ctx, connectionKey{}, c))
	return c
}

// serve serves one request with the connection's context.
func (c *connection) serve(h http.Handler, w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	c.response = response{ResponseWriter: w, hangup: r.Context()}
	c.response.out = Writer{w: w, meter: meter{timeout: responseTimeout, setDeadline: c.setWriteDeadline}}
	c.grace, c.written, c.idle = hangupGrace, 0, 0
	if r.ContentLength < 0 || r.ContentLength > uploadSize {
		c.grace = uploadGrace
	}
	if c.timer == nil {
		c.timer = time.AfterFunc(Timeout, c.check)
	}
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.response = response{}
	}()
	*r = *r.WithContext(c.ctx) // in place, because a copy would be allocated
	c.response.serve(h, r)
}

// check closes the connection if its request has been abandoned.
func (c *connection) check() {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch written := c.response.out.total.Load(); {
	case c.response.hangup == nil:
		c.timer = nil
		return
	case c.response.hangup.Err() == nil || written != c.written:
		c.written, c.idle = written, 0
	case c.idle < c.grace:
		c.idle += Timeout
	default:
		go func() {
			c.conn.Close() // first, so that the handler's report of the cancellation is not sent
			c.cancel()
		}()
		return
	}
	c.timer.Reset(Timeout)
}

// close releases the resources of a connection that is closed.
func (c *connection) close() {
	c.cancel()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
}
