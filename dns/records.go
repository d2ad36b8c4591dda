package dns

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// header returns the header of a record of the class IN. ttl is in seconds.
func header(owner string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// soa returns the zone's start of authority. Its serial never changes: it tells
// secondary servers when to transfer the zone again, but this zone cannot be
// transferred.
func (h *Handler) soa(owner, zone string) dns.RR {
	t := h.cfg.SOA
	return &dns.SOA{
		Hdr:     header(owner, dns.TypeSOA, seconds(t.MinTTL)),
		Ns:      "ns." + zone,
		Mbox:    "hostmaster." + zone,
		Serial:  1,
		Refresh: seconds(t.Refresh),
		Retry:   seconds(t.Retry),
		Expire:  seconds(t.Expire),
		Minttl:  seconds(t.MinTTL),
	}
}

// ipRRs returns the A or AAAA record for the address.
func ipRRs(owner string, ip netip.Addr, ttl uint32) []dns.RR {
	if ip = ip.Unmap(); ip.Is4() {
		return []dns.RR{&dns.A{Hdr: header(owner, dns.TypeA, ttl), A: ip.AsSlice()}}
	}
	return []dns.RR{&dns.AAAA{Hdr: header(owner, dns.TypeAAAA, ttl), AAAA: ip.AsSlice()}}
}

// ip answers with the address, if the question asks for its family.
func (l *lookup) ip(ipRecords netip.Addr, ttl uint32) []record {
	rrs := ipRRs(l.owner, ipRecords, ttl)
	if l.qtype != dns.TypeANY && l.qtype != rrs[0].Header().Rrtype {
		return nil
	}
	return []record{{answer: rrs}}
}

// The limits for metadata in one answer. The rest is left out.
const (
	maxMeta     = 64   // pairs of a node
	maxMetaText = 1024 // bytes of a pair
	maxString   = 255  // bytes of a string in a TXT record (RFC 1035, 3.3)
)

// metaRRs returns a TXT record k=v for each pair of the node's metadata (RFC
// 1464), sorted by key. If the key begins with "rfc1035-", the record has only
// the value.
func metaRRs(owner string, n *catalog.Node, ttl uint32) []dns.RR {
	if len(n.Meta) == 0 {
		return nil
	}
	var rrs []dns.RR
	for _, k := range slices.Sorted(maps.Keys(n.Meta)) {
		text := n.Meta[k]
		if !strings.HasPrefix(strings.ToLower(k), "rfc1035-") {
			text = quoteAttribute(k) + "=" + text
		}
		if len(text) > maxMetaText || len(rrs) == maxMeta {
			continue
		}
		rrs = append(rrs, &dns.TXT{Hdr: header(owner, dns.TypeTXT, ttl), Txt: splitTXT(text)})
	}
	return rrs
}

// quoteAttribute quotes the characters that RFC 1464 reserves in the name of an
// attribute: "=", which ends it, "`", which quotes, and blanks at both ends,
// which would be removed.
func quoteAttribute(name string) string {
	name = quoteReserved.Replace(name)
	inner := strings.Trim(name, " \t")
	lead, trail, _ := strings.Cut(name, inner)
	if inner == "" {
		return quoteBlanks.Replace(name)
	}
	return quoteBlanks.Replace(lead) + inner + quoteBlanks.Replace(trail)
}

var (
	quoteReserved = strings.NewReplacer("`", "``", "=", "`=")
	quoteBlanks   = strings.NewReplacer(" ", "` ", "\t", "`\t")
	escapeText    = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
)

// splitTXT splits text into strings for a TXT record, escaped as miekg/dns
// expects them.
func splitTXT(text string) []string {
	var parts []string
	for len(text) > maxString {
		parts = append(parts, escapeText.Replace(text[:maxString]))
		text = text[maxString:]
	}
	return append(parts, escapeText.Replace(text))
}
