package transport

import (
	"context"
	"hash/maphash"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/transport/mux"
	"praetor/internal/agent/trust"
	"praetor/internal/lib/slowlock"
)

// protocols holds the transports that carry requests to the server port. Most
// requests are short and complete immediately, and are sent as frames on one connection
// (package mux). A request that may be large or may block uses one HTTP/2 connection
// instead, so that it does not delay the others.
//
// HTTP/2 alone would work, but a client agent would then serve only a quarter as many
// reads and half as many DNS queries per second, and use up to twice the CPU time for
// each.
type protocols struct {
	frames *mux.Client
	http2  *streams
	// uploads has its own connection. On a slow link, other requests would queue behind
	// an upload, and its window updates behind their responses.
	uploads  *streams
	backlogs sync.Map // of *backlog, by server address

	credentials   trust.Credentials // used to open the connections
	shortRequests sync.WaitGroup    // counts the requests that may use frames
	closeFrames   context.CancelFunc
}

// connections sends requests using the agent's current credentials. When the
// credentials change, it switches to new connections and lets the old ones drain.
// Otherwise, removing the old key or CA would abort requests in flight.
type connections struct {
	ctx    context.Context
	dialer Dialer

	mu      sync.Mutex
	current *protocols

	// large holds the hashes of targets whose last response was too large for a frame,
	// so that a server does not compute each such response twice. A hash replaces any
	// other in its slot.
	large [256]atomic.Uint64
}

// Blocking queries can keep an old HTTP/2 connection busy for up to maxDrainTime. The
// connection is closed within drainCheckInterval after the last query ends.
const (
	maxDrainTime       = 15 * time.Minute
	drainCheckInterval = 5 * time.Second
)

func newConnections(ctx context.Context, d Dialer) *connections {
	return &connections{ctx: ctx, dialer: d}
}

// RoundTrip implements http.RoundTripper.
func (c *connections) RoundTrip(req *http.Request) (*http.Response, error) {
	target := maphash.Comparable(targetSeed, [2]string{req.URL.Path, req.URL.RawQuery})
	slot := &c.large[target%uint64(len(c.large))]
	short := isShort(req) && !(isRead(req) && slot.Load() == target)
	c.mu.Lock()
	if creds := c.dialer.credentials(); c.current == nil || c.current.credentials != creds {
		if c.current != nil {
			go c.current.drain(c.ctx)
		}
		c.current = newProtocols(c.ctx, c.dialer, creds)
	}
	p := c.current
	if short {
		p.shortRequests.Add(1)
		defer p.shortRequests.Done()
	}
	c.mu.Unlock()
	if short {
		resp, err := p.frames.RoundTrip(req)
		if err != mux.ErrTooLong || !isRead(req) {
			return resp, err
		}
		slot.Store(target)
		req = req.WithContext(req.Context())
		req.Body = attemptBody(req)
	}
	resp, err := p.sendHTTP2(req)
	if err == nil && resp.ContentLength >= 0 && resp.ContentLength < mux.MaxRead/2 {
		slot.CompareAndSwap(target, 0)
	}
	return resp, err
}

var targetSeed = maphash.MakeSeed()

// drain closes the connections once their requests have finished.
func (p *protocols) drain(ctx context.Context) {
	p.shortRequests.Wait()
	p.closeFrames()
	for range maxDrainTime / drainCheckInterval {
		p.http2.CloseIdleConnections()
		p.uploads.CloseIdleConnections()
		if !slowlock.Sleep(ctx, drainCheckInterval) {
			return
		}
	}
}

// newProtocols returns transports for reaching any server. The mux connections are
// closed when ctx is done.
func newProtocols(ctx context.Context, d Dialer, c trust.Credentials) *protocols {
	framesCtx, cancel := context.WithCancel(ctx)
	p := &protocols{credentials: c, closeFrames: cancel}
	dial := func(ctx context.Context, protocol byte, addr string) (backlogConn, error) {
		b := p.backlogOf(addr)
		conn, err := d.dial(ctx, protocol, addr, dialTimeout+b.remaining())
		return backlogConn{conn, b}, err
	}
	newHTTP2 := func(uploads bool) *streams {
		return newStreams(ctx, func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, portHTTP, addr)
			return liveConn{conn, uploads}, err
		})
	}
	p.frames = mux.NewClient(framesCtx, func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(ctx, portMux, addr)
	})
	p.http2, p.uploads = newHTTP2(false), newHTTP2(true)
	p.uploads.IdleConnTimeout = time.Minute // a server's connections are limited
	return p
}

func (p *protocols) backlogOf(addr string) *backlog {
	b, _ := p.backlogs.LoadOrStore(addr, &backlog{created: time.Now()})
	return b.(*backlog)
}

func (p *protocols) sendHTTP2(req *http.Request) (*http.Response, error) {
	t := p.http2
	if isStream(req) {
		t = p.uploads
	}
	resp, err := t.RoundTrip(req)
	if err == nil {
		resp.Body = download{resp.Body, p.backlogOf(req.URL.Host)}
	}
	return resp, err
}

// isShort reports whether a request fits in a frame and completes without blocking. Its
// response may still be too large for a frame, in which case a read is retried over
// HTTP/2. Transactions and snapshots always use HTTP/2: their responses are often
// large, and a transaction must not be sent twice.
func isShort(req *http.Request) bool {
	path := req.URL.Path
	return mux.Fits(req) && !isBlockingQuery(req) && path != "/v1/txn" && path != "/v1/snapshot"
}

// isBlockingQuery reports whether req is a blocking query, which carries the index that
// the client has already seen.
func isBlockingQuery(req *http.Request) bool {
	query := req.URL.RawQuery // parsed only if it may contain the name, perhaps escaped
	return (strings.Contains(query, "index") || strings.Contains(query, "%")) && req.URL.Query().Has("index")
}
