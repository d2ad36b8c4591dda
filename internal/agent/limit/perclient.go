package limit

import (
	"io"
	"net"
	"sync"
	"time"
)

// perClient limits the open connections of each client address, so that a
// program that forgets to close its connections does not shut out the others.
// It also limits the connections of all clients together, so that enough open
// files are left for the agent. A connection above a limit gets an answer
// before its request is read, and is closed.
type perClient struct {
	net.Listener
	limit                       func() int    // 0 means no limit
	slots                       chan struct{} // a token for each connection, also of other listeners
	warn                        func(msg string, args ...any)
	clientWarning, totalWarning Warning // warnings of one client and of all; Accept's alone

	mu   sync.Mutex
	open map[string]int // connections by client address
}

// PerClient limits the connections that each client has to l. It calls limit for each
// new connection; 0 means no limit.
// Each connection takes a place in places. warn has the parameters of
// Logger.Warn.
func PerClient(l net.Listener, limit func() int, slots chan struct{}, warn func(msg string, args ...any)) net.Listener {
	return &perClient{Listener: l, limit: limit, slots: slots, warn: warn, open: map[string]int{}}
}

// Accept implements net.Listener.
func (p *perClient) Accept() (net.Conn, error) {
	for {
		c, err := p.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(c.RemoteAddr().String())
		if err != nil {
			host = "" // a unix socket: all its clients are one
		}
		if !p.acquire(host) {
			reject(c, clientLimitResponse)
			if times := p.clientWarning.Count(); times > 0 { // few clients show what they are answered
				p.warn("agent: an HTTP connection was closed because its client has too many",
					"client", host, "bound", p.limit(), "times", times, "raise", "limits.http_max_conns_per_client")
			}
			continue
		}
		select {
		case p.slots <- struct{}{}:
			return &countedConn{Conn: c, done: func() { <-p.slots; p.release(host) }}, nil
		default:
		}
		p.release(host)
		reject(c, totalLimitResponse)
		if times := p.totalWarning.Count(); times > 0 {
			p.warn("agent: an HTTP connection was closed because the agent has too many",
				"client", host, "bound", cap(p.slots), "times", times, "raise", "the limit of open files (ulimit -n, LimitNOFILE=)")
		}
	}
}

// The answers to a client that has too many connections, and to any client if
// all clients together have too many.
const (
	clientLimitResponse = "HTTP/1.1 429 Too Many Requests\r\n" + limitHeaders +
		"Too many connections from your address: see limits.http_max_conns_per_client\n"
	totalLimitResponse = "HTTP/1.1 500 Internal Server Error\r\n" + limitHeaders +
		"Too many connections: the system allows this agent no more open files\n"
	limitHeaders = "Content-Type: text/plain; charset=utf-8\r\n" +
		"Connection: close\r\n\r\n"
)

// reject answers a connection and closes it. Nothing was sent on it before,
// so the answer fits into its buffer. The deadline makes sure that this never
// waits.
func reject(c net.Conn, response string) {
	_ = c.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	_, _ = io.WriteString(c, response) // a client that is gone needs no answer
	c.Close()
}

func (p *perClient) acquire(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if limit := p.limit(); limit > 0 && p.open[host] >= limit {
		return false
	}
	p.open[host]++
	return true
}

func (p *perClient) release(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open[host]--; p.open[host] == 0 {
		delete(p.open, host)
	}
}

// countedConn is a connection that reports when it is closed.
type countedConn struct {
	net.Conn
	once sync.Once
	done func()
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.once.Do(c.done)
	return c.Conn.Close()
}
