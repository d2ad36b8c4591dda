package dns

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/panics"
)

const (
	// headerSize is the length of a message's header (RFC 1035, section 4.1.1).
	headerSize = 12
	// maxQuerySize limits the cost of decoding a query, in which two bytes can stand for a
	// name of 255. A real query has a few hundred bytes.
	maxQuerySize = 4096
)

// A worker serves one query at a time: the datagrams of one goroutine, or the queries of
// one TCP connection.
type worker struct {
	server    *Server // nil if a Handler is used on its own
	transport Transport
	rng       *rand.Rand
	// turn is a lock that a TCP query holds until its reply is sent, except while it
	// waits for recursors. It is nil for UDP.
	turn chan struct{}
}

// respond returns the encoded reply to a message, or nil if the message must be ignored.
// It uses buf if that is large enough.
func (w *worker) respond(message []byte, from netip.Addr, buf []byte) (reply []byte) {
	const responseBit = 0x80 // in the third byte
	if len(message) < headerSize || message[2]&responseBit != 0 {
		return nil
	}
	h, q := w.server.handler.Load(), new(dns.Msg)
	var err error
	defer func() {
		if err != nil {
			reply, _ = h.failureReply(q, errInternal).Pack()
		}
	}()
	defer panics.Recover(w.server.log, &err)
	if len(message) > maxQuerySize {
		message = message[:headerSize] // no question results in FORMERR
	}
	if q.Unpack(message) != nil {
		// An error after the question is most likely in the OPT record. A FORMERR without
		// one would mean that EDNS0 is unsupported (RFC 6891, section 7).
		hasOPT := len(q.Question) > 0 && message[headerSize-1] > 0 // the count of additional records
		*q = dns.Msg{MsgHdr: q.MsgHdr}                             // no question results in FORMERR
		if hasOPT {
			q.SetEdns0(dns.MinMsgSize, false)
		}
	}
	if w.transport == TCP && len(q.Question) > 0 {
		w.server.offers.accept(offerKeyOf(q, from))
	}
	r := w.handleQuery(h, q, from)
	if h.offersTCP(r) {
		r.Truncated = w.server.offers.shouldOffer(offerKeyOf(q, from))
	}
	if reply, err = r.PackBuffer(buf); err != nil {
		w.server.log.Debug("cannot encode DNS reply", "to", from, "error", err)
	}
	return reply
}

// handleQuery returns the reply to q, within the server's Limits.
func (w *worker) handleQuery(h *Handler, q *dns.Msg, from netip.Addr) *dns.Msg {
	s := w.server
	if !s.admit(&s.queries, &s.waiting, s.limits.Queries) {
		return h.failureReply(q, errOverloaded)
	}
	defer s.queries.Add(-1)
	start := time.Now()
	defer s.latencies.AddSince(start)
	if len(q.Question) > 0 && q.Question[0].Qtype == dns.TypePTR {
		defer s.ptrLatencies.AddSince(start)
	}
	return h.reply(s.timeoutFrom(start), w, q, from)
}

// A timeout is a context that expires Limits.Time after start.
type timeout struct {
	ctx    context.Context
	cancel context.CancelFunc // not called, because any number of queries may use ctx
	start  time.Time
}

// timeoutFrom returns the context for a query that arrives now. Queries that arrive
// within 1/400 of Limits.Time (10 ms by default) share one, and with it one timer.
func (s *Server) timeoutFrom(now time.Time) context.Context {
	t := s.timeout.Load()
	if t == nil || now.Sub(t.start) > s.limits.Time/400 {
		t = &timeout{start: now}
		t.ctx, t.cancel = context.WithDeadline(s.stopped, now.Add(s.limits.Time))
		s.timeout.Store(t)
	}
	return t.ctx
}
