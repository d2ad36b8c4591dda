package dns

import (
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"
)

// A kind classifies a name in the local zone.
type kind uint8

const (
	kindInvalid     kind = iota // no such name can exist
	kindParent                  // empty non-terminal: only names below it have records
	kindApex                    // the zone itself
	kindNameServers             // ns: the zone's name servers
	kindNode                    // NAME.node
	kindService                 // [TAG.]NAME.service
	kindQuery                   // NAME.query, a prepared query
	kindHexAddr                 // HEX.addr
)

// keywords maps each label that can appear between a name and its datacenter to its
// kind.
var keywords = map[string]kind{"node": kindNode, "service": kindService, "query": kindQuery, "addr": kindHexAddr}

// A parsedName is a name in the local zone, split into its parts.
type parsedName struct {
	kind      kind
	dc        string     // "" for the local datacenter
	name      string     // node, service or query name
	tag       string     // "" for any
	preferUDP bool       // prefer instances tagged udp, if there are any
	ip        netip.Addr // set for kindHexAddr
}

// parseName parses the labels of a name, which must be lower case and exclude the zone:
//
//	web.service               web in this datacenter
//	v1.web.service.dc2        the instances with the tag v1 in dc2
//	_web._v1.service.dc2.dc   the same in RFC 2782 form, with the dc label
//	n1.node  0a000001.addr    a node, an address
//	geo-db.query              a prepared query
//	_geo-db._tcp.query        the same in RFC 2782 form
//	_web._tcp.dc2             in RFC 2782 form, a service needs no keyword
func parseName(labels []string) parsedName {
	prefix, k, dc := splitKeyword(labels)
	if k == kindInvalid {
		return parseWithoutKeyword(labels)
	}
	t := parsedName{kind: k, dc: dc, name: strings.Join(prefix, ".")}
	if len(prefix) == 0 {
		return parsedName{kind: kindParent, dc: dc}
	}
	switch k {
	case kindService:
		return parseService(t, prefix)
	case kindQuery:
		return parseQuery(t, prefix)
	case kindHexAddr:
		b, err := hex.DecodeString(t.name)
		ip, ok := netip.AddrFromSlice(b)
		if err != nil || !ok {
			return parsedName{}
		}
		t.ip = ip
	}
	return t
}

// splitKeyword splits labels into the part before the keyword, the keyword, and
// the datacenter after it, if there is one.
func splitKeyword(labels []string) (prefix []string, k kind, dc string) {
	n := len(labels)
	if n >= 1 && keywords[labels[n-1]] != kindInvalid {
		return labels[:n-1], keywords[labels[n-1]], ""
	}
	if n >= 2 && keywords[labels[n-2]] != kindInvalid {
		return labels[:n-2], keywords[labels[n-2]], labels[n-1]
	}
	if n >= 3 && labels[n-1] == "dc" && keywords[labels[n-3]] != kindInvalid {
		return labels[:n-3], keywords[labels[n-3]], labels[n-2]
	}
	return nil, kindInvalid, ""
}

// parseService parses the labels before the keyword "service". A tag may contain dots.
// In RFC 2782 form, "_tcp" matches any tag, and so does "_udp" unless an instance has
// the tag udp.
func parseService(t parsedName, labels []string) parsedName {
	last := len(labels) - 1
	if last == 1 && strings.HasPrefix(labels[0], "_") && strings.HasPrefix(labels[1], "_") {
		t.name, t.tag = labels[0][1:], labels[1][1:]
		if t.tag == "tcp" || t.tag == "udp" {
			t.tag, t.preferUDP = "", t.tag == "udp"
		}
		return t
	}
	if last == 0 && strings.HasPrefix(labels[0], "_") {
		// "_tcp.service" is the parent of "_web._tcp.service".
		return parsedName{kind: kindParent, dc: t.dc}
	}
	t.name, t.tag = labels[last], strings.Join(labels[:last], ".")
	return t
}

// parseQuery parses the labels before the keyword "query": either a name, which may
// contain dots, or the RFC 2782 form _NAME._tcp.
func parseQuery(t parsedName, labels []string) parsedName {
	last := len(labels) - 1
	if protocol := labels[last]; protocol != "_tcp" && protocol != "_udp" {
		return t
	}
	name, ok := strings.CutPrefix(strings.Join(labels[:last], "."), "_")
	if !ok {
		return parsedName{kind: kindParent, dc: t.dc} // "_tcp.query" is the parent of "_geo._tcp.query"
	}
	t.name = name
	return t
}

