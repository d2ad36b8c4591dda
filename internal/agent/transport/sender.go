package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"strconv"
	"sync"

	"praetor/internal/state"
	"praetor/raft"
)

// sender sends requests to servers.
type sender struct {
	ctx       context.Context // ends when the agent stops
	transport http.RoundTripper
	log       *slog.Logger
}

func newSender(ctx context.Context, d Dialer, log *slog.Logger) sender {
	return sender{ctx, newProtocols(ctx, d), log}
}

// attempt sends a request to one server. home is the cluster that the server must
// belong to; 0 means any.
func (s *sender) attempt(req *http.Request, home raft.ClusterID, server netip.AddrPort) (*http.Response, error) {
	attempt := req.Clone(req.Context())
	attempt.URL.Scheme, attempt.URL.Host = "http", server.String()
	attempt.Body = attemptBody(req)
	attempt.Header.Del(headerCluster) // an agent of another datacenter may have set it
	if home != 0 {
		attempt.Header.Set(headerCluster, strconv.FormatUint(uint64(home), 16))
	}
	resp, err := s.transport.RoundTrip(attempt)
	if err == nil && resp.StatusCode == http.StatusMisdirectedRequest && resp.Header.Get(headerCluster) != "" {
		resp.Body.Close()
		err = misdirectedError(req)
	}
	if err != nil {
		return nil, bodyError(attempt.Body, req.Context().Err() != nil && s.ctx.Err() == nil, err)
	}
	return resp, nil
}

// isDialError reports whether a request has certainly not reached the server.
func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// proxy returns a handler that forwards users' requests by t. It passes on each
// answer while it arrives.
func (s *sender) proxy(t http.RoundTripper) http.Handler {
	return &httputil.ReverseProxy{
		Transport: t,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", "server"
			p.Out.URL.RawQuery = p.In.URL.RawQuery // unchanged, so that the server can refuse an invalid query
			if !p.In.ProtoAtLeast(1, 1) {
				p.Out.Header.Set("Via", "1.0 praetor") // tells the server that this client needs a Content-Length
			}
		},
		ErrorHandler: answerError,
		BufferPool:   buffers,
		ErrorLog:     slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

// answerError answers a request that could not be forwarded. It does so even if the
// request's context has ended. The client may be gone, but the contexts of all
// clients end when the agent stops, too. Without an answer, the client would get
// status 200.
func answerError(w http.ResponseWriter, req *http.Request, err error) {
	var broken brokenBody
	if errors.As(err, &broken) {
		http.Error(w, fmt.Sprintf("Failed to read the request's body: %v", broken), http.StatusBadRequest)
		return
	}
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, state.ErrBusy):
		status = http.StatusTooManyRequests
	case req.Context().Err() != nil:
		err = fmt.Errorf("The agent is stopping, ask another one: %w", err)
	}
	http.Error(w, err.Error(), status)
}

// reads reports whether a request changes nothing.
func reads(req *http.Request) bool {
	return req.Method == http.MethodGet || req.Method == http.MethodHead
}

// copyBuffers provides the buffers for copying answers. It is an
// httputil.BufferPool.
type copyBuffers struct{ pool *sync.Pool }

const copySize = 32 << 10

var buffers = copyBuffers{&sync.Pool{New: func() any { return new([copySize]byte) }}}

// Get implements httputil.BufferPool.
func (c copyBuffers) Get() []byte { return c.pool.Get().(*[copySize]byte)[:] }

// Put implements httputil.BufferPool.
func (c copyBuffers) Put(b []byte) { c.pool.Put((*[copySize]byte)(b)) }
