// Package gather sends a medium-sized HTTP response in one system call.
//
// net/http writes through a 4 KiB buffer, so a slightly larger response, such as the
// health of five instances, takes two system calls and two TCP segments, and wakes the
// client twice. For such a response, the second write costs more than encoding it.
package gather

import (
	"context"
	"net"
	"net/http"
	"sync"

	"praetor/internal/lib/early"
)

// Bodies up to minBody bytes fit in net/http's buffer along with their headers. Beyond
// maxBody, copying costs more than the system call that it saves.
const (
	minBody = 3 << 10
	maxBody = 32 << 10
)

// Listener wraps l so that Writer can gather the writes to its connections. The
// http.Server must use ConnContext.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}

type conn struct {
	net.Conn
	gathered *[]byte // if not nil, receives the writes instead of Conn
}

func (c *conn) Write(b []byte) (int, error) {
	if c.gathered == nil {
		return c.Conn.Write(b)
	}
	*c.gathered = append(*c.gathered, b...)
	return len(b), nil
}

// CloseWrite implements the method of net.TCPConn.
func (c *conn) CloseWrite() error { return early.CloseWrite(c.Conn) }

type connKey struct{}

// ConnContext is the value for http.Server.ConnContext.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if c, ok := c.(*conn); ok {
		return context.WithValue(ctx, connKey{}, c)
	}
	return ctx
}

// Writer writes the body of the response to R. W must be the server's own
// ResponseWriter or a wrapper of it, used on the handler's goroutine.
type Writer struct {
	W http.ResponseWriter
	R *http.Request
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Write implements io.Writer. It sends a medium-sized body at once, together with any
// headers that have not been sent.
func (w Writer) Write(body []byte) (int, error) {
	// With HTTP/2, or while a request body is being read, other goroutines may write to
	// the connection.
	if len(body) <= minBody || len(body) > maxBody || w.R.ProtoMajor != 1 || w.R.ContentLength != 0 {
		return w.W.Write(body)
	}
	c, ok := w.R.Context().Value(connKey{}).(*conn)
	if _, canFlush := w.W.(http.Flusher); !ok || !canFlush {
		return w.W.Write(body)
	}
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	*buf = (*buf)[:0]
	c.gathered = buf
	n, err := w.W.Write(body)
	w.W.(http.Flusher).Flush()
	c.gathered = nil
	if _, sendErr := c.Conn.Write(*buf); sendErr != nil {
		c.Close() // net/http believes that the write succeeded, and would reuse the connection
		return 0, sendErr
	}
	return n, err
}
