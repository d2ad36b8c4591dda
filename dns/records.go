package dns

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// header returns a record header of class IN. ttl is in seconds.
func header(owner string, rrtype uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: owner, Rrtype: rrtype, Class: dns.ClassINET, Ttl: ttl}
}

// soa returns the zone's SOA record. The serial number is constant: it tells secondary
// servers when to transfer the zone again, and this zone cannot be transferred.
func (h *Handler) soa(owner, zone string) dns.RR {
	t := h.cfg.SOA
	return &dns.SOA{
		Hdr:     header(owner, dns.TypeSOA, ttlSeconds(t.MinTTL)),
		Ns:      "ns." + zone,
		Mbox:    "hostmaster." + zone,
		Serial:  1,
		Refresh: ttlSeconds(t.Refresh),
		Retry:   ttlSeconds(t.Retry),
		Expire:  ttlSeconds(t.Expire),
		Minttl:  ttlSeconds(t.MinTTL),
	}
}

// ipRRs returns the A or AAAA record for the address.
func ipRRs(owner string, ip netip.Addr, ttl uint32) []dns.RR {
	if ip = ip.Unmap(); !ip.Is4() {
		return []dns.RR{&dns.AAAA{Hdr: header(owner, dns.TypeAAAA, ttl), AAAA: ip.AsSlice()}}
	}
	// Most replies consist of these records, so allocate the three parts together.
	r := &struct {
		ip  [4]byte
		a   dns.A
		rrs [1]dns.RR
	}{ip: ip.As4()}
	r.a, r.rrs[0] = dns.A{Hdr: header(owner, dns.TypeA, ttl), A: r.ip[:]}, &r.a
	return r.rrs[:]
}

// appendIP appends the record for ip if the query type matches its address family.
func (l *lookup) appendIP(found []record, ip netip.Addr, ttl uint32) []record {
	is4 := ip.Unmap().Is4()
	sameFamily := is4 && l.qtype == dns.TypeA || !is4 && l.qtype == dns.TypeAAAA
	if l.qtype == dns.TypeANY || sameFamily {
		found = append(found, record{answer: ipRRs(l.owner, ip, ttl)})
	}
	return found
}

// Limits on the node metadata in one answer. Entries that exceed them are omitted.
const (
	maxMetaEntries  = 64   // per node
	maxMetaEntryLen = 1024 // bytes of key and value
	maxTXTStringLen = 255  // bytes per string in a TXT record (RFC 1035, section 3.3)
)

// metaRRs returns a TXT record k=v for each entry of the node's metadata (RFC 1464),
// sorted by key. If the key begins with "rfc1035-", the record has only the value.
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
		if len(text) > maxMetaEntryLen || len(rrs) == maxMetaEntries {
			continue
		}
		rrs = append(rrs, &dns.TXT{Hdr: header(owner, dns.TypeTXT, ttl), Txt: splitTXT(text)})
	}
	return rrs
}

// quoteAttribute quotes the characters that RFC 1464 reserves in an attribute name:
// "=", which ends the name; "`", the quote character; and leading or trailing blanks,
// which would be stripped.
func quoteAttribute(name string) string {
	name = quoteReserved.Replace(name)
	inner := strings.Trim(name, " \t")
	lead, trail, _ := strings.Cut(name, inner) // if name is all blanks, it is the trail
	return quoteBlanks.Replace(lead) + inner + quoteBlanks.Replace(trail)
}

var (
	quoteReserved = strings.NewReplacer("`", "``", "=", "`=")
	quoteBlanks   = strings.NewReplacer(" ", "` ", "\t", "`\t")
	escapeText    = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
)

// splitTXT splits text into the strings of a TXT record, escaped as miekg/dns expects.
func splitTXT(text string) []string {
	var parts []string
	for len(text) > maxTXTStringLen {
		parts = append(parts, escapeText.Replace(text[:maxTXTStringLen]))
		text = text[maxTXTStringLen:]
	}
	return append(parts, escapeText.Replace(text))
}
