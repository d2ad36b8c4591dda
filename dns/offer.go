package dns

import (
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// The TC bit offers TCP to a client. Most resolvers throw the answer away then,
// and if TCP does not work they ask again over UDP (Go, unbound, HAProxy). The
// second time, they get the part that fits, without the TC bit:
//
//	client                       server
//	  │ web? over UDP ────────────▶ │
//	  │ ◀── 74 of 130 addresses, TC │  an offer, which the server remembers
//	  │ TCP ──────────────▶ refused │  such as a container with a port for UDP only
//	  │ web? over UDP ────────────▶ │  so this client cannot use TCP
//	  │ ◀────── 74 of 130 addresses │

// offerTTL is how long a client is not offered TCP again, at least. It is at
// most twice as long.
const offerTTL = 30 * time.Second

// maxOffers bounds the memory for offers. Beyond it, old ones are forgotten
// early.
const maxOffers = 4096

// An offer is what a client was asking when it was offered TCP.
type offer struct {
	client   netip.Addr
	question dns.Question
	size     uint16 // the client's UDP size tells programs on one machine apart
}

func offerFor(q *dns.Msg, client netip.Addr) offer {
	o := offer{client: client, question: q.Question[0]}
	o.question.Name = dns.CanonicalName(o.question.Name)
	if opt := q.IsEdns0(); opt != nil {
		o.size = opt.UDPSize()
	}
	return o
}

// offerSet are those that clients have not taken. The zero value is ready.
type offerSet struct {
	mu        sync.Mutex
	current   map[offer]bool // made since
	previous  map[offer]bool // made before, but not more than offerTTL
	rotatedAt time.Time      // when young was empty
}

// add reports whether the client has no such offer yet, and remembers this one.
func (o *offerSet) add(now time.Time, key offer) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if age := now.Sub(o.rotatedAt); age >= offerTTL || len(o.current) >= maxOffers {
		if o.previous = o.current; age >= 2*offerTTL {
			o.previous = nil
		}
		o.current, o.rotatedAt = map[offer]bool{}, now
	}
	if o.current[key] || o.previous[key] {
		return false
	}
	o.current[key] = true
	return true
}

// remove notes that the client came over TCP, so it can be offered that again.
func (o *offerSet) remove(key offer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.current, key)
	delete(o.previous, key)
}

// offersTCP reports whether the TC bit of the reply is only an offer: the client
// can use the reply as it is.
func (h *Handler) offersTCP(r *dns.Msg) bool {
	return r.Truncated && r.Authoritative && len(r.Answer) > 0 && !h.cfg.UDP.Truncate
}
