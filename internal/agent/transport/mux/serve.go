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

	"praetor/internal/lib/wire"
)

// maxUnderWay is how many requests of one connection may be under way at the
// same time.
const maxUnderWay = 16384

// Serve answers the requests that arrive on a connection, and returns why it
// ended. It ends when the connection breaks, when ctx ends, or when the client
// sends something that is not valid. r reads from conn. The context of each
// request is derived from ctx and ends with the connection. Before Serve
// returns, it closes the connection and waits for the requests under way.
func Serve(ctx context.Context, conn net.Conn, r *bufio.Reader, h http.Handler, log *slog.Logger) error {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &serving{ctx: ctx, handler: h, log: log, remote: conn.RemoteAddr().String(), queue: make(chan []byte, queueLength)}
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // ends the pump and receive
	defer stop()
	s.running.Go(func() { cancel(pump(conn, s.queue, ctx.Done())) })
	s.send([]byte{version})
	err := s.receive(conn, r)
	cancel(err)
	s.running.Wait()
	return context.Cause(ctx)
}

// serving is the server's end of one connection.
type serving struct {
	ctx     context.Context // ends with the connection
	handler http.Handler
	log     *slog.Logger
	remote  string      // the client's address
	queue   chan []byte // frames

	running  sync.WaitGroup
	underWay atomic.Int64
}

func (s *serving) send(frame []byte) {
	select {
	case s.queue <- frame:
	case <-s.ctx.Done():
	}
}

// receive reads requests and has each answered in a goroutine of its own.
func (s *serving) receive(conn net.Conn, r *bufio.Reader) error {
	for {
		if !buffered(r) {
			_ = conn.SetReadDeadline(time.Now().Add(deadAfter))
		}
		payload, err := wire.ReadFrame(r, nil, maxHead+MaxBody)
		if err != nil {
			return err
		}
		id, rest, err := splitID(payload)
		if err != nil {
			return err
		}
		if id == 0 {
			s.send(endFrame(beginFrame(nil, 0)))
			continue
		}
		req, err := decodeRequest(rest)
		if err != nil {
			return err
		}
		req.RemoteAddr = s.remote
		if s.underWay.Add(1) > maxUnderWay {
			s.answer(id, req, http.HandlerFunc(refuse))
			continue
		}
		s.running.Go(func() { s.answer(id, req.WithContext(s.ctx), s.handler) })
	}
}

func refuse(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, fmt.Sprintf("This agent has forwarded %d requests that are still under way", maxUnderWay), http.StatusTooManyRequests)
}

// answer lets the handler answer one request and sends its answer.
func (s *serving) answer(id uint64, req *http.Request, h http.Handler) {
	w := &writer{header: http.Header{}, frame: beginFrame(make([]byte, 0, 512), id)}
	defer func() {
		if p := recover(); p != nil {
			if w.outcome != tooLong {
				w.outcome = aborted
			}
			if p != http.ErrAbortHandler {
				path, _, _ := strings.Cut(req.RequestURI, "?") // the query may have a token
				s.log.Error("panic in the answer to a forwarded request", "method", req.Method, "path", path, "panic", p, "stack", string(debug.Stack()))
			}
		}
		s.underWay.Add(-1)
		s.send(w.finish())
	}()
	var err error
	if req.URL, err = url.ParseRequestURI(req.RequestURI); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	h.ServeHTTP(w, req)
}

// writer collects an answer in a frame. It is an http.ResponseWriter.
type writer struct {
	header  http.Header
	frame   []byte
	begun   bool // the frame contains the answer's status and headers
	outcome outcome
}

// Header implements http.ResponseWriter.
func (w *writer) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *writer) WriteHeader(status int) {
	if w.begun {
		return
	}
	w.begun = true
	w.frame = appendAnswer(w.frame, status, w.header)
}

var errAnswerTooLong = fmt.Errorf("%w: more than %d bytes", ErrTooLong, MaxAnswer)

// Write implements http.ResponseWriter.
func (w *writer) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if len(w.frame)-frameHead+len(b) > MaxAnswer {
		w.outcome = tooLong
		return 0, errAnswerTooLong
	}
	w.frame = append(w.frame, b...)
	return len(b), nil
}

// SetReadDeadline and SetWriteDeadline are for http.ResponseController. They do
// nothing: request and answer are in memory, so no read or write ever waits.
func (w *writer) SetReadDeadline(time.Time) error  { return nil }
func (w *writer) SetWriteDeadline(time.Time) error { return nil }

// finish returns the complete frame.
func (w *writer) finish() []byte {
	w.WriteHeader(http.StatusOK)
	if w.outcome == answered && len(w.frame)-frameHead <= MaxAnswer {
		return endFrame(w.frame)
	}
	return endFrame(append(w.frame[:frameHead+8], byte(max(w.outcome, tooLong))))
}
