package dns

import (
	"slices"
	"sort"

	"github.com/miekg/dns"
)

const (
	// udpReceiveSize is the largest message that we accept over UDP, in bytes. Common
	// networks do not fragment it (RFC 9715, 3.1 and appendix A). What we send may
	// be larger: the client knows its network, and says how much it accepts.
	udpReceiveSize = 1400
	// maxUDP is the largest UDP payload: 65,535 bytes minus the headers of IPv4
	// and UDP.
	maxUDP = dns.MaxMsgSize - 28
	// minRecordSize is the size of the smallest answer: a compressed name (2),
	// type, class, TTL and length (10), and an IPv4 address (4).
	minRecordSize = 16
	// minSRVSize is the same for an SRV record: priority, weight and port (6), and
	// a name that is not compressed (3).
	minSRVSize = 21
)

// A record is one answer, with the additional records that the client would ask
// for next.
type record struct {
	answer []dns.RR        // one, with the aliases that lead to it, or the metadata of a node
	addrs  []dns.RR        // the addresses of a SRV record's target
	meta   func() []dns.RR // optional metadata of the node; nil if there is none
}

// A replyLimits says how much of an answer can be sent.
type replyLimits struct {
	size      int  // bytes of the whole message
	answers   int  // records; more cannot fit
	instances int  // records that each stand for an instance of a service
	truncate  bool // whether to say by the TC bit that records are missing
}

// maxReplySize returns the maximum size of a reply to q, in bytes. Over UDP, the
// client decides.
func maxReplySize(q *dns.Msg, transport Transport) int {
	if transport == TCP {
		return dns.MaxMsgSize
	}
	if opt := q.IsEdns0(); opt != nil {
		return min(max(int(opt.UDPSize()), dns.MinMsgSize), maxUDP)
	}
	return dns.MinMsgSize
}

// limitsFor returns how much of an answer fits into a reply to q.
func (h *Handler) limitsFor(q *dns.Msg, transport Transport) replyLimits {
	size := maxReplySize(q, transport)
	maxRecords := size / minRecordSize
	limits := replyLimits{size: size, answers: maxRecords, instances: maxRecords}
	if transport == TCP {
		// TC means "ask again over TCP" (RFC 2181, 9). Over TCP it would only
		// make the client discard the best answer that it can get.
		return limits
	}
	limits.truncate = h.cfg.UDP.Truncate || h.cfg.UDP.OfferTCP && q.IsEdns0() != nil
	if size == dns.MinMsgSize {
		limits.instances = min(maxRecords, h.cfg.UDP.AnswerLimit)
	}
	return limits
}

// fillReply puts the found records into r and cuts r to its size. It treats all
// types of questions alike (issue 17228). First it drops metadata and
// addresses, from the end, which the client can ask for. If there is no room for
// all answers, it keeps as many as fit together with their addresses: such a
// client may have nothing else to connect to. If any answer fits, the reply has
// one (issues 1931, 2335).
func fillReply(r *dns.Msg, found []record, limits replyLimits) {
	total := len(found)
	found = found[:min(len(found), limits.answers)]
	opt := r.Extra // our OPT record, if any
	setRecords(r, found, opt)
	addMeta(r, found, limits.size)
	before := len(r.Answer)
	shrink(r, limits.size)
	missing := len(found) < total || len(r.Answer) < before
	if len(r.Answer) < before && len(found[0].addrs) > 0 {
		n := sort.Search(len(r.Answer), func(n int) bool {
			setRecords(r, found[:n+1], opt)
			return r.Len() > limits.size
		})
		setRecords(r, found[:n], opt)
	}
	if len(found) > 0 && len(r.Answer) == 0 {
		r.Answer = firstThatFits(r, found, limits.size)
		// Set TC even if the configuration turns it off: the client would
		// believe that an empty answer means "there are none".
		limits.truncate = limits.truncate || len(r.Answer) == 0
	}
	r.Truncated = missing && limits.truncate
}

// setRecords makes the found records the answer of r, with their addresses and opt as
// additional records.
func setRecords(r *dns.Msg, found []record, opt []dns.RR) {
	r.Answer = slices.Grow(r.Answer[:0], len(found))
	r.Extra = slices.Clone(opt)
	for _, f := range found {
		r.Answer = append(r.Answer, f.answer...)
		r.Extra = append(r.Extra, f.addrs...)
	}
}

// addMeta adds metadata while it may fit into size bytes. Making metadata costs
// more than the rest of a reply, and an answer about a large service has no
// room for it.
func addMeta(r *dns.Msg, found []record, size int) {
	found = slices.DeleteFunc(slices.Clone(found), func(f record) bool { return f.meta == nil })
	if len(found) == 0 {
		return
	}
	remaining := size - r.Len()
	for i := 0; i < len(found) && remaining > 0; i++ {
		for _, rr := range found[i].meta() {
			remaining -= dns.Len(rr) - len(rr.Header().Name) // the name may have been there before
			r.Extra = append(r.Extra, rr)
		}
	}
}

// shrink drops records from the end of r until it fits into size bytes.
func shrink(r *dns.Msg, size int) {
	r.Truncate(size)
	r.Compress = true // Truncate turns it off for messages that fit without
}

// firstThatFits returns the answer of the first record that fits into r alone,
// or nil if there is none.
func firstThatFits(r *dns.Msg, found []record, size int) []dns.RR {
	trial := *r
	for _, f := range found {
		if trial.Answer = f.answer[:1]; trial.Len() <= size {
			return trial.Answer
		}
	}
	return nil
}

func countOPT(m *dns.Msg) int {
	n := 0
	for _, rr := range m.Extra {
		if rr.Header().Rrtype == dns.TypeOPT {
			n++
		}
	}
	return n
}
