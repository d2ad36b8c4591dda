package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strconv"

	"praetor/internal/lib/hcl"
)

// port returns the setting for a port that can be disabled. As in Consul, 0 or any
// negative number disables it.
func port(p *int) Setting {
	return integer(p, func(d *decoder, v *hcl.Value, n int) {
		switch {
		case n > math.MaxUint16:
			d.fail(v.Offset, "expected an integer from -1 to 65535, found %s", v.Text)
		case n <= 0:
			*p = -1
		default:
			*p = n
		}
	})
}

// portFlag returns the setter for a port flag. Unlike [port], it treats 0 as a request
// for a system-assigned port, because existing Praetor command lines rely on that.
func portFlag(field func(*builder) *int) func(*builder, string) error {
	return func(b *builder, s string) error {
		n, err := strconv.Atoi(s)
		if err != nil || n > math.MaxUint16 {
			return fmt.Errorf("%q is not an integer from -1 to 65535", s)
		}
		*field(b) = max(n, -1)
		return nil
	}
}

// finishPorts checks that no two listeners have the same address and port.
func (b *builder) finishPorts(Environment) (warnings []string, err error) {
	p, a := &b.Ports, &b.Addresses
	type listener struct {
		key  string
		addr netip.AddrPort
	}
	var all []listener
	add := func(key string, port int, addrs ...netip.Addr) {
		for _, addr := range listenAddrs(addrs, port) {
			all = append(all, listener{key, addr})
		}
		if port == 0 && len(addrs) > 0 {
			warnings = append(warnings, key+" is 0, so the system chooses a port; use -1 to disable it")
		}
	}
	if p.SerfWAN == 0 { // other servers could not discover a system-assigned port
		p.SerfWAN = -1
	}
	add("ports.serf_lan", p.SerfLAN, cmp.Or(a.SerfLAN, a.Bind))
	if b.Server.Enabled {
		add("ports.server", p.Server, a.Bind)
		add("ports.serf_wan", p.SerfWAN, cmp.Or(a.SerfWAN, a.Bind))
	}
	add("ports.http", p.HTTP, a.HTTP...)
	add("ports.https", p.HTTPS, a.HTTPS...)
	add("ports.dns", p.DNS, a.DNS...)
	for i, l := range all {
		for _, other := range all[:i] {
			if overlap(l.addr, other.addr) {
				return nil, fmt.Errorf("%s and %s are both %d: change one of them", other.key, l.key, l.addr.Port())
			}
		}
	}
	switch {
	case p.SerfLAN < 0:
		return nil, errors.New("ports.serf_lan cannot be disabled: other agents use it to discover this agent")
	case p.Server < 0 && b.Server.Enabled:
		return nil, errors.New("ports.server cannot be disabled on a server: other agents send their requests to it")
	}
	return warnings, nil
}

// overlap reports whether two listeners would collide.
func overlap(a, b netip.AddrPort) bool {
	shareAddress := a.Addr() == b.Addr() || a.Addr().IsUnspecified() || b.Addr().IsUnspecified()
	return a.Port() == b.Port() && a.Port() != 0 && shareAddress
}
