package limit

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/lib/early"
)

// perClientListener limits the open connections from each client address, so that a
// program that leaks connections cannot lock out other clients. It also limits the
// total, so that the agent has enough file descriptors left for itself. If a connection
// exceeds either limit, the listener sends an error response without reading the
// request, and closes the connection.
type perClientListener struct {
	net.Listener
	limit                       func() int    // 0 means no limit
	slots                       chan struct{} // one token per connection; shared with other listeners
	warn                        func(msg string, args ...any)
	clientWarning, totalWarning Warning // used only by Accept

	mu   sync.Mutex
	open map[string]map[*countedConn]bool // by client address
}

// PerClient limits the connections that each client may have to l. It calls limit for
// each new connection; 0 means no limit. Each connection also occupies one element of
// slots until it is closed. warn has the same parameters as slog.Logger.Warn.
func PerClient(l net.Listener, limit func() int, slots chan struct{}, warn func(msg string, args ...any)) net.Listener {
	return &perClientListener{
		Listener: l, limit: limit, slots: slots, warn: warn, open: map[string]map[*countedConn]bool{},
	}
}

// Accept implements net.Listener.
func (p *perClientListener) Accept() (net.Conn, error) {
	for {
		c, err := p.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(c.RemoteAddr().String())
		if err != nil {
			host = "" // all Unix socket clients count as one
		}
		counted := &countedConn{Conn: c, host: host}
		if !p.acquire(counted) && !(p.closeAbandoned(host) && p.acquire(counted)) {
			reject(c, clientLimitResponse)
			if times := p.clientWarning.Count(); times > 0 { // log it too, because few clients display the response
				p.warn("agent: rejected an HTTP connection because the client has too many open connections",
					"client", host, "limit", p.limit(), "count", times, "setting", "limits.http_max_conns_per_client")
			}
			continue
		}
		select {
		case p.slots <- struct{}{}:
			counted.onClose = func() { <-p.slots; p.release(counted) }
			return counted, nil
		default:
		}
		p.release(counted)
		reject(c, totalLimitResponse)
		if times := p.totalWarning.Count(); times > 0 {
			p.warn("agent: rejected an HTTP connection because the agent has too many open connections",
				"client", host, "limit", cap(p.slots), "count", times,
				"setting", "the open file limit (ulimit -n, LimitNOFILE=)")
		}
	}
}

// The responses for exceeding the per-client limit and the total limit.
const (
	clientLimitResponse = "HTTP/1.1 429 Too Many Requests\r\n" + limitHeaders +
		"Too many connections from your address: see limits.http_max_conns_per_client\n"
	totalLimitResponse = "HTTP/1.1 500 Internal Server Error\r\n" + limitHeaders +
		"Too many connections: this agent has reached its open file limit\n"
	limitHeaders = "Content-Type: text/plain; charset=utf-8\r\n" +
		"Connection: close\r\n\r\n"
)

// reject writes response to c and closes it. Nothing has been sent on c yet, so the
// response fits in its send buffer. The deadline guarantees that reject does not block.
func reject(c net.Conn, response string) {
	_ = c.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	_, _ = io.WriteString(c, response) // the client may already be gone
	c.Close()
}

func (p *perClientListener) acquire(c *countedConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if limit := p.limit(); limit > 0 && len(p.open[c.host]) >= limit {
		return false
	}
	if p.open[c.host] == nil {
		p.open[c.host] = map[*countedConn]bool{}
	}
	p.open[c.host][c] = true
	return true
}

func (p *perClientListener) release(c *countedConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.open[c.host], c); len(p.open[c.host]) == 0 {
		delete(p.open, c.host)
	}
}

// closeAbandoned closes a connection on which the client has stopped sending, if there is one.
// Its request is still being served, but the client has probably given up on it.
func (p *perClientListener) closeAbandoned(host string) bool {
	p.mu.Lock()
	for c := range p.open[host] {
		if c.hungUp.Load() {
			p.mu.Unlock()
			c.Close()
			return true
		}
	}
	p.mu.Unlock()
	return false
}

// countedConn is a connection that calls onClose when it is first closed.
type countedConn struct {
	net.Conn
	host    string
	hungUp  atomic.Bool
	once    sync.Once
	onClose func()
}

// Read implements net.Conn.
func (c *countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.hungUp.Store(true)
	}
	return n, err
}

// CloseWrite implements the method of net.TCPConn.
func (c *countedConn) CloseWrite() error { return early.CloseWrite(c.Conn) }

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.once.Do(c.onClose)
	return c.Conn.Close()
}
