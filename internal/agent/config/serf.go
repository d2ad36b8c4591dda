package config

import (
	"fmt"
	"net/netip"
	"strings"
)

// finishSerf parses the gossip bind addresses and the allowed networks.
func (c *builder) finishSerf() (err error) {
	for _, s := range []struct {
		key, bind string
		addr      *netip.Addr
		networks  []string
		allowed   *[]netip.Prefix
	}{
		{"serf_lan", c.serfLAN, &c.Addresses.SerfLAN, c.allowedLAN, &c.Join.AllowedLAN},
		{"serf_wan", c.serfWAN, &c.Addresses.SerfWAN, c.allowedWAN, &c.Join.AllowedWAN},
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
