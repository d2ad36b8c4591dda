package dns

import (
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// Setting the TC bit offers the client a retry over TCP. Most resolvers then discard
// the answer, and if TCP does not work they retry over UDP (Go, unbound, HAProxy). The
// retry gets the records that fit, without the TC bit:
//
//	client                       server
//	  │ web? over UDP ────────────▶ │
//	  │ ◀── 74 of 130 addresses, TC │  the server records this offer
//	  │ TCP ──────────────▶ refused │  e.g., a container that publishes only UDP
//	  │ web? over UDP ────────────▶ │  so this client cannot use TCP
//	  │ ◀────── 74 of 130 addresses │

// offerTTL is the minimum time before a client is offered TCP again for the same query.
// The maximum is twice as long.
const offerTTL = 30 * time.Second

// maxOffers limits the memory used for offers. Beyond this number, old offers expire
// early.
const maxOffers = 4096

// An offer identifies a client and the query for which it was offered TCP.
type offer struct {
	client   netip.Addr
	question dns.Question
	size     uint16 // advertised UDP size; distinguishes programs on one machine
}

func offerFor(q *dns.Msg, client netip.Addr) offer {
	o := offer{client: client, question: q.Question[0]}
	o.question.Name = dns.CanonicalName(o.question.Name)
	if opt := q.IsEdns0(); opt != nil {
		o.size = opt.UDPSize()
	}
	return o
}

// An offerSet holds the offers that clients have not yet accepted, in two generations.
// The zero value is ready to use.
type offerSet struct {
	mu        sync.Mutex
	current   map[offer]bool // offers made since rotatedAt
	previous  map[offer]bool // offers from the previous generation
	rotatedAt time.Time      // when the current generation started
}

// add records an offer and reports whether it is new.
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

// remove deletes an offer after the client has retried over TCP, so that it can be
// offered TCP again.
func (o *offerSet) remove(key offer) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.current, key)
	delete(o.previous, key)
}

// offersTCP reports whether the reply's TC bit is only an offer, meaning that the
// client can use the reply as is.
func (h *Handler) offersTCP(r *dns.Msg) bool {
	return r.Truncated && r.Authoritative && len(r.Answer) > 0 && !h.cfg.UDP.Truncate
}
