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

// errNoName results in NXDOMAIN.
var errNoName = errors.New("no such name")

// A failure explains why a query gets neither a positive nor a negative answer.
type failure struct {
	rcode int
	info  uint16 // an extended error code (RFC 8914)
	text  string
}

func serverFailure(info uint16, text string) *failure {
	return &failure{dns.RcodeServerFailure, info, text}
}

func (f *failure) Error() string { return f.text }

var (
	errNotAuthoritative = &failure{dns.RcodeRefused, dns.ExtendedErrorCodeNotAuthoritative, "no recursors"}
	errUnavailable      = serverFailure(dns.ExtendedErrorCodeNoReachableAuthority, "the catalog is unavailable")
	errNoRecursor       = serverFailure(dns.ExtendedErrorCodeNoReachableAuthority, "no recursor answered")
	errAliasLoop        = serverFailure(dns.ExtendedErrorCodeOther, "aliases form a loop")
	errOverloaded       = serverFailure(dns.ExtendedErrorCodeOther, "too many queries")
	errInternal         = serverFailure(dns.ExtendedErrorCodeOther, "internal error")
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
func (h *Handler) ReplyTo(
	ctx context.Context, rng *rand.Rand, q *dns.Msg, transport Transport, from netip.Addr,
) *dns.Msg {
	if q.Response {
		return nil
	}
	return h.reply(ctx, &worker{transport: transport, rng: rng}, q, from)
}

func (h *Handler) reply(ctx context.Context, w *worker, q *dns.Msg, from netip.Addr) *dns.Msg {
	if rcode := checkQuery(q); rcode != dns.RcodeSuccess {
		return h.emptyReply(q, rcode)
	}
	l := &lookup{worker: w, h: h, limits: h.limitsFor(q, w.transport), client: clientOf(q, from)}
	l.setQuestion(q.Question[0].Name, q.Question[0].Qtype)
	var found []record
	var err error
	if l.zone != "" {
		found, err = l.localRecords(ctx)
	} else {
		found, err = l.reverseRecords(ctx)
	}
	rcode := dns.RcodeSuccess
	switch {
	case errors.Is(err, errNotAuthoritative) && len(h.cfg.Recursion.Servers) > 0:
		return l.recurse(ctx, q)
	case isNoName(err):
		rcode = dns.RcodeNameError
	case err != nil:
		return h.failureReply(q, err)
	}
	r := h.emptyReply(q, rcode)
	r.Authoritative = true
	echoSubnet(r, q, l.scope)
	if len(found) == 0 {
		// A resolver caches a negative answer only if it includes an SOA record (RFC
		// 2308, sections 2.1 and 2.2).
		r.Ns = []dns.RR{h.soa(cmp.Or(l.apexName, l.zone), l.zone)}
	}
	fillReply(r, found, l.limits)
	return r
}

// isNoName reports whether err proves that the name does not exist.
func isNoName(err error) bool {
	return errors.Is(err, errNoName) || errors.Is(err, ErrUnknownDatacenter)
}

// failureReply returns the reply to a query that failed with err. It does not reveal the
// text of a Source's error.
func (h *Handler) failureReply(q *dns.Msg, err error) *dns.Msg {
	f, ok := errors.AsType[*failure](err)
	if !ok {
		f = errUnavailable
	}
	r := h.emptyReply(q, f.rcode)
	addOption(r, &dns.EDNS0_EDE{InfoCode: f.info, ExtraText: f.text})
	return r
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
	case q.Question[0].Qclass != dns.ClassINET && q.Question[0].Qclass != dns.ClassANY:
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
