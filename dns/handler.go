package dns

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"

	"github.com/miekg/dns"
)

// A Transport is the protocol that carries a query and its reply.
type Transport uint8

// The two transports of RFC 1035, section 4.2.
const (
	UDP Transport = iota
	TCP
)

// These errors explain why there is no answer. rcodeOf maps them to response codes.
var (
	errNoName           = errors.New("no such name")
	errNotAuthoritative = errors.New("name is outside the local zones")
	errUnavailable      = errors.New("answer is temporarily unavailable")
)

// A Handler answers DNS queries from a Source. It keeps no state between queries and is
// safe for concurrent use.
type Handler struct {
	cfg     Config
	src     Source
	sampler Sampler // src, or an adapter if src cannot sample
}

// NewHandler returns a Handler that answers from src. It returns an error if cfg is
// invalid.
func NewHandler(cfg Config, src Source) (*Handler, error) {
	cfg, err := cfg.normalize()
	if err != nil {
		return nil, err
	}
	return &Handler{cfg: cfg, src: src, sampler: samplerOf(src)}, nil
}

// Reply returns the reply to q, within the size that q and the transport allow. It
// returns nil if q is itself a reply, because two servers could otherwise reply to each
// other forever. rng determines the order of the records. Beyond its arguments, the
// reply depends only on the Source and, for other zones, the Exchange.
func (h *Handler) Reply(ctx context.Context, rng *rand.Rand, q *dns.Msg, transport Transport) *dns.Msg {
	return h.ReplyTo(ctx, rng, q, transport, netip.Addr{})
}

// ReplyTo is like Reply but takes the client's address, which a prepared query may use
// to sort instances. The zero Addr means that the address is unknown.
func (h *Handler) ReplyTo(ctx context.Context, rng *rand.Rand, q *dns.Msg, transport Transport, from netip.Addr) *dns.Msg {
	if q.Response {
		return nil
	}
	if rcode := checkQuery(q); rcode != dns.RcodeSuccess {
		return h.emptyReply(q, rcode)
	}
	l := &lookup{h: h, rng: rng, transport: transport, limits: h.limitsFor(q, transport), client: clientOf(q, from)}
	l.setQuestion(q.Question[0].Name, q.Question[0].Qtype)
	var found []record
	var err error
	if l.zone != "" {
		found, err = l.localRecords(ctx)
	} else {
		found, err = l.reverseRecords(ctx)
	}
	switch {
	case errors.Is(err, errNotAuthoritative) && len(h.cfg.Recursion.Servers) > 0:
		return h.recurse(ctx, rng, q, transport)
	case errors.Is(err, errNotAuthoritative):
		return h.emptyReply(q, dns.RcodeRefused)
	}
	r := h.emptyReply(q, rcodeOf(err))
	if r.Rcode == dns.RcodeServerFailure {
		return r
	}
	r.Authoritative = true
	echoSubnet(r, q, l.clientSpecific)
	if len(found) == 0 {
		// A resolver caches a negative answer only if it includes an SOA record (RFC
		// 2308, sections 2.1 and 2.2).
		r.Ns = []dns.RR{h.soa(cmp.Or(l.apexName, l.zone), l.zone)}
	}
	fillReply(r, found, l.limits)
	return r
}

// rcodeOf maps an error to a response code.
func rcodeOf(err error) int {
	switch {
	case err == nil:
		return dns.RcodeSuccess
	case errors.Is(err, errNoName), errors.Is(err, ErrUnknownDatacenter):
		return dns.RcodeNameError
	}
	return dns.RcodeServerFailure
}

// checkQuery returns the response code for rejecting a malformed or unsupported query,
// or RcodeSuccess if q is acceptable.
func checkQuery(q *dns.Msg) int {
	switch {
	case q.Opcode != dns.OpcodeQuery:
		return dns.RcodeNotImplemented
	case len(q.Question) != 1, countOPT(q) > 1:
		return dns.RcodeFormatError
	case q.IsEdns0() != nil && q.IsEdns0().Version() != 0:
		return dns.RcodeBadVers
	case q.Question[0].Qtype == dns.TypeAXFR, q.Question[0].Qtype == dns.TypeIXFR:
		return dns.RcodeNotImplemented // zone transfers
	case q.Question[0].Qclass != dns.ClassINET:
		return dns.RcodeRefused
	}
	return dns.RcodeSuccess
}

// emptyReply returns a reply to q that contains only the question section, plus an
// EDNS0 record if q has one.
func (h *Handler) emptyReply(q *dns.Msg, rcode int) *dns.Msg {
	r := new(dns.Msg).SetRcode(q, rcode)
	r.Compress = true
	r.RecursionAvailable = len(h.cfg.Recursion.Servers) > 0
	if opt := q.IsEdns0(); opt != nil {
		r.SetEdns0(udpReceiveSize, opt.Do())
	}
	return r
}
