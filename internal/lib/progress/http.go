package progress

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// responseTimeout is the time for one piece of a response. It is long because a client
// that reads slowly appears to stall: the kernel wakes a blocked writer only when a third
// of the socket's buffer, which may hold megabytes, is free.
const responseTimeout = 5 * time.Minute

// Limit makes s limit request bodies and responses by their progress, and serve clients
// that close their sending side (see [UntilHangup]). Call it after setting s.Handler,
// s.ConnContext and s.HTTP2, none of which may be nil. It sets s.ConnState.
func Limit(s *http.Server) {
	var conns sync.Map // net.Conn to *connection
	h, connContext := s.Handler, s.ConnContext
	s.HTTP2.WriteByteTimeout = responseTimeout // a stream's deadline cannot interrupt a write to the socket
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		c := newConnection(connContext(ctx, conn), conn)
		conns.Store(conn, c)
		return c.ctx
	}
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			c, _ := conns.LoadAndDelete(conn)
			c.(*connection).close()
		}
	}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 {
			r.Context().Value(connectionKey{}).(*connection).serve(h, w, r)
			return
		}
		m := meter{timeout: responseTimeout, setDeadline: http.NewResponseController(w).SetWriteDeadline, clear: true}
		(&response{ResponseWriter: w, out: Writer{w: w, meter: m}}).serve(h, r)
	})
}

// A response is the http.ResponseWriter that handlers get.
type response struct {
	http.ResponseWriter
	out    Writer
	body   *body           // nil unless the request's body may exceed one piece
	hangup context.Context // see UntilHangup; nil with HTTP/2
}

// serve runs h with a limit on the request's body.
func (w *response) serve(h http.Handler, r *http.Request) {
	switch {
	case r.ContentLength < 0 || r.ContentLength > readPiece:
		b := &body{ReadCloser: r.Body, control: http.NewResponseController(w.ResponseWriter)}
		b.paced = Reader{r.Body, meter{timeout: Timeout, setDeadline: b.setDeadline, clear: w.out.clear}}
		defer b.release()
		r = r.WithContext(r.Context()) // net/http inspects the original's Body
		r.Body, w.body = b, b
		if r.ProtoMajor == 1 {
			b.paced.begin() // for a body that the handler ignores and net/http drains
		}
	case r.ContentLength > 0:
		_ = w.SetReadDeadline(time.Now().Add(Timeout)) // it has no effect once the body has arrived
	}
	defer func() {
		if w.hangup != nil || r.Context().Err() == nil { // a timer would keep a closed HTTP/2 stream in memory
			w.out.begin() // net/http now sends what it has buffered
		}
	}()
	h.ServeHTTP(w, r)
}

// bufferedBytes is how much of a body net/http buffers before it sends anything.
const bufferedBytes = 2048

// Write implements http.ResponseWriter.
func (w *response) Write(p []byte) (int, error) {
	if w.out.total.Load()+int64(len(p)) <= bufferedBytes {
		w.out.total.Add(int64(len(p)))
		return w.ResponseWriter.Write(p)
	}
	return w.out.Write(p)
}

// FlushError supports http.ResponseController.
func (w *response) FlushError() error {
	defer w.out.end(w.out.begin(), 0, writePiece)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Flush implements http.Flusher.
func (w *response) Flush() { _ = w.FlushError() }

// SetReadDeadline supports http.ResponseController. It replaces the limit on the body.
func (w *response) SetReadDeadline(t time.Time) error {
	if w.body != nil {
		w.body.release()
	}
	return http.NewResponseController(w.ResponseWriter).SetReadDeadline(t)
}

// Unwrap supports http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Stream prepares a response that never ends. It returns the context from [UntilHangup],
// and a writer that sends each write at once. The client has Timeout for each piece.
func Stream(w http.ResponseWriter, r *http.Request) (context.Context, io.Writer) {
	if w, ok := w.(*response); ok {
		w.out.timeout = Timeout
	}
	return UntilHangup(w, r), Flushing{w}
}

// Flushing is an http.ResponseWriter that flushes after every write.
type Flushing struct{ http.ResponseWriter }

// Write implements http.ResponseWriter.
func (w Flushing) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	if err == nil {
		err = http.NewResponseController(w.ResponseWriter).Flush()
	}
	return n, err
}

// A body is a request body that must make progress. A proxy may still be reading it
// after the handler has returned, when the deadline belongs to the next request.
type body struct {
	io.ReadCloser
	paced   Reader
	control *http.ResponseController

	mu       sync.Mutex
	released atomic.Bool // the deadline must be left alone; set while holding mu
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.released.Load() {
		return b.ReadCloser.Read(p)
	}
	n, err := b.paced.Read(p)
	if err != nil {
		b.release() // net/http now reads from the connection itself
	}
	return n, err
}

func (b *body) setDeadline(t time.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.released.Load() {
		return nil
	}
	return b.control.SetReadDeadline(t)
}

func (b *body) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.released.Store(true)
}
