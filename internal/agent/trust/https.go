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

	"praetor/internal/lib/early"
)

// HTTPSListener returns a listener that serves TLS on l and offers HTTP/2. Each
// connection uses the settings from the latest reload. [Policy.Run] closes a
// connection, including its streams and blocking queries, once its client would no
// longer be admitted.
func (p *Policy) HTTPSListener(l net.Listener) net.Listener {
	l = wrappingListener{l, func(c net.Conn) net.Conn { return &lingeringConn{watchedConn: p.openConns.wrap(c)} }}
	return tls.NewListener(l, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		s := p.current.Load()
		c := &tls.Config{
			Certificates: s.https.own, NextProtos: []string{"h2", "http/1.1"},
			MinVersion: s.HTTPS.MinVersion, CipherSuites: s.HTTPS.Ciphers,
			VerifyConnection: func(state tls.ConnectionState) error { // runs after the standard verification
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

// lingeringConn is a connection that stays open briefly after a failed handshake.
// Closing it with unread data would send a TCP reset, and the client would report the
// reset instead of the real reason.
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
		_, _ = io.Copy(io.Discard, c.Conn) // until the client closes or the deadline passes
		c.watchedConn.Close()
	}()
	return nil
}

// HTTPListener wraps l to log a warning when a client attempts TLS on it.
func (p *Policy) HTTPListener(l net.Listener) net.Listener {
	return wrappingListener{l, func(c net.Conn) net.Conn { return &plainConn{Conn: c, policy: p} }}
}

// wrappingListener is a listener that wraps each accepted connection.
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

// plainConn is a connection to the plain HTTP port that detects TLS clients.
type plainConn struct {
	net.Conn
	policy  *Policy
	started bool
}

// Read implements net.Conn. It fails if the client starts a TLS handshake, so that the
// HTTP server responds with 400 immediately instead of waiting for the end of a line.
func (c *plainConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.started && n > 0 {
		c.started = true
		if b[0] == tlsRecord {
			c.policy.warn("tls: a client attempted HTTPS on the plain HTTP port; HTTPS is on ports.https",
				"from", c.RemoteAddr())
			return 0, errors.New("TLS handshake on the plain HTTP port")
		}
	}
	return n, err
}

// CloseWrite implements the method of net.TCPConn.
func (c *plainConn) CloseWrite() error { return early.CloseWrite(c.Conn) }

// ErrorLog returns the error log for an http.Server. Anyone can cause handshake
// failures, so it logs them at most once a minute.
func (p *Policy) ErrorLog() *log.Logger { return log.New(errorLog{p}, "", 0) }

type errorLog struct{ *Policy }

// Write implements io.Writer.
func (l errorLog) Write(b []byte) (int, error) {
	line := strings.TrimSpace(string(b))
	rest, isHandshake := strings.CutPrefix(line, "http: TLS handshake error from ")
	switch from, reason, _ := strings.Cut(rest, ": "); {
	case !isHandshake:
		l.log.Warn(line)
	case reason != "EOF": // TCP health checks cause EOF
		l.warn("tls: a handshake on the HTTPS port failed", "from", from, "reason", reason)
	}
	return len(b), nil
}
