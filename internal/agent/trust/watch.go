package trust

import (
	"crypto/x509"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"praetor/internal/agent/pki"
	"praetor/swim/keyring"
)

// recheckInterval is how often open connections are rechecked. A connection is closed
// after failing two consecutive checks, so requests in flight have one interval to
// finish.
const recheckInterval = 500 * time.Millisecond

// watchedConn is a connection that stays open only while its peer would still be
// admitted.
type watchedConn struct {
	net.Conn
	list *watchList

	// Once the connection is on the list, only recheckConns accesses these.
	check   func(Rule) error
	failing bool
}

// watchList holds the open, admitted connections.
type watchList struct {
	mu    sync.Mutex
	conns map[*watchedConn]struct{}
}

// wrap wraps c so that it can be watched once it has been admitted.
func (l *watchList) wrap(c net.Conn) *watchedConn { return &watchedConn{Conn: c, list: l} }

// watch registers check to run periodically until the connection is closed.
func (c *watchedConn) watch(check func(Rule) error) {
	c.list.mu.Lock()
	defer c.list.mu.Unlock()
	c.check, c.list.conns[c] = check, struct{}{}
}

// Close implements net.Conn.
func (c *watchedConn) Close() error {
	c.list.mu.Lock()
	delete(c.list.conns, c)
	c.list.mu.Unlock()
	return c.Conn.Close()
}

// recheckConns closes the connections whose peer is no longer trusted.
func (p *Policy) recheckConns() {
	p.openConns.mu.Lock()
	conns := slices.Collect(maps.Keys(p.openConns.conns))
	p.openConns.mu.Unlock()
	rule := p.Rule() // computed once, because it scans every member
	for _, c := range conns {
		err := c.check(rule)
		if err != nil && c.failing {
			p.warn("tls: closed a connection whose credentials are no longer valid",
				"peer", c.RemoteAddr(), "reason", err)
			c.Close()
		}
		c.failing = err != nil
	}
}

// peerChain is the certificate chain that a peer presented.
type peerChain struct {
	chain pki.Chain
	usage x509.ExtKeyUsage

	// Verification costs a signature check, so the last result is cached.
	err       error
	cachedFor *portCerts
	until     time.Time // when a certificate next becomes valid or expires; zero means never
}

// verify returns an error unless the chain currently leads to one of the CAs in certs.
func (c *peerChain) verify(certs *portCerts) error {
	now := time.Now()
	if c.cachedFor == certs && (c.until.IsZero() || now.Before(c.until)) {
		return c.err
	}
	c.err, c.cachedFor, c.until = pki.Verify(c.chain, certs.pool, c.usage, now), certs, time.Time{}
	for _, cert := range slices.Concat(c.chain, certs.cas) {
		for _, t := range []time.Time{cert.NotBefore, cert.NotAfter} {
			if !t.Before(now) && (c.until.IsZero() || t.Before(c.until)) {
				c.until = t
			}
		}
	}
	return c.err
}

// Credentials identifies what an agent presents to servers and requires of them. When
// the credentials change, the agent switches to new connections, so that revoking the
// old key or certificate later interrupts as few requests as possible.
type Credentials struct {
	tls      [32]byte
	lan, wan keyring.Key
}

// Credentials returns the credentials that a new connection would use.
func (p *Policy) Credentials() Credentials {
	return Credentials{p.current.Load().digest, p.lan.primary(), p.wan.primary()}
}
