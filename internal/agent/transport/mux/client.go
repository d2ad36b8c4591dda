package mux

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

// ErrTooLong means that a response is larger than MaxRead or MaxResponse. The server has
// still executed the request.
var ErrTooLong = errors.New("mux: the response is too large")

var (
	errAborted = errors.New("mux: the server aborted the request")
	errGoodbye = errors.New("the server is stopping")
	errHello   = errors.New("mux: the server closed the connection immediately: it accepts only TLS (set verify_outgoing), has too many connections, or is older than this agent")
)

// A Client sends requests to servers, using one connection per server. It is an
// http.RoundTripper for requests that satisfy Fits. Only the host, path and query of a
// URL are used.
type Client struct {
	ctx  context.Context // closes the connections when done
	dial func(ctx context.Context, addr string) (net.Conn, error)

	mu    sync.Mutex
	links map[string]*link // by address
}

// NewClient returns a client that connects with dial. dial must enforce its own
// timeout, and Serve must be running at the other end of the connection. The client
// closes its connections when ctx is done.
func NewClient(ctx context.Context, dial func(ctx context.Context, addr string) (net.Conn, error)) *Client {
	return &Client{ctx: ctx, dial: dial, links: map[string]*link{}}
}

// RoundTrip implements http.RoundTripper. It reads the body before it connects.
func (c *Client) RoundTrip(req *http.Request) (*http.Response, error) {
	var body []byte
	if req.ContentLength > 0 {
		defer req.Body.Close()
		body = make([]byte, req.ContentLength)
		if _, err := io.ReadFull(req.Body, body); err != nil {
			return nil, err
		}
	}
	for {
		l, isNew, err := c.link(req.Context(), req.URL.Host)
		if err != nil {
			return nil, err
		}
		payload, sent, err := l.roundTrip(req, body)
		if err == nil {
			return decodeResponse(payload, req)
		}
		switch {
		case sent, req.Context().Err() != nil:
			return nil, err
		case isNew, err == errGoodbye: // another connection would fare no better
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
			// Otherwise, an existing connection broke before the request was sent: retry on
			// a new one.
		}
	}
}

// link returns the connection to a server, connecting first if necessary.
func (c *Client) link(ctx context.Context, addr string) (l *link, isNew bool, err error) {
	c.mu.Lock()
	l = c.links[addr]
	if isNew = l == nil; isNew {
		l = &link{
			queue: make(chan []byte, queueLength), up: make(chan struct{}), down: make(chan struct{}),
			waiting: map[uint64]chan []byte{},
		}
		c.links[addr] = l
		go c.run(l, addr)
	}
	c.mu.Unlock()
	select {
	case <-l.up:
		return l, isNew, nil
	case <-l.down:
		if isClosed(l.up) { // the connection just broke; roundTrip returns the error
			return l, isNew, nil
		}
		return nil, isNew, l.err
	case <-ctx.Done():
		return nil, isNew, &net.OpError{Op: "dial", Net: "tcp", Err: ctx.Err()}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// run connects a link and serves it until the connection breaks.
func (c *Client) run(l *link, addr string) {
	conn, err := c.connect(addr)
	if err == nil {
		stop := context.AfterFunc(c.ctx, func() { conn.Close() }) // stops writeLoop and receive
		defer stop()
		close(l.up)
		go func() {
			_ = writeLoop(conn, l.queue, l.down) // receive returns the reason
			conn.Close()
		}()
		go l.sendHeartbeats()
		err = l.receive(conn)
		conn.Close()
	}
	c.mu.Lock()
	delete(c.links, addr)
	c.mu.Unlock()
	l.err = err
	close(l.down)
}

// connect dials and waits for the server's version. All its errors are dial
// errors, which tell the caller that no request was sent.
func (c *Client) connect(addr string) (net.Conn, error) {
	conn, err := c.dial(c.ctx, addr)
	if err != nil {
		return nil, err
	}
	var hello [1]byte
	_ = conn.SetReadDeadline(time.Now().Add(heartbeatInterval))
	switch _, err = io.ReadFull(conn, hello[:]); {
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("connected, but received nothing for %v", heartbeatInterval)
	case err != nil:
		err = errHello
	case hello[0] != version:
		err = fmt.Errorf("mux: the server speaks version %d, but this agent speaks version %d", hello[0], version)
	}
	if err != nil {
		conn.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
	}
	return conn, nil
}

// link is a connection to a server.
type link struct {
	queue chan []byte   // frames
	up    chan struct{} // closed when the link is connected
	down  chan struct{} // closed when the link is broken or could not connect
	err   error         // the reason; valid once down is closed

	mu      sync.Mutex
	lastID  uint64                 // ID of the last request
	waiting map[uint64]chan []byte // response channels, by request ID
	leaving bool                   // the server has said goodbye
}

// roundTrip sends a request and waits for the response payload. If sent is false, the
// request was definitely not sent.
func (l *link) roundTrip(req *http.Request, body []byte) (payload []byte, sent bool, err error) {
	if isClosed(l.down) { // the queue may have room, but is no longer read
		return nil, false, l.err
	}
	c := make(chan []byte, 1)
	l.mu.Lock()
	if l.leaving {
		l.mu.Unlock()
		return nil, false, errGoodbye
	}
	l.lastID++
	id := l.lastID
	l.waiting[id] = c
	l.mu.Unlock()
	defer func() {
		if err != nil { // otherwise receive has removed the request
			l.mu.Lock()
			delete(l.waiting, id)
			l.mu.Unlock()
		}
	}()
	frame := appendRequest(beginFrame(make([]byte, 0, 512+len(body)), id), req)
	select {
	case l.queue <- endFrame(append(frame, body...)):
	case <-l.down:
		return nil, false, l.err
	case <-req.Context().Done():
		return nil, false, req.Context().Err()
	}
	select {
	case payload = <-c:
		return payload, true, nil
	case <-l.down:
		if len(c) > 0 { // the response arrived just before
			return <-c, true, nil
		}
		return nil, true, fmt.Errorf("mux: the connection broke: %w", l.err)
	case <-req.Context().Done():
		return nil, true, req.Context().Err()
	}
}

// receive delivers each response to its waiting request, until the connection breaks.
func (l *link) receive(conn net.Conn) error {
	for r := newFrameReader(conn); ; {
		id, resp, err := r.next(silenceTimeout, MaxResponse)
		if err != nil {
			return err
		}
		l.mu.Lock()
		c := l.waiting[id]
		delete(l.waiting, id)
		l.leaving = l.leaving || id == 0 && len(resp) > 0 && resp[0] == goodbye
		done := l.leaving && len(l.waiting) == 0
		l.mu.Unlock()
		if c != nil {
			c <- resp // does not block: the channel has room for one response
		}
		if done {
			return errGoodbye
		}
	}
}

// sendHeartbeats runs until the connection breaks. It sends heartbeats even while data
// arrives, because the server would consider a client idle that only receives.
func (l *link) sendHeartbeats() {
	for {
		select {
		case <-time.After(heartbeatInterval):
		case <-l.down:
			return
		}
		select {
		case l.queue <- endFrame(beginFrame(nil, 0)):
		default: // the queue is full; the frames in it serve as a heartbeat
		}
	}
}
