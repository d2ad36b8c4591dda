package trust

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/lib/pace"
	"praetor/swim"
)

// maxHandshakeWait leaves a handshake that has waited in a lane the time to finish.
const maxHandshakeWait = handshakeTimeout / 2

// A pacedConn holds a slot in a lane from the caller's first TLS message until the server
// responds, which is when the server computes the key exchange and its signature. A silent
// or slow caller therefore holds nothing.
type pacedConn struct {
	net.Conn
	lane *pace.Lane
	held bool // written only during the handshake
}

func (p *Policy) pace(c net.Conn) *pacedConn {
	if p.IsServer(c.RemoteAddr()) {
		return &pacedConn{Conn: c, lane: p.serverHandshakes}
	}
	return &pacedConn{Conn: c, lane: p.agentHandshakes}
}

// acquire is the value for tls.Config.GetConfigForClient. It keeps the configuration.
func (c *pacedConn) acquire(*tls.ClientHelloInfo) (*tls.Config, error) {
	start := time.Now()
	c.lane.Wait()
	c.lane.Acquire()
	if c.held = true; time.Since(start) > maxHandshakeWait {
		return nil, errors.New("too many handshakes are waiting")
	}
	return nil, nil
}

func (c *pacedConn) release() {
	if c.held {
		c.held = false
		c.lane.Release()
	}
}

// Write implements net.Conn.
func (c *pacedConn) Write(b []byte) (int, error) {
	c.release()
	return c.Conn.Write(b)
}

// IsServer reports whether a server of this datacenter has the IP address of addr.
func (p *Policy) IsServer(addr net.Addr) bool {
	tcp, _ := addr.(*net.TCPAddr)
	ip := tcp.AddrPort().Addr().Unmap()
	return slices.ContainsFunc(p.lan.Members(), func(m swim.Member) bool {
		return m.Addr.Addr() == ip && m.Tags[agenttags.TagRole] == agenttags.RoleServer
	})
}
