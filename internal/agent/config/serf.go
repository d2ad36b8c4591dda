package config

import (
	"fmt"
	"net/netip"
	"strings"
)

// finishSerf parses the gossip bind addresses and the allowed networks.
func (b *builder) finishSerf() (err error) {
	for _, s := range []struct {
		key, bind string
		addr      *netip.Addr
		networks  []string
		allowed   *[]netip.Prefix
	}{
		{"serf_lan", b.serfLAN, &b.Addresses.SerfLAN, b.allowedLAN, &b.Join.AllowedLAN},
		{"serf_wan", b.serfWAN, &b.Addresses.SerfWAN, b.allowedWAN, &b.Join.AllowedWAN},
	} {
		if s.bind != "" {
			if *s.addr, err = parseAddr(s.bind); err != nil {
				return fmt.Errorf("%s: %w", s.key, err)
			}
		}
		for _, n := range s.networks {
			p, err := netip.ParsePrefix(strings.TrimSpace(n))
			if err != nil {
				return fmt.Errorf("%s_allowed_cidrs: %q is not a network such as \"10.0.0.0/8\"", s.key, n)
			}
			*s.allowed = append(*s.allowed, p.Masked())
		}
	}
	return nil
}
