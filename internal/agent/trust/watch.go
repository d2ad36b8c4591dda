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

// reviewEvery is how often open connections are checked again. One that fails two
// checks in a row is closed, so requests in flight have one interval to finish.
const reviewEvery = 500 * time.Millisecond

// watched is a connection that stays open only while it would be admitted again.
type watched struct {
	net.Conn
	all *watchList

	// Once the connection is on the list, only review uses these.
	check   func(Rule) error
	failing bool
}

// watchList holds the admitted connections that are open.
type watchList struct {
	mu    sync.Mutex
	conns map[*watched]struct{}
}

// wrap returns c, ready to be watched once it has been admitted.
func (l *watchList) wrap(c net.Conn) *watched { return &watched{Conn: c, all: l} }

// watch has check repeated until the connection is closed.
func (c *watched) watch(check func(Rule) error) {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.check, c.all.conns[c] = check, struct{}{}
}

// Close implements net.Conn.
func (c *watched) Close() error {
	c.all.mu.Lock()
	delete(c.all.conns, c)
	c.all.mu.Unlock()
	return c.Conn.Close()
}

// review closes the connections whose other end is no longer trusted.
func (p *Policy) review() {
	p.open.mu.Lock()
	conns := slices.Collect(maps.Keys(p.open.conns))
	p.open.mu.Unlock()
	rule := p.Rule() // once, because it looks at every member
	for _, c := range conns {
		err := c.check(rule)
		if err != nil && c.failing {
			p.warn("tls: closed a connection whose credentials are no longer valid", "peer", c.RemoteAddr(), "reason", err)
			c.Close()
		}
		c.failing = err != nil
	}
}

// presented is the chain that the other end of a connection has presented.
type presented struct {
	chain pki.Chain
	usage x509.ExtKeyUsage

	// Verifying costs a signature check, so the last result is cached.
	err   error
	under *files
	until time.Time // when a certificate next becomes valid or expires; zero: never
}

// verify returns an error unless the chain now leads to one of the CAs in f.
func (c *presented) verify(f *files) error {
	now := time.Now()
	if c.under == f && (c.until.IsZero() || now.Before(c.until)) {
		return c.err
	}
	c.err, c.under, c.until = pki.Verify(c.chain, f.pool, c.usage, now), f, time.Time{}
	for _, cert := range slices.Concat(c.chain, f.cas) {
		for _, t := range []time.Time{cert.NotBefore, cert.NotAfter} {
			if !t.Before(now) && (c.until.IsZero() || t.Before(c.until)) {
				c.until = t
			}
		}
	}
	return c.err
}

// Credentials identifies what an agent presents to servers and demands of them.
// After it has changed, callers move to new connections, so that revoking the old
// key or certificate later interrupts as little as possible.
type Credentials struct {
	tls      [32]byte
	lan, wan keyring.Key
}

// Credentials returns the credentials that a new connection would use.
func (p *Policy) Credentials() Credentials {
	return Credentials{p.current.Load().digest, p.lan.primary(), p.wan.primary()}
}
