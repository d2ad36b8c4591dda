package limit

import (
	"io"
	"net"
	"sync"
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
	open map[string]int // connections by client address
}

// PerClient limits the connections that each client may have to l. It calls limit for
// each new connection; 0 means no limit. Each connection also occupies one element of
// slots until it is closed. warn has the same parameters as slog.Logger.Warn.
func PerClient(l net.Listener, limit func() int, slots chan struct{}, warn func(msg string, args ...any)) net.Listener {
	return &perClientListener{Listener: l, limit: limit, slots: slots, warn: warn, open: map[string]int{}}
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
		if !p.acquire(host) {
			reject(c, clientLimitResponse)
			if times := p.clientWarning.Count(); times > 0 { // log it too, because few clients display the response
				p.warn("agent: rejected an HTTP connection because the client has too many open connections",
					"client", host, "limit", p.limit(), "count", times, "setting", "limits.http_max_conns_per_client")
			}
			continue
		}
		select {
		case p.slots <- struct{}{}:
			return &countedConn{Conn: c, onClose: func() { <-p.slots; p.release(host) }}, nil
		default:
		}
		p.release(host)
		reject(c, totalLimitResponse)
		if times := p.totalWarning.Count(); times > 0 {
			p.warn("agent: rejected an HTTP connection because the agent has too many open connections",
				"client", host, "limit", cap(p.slots), "count", times, "setting", "the open file limit (ulimit -n, LimitNOFILE=)")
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

func (p *perClientListener) acquire(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if limit := p.limit(); limit > 0 && p.open[host] >= limit {
		return false
	}
	p.open[host]++
	return true
}

func (p *perClientListener) release(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open[host]--; p.open[host] == 0 {
		delete(p.open, host)
	}
}

// countedConn is a connection that calls onClose when it is first closed.
type countedConn struct {
	net.Conn
	once    sync.Once
	onClose func()
}

// CloseWrite implements the method of net.TCPConn.
func (c *countedConn) CloseWrite() error { return early.CloseWrite(c.Conn) }

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.once.Do(c.onClose)
	return c.Conn.Close()
}
