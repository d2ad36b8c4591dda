package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// finishTemplates expands the address templates.
func (b *builder) finishTemplates(env Environment) (warnings []string, err error) {
	for _, a := range []struct {
		key  string
		text *string
	}{
		{"bind_addr", &b.bind}, {"advertise_addr", &b.advertise}, {"advertise_addr_wan", &b.advertiseWAN},
		{"advertise_addr_ipv4", &b.families.lan4}, {"advertise_addr_ipv6", &b.families.lan6},
		{"advertise_addr_wan_ipv4", &b.families.wan4}, {"advertise_addr_wan_ipv6", &b.families.wan6},
		{"serf_lan", &b.serfLAN}, {"serf_wan", &b.serfWAN},
		{"client_addr", &b.clientAddr}, {"addresses.http", &b.httpAddr}, {"addresses.dns", &b.dnsAddr},
	} {
		*a.text, err = expandAddress(*a.text, env)
		if errors.Is(err, errNoMatch) && strings.HasPrefix(a.key, "advertise_") {
			warnings = append(warnings, fmt.Sprintf("%s is ignored: %v", a.key, err))
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", a.key, err)
		}
	}
	for _, a := range []struct {
		key  string
		list *[]string
	}{{"retry_join", &b.Join.LAN}, {"retry_join_wan", &b.Join.WAN}, {"recursors", &b.recursors}} {
		var out []string
		for _, s := range *a.list {
			text, err := expandAddress(s, env)
			if errors.Is(err, errNoMatch) {
				warnings = append(warnings, fmt.Sprintf("an entry of %s is ignored: %v", a.key, err))
			} else if err != nil {
				return nil, fmt.Errorf("%s: %w", a.key, err)
			}
			if text != s { // a template may yield several addresses
				out = append(out, strings.Fields(text)...)
			} else {
				out = append(out, s)
			}
		}
		*a.list = out
	}
	return warnings, nil
}

func (b *builder) finishAddresses(env Environment) (warnings []string, err error) {
	a := &b.Addresses
	if a.Bind, err = parseAddr(b.bind); err != nil {
		return nil, fmt.Errorf("bind_addr: %w", err)
	}
	a.Advertise = a.Bind
	switch {
	case b.advertise != "":
		if a.Advertise, err = parseAddr(b.advertise); err != nil {
			return nil, fmt.Errorf("advertise_addr: %w", err)
		}
	case a.Bind.IsUnspecified():
		if a.Advertise, warnings, err = detectAdvertiseAddr(env, a.Bind.Is4()); err != nil {
			return nil, err
		}
	}
	if a.Advertise.IsUnspecified() {
		return nil, fmt.Errorf("advertise_addr: %v is not an address that other agents can reach", a.Advertise)
	}
	a.AdvertiseWAN = a.Advertise
	if b.advertiseWAN != "" {
		if a.AdvertiseWAN, err = parseAddr(b.advertiseWAN); err != nil {
			return nil, fmt.Errorf("advertise_addr_wan: %w", err)
		}
	}
	if err := b.finishFamilies(); err != nil {
		return nil, err
	}
	if err := b.finishSerf(); err != nil {
		return nil, err
	}
	ips := b.extractSockets()
	if a.HTTP, err = parseAddrs("addresses.http", ips, b.clientAddr); err != nil {
		return nil, err
	}
	if ips == "" && len(b.Sockets.HTTP) > 0 {
		a.HTTP = nil // only unix sockets
	}
	for _, path := range b.Sockets.HTTP {
		if path == "" || len(path) > maxSocketPath {
			return nil, fmt.Errorf("addresses.http: \"unix://%s\" is invalid: use a path of at most %d bytes",
				path, maxSocketPath)
		}
	}
	a.DNS, err = parseAddrs("addresses.dns", b.dnsAddr, b.clientAddr)
	for _, h := range a.HTTP {
		if err == nil && !h.IsLoopback() && !b.aclEnabled() {
			warnings = append(warnings,
				fmt.Sprintf("HTTP listens on %v with ACLs disabled: anyone who can reach the port has full read and write access", h))
		}
	}
	return warnings, err
}

// finishFamilies parses the advertised addresses that are specific to IPv4 or IPv6.
func (b *builder) finishFamilies() (err error) {
	a, text := &b.Addresses, &b.families
	for _, f := range []struct {
		key, text string
		addr      *netip.Addr
		is4       bool
	}{
		{"advertise_addr_ipv4", text.lan4, &a.LAN4, true}, {"advertise_addr_ipv6", text.lan6, &a.LAN6, false},
		{"advertise_addr_wan_ipv4", text.wan4, &a.WAN4, true}, {"advertise_addr_wan_ipv6", text.wan6, &a.WAN6, false},
	} {
		if f.text == "" {
			continue
		}
		if *f.addr, err = parseAddr(f.text); err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
		if f.addr.Is4() != f.is4 {
			return fmt.Errorf("%s: %v belongs to the wrong address family", f.key, f.addr)
		}
	}
	return nil
}

