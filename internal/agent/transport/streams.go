package transport

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// streams sends requests over HTTP/2, on one connection per server unless that is full.
//
// Left to itself, http.Transport dials once for every request that finds no connection,
// which after a failover is every blocking query. Here a request may not dial. All such
// requests wait for one preflight, which may. Its response also proves that the server has
// admitted the connection and announced how many streams it allows.
type streams struct {
	ctx context.Context // cancels greetings
	*http.Transport

	mu        sync.Mutex
	greetings map[string]*preflight // in progress, by server address
}

// A preflight is the request "OPTIONS *", to which net/http responds by itself.
type preflight struct {
	done chan struct{}
	err  error // valid once done is closed
}

// preflightKey marks the context of a preflight.
type preflightKey struct{}

var errNotConnected = errors.New("no connection has a free stream")

// Limits of an HTTP/2 connection.
const (
	pingAfter    = 5 * time.Second // send a PING after this much idle time
	pingTimeout  = time.Hour       // in effect none; see liveConn
	maxUnread    = 1 << 20         // response bytes buffered until the client reads them
	maxFrameSize = 32 << 10        // requests take turns on the connection, one frame each
)

func newStreams(ctx context.Context, dial func(ctx context.Context, addr string) (net.Conn, error)) *streams {
	var http2 http.Protocols
	http2.SetUnencryptedHTTP2(true)
	return &streams{ctx: ctx, greetings: map[string]*preflight{}, Transport: &http.Transport{
		Protocols:          &http2,
		DisableCompression: true, // only the original client may request it
		HTTP2: &http.HTTP2Config{
			SendPingTimeout: pingAfter, PingTimeout: pingTimeout,
			MaxReceiveBufferPerStream: maxUnread, MaxReadFrameSize: maxFrameSize,
		},
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if ctx.Value(preflightKey{}) == nil {
				return nil, errNotConnected
			}
			return dial(ctx, addr)
		},
	}}
}

// RoundTrip implements http.RoundTripper. If the request never had a connection, the error
// is a dial error.
func (s *streams) RoundTrip(req *http.Request) (*http.Response, error) {
	var connected atomic.Bool
	ctx := httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		connected.Store(true)
	}})
	resp, err := s.Transport.RoundTrip(req.WithContext(ctx))
	for errors.Is(err, errNotConnected) {
		if err := s.connect(ctx, req.URL.Host); err != nil {
			return nil, dialError(dialCause(err))
		}
		again := req.WithContext(ctx)
		again.Body = attemptBody(req)
		resp, err = s.Transport.RoundTrip(again)
	}
	switch {
	case errors.Is(err, context.Canceled) && !connected.Load():
		err = dialError(err)
	case err != nil && strings.Contains(err.Error(), "graceful shutdown GOAWAY"): // net/http exports no such error
		err = errStopping
	}
	return resp, err
}

// connect waits for a preflight to the server, and starts one if none is in progress.
func (s *streams) connect(ctx context.Context, addr string) error {
	s.mu.Lock()
	g := s.greetings[addr]
	if g == nil {
		g = &preflight{done: make(chan struct{})}
		s.greetings[addr] = g
		go s.sendPreflight(g, addr)
	}
	s.mu.Unlock()
	select {
	case <-g.done:
		return g.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *streams) sendPreflight(g *preflight, addr string) {
	req := &http.Request{
		Method: http.MethodOptions, URL: &url.URL{Scheme: "http", Host: addr, Path: "*"}, Header: http.Header{},
	}
	resp, err := s.Transport.RoundTrip(req.WithContext(context.WithValue(s.ctx, preflightKey{}, true)))
	if g.err = err; err == nil {
		resp.Body.Close()
	}
	s.mu.Lock()
	delete(s.greetings, addr)
	s.mu.Unlock()
	close(g.done)
}
