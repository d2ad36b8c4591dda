package transport

import (
	"net"
	"net/netip"

	"praetor/internal/lib/network"
)

// plainDialer connects over the system network without TLS.
var plainDialer = Dialer{Network: network.System, Handshake: handshakePlain}

func handshakePlain(c net.Conn, _ netip.AddrPort, protocol byte) (net.Conn, error) {
	_, err := c.Write([]byte{protocol})
	return c, err
}
