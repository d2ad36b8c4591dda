package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/header"
)

// sender sends requests to servers.
type sender struct {
	ctx       context.Context // canceled when the agent stops
	transport http.RoundTripper
	log       *slog.Logger
	start     time.Time
	needsACL  bool // see Servers.RequireACLs

	prefetches atomic.Int64 // calls of prefetch in progress

	mu sync.Mutex // guards the server lists and the state of requests to them
}

func newSender(ctx context.Context, d Dialer, log *slog.Logger) *sender {
	return &sender{ctx: ctx, transport: newConnections(ctx, d), log: log, start: time.Now()}
}

func (s *sender) now() time.Duration { return time.Since(s.start) }

// An outgoing is the request for one attempt. It shares an allocation with its URL.
type outgoing struct {
	http.Request
	url url.URL
}

// prepare makes out a copy of req for one server, with the context ctx. identity is the
// cluster that the server must belong to; zero means any.
func (s *sender) prepare(ctx context.Context, out *outgoing, req *http.Request,
	identity agenttags.Identity, server netip.AddrPort) {
	out.Request = *req.WithContext(ctx) // a shallow copy is cheaper than Clone
	// The query is unchanged, so that the server can reject an invalid one.
	out.url = url.URL{
		Scheme: "http", Host: server.String(), Path: req.URL.Path, RawPath: req.URL.RawPath, RawQuery: req.URL.RawQuery,
	}
	out.URL, out.Header, out.Body = &out.url, forwardedHeader(req), attemptBody(req)
	out.Close = false // other requests share the connection
	setCluster(out.Header, identity)
	if s.needsACL {
		out.Header[header.NeedsACL] = headerTrue
	}
}

// dialError wraps err to indicate that the request was definitely not sent.
func dialError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }

// isDialError reports whether err means that the request definitely did not reach the
// server.
func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// isRead reports whether req is read-only.
func isRead(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}
