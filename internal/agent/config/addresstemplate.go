package config

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

// Interface is one IP address of this machine, together with its network interface.
type Interface struct {
	Name    string       // such as "eth0"
	Address netip.Prefix // address and prefix length
	Flags   net.Flags
	Default bool // the default route uses this interface
}

// expandAddress expands the templates in an address. Templates let many machines share
// one configuration file:
//
//	{{ GetPrivateIP }}
//	{{ GetInterfaceIP "eth0" }}
//	{{ GetAllInterfaces | include "name" "^eth" | exclude "type" "IPv6" | attr "address" }}
//
// The template functions are the same as in Consul. If no address matches, the error
// lists the host's interfaces.
//
// Source: the documentation of github.com/hashicorp/go-sockaddr/template.
func expandAddress(s string, env Environment) (string, error) {
	if !strings.Contains(s, "{{") {
		return s, nil
	}
	all, err := env.interfaces()
	if err != nil {
		return "", fmt.Errorf("list network interfaces: %w; use an IP address instead of a template", err)
	}
	t, err := template.New("address").Funcs(templateFuncs(all)).Parse(s)
	if err != nil {
		return "", fmt.Errorf("%q is not a valid address template: %s",
			s, strings.TrimPrefix(err.Error(), "template: address:1: "))
	}
	var out strings.Builder
	if err := t.Execute(&out, nil); err != nil {
		for inner := err; inner != nil; inner = errors.Unwrap(inner) {
			// the outer errors only add the template position
			err = inner
		}
		return "", fmt.Errorf("address template %q: %w", s, err)
	}
	text := strings.TrimSpace(out.String())
	switch {
	case text == "" && env.OtherMachine:
		return placeholderInterface.Address.Addr().String(), nil
	case text == "":
		return "", fmt.Errorf("%w %q: available addresses: %s", errNoMatch, s, formatInterfaces(all))
	}
	return text, nil
}

// errNoMatch is returned for a template that yields no address.
var errNoMatch = errors.New("no address on this host matches")

// placeholderInterface substitutes for the unknown interfaces of another machine.
var placeholderInterface = Interface{
	Name: "eth0", Address: netip.MustParsePrefix("10.0.0.1/24"), Flags: net.FlagUp, Default: true,
}

func (env Environment) interfaces() (interfaces, error) {
	if env.OtherMachine {
		return interfaces{placeholderInterface}, nil
	}
	return env.Interfaces()
}

func formatInterfaces(all interfaces) string {
	var out []string
	for _, i := range all {
		out = append(out, i.Name+" "+i.Address.String())
	}
	return strings.Join(out, ", ")
}

// interfaces is the list type that the template functions take and return.
type interfaces []Interface

// templateFuncs returns the functions available in address templates.
func templateFuncs(all interfaces) template.FuncMap {
	// RFC 6890 lists all special-purpose address ranges, including the private ones.
	public := func(i Interface) bool { return !inAny(i.Address.Addr(), rfcNetworks["6890"]) }
	private := func(i Interface) bool { return !public(i) }
	usable := all.filter(func(i Interface) bool { return interfaceFlags["up"](i) && interfaceFlags["forwardable"](i) })
	usable.sort("default,type,size")
	bySize := slices.Clone(usable)
	bySize.sort("type,size")
	first := func(list interfaces) string { return attr("address", limit(1, list)) }
	joinAll := func(list interfaces) string { return join("address", " ", list) }
	return template.FuncMap{
		"GetAllInterfaces":     func() interfaces { return all },
		"GetDefaultInterfaces": func() interfaces { return all.filter(func(i Interface) bool { return i.Default }) },
		"GetPrivateInterfaces": func() interfaces { return usable.filter(private) },
		"GetPublicInterfaces":  func() interfaces { return usable.filter(public) },
		"GetPrivateIP":         func() string { return first(usable.filter(private)) },
		"GetPrivateIPs":        func() string { return joinAll(bySize.filter(private)) },
		"GetPublicIP":          func() string { return first(usable.filter(public)) },
		"GetPublicIPs":         func() string { return joinAll(bySize.filter(public)) },
		"GetInterfaceIP": func(name string) (string, error) {
			l, err := all.named(name)
			return first(l.preferring("forwardable")), err
		},
		"GetInterfaceIPs": func(name string) (string, error) { l, err := all.named(name); return joinAll(l), err },

		"include": include,
		"exclude": func(attribute, value string, list interfaces) (interfaces, error) {
			out, err := include(attribute, value, list)
			return list.filter(func(i Interface) bool { return !slices.Contains(out, i) }), err
		},
		"sort": func(keys string, list interfaces) (interfaces, error) {
			list = slices.Clone(list)
			return list, list.sort(keys)
		},
		"unique": func(attribute string, list interfaces) interfaces {
			seen := map[string]bool{}
			return list.filter(func(i Interface) bool {
				duplicate := seen[i.attr(attribute)]
				seen[i.attr(attribute)] = true
				return !duplicate
			})
		},
		"limit":  limit,
		"offset": offset,
		"math":   addressMath,
		"attr":   attr,
		"join":   join,
	}
}

