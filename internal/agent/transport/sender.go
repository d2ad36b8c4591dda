package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"praetor/internal/lib/early"
	"praetor/internal/roster"
	"praetor/internal/state"
)

// sender sends requests to servers.
type sender struct {
	ctx       context.Context // canceled when the agent stops
	transport http.RoundTripper
	log       *slog.Logger
	start     time.Time
	needsACL  bool // see Servers.RequireACLs

	mu sync.Mutex // guards the server lists and the state of requests to them
}

func newSender(ctx context.Context, d Dialer, log *slog.Logger) *sender {
	return &sender{ctx: ctx, transport: newConnections(ctx, d), log: log, start: time.Now()}
}

func (s *sender) now() time.Duration { return time.Since(s.start) }

// attempt sends req to one server, and gives up when ctx is done. identity is the
// cluster that the server must belong to; zero means any. If mayReject is set, a server
// without a leader rejects the request instead of waiting for one.
func (s *sender) attempt(ctx context.Context, req *http.Request, identity roster.Identity, server netip.AddrPort, mayReject bool) (*http.Response, error) {
	attempt := req.WithContext(ctx) // a shallow copy is cheaper than Clone
	attempt.URL = &url.URL{Scheme: "http", Host: server.String(), Path: req.URL.Path, RawPath: req.URL.RawPath, RawQuery: req.URL.RawQuery}
	attempt.Header = maps.Clone(req.Header)
	attempt.Body = attemptBody(req)
	setCluster(attempt.Header, identity)
	delete(attempt.Header, headerNoHold) // the previous hop may have set it
	delete(attempt.Header, headerNeedsACL)
	if s.needsACL {
		attempt.Header[headerNeedsACL] = headerTrue
	}
	if mayReject {
		attempt.Header[headerNoHold] = headerTrue
	}
	resp, err := s.transport.RoundTrip(attempt)
	if err == nil && mayReject && isRejection(resp) {
		resp.Body.Close()
		return nil, errLeaderless
	}
	if err == nil && resp.StatusCode == http.StatusMisdirectedRequest && resp.Header.Get(headerCluster) != "" {
		resp.Body.Close()
		err = misdirectedError(req, resp)
	}
	if err != nil {
		return nil, bodyError(attempt.Body, req.Context().Err() != nil && s.ctx.Err() == nil, err)
	}
	return resp, nil
}

// dialError wraps err to indicate that the request was definitely not sent.
func dialError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }

// isDialError reports whether err means that the request definitely did not reach the
// server.
func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// proxy returns a handler that forwards user requests through t and streams the
// responses back.
func (s *sender) proxy(t http.RoundTripper) http.Handler {
	return &httputil.ReverseProxy{
		Transport: t,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", "server"
			p.Out.URL.RawQuery = p.In.URL.RawQuery // unchanged, so that the server can reject an invalid query
			if !p.In.ProtoAtLeast(1, 1) {
				p.Out.Header.Set("Via", "1.0 praetor") // tells the server that this client needs a Content-Length
			}
		},
		ErrorHandler: writeProxyError,
		BufferPool:   buffers,
		ErrorLog:     slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

// writeProxyError responds to a request that could not be forwarded. It responds even
// if the request's context is done, because that does not prove that the client is
// gone: all request contexts are also canceled when the agent stops. Without an
// explicit response, the client would get status 200.
func writeProxyError(w http.ResponseWriter, req *http.Request, err error) {
	var readErr bodyReadError
	if errors.As(err, &readErr) {
		early.Error(w, fmt.Sprintf("Failed to read the request's body: %v", readErr), http.StatusBadRequest)
		return
	}
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, state.ErrBusy):
		status = http.StatusTooManyRequests
	case req.Context().Err() != nil:
		err = fmt.Errorf("The agent is stopping, try another agent: %w", err)
	}
	early.Error(w, err.Error(), status)
}

// isRead reports whether req is read-only.
func isRead(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}

// copyBuffers is an httputil.BufferPool for copying responses.
type copyBuffers struct{ pool *sync.Pool }

const copySize = 32 << 10

var buffers = copyBuffers{&sync.Pool{New: func() any { return new([copySize]byte) }}}

// Get implements httputil.BufferPool.
func (c copyBuffers) Get() []byte { return c.pool.Get().(*[copySize]byte)[:] }

// Put implements httputil.BufferPool.
func (c copyBuffers) Put(b []byte) { c.pool.Put((*[copySize]byte)(b)) }
