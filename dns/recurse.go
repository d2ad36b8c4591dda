package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"

	"github.com/miekg/dns"
)

// withPorts returns the addresses with the default DNS port added to those that have no
// port.
func withPorts(servers []string) ([]string, error) {
	var out []string
	for _, s := range servers {
		host, port, err := net.SplitHostPort(s)
		if err != nil {
			host, port = s, "53"
		}
		if host == "" || port == "" {
			return nil, fmt.Errorf("dns: recursor %q is not a valid address", s)
		}
		out = append(out, net.JoinHostPort(host, port))
	}
	return out, nil
}

// recurse forwards a query for another zone and returns the reply. The reply keeps its
// TC bit so that the client retries over TCP, and the retry is then also forwarded over
// TCP.
func (h *Handler) recurse(ctx context.Context, rng *rand.Rand, q *dns.Msg, transport Transport) *dns.Msg {
	size := maxReplySize(q, transport)
	req := new(dns.Msg).SetQuestion(q.Question[0].Name, q.Question[0].Qtype)
	req.Id = uint16(rng.Uint32())
	req.RecursionDesired, req.CheckingDisabled = q.RecursionDesired, q.CheckingDisabled
	if opt := q.IsEdns0(); opt != nil {
		// EDNS0 is hop-by-hop (RFC 6891, section 6.2.6), so send our own OPT record.
		req.SetEdns0(uint16(min(size, udpReceiveSize)), opt.Do())
	}
	resp := h.exchange(ctx, rng, req, transport)
	if resp == nil {
		return h.emptyReply(q, dns.RcodeServerFailure)
	}
	r := h.emptyReply(q, resp.Rcode)
	r.Truncated, r.AuthenticatedData = resp.Truncated, resp.AuthenticatedData
	r.Answer, r.Ns = resp.Answer, resp.Ns
	r.Extra = append(withoutHopByHop(resp.Extra), r.Extra...)
	shrink(r, size)
	return r
}

// exchange tries the recursors one at a time until one returns a positive or negative
// answer. It returns nil if none does.
func (h *Handler) exchange(ctx context.Context, rng *rand.Rand, q *dns.Msg, transport Transport) *dns.Msg {
	if h.cfg.Recursion.Exchange == nil {
		return nil
	}
	servers := h.cfg.Recursion.Servers
	if h.cfg.Recursion.Strategy == Random {
		servers = slices.Clone(servers)
		rng.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	}
	for _, server := range servers {
		r, err := h.queryRecursor(ctx, q, transport, server)
		if err == nil && r != nil && isReplyTo(r, q) && (r.Rcode == dns.RcodeSuccess || r.Rcode == dns.RcodeNameError) {
			return r
		}
		if ctx.Err() != nil {
			break // timed out, or the server is shutting down
		}
	}
	return nil
}

// queryRecursor sends q to one recursor. A recursor that does not support EDNS0 replies
// with FORMERR or NOTIMP and no OPT record (RFC 6891, section 7; RFC 2671, section
// 5.3), in which case queryRecursor retries without EDNS0.
func (h *Handler) queryRecursor(ctx context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error) {
	r, err := h.cfg.Recursion.Exchange(ctx, q, transport, server)
	if err != nil || r == nil || q.IsEdns0() == nil || r.IsEdns0() != nil ||
		r.Rcode != dns.RcodeFormatError && r.Rcode != dns.RcodeNotImplemented {
		return r, err
	}
	plain := *q
	plain.Extra = nil
	return h.cfg.Recursion.Exchange(ctx, &plain, transport, server)
}

// isReplyTo reports whether r matches the ID and question of q, which guards against
// forged or stray packets (RFC 5452, section 9.1).
func isReplyTo(r, q *dns.Msg) bool {
	return r.Response && r.Id == q.Id && len(r.Question) == 1 &&
		r.Question[0].Qtype == q.Question[0].Qtype && r.Question[0].Qclass == q.Question[0].Qclass &&
		dns.CanonicalName(r.Question[0].Name) == dns.CanonicalName(q.Question[0].Name)
}

// withoutHopByHop returns rrs without the hop-by-hop records OPT and TSIG (RFC 8945).
// miekg/dns does not truncate a reply that has a TSIG record.
func withoutHopByHop(rrs []dns.RR) []dns.RR {
	return slices.DeleteFunc(slices.Clone(rrs), func(rr dns.RR) bool {
		t := rr.Header().Rrtype
		return t == dns.TypeOPT || t == dns.TypeTSIG
	})
}