// parseWithoutKeyword parses names that have no keyword: the zone, its name servers,
// and the parents of other names. NXDOMAIN for a parent would mean that nothing exists
// below it (RFC 8020), and resolvers that query label by label (RFC 9156) would stop
// there.
func parseWithoutKeyword(labels []string) parsedName {
	switch {
	case len(labels) == 0:
		return parsedName{kind: kindApex}
	case strings.HasPrefix(labels[0], "_"):
		return parseBareService(labels)
	case len(labels) == 1 && labels[0] == "ns":
		return parsedName{kind: kindNameServers}
	case len(labels) == 1 && labels[0] == "dc":
		return parsedName{kind: kindParent}
	case len(labels) == 1, len(labels) == 2 && labels[1] == "dc":
		return parsedName{kind: kindParent, dc: labels[0]}
	}
	return parsedName{}
}

// parseBareService parses a service name in RFC 2782 form without the keyword:
// _web._tcp, _web._tcp.dc2 or _web._tcp.dc2.dc.
func parseBareService(labels []string) parsedName {
	n := 1
	if len(labels) > 1 && strings.HasPrefix(labels[1], "_") {
		n = 2
	}
	serviceLabels, dcLabels := labels[:n], labels[n:]
	switch {
	case len(dcLabels) == 0:
		return parseService(parsedName{kind: kindService}, serviceLabels)
	case len(dcLabels) == 1, len(dcLabels) == 2 && dcLabels[1] == "dc":
		return parseService(parsedName{kind: kindService, dc: dcLabels[0]}, serviceLabels)
	}
	return parsedName{}
}

// parseReverse returns the address encoded in a canonical name under in-addr.arpa or
// ip6.arpa. The name must contain a complete address.
func parseReverse(name string) (netip.Addr, bool) {
	labels := dns.SplitDomainName(name)
	n := len(labels)
	if n < 2 || labels[n-1] != "arpa" {
		return netip.Addr{}, false
	}
	digits := labels[:n-2]
	slices.Reverse(digits)
	switch {
	case labels[n-2] == "in-addr":
		ip, err := netip.ParseAddr(strings.Join(digits, "."))
		return ip, err == nil && ip.Is4()
	case labels[n-2] == "ip6" && len(digits) == 32:
		b, err := hex.DecodeString(strings.Join(digits, ""))
		ip, ok := netip.AddrFromSlice(b)
		return ip, err == nil && ok
	}
	return netip.Addr{}, false
}

// isPartialReverseName reports whether the canonical name is an ancestor of reverse
// lookup names, such as in-addr.arpa or 10.in-addr.arpa.
func isPartialReverseName(name string) bool {
	labels := dns.SplitDomainName(name)
	n := len(labels) - 2
	if n < 0 || labels[n+1] != "arpa" {
		return false
	}
	// A full address has addrLabels labels, each a number of the given base and bit
	// size.
	addrLabels, base, bits := 0, 0, 0
	switch labels[n] {
	case "in-addr":
		addrLabels, base, bits = 4, 10, 8
	case "ip6":
		addrLabels, base, bits = 32, 16, 4
	}
	return n < addrLabels && !slices.ContainsFunc(labels[:n], func(part string) bool {
		_, err := strconv.ParseUint(part, base, bits)
		return err != nil
	})
}

// zoneOf returns the local zone that contains the canonical name, or "" if none does.
// If one zone is nested in the other, the longer one wins.
func (h *Handler) zoneOf(name string) string {
	for i, end := 0, false; !end; i, end = dns.NextLabel(name, i) {
		if suffix := name[i:]; suffix == h.cfg.Domain || suffix == h.cfg.AltDomain {
			return suffix
		}
	}
	return ""
}

// appendLabels appends the labels of name, each of which is followed by a dot.
func appendLabels(labels []string, name string) []string {
	for name != "" {
		next, _ := dns.NextLabel(name, 0)
		labels, name = append(labels, name[:next-1]), name[next:]
	}
	return labels
}

// isDomainName reports whether name is fully qualified, valid and not the root. A name
// whose final dot is escaped by a backslash is not fully qualified.
func isDomainName(name string) bool {
	// A name's encoding is one byte longer than its text, and at most 255 bytes (RFC
	// 1035, section 3.1). miekg/dns encodes longer names, which no client can decode.
	_, ok := dns.IsDomainName(name)
	return ok && len(name) < 255 && dns.IsFqdn(name) && name != "."
}

// hostFQDN returns the DNS name of a "node" or a "service", if the name is a
// valid host name.
func hostFQDN(name, keyword, dc, zone string) (string, bool) {
	fqdn := name + "." + keyword + "." + dc + "." + zone
	return fqdn, isDomainName(fqdn) && isHostName(name)
}

func isHostName(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || strings.ContainsFunc(label, isInvalidHostNameRune) {
			return false
		}
	}
	return true
}

func isInvalidHostNameRune(r rune) bool {
	switch {
	case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '-', r == '_':
		return false
	}
	return true
}

// addrFQDN returns the name that encodes the address itself, such as
// 0a000001.addr.dc1.consul for 10.0.0.1.
func addrFQDN(ip netip.Addr, dc, zone string) string {
	return hex.EncodeToString(ip.AsSlice()) + ".addr." + dc + "." + zone
}
