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

	mu sync.Mutex // guards the server lists and the state of requests to them
}

func newSender(ctx context.Context, d Dialer, log *slog.Logger) *sender {
	return &sender{ctx: ctx, transport: newConnections(ctx, d), log: log, start: time.Now()}
}

func (s *sender) now() time.Duration { return time.Since(s.start) }

// attempt sends req to one server, and gives up when ctx is done. identity is the
// cluster that the server must belong to; zero means any. If mayReject is set, a server
// without a leader rejects the request instead of waiting for one.
func (s *sender) attempt(ctx context.Context, req *http.Request, identity agenttags.Identity, server netip.AddrPort, mayReject bool) (*http.Response, error) {
	attempt := req.WithContext(ctx) // a shallow copy is cheaper than Clone
	attempt.URL = &url.URL{Scheme: "http", Host: server.String(), Path: req.URL.Path, RawPath: req.URL.RawPath, RawQuery: req.URL.RawQuery}
	attempt.Header = forwardedHeader(req)
	attempt.Body = attemptBody(req)
	attempt.Close = false // other requests share the connection
	setCluster(attempt.Header, identity)
	if s.needsACL {
		attempt.Header[header.NeedsACL] = headerTrue
	}
	if mayReject {
		attempt.Header[header.NoHold] = headerTrue
	}
	resp, err := s.transport.RoundTrip(attempt)
	if err == nil && mayReject && isRejection(resp) {
		resp.Body.Close()
		return nil, errLeaderless
	}
	if err == nil && resp.StatusCode == http.StatusMisdirectedRequest && resp.Header.Get(header.Cluster) != "" {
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

// isRead reports whether req is read-only.
func isRead(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}
