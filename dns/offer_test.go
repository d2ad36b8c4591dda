package dns

import (
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
)

func TestTCPOfferIsNotRepeatedUntilItExpires(t *testing.T) {
	var o offerSet
	now := time.Unix(1000, 0)
	web := newQuery("Web.service.consul.", dns.TypeA).SetEdns0(1232, false)
	client := netip.MustParseAddr("192.0.2.1")
	checkOffered := func(q *dns.Msg, client netip.Addr, want bool, desc string) {
		t.Helper()
		if got := o.add(now, offerFor(q, client)); got != want {
			t.Errorf("%s: offered = %v, want %v", desc, got, want)
		}
	}
	checkOffered(web, client, true, "first query")
	checkOffered(newQuery("web.service.CONSUL.", dns.TypeA).SetEdns0(1232, false), client, false, "repeated query")
	checkOffered(newQuery("web.service.consul.", dns.TypeAAAA).SetEdns0(1232, false), client, true, "another type")
	checkOffered(newQuery("web.service.consul.", dns.TypeA).SetEdns0(4096, false), client, true, "another program")
	checkOffered(web, netip.MustParseAddr("192.0.2.2"), true, "another client")

	o.remove(offerFor(web, client))
	checkOffered(web, client, true, "after a retry over TCP")

	now = now.Add(offerTTL)
	checkOffered(web, client, false, "half a minute later")
	now = now.Add(offerTTL)
	checkOffered(web, client, true, "a minute later")
	now = now.Add(time.Hour)
	checkOffered(web, client, true, "an hour later")
}

func TestOfferSetIsBounded(t *testing.T) {
	var o offerSet
	key := offerFor(newQuery("web.service.consul.", dns.TypeA), netip.Addr{})
	for i := range 5 * maxOffers {
		key.size = uint16(i)
		o.add(time.Unix(1000, 0), key)
	}
	if n := len(o.current) + len(o.previous); n > 2*maxOffers {
		t.Errorf("%d offers retained, want at most 2*maxOffers", n)
	}
}
