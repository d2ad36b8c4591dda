package dns

import (
	"cmp"
	"net/netip"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// Setting the TC bit offers the client a retry over TCP. Most resolvers then discard
// the answer, and if TCP does not work they retry over UDP (Go, unbound, HAProxy). That
// retry must get the records that fit, without the TC bit. But it has a new port and ID,
// and so looks like the first query of another caller on the same host, which must get
// the bit. The server therefore delays such a query until it knows whether TCP works:
//
//	host                         server
//	  │ web? over UDP ────────────▶ │
//	  │ ◀── 74 of 130 addresses, TC │  the offer
//	  │ web? over UDP ────────────▶ │  a retry or another caller, so it waits
//	  │ web? over TCP ────────────▶ │  the offer is accepted
//	  │ ◀── 74 of 130 addresses, TC │  no TC if the offer is not accepted in time
const (
	// offerDelay postpones the first offer. No query that arrives meanwhile can be a
	// retry, so simultaneous callers all get the TC bit, whatever the others do with it.
	offerDelay = 50 * time.Millisecond
	// acceptTimeout is how long a host has to accept an offer. It is below the shortest
	// timeout of common resolvers, which is one second.
	acceptTimeout = 500 * time.Millisecond
	// offerTTL is how long the outcome of an offer applies to further queries.
	offerTTL = time.Minute

	maxOffers  = 4096 // in each of two generations; the least recently used are forgotten
	maxDelayed = 1024 // queries; further ones get the TC bit immediately
)

// An offerKey identifies a host and a query.
type offerKey struct {
	client   netip.Addr
	question dns.Question
	size     uint16 // advertised UDP size; distinguishes programs on one host
}

func offerKeyOf(q *dns.Msg, client netip.Addr) offerKey {
	key := offerKey{client: client, question: q.Question[0]}
	key.question.Name = dns.CanonicalName(key.question.Name)
	if opt := q.IsEdns0(); opt != nil {
		key.size = opt.UDPSize()
	}
	return key
}

type offer struct {
	sendAt, expires time.Time
	accepted        bool
	onAccept        chan struct{} // closed when accepted is set
}

// An offerSet holds the recent offers. The zero value is ready to use.
type offerSet struct {
	mu                sync.Mutex
	current, previous map[offerKey]*offer
	delayed           int
}

// shouldOffer reports whether a truncated reply over UDP keeps its TC bit. It blocks for
// at most acceptTimeout.
func (s *offerSet) shouldOffer(key offerKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.find(key)
	wait := time.Until(o.sendAt)
	mayBeRetry := wait <= 0
	if mayBeRetry {
		wait += acceptTimeout
	}
	if o.accepted || wait <= 0 {
		return o.accepted
	}
	if s.delayed == maxDelayed {
		return true
	}
	s.delayed++
	s.mu.Unlock()
	select {
	case <-o.onAccept:
	case <-time.After(wait):
	}
	s.mu.Lock()
	s.delayed--
	return o.accepted || !mayBeRetry
}

// accept records a query over TCP.
func (s *offerSet) accept(key offerKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.find(key)
	if !o.accepted {
		close(o.onAccept)
	}
	o.accepted, o.expires = true, time.Now().Add(offerTTL)
}

// find returns the offer for key, which is new unless there is one that has not expired.
// The caller must hold s.mu.
func (s *offerSet) find(key offerKey) *offer {
	o := cmp.Or(s.current[key], s.previous[key])
	if now := time.Now(); o == nil || now.After(o.expires) {
		o = &offer{sendAt: now.Add(offerDelay), expires: now.Add(offerTTL), onAccept: make(chan struct{})}
	}
	if s.current == nil || len(s.current) == maxOffers {
		s.current, s.previous = map[offerKey]*offer{}, s.current
	}
	s.current[key] = o
	return o
}

// offersTCP reports whether the reply's TC bit is only an offer, meaning that the
// client can use the reply as is.
func (h *Handler) offersTCP(r *dns.Msg) bool {
	return r.Truncated && r.Authoritative && len(r.Answer) > 0 && !h.cfg.UDP.Truncate
}