// Tagged returns the node's tagged addresses for the catalog. Each advertised address
// also fills the tag for its address family, unless that tag is configured explicitly.
func (a *Addresses) Tagged() map[string]string {
	tags := map[string]string{}
	add := func(network string, advertised, ipv4, ipv6 netip.Addr) {
		tags[network] = advertised.String()
		if advertised.Is4() && !ipv4.IsValid() {
			ipv4 = advertised
		}
		if advertised.Is6() && !ipv6.IsValid() {
			ipv6 = advertised
		}
		if ipv4.IsValid() {
			tags[network+"_ipv4"] = ipv4.String()
		}
		if ipv6.IsValid() {
			tags[network+"_ipv6"] = ipv6.String()
		}
	}
	add("lan", a.Advertise, a.LAN4, a.LAN6)
	add("wan", a.AdvertiseWAN, a.WAN4, a.WAN6)
	return tags
}

// maxSocketPath is the maximum length in bytes of a Unix socket path that works on
// every system.
const maxSocketPath = 103

// extractSockets copies the Unix socket paths in addresses.http to Config.Sockets and
// returns the remaining addresses.
func (b *builder) extractSockets() string {
	var ips []string
	for _, s := range strings.Fields(b.httpAddr) {
		if path, ok := strings.CutPrefix(s, "unix://"); ok {
			b.Sockets.HTTP = append(b.Sockets.HTTP, path)
		} else {
			ips = append(ips, s)
		}
	}
	return strings.Join(ips, " ")
}

// parseAddrs parses value, a space-separated list of addresses. If value is empty, it
// parses clientAddr instead. The returned addresses do not overlap.
func parseAddrs(key, value, clientAddr string) ([]netip.Addr, error) {
	if value == "" {
		key, value = "client_addr", clientAddr
	}
	var out []netip.Addr
	for _, s := range strings.Fields(value) {
		if strings.HasPrefix(s, "unix:") {
			return nil, fmt.Errorf("%s: Unix socket %q is not allowed: use an IP address; only addresses.http accepts \"unix:///path\"",
				key, s)
		}
		a, err := parseAddr(s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		if !slices.Contains(out, a) {
			out = append(out, a)
		}
	}
	// A listener on 0.0.0.0 or :: serves every address of both families.
	if i := slices.IndexFunc(out, netip.Addr.IsUnspecified); i >= 0 {
		out = out[i : i+1]
	}
	return out, nil
}

// sharedAddressSpace is the address range of RFC 6598, which many container clusters
// use as their private network.
var sharedAddressSpace = netip.MustParsePrefix("100.64.0.0/10")

// detectAdvertiseAddr returns the address to advertise when the agent listens on all
// addresses: the host's only private IPv4 address, or its only public IPv6 address.
func detectAdvertiseAddr(env Environment, v4 bool) (netip.Addr, []string, error) {
	all, err := env.interfaces()
	if err != nil {
		return netip.Addr{}, nil,
			fmt.Errorf("bind_addr is unspecified, and listing the network interfaces failed: %w; set advertise_addr", err)
	}
	var candidates, shared, loopback []netip.Addr
	for _, i := range all {
		switch a := i.Address.Addr(); {
		case a.Is4() != v4, i.Flags&net.FlagUp == 0:
		case a.IsLoopback():
			loopback = append(loopback, a)
		case v4 && a.IsPrivate(), !v4 && a.IsGlobalUnicast() && !a.IsPrivate():
			candidates = append(candidates, a)
		case sharedAddressSpace.Contains(a):
			shared = append(shared, a)
		}
	}
	if len(candidates) == 0 {
		candidates = shared
	}
	slices.SortFunc(candidates, netip.Addr.Compare)
	candidates = slices.Compact(candidates)
	switch {
	case len(candidates) == 1:
		return candidates[0], nil, nil
	case len(candidates) > 1:
		return netip.Addr{}, nil,
			fmt.Errorf("this host has multiple addresses that could be advertised: %v; choose one with -bind or -advertise", candidates)
	case len(loopback) > 0 && len(all) == len(loopback):
		return loopback[0], []string{
			fmt.Sprintf("this host has only the loopback address %v, so other hosts cannot reach this agent; set -advertise to use a different address", loopback[0]),
		}, nil
	}
	return netip.Addr{}, nil,
		errors.New("this host has no private address to advertise: set one with -bind or -advertise")
}

func parseAddr(s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(strings.Trim(s, "[]"))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%q is not an IP address", s)
	}
	return a.Unmap(), nil
}
