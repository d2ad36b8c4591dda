package dns

import (
	"context"
	"errors"
	"fmt"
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
func (l *lookup) recurse(ctx context.Context, q *dns.Msg) *dns.Msg {
	req := new(dns.Msg).SetQuestion(l.owner, l.qtype)
	req.Id = uint16(l.rng.Uint32())
	req.RecursionDesired, req.CheckingDisabled = q.RecursionDesired, q.CheckingDisabled
	req.AuthenticatedData = q.AuthenticatedData
	if opt := q.IsEdns0(); opt != nil {
		// EDNS0 is hop-by-hop (RFC 6891, section 6.2.6), so send our own OPT record.
		req.SetEdns0(uint16(min(l.limits.size, udpReceiveSize)), opt.Do())
		echoSubnet(req, q, 0)
	}
	resp := l.exchange(ctx, req, l.transport)
	if resp == nil {
		return l.h.failureReply(q, errNoRecursor)
	}
	r := l.h.emptyReply(q, resp.Rcode)
	if s := subnetOf(resp); s != nil {
		echoSubnet(r, q, s.SourceScope)
	}
	if e := optionOf[*dns.EDNS0_EDE](resp); e != nil {
		addOption(r, &dns.EDNS0_EDE{InfoCode: e.InfoCode}) // the text might not fit
	}
	r.Truncated, r.AuthenticatedData = resp.Truncated, resp.AuthenticatedData
	r.Answer, r.Ns = resp.Answer, resp.Ns
	r.Extra = append(withoutHopByHop(resp.Extra), r.Extra...)
	shrink(r, l.limits.size)
	return r
}

// exchange returns a recursor's positive or negative answer to q, or nil if there is
// none. A Handler on its own has no clock, so it asks one recursor at a time.
func (l *lookup) exchange(ctx context.Context, q *dns.Msg, transport Transport) *dns.Msg {
	if l.h.cfg.Recursion.Exchange == nil {
		return nil
	}
	servers := l.h.cfg.Recursion.Servers
	if l.h.cfg.Recursion.Strategy == Random {
		servers = slices.Clone(servers)
		l.rng.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	}
	if l.server != nil {
		if !l.optional {
			ctx = l.server.stopped // Limits.Time must not shorten a recursor's timeout
		}
		return l.forward(ctx.Done(), q, transport, servers)
	}
	for _, server := range servers {
		r, err := l.h.queryRecursor(ctx, q, transport, server)
		if err == nil {
			return r
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil
}

// queryRecursor sends q to one recursor and returns its reply, if any. The error is nil
// only for a positive or negative answer.
func (h *Handler) queryRecursor(ctx context.Context, q *dns.Msg, transport Transport, server string) (*dns.Msg, error) {
	r, err := h.cfg.Recursion.Exchange(ctx, q, transport, server)
	// A recursor that does not support EDNS0 replies with FORMERR or NOTIMP and no OPT
	// record (RFC 6891, section 7; RFC 2671, section 5.3).
	lacksOPT := err == nil && r != nil && q.IsEdns0() != nil && r.IsEdns0() == nil
	if lacksOPT && (r.Rcode == dns.RcodeFormatError || r.Rcode == dns.RcodeNotImplemented) {
		plain := *q
		plain.Extra = nil
		r, err = h.cfg.Recursion.Exchange(ctx, &plain, transport, server)
	}
	switch {
	case err != nil:
		return nil, err
	case r != nil && r.Rcode != dns.RcodeSuccess && r.Rcode != dns.RcodeNameError:
		return r, fmt.Errorf("the response code is %s", dns.RcodeToString[r.Rcode])
	case r == nil || !isReplyTo(r, q):
		return nil, errors.New("the reply does not match the query")
	}
	return r, nil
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
