package transport

import (
	"context"
	"io"
	"net"
	"net/netip"
	"time"

	"praetor/internal/agent/trust"
	"praetor/internal/lib/network"
)

// A Handshaker performs the handshake on a new connection to the server at addr and
// selects the protocol. It returns the connection to use for that protocol.
// [trust.Policy] provides one for each gossip pool.
type Handshaker func(c net.Conn, addr netip.AddrPort, protocol byte) (net.Conn, error)

// A Dialer connects to the server port of other agents.
type Dialer struct {
	Network   network.Network
	Handshake Handshaker
	// Credentials, if non-nil, returns the credentials that Handshake would currently
	// use. After they change, new requests and messages use new connections.
	Credentials func() trust.Credentials
}

func (d Dialer) credentials() (c trust.Credentials) {
	if d.Credentials != nil {
		c = d.Credentials()
	}
	return c
}

// dial connects to a server's port. All its errors are dial errors, because no request
// has been sent yet.
func (d Dialer) dial(ctx context.Context, protocol byte, addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := d.Network.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	to, _ := netip.ParseAddrPort(addr) // cannot fail: addr was formatted from an AddrPort
	c, err := d.Handshake(raw, to, protocol)
	if err != nil {
		raw.Close()
		return nil, dialError(err)
	}
	return c, nil
}

// A Gate decides who may use the server port. [trust.Policy] implements it.
type Gate interface {
	Accept(net.Conn) (net.Conn, trust.Caller, error)
	IsServer(net.Addr) bool // whether a caller at that address may be a server
}

// openGate admits all callers, in plaintext.
type openGate struct{}

// Accept implements Gate.
func (openGate) Accept(c net.Conn) (net.Conn, trust.Caller, error) {
	var first [1]byte
	_, err := io.ReadFull(c, first[:])
	return c, trust.Caller{Protocol: first[0]}, err
}

// IsServer implements Gate.
func (openGate) IsServer(net.Addr) bool { return false }

// SetGate routes all connections through g. Call it before Run.
func (p *Port) SetGate(g Gate) { p.gate = g }