func (l interfaces) filter(keep func(Interface) bool) interfaces {
	return slices.DeleteFunc(slices.Clone(l), func(i Interface) bool { return !keep(i) })
}

// named returns the addresses of the interfaces whose names match a regular expression,
// with IPv4 and large networks first. A match of the whole name takes precedence, so
// that "eth0" does not select "veth0a1".
func (l interfaces) named(pattern string) (interfaces, error) {
	list, err := include("name", "^(?:"+pattern+")$", l)
	if len(list) == 0 {
		list, err = include("name", pattern, l)
	}
	list.sort("type,size")
	return list, err
}

// preferring returns the interfaces that have flag set, or all of l if there are none.
func (l interfaces) preferring(flag string) interfaces {
	if list := l.filter(interfaceFlags[flag]); len(list) > 0 {
		return list
	}
	return l
}

// offset drops the first n interfaces. A negative n counts from the end.
func offset(n int, list interfaces) interfaces {
	if n < 0 {
		n += len(list)
	}
	return list[min(max(n, 0), len(list)):]
}

// addressMath implements the template function "math". For the target "address", it
// adds a signed offset to each address. For "network", it selects an address in each
// network: "+1" is the first after the network address, and "-1" is the last.
func addressMath(target, value string, list interfaces) (interfaces, error) {
	n, ok := new(big.Int).SetString(value, 10)
	if target = strings.ToLower(target); !ok || target != "address" && target != "network" {
		return nil, fmt.Errorf("math %q %q is not supported; use address or network, and a number such as \"+1\"",
			target, value)
	}
	list = slices.Clone(list)
	for k, i := range list {
		base, bits := i.Address.Addr(), i.Address.Addr().BitLen()
		sum := new(big.Int).Set(n)
		if target == "network" {
			base = i.Address.Masked().Addr()
			sum.Mod(sum, new(big.Int).Lsh(big.NewInt(1), uint(bits-i.Address.Bits())))
		}
		sum.Add(sum, new(big.Int).SetBytes(base.AsSlice()))
		sum.Mod(sum, new(big.Int).Lsh(big.NewInt(1), uint(bits)))
		addr, _ := netip.AddrFromSlice(sum.FillBytes(make([]byte, bits/8)))
		list[k].Address = netip.PrefixFrom(addr, i.Address.Bits())
	}
	return list, nil
}

func limit(n int, list interfaces) interfaces { return list[:min(max(n, 0), len(list))] }

// attr returns an attribute of the first interface.
func attr(attribute string, list interfaces) string { return join(attribute, " ", limit(1, list)) }

func join(attribute, sep string, list interfaces) string {
	var out []string
	for _, i := range list {
		out = append(out, i.attr(attribute))
	}
	return strings.Join(out, sep)
}

func (i Interface) attr(attribute string) string {
	switch strings.ToLower(attribute) {
	case "name":
		return i.Name
	case "size", "mask_bits":
		return strconv.Itoa(i.Address.Bits())
	case "network":
		return i.Address.Masked().Addr().String()
	case "type":
		if i.Address.Addr().Is4() {
			return "IPv4"
		}
		return "IPv6"
	}
	return i.Address.Addr().String()
}

// interfaceFlags maps the values accepted by include "flags" to their predicates.
var interfaceFlags = map[string]func(Interface) bool{
	"up":                 func(i Interface) bool { return i.Flags&net.FlagUp != 0 },
	"down":               func(i Interface) bool { return i.Flags&net.FlagUp == 0 },
	"broadcast":          func(i Interface) bool { return i.Flags&net.FlagBroadcast != 0 },
	"multicast":          func(i Interface) bool { return i.Flags&net.FlagMulticast != 0 },
	"point-to-point":     func(i Interface) bool { return i.Flags&net.FlagPointToPoint != 0 },
	"loopback":           func(i Interface) bool { return i.Address.Addr().IsLoopback() },
	"link-local unicast": func(i Interface) bool { return i.Address.Addr().IsLinkLocalUnicast() },
	"global unicast":     func(i Interface) bool { return i.Address.Addr().IsGlobalUnicast() },
	"forwardable":        func(i Interface) bool { return i.Address.Addr().IsGlobalUnicast() },
}

