package world

import (
	"encoding/hex"
	"net/netip"
	"strings"
)

// serviceAddress returns the nth address available to services on the host. The address
// encodes the host's number.
func (h *host) serviceAddress(n byte) string {
	return netip.AddrFrom4([4]byte{100, byte(h.num >> 8), byte(h.num), n}).String()
}

// nodeOf returns the node that an SRV record's target refers to. If the service has its
// own address, the target is a name such as "64000301.addr.dc1.consul." rather than the
// node's name.
func (w *world) nodeOf(target string) string {
	digits, _, isAddress := strings.Cut(target, ".addr.")
	if ip, err := hex.DecodeString(digits); isAddress && err == nil && len(ip) == 4 {
		if num := int(ip[1])<<8 | int(ip[2]); num < len(w.hosts) {
			return w.hosts[num].name
		}
	}
	return target
}
