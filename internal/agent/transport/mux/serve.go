package mux

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"praetor/internal/lib/pace"
	"praetor/internal/lib/panics"
	"praetor/internal/lib/sizes"
	"praetor/internal/lib/stack"
	"praetor/internal/state"
)

// maxInFlight is the maximum number of concurrent requests on one connection.
const maxInFlight = 16384

// Serve serves the requests that arrive on conn. It returns the
// reason for stopping: the connection broke, ctx is done, or the client sent invalid
// data. Each request's context is derived from ctx and is canceled when the connection
// closes. Before returning, Serve closes the connection and waits for the requests in
// flight. It waits in lane, which may be nil, before it starts each request.
//
// When draining is closed, Serve says goodbye, but serves on until the client disconnects.
func Serve(
	ctx context.Context, conn net.Conn, h http.Handler, lane *pace.Lane, draining <-chan struct{}, log *slog.Logger,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &serverConn{
		ctx: ctx, handler: h, log: log, remote: conn.RemoteAddr().String(), queue: make(chan []byte, queueLength),
	}
	s.maxRead = cmp.Or(sizes.From(ctx).MuxRead, MaxRead)
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // stops writeLoop and receive
	defer stop()
	s.running.Go(func() { cancel(writeLoop(conn, s.queue, ctx.Done())) })
	s.send([]byte{version})
	s.running.Go(func() {
		select {
		case <-draining:
			s.send(endFrame(append(beginFrame(nil, 0), goodbye)))
		case <-ctx.Done():
		}
	})
	err := s.receive(conn, lane)
	cancel(err)
	s.running.Wait()
	return context.Cause(ctx)
}

// serverConn is the server side of one connection.
type serverConn struct {
	ctx     context.Context // canceled when the connection closes
	handler http.Handler
	log     *slog.Logger
	remote  string      // the client's address
	queue   chan []byte // frames
	maxRead int         // see MaxRead

	running  sync.WaitGroup
	inFlight atomic.Int64
}

func (s *serverConn) send(frame []byte) {
	select {
	case s.queue <- frame:
	case <-s.ctx.Done():
	}
}

// receive reads requests and handles each in its own goroutine.
func (s *serverConn) receive(conn net.Conn, lane *pace.Lane) error {
	for r := newFrameReader(conn); ; {
		id, rest, err := r.next(idleTimeout, maxRequestHead+MaxBody)
		if err != nil {
			return err
		}
		// ID 0 is a heartbeat: echo it.
		if id == 0 {
			s.send(endFrame(beginFrame(nil, 0)))
			continue
		}
		lane.Wait()
		req, err := decodeRequest(s.ctx, rest)
		if err != nil {
			return err
		}
		req.RemoteAddr = s.remote
		if s.inFlight.Add(1) > maxInFlight {
			s.handle(id, req, http.HandlerFunc(rejectBusy))
			continue
		}
		s.running.Go(func() {
			stack.Reserve()
			s.handle(id, req, s.handler)
		})
	}
}

func rejectBusy(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, state.ErrBusy.Error(), http.StatusTooManyRequests)
}

// handle runs h for one request and sends the response.
func (s *serverConn) handle(id uint64, req *http.Request, h http.Handler) {
	w := &responseWriter{header: http.Header{}, frame: beginFrame(make([]byte, 0, 512), id), limit: MaxResponse}
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		w.limit = s.maxRead
	}
	var err error
	defer func() {
		if err != nil && w.outcome != tooLong {
			w.outcome = aborted
		}
		s.send(w.finish())
		s.inFlight.Add(-1) // only now, so that the limit also covers responses that the client does not read
	}()
	defer panics.Recover(s.log, &err)
	target, parseErr := url.ParseRequestURI(req.RequestURI)
	if parseErr != nil {
		http.Error(w, parseErr.Error(), http.StatusBadRequest)
		return
	}
	req.URL = target
	h.ServeHTTP(w, req)
}

// responseWriter is an http.ResponseWriter that buffers the response in a frame.
type responseWriter struct {
	header      http.Header
	frame       []byte
	limit       int  // bytes in the frame's payload
	wroteHeader bool // the frame contains the status and headers
	outcome     outcome
}

// Header implements http.ResponseWriter.
func (w *responseWriter) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *responseWriter) WriteHeader(status int) {
	if w.wroteHeader {
		return
	}
	w.wroteHeader = true
	w.frame = appendResponse(w.frame, status, w.header)
}

// Write implements http.ResponseWriter.
func (w *responseWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if len(w.frame)-lengthPrefixSize+len(b) > w.limit {
		w.outcome = tooLong
		return 0, ErrTooLong
	}
	w.frame = append(w.frame, b...)
	return len(b), nil
}

// finish returns the complete frame.
func (w *responseWriter) finish() []byte {
	w.WriteHeader(http.StatusOK)
	if w.outcome == completed && len(w.frame)-lengthPrefixSize <= w.limit {
		return endFrame(w.frame)
	}
	// Keep the length prefix and the 8-byte ID, and replace the rest with the outcome.
	// If the outcome is still completed, the headers alone were too long, so max
	// changes it to tooLong.
	return endFrame(append(w.frame[:lengthPrefixSize+8], byte(max(w.outcome, tooLong))))
}
