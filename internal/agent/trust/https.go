package trust

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"strings"
	"sync/atomic"
	"time"
)

// HTTPS returns a listener that speaks TLS on l, and offers HTTP/2. Each
// connection gets the settings of the latest reload. [Policy.Run] closes it, with
// its streams and blocking queries, once its client would no longer be admitted.
func (p *Policy) HTTPS(l net.Listener) net.Listener {
	l = wrappingListener{l, func(c net.Conn) net.Conn { return &lingeringConn{watchedConn: p.open.wrap(c)} }}
	return tls.NewListener(l, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		s := p.current.Load()
		c := &tls.Config{
			Certificates: s.https.own, NextProtos: []string{"h2", "http/1.1"},
			MinVersion: s.HTTPS.MinVersion, CipherSuites: s.HTTPS.Ciphers,
			VerifyConnection: func(state tls.ConnectionState) error { // runs after the usual checks
				conn := hello.Conn.(*lingeringConn)
				conn.admitted.Store(true)
				client := peerChain{chain: state.PeerCertificates, usage: x509.ExtKeyUsageClientAuth}
				conn.watch(func(Rule) error {
					if s := p.current.Load(); s.HTTPS.VerifyIncoming {
						return client.verify(&s.https)
					}
					return nil
				})
				return nil
			},
		}
		if s.HTTPS.VerifyIncoming {
			c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, s.https.pool
			c.SessionTicketsDisabled = true // a ticket must not outlive the CA that admitted its owner
		}
		return c, nil
	}})
}

// lingeringConn is a connection that stays open for a moment after a failed
// handshake. Closing it with unread data would reset it, and the client would
// report the reset instead of the reason.
type lingeringConn struct {
	*watchedConn
	admitted atomic.Bool
}

// Close implements net.Conn.
func (c *lingeringConn) Close() error {
	if c.admitted.Load() {
		return c.watchedConn.Close()
	}
	c.SetReadDeadline(time.Now().Add(time.Second))
	go func() {
		_, _ = io.Copy(io.Discard, c.Conn) // until the client closes, or the deadline
		c.watchedConn.Close()
	}()
	return nil
}

// HTTP returns l, but logs when a client speaks TLS to it.
func (p *Policy) HTTP(l net.Listener) net.Listener {
	return wrappingListener{l, func(c net.Conn) net.Conn { return &plainConn{Conn: c, policy: p} }}
}

// wrappingListener is a listener that wraps each connection.
type wrappingListener struct {
	net.Listener
	wrap func(net.Conn) net.Conn
}

// Accept implements net.Listener.
func (l wrappingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.wrap(c), nil
}

type plainConn struct {
	net.Conn
	policy  *Policy
	started bool
}

// Read implements net.Conn. It fails for a TLS handshake. The HTTP server then
// answers 400 at once, and does not wait for the end of a line.
func (c *plainConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.started && n > 0 {
		c.started = true
		if b[0] == tlsRecord {
			c.policy.warn("tls: a client speaks HTTPS to the port for plain HTTP; HTTPS is on ports.https", "from", c.RemoteAddr())
			return 0, errors.New("TLS on the port for plain HTTP")
		}
	}
	return n, err
}

// ErrorLog returns the log for an http.Server. Anybody can make handshakes
// fail, so it reports them at most once a minute.
func (p *Policy) ErrorLog() *log.Logger { return log.New(errorLog{p}, "", 0) }

type errorLog struct{ *Policy }

// Write implements io.Writer.
func (l errorLog) Write(b []byte) (int, error) {
	line := strings.TrimSpace(string(b))
	rest, isHandshake := strings.CutPrefix(line, "http: TLS handshake error from ")
	switch from, reason, _ := strings.Cut(rest, ": "); {
	case !isHandshake:
		l.log.Warn(line)
	case reason != "EOF": // a TCP check
		l.warn("tls: a handshake on the HTTPS port failed", "from", from, "reason", reason)
	}
	return len(b), nil
}
