package transport

import (
	"net"
	"net/netip"

	"praetor/internal/lib/network"
)

// plain connects over the system's network, without TLS.
var plain = Dialer{Network: network.System, Greet: greetPlain}

func greetPlain(c net.Conn, _ netip.AddrPort, protocol byte) (net.Conn, error) {
	_, err := c.Write([]byte{protocol})
	return c, err
}
