//go:build !linux

package transport

import "net"

// retransmits always returns 0, because the count is unavailable on this system. A link
// may therefore stay silent for a while after a partition has healed.
func retransmits(net.Conn) int { return 0 }
