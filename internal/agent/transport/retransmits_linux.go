package transport

import (
	"encoding/binary"
	"net"
	"syscall"
)

// retransmits returns how many times TCP has retransmitted data since the last
// acknowledgment. On a local network, it reaches 4 after about 3 s. Zero-window probes
// are acknowledged, so they are not counted.
func retransmits(conn net.Conn) int {
	c, ok := conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return 0 // the connection is closed
	}
	var info [4]byte // start of struct tcp_info: state, congestion state, retransmits, probes
	_ = raw.Control(func(fd uintptr) {
		if v, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO); err == nil {
			binary.NativeEndian.PutUint32(info[:], uint32(v))
		}
	})
	return int(info[2])
}