// rfcNetworks maps the values accepted by include "rfc" to the networks that each RFC
// reserves.
var rfcNetworks = map[string][]netip.Prefix{
	"1918": prefixes("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"),
	"3927": prefixes("169.254.0.0/16"),
	"4193": prefixes("fc00::/7"),
	"6598": prefixes("100.64.0.0/10"),
	"6890": prefixes("0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
		"192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15", "198.51.100.0/24",
		"203.0.113.0/24", "240.0.0.0/4", "::/127", "64:ff9b::/96", "::ffff:0:0/96", "100::/64", "2001::/23",
		"2001:db8::/32", "2002::/16", "fc00::/7", "fe80::/10"),
}

func prefixes(list ...string) (out []netip.Prefix) {
	for _, s := range list {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}

func inAny(a netip.Addr, list []netip.Prefix) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Contains(a) })
}

// include returns the interfaces whose attribute matches value. Multiple values are
// separated by "|". An interface must match all of them for flags, and any one of them
// for other attributes.
func include(attribute, value string, list interfaces) (interfaces, error) {
	words := strings.Split(value, "|")
	switch strings.ToLower(attribute) {
	case "name", "address":
		re, err := regexp.Compile(value)
		if err != nil {
			return nil, err
		}
		return list.filter(func(i Interface) bool { return re.MatchString(i.attr(attribute)) }), nil
	case "flag", "flags":
		for _, w := range words {
			has := interfaceFlags[strings.ToLower(w)]
			if has == nil {
				return nil, fmt.Errorf("unknown interface flag %q", w)
			}
			list = list.filter(has)
		}
		return list, nil
	case "type", "size":
		return list.filter(func(i Interface) bool {
			return slices.ContainsFunc(words, func(w string) bool {
				return strings.EqualFold(w, "ip") || strings.EqualFold(strings.TrimPrefix(w, "/"), i.attr(attribute))
			})
		}), nil
	case "network", "rfc":
		var networks []netip.Prefix
		for _, w := range words {
			p, err := netip.ParsePrefix(w)
			switch {
			case err == nil:
				networks = append(networks, p)
			case rfcNetworks[w] != nil:
				networks = append(networks, rfcNetworks[w]...)
			default:
				return nil, fmt.Errorf("%q is neither a network nor a supported RFC number", w)
			}
		}
		return list.filter(func(i Interface) bool { return inAny(i.Address.Addr(), networks) }), nil
	}
	return nil, fmt.Errorf("cannot filter by %q; use name, address, type, size, flags, network or rfc", attribute)
}

// sort sorts l by a comma-separated list of keys. A "-" prefix reverses the order for
// that key.
func (l interfaces) sort(keys string) error {
	comparators := map[string]func(a, b Interface) int{
		"address": func(a, b Interface) int { return a.Address.Addr().Compare(b.Address.Addr()) },
		"name":    func(a, b Interface) int { return cmp.Compare(a.Name, b.Name) },
		"type":    func(a, b Interface) int { return cmp.Compare(a.attr("type"), b.attr("type")) },
		// the largest network first
		"size":    func(a, b Interface) int { return cmp.Compare(a.Address.Bits(), b.Address.Bits()) },
		"default": func(a, b Interface) int { return trueFirst(a.Default, b.Default) },
		"private": func(a, b Interface) int {
			return trueFirst(inAny(a.Address.Addr(), rfcNetworks["6890"]), inAny(b.Address.Addr(), rfcNetworks["6890"]))
		},
	}
	words := strings.Split(strings.ToLower(keys), ",")
	slices.Reverse(words) // stable sorts: apply the most significant key last
	for _, w := range words {
		w = strings.TrimSpace(w)
		compare := comparators[strings.TrimLeft(w, "+-")]
		if compare == nil {
			return fmt.Errorf("cannot sort by %q", w)
		}
		slices.SortStableFunc(l, func(a, b Interface) int {
			if strings.HasPrefix(w, "-") {
				a, b = b, a
			}
			return compare(a, b)
		})
	}
	return nil
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
