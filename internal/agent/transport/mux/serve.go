package mux

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/lib/stack"
	"praetor/internal/lib/wire"
)

// maxInFlight is the maximum number of concurrent requests on one connection.
const maxInFlight = 16384

// Serve serves the requests that arrive on conn, reading them from r. It returns the
// reason for stopping: the connection broke, ctx is done, or the client sent invalid
// data. Each request's context is derived from ctx and is canceled when the connection
// closes. Before returning, Serve closes the connection and waits for the requests in
// flight.
func Serve(ctx context.Context, conn net.Conn, r *bufio.Reader, h http.Handler, log *slog.Logger) error {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &serverConn{ctx: ctx, handler: h, log: log, remote: conn.RemoteAddr().String(), queue: make(chan []byte, queueLength)}
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // stops writeLoop and receive
	defer stop()
	s.running.Go(func() { cancel(writeLoop(conn, s.queue, ctx.Done())) })
	s.send([]byte{version})
	err := s.receive(conn, r)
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
func (s *serverConn) receive(conn net.Conn, r *bufio.Reader) error {
	for {
		if !frameBuffered(r) {
			_ = conn.SetReadDeadline(time.Now().Add(idleTimeout))
		}
		payload, err := wire.ReadFrame(r, nil, maxRequestHead+MaxBody)
		if err != nil {
			return err
		}
		id, rest, err := splitID(payload)
		if err != nil {
			return err
		}
		// ID 0 is a heartbeat: echo it.
		if id == 0 {
			s.send(endFrame(beginFrame(nil, 0)))
			continue
		}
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
	http.Error(w, fmt.Sprintf("This agent has forwarded %d requests that are still in progress", maxInFlight), http.StatusTooManyRequests)
}

// handle runs h for one request and sends the response.
func (s *serverConn) handle(id uint64, req *http.Request, h http.Handler) {
	w := &responseWriter{header: http.Header{}, frame: beginFrame(make([]byte, 0, 512), id)}
	defer func() {
		if p := recover(); p != nil {
			if w.outcome != tooLong {
				w.outcome = aborted
			}
			if p != http.ErrAbortHandler {
				path, _, _ := strings.Cut(req.RequestURI, "?") // the query may contain a token
				s.log.Error("panic while serving a forwarded request", "method", req.Method, "path", path, "panic", p, "stack", string(debug.Stack()))
			}
		}
		s.inFlight.Add(-1)
		s.send(w.finish())
	}()
	var err error
	if req.URL, err = url.ParseRequestURI(req.RequestURI); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	h.ServeHTTP(w, req)
}

// responseWriter is an http.ResponseWriter that buffers the response in a frame.
type responseWriter struct {
	header      http.Header
	frame       []byte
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

var errResponseTooLong = fmt.Errorf("%w: more than %d bytes", ErrTooLong, MaxResponse)

// Write implements http.ResponseWriter.
func (w *responseWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if len(w.frame)-lengthPrefixSize+len(b) > MaxResponse {
		w.outcome = tooLong
		return 0, errResponseTooLong
	}
	w.frame = append(w.frame, b...)
	return len(b), nil
}

// SetReadDeadline and SetWriteDeadline support http.ResponseController. They do
// nothing: the request and response are in memory, so reads and writes never block.
func (w *responseWriter) SetReadDeadline(time.Time) error  { return nil }
func (w *responseWriter) SetWriteDeadline(time.Time) error { return nil }

// finish returns the complete frame.
func (w *responseWriter) finish() []byte {
	w.WriteHeader(http.StatusOK)
	if w.outcome == completed && len(w.frame)-lengthPrefixSize <= MaxResponse {
		return endFrame(w.frame)
	}
	// Keep the length prefix and the 8-byte ID, and replace the rest with the outcome.
	// If the outcome is still completed, the headers alone were too long, so max
	// changes it to tooLong.
	return endFrame(append(w.frame[:lengthPrefixSize+8], byte(max(w.outcome, tooLong))))
}
