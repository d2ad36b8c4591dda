package dns

import (
	"slices"
	"sort"

	"github.com/miekg/dns"
)

const (
	// udpReceiveSize is the largest message that the server accepts over UDP, in bytes.
	// Common networks do not fragment messages of this size (RFC 9715, section 3.1 and
	// appendix A). Replies may be larger, because the client knows its network and
	// advertises the size that it accepts.
	udpReceiveSize = 1400
	// maxUDPPayload is the largest UDP payload: 65,535 bytes minus the headers of IPv4
	// and UDP.
	maxUDPPayload = dns.MaxMsgSize - 28
	// minRecordSize is the size of the smallest answer record: a compressed name (2),
	// type, class, TTL and length (10), and an IPv4 address (4).
	minRecordSize = 16
	// minSRVSize is the size of the smallest SRV record, whose data is priority, weight
	// and port (6), and an uncompressed name (3).
	minSRVSize = 21
)

// A record is one answer together with the additional records that the client would
// otherwise query next.
type record struct {
	answer []dns.RR        // one RR, preceded by any aliases that lead to it; may be node metadata
	addrs  []dns.RR        // addresses of an SRV record's target
	meta   func() []dns.RR // builds the optional node metadata; nil if there is none
}

// replyLimits specifies how much of an answer can be sent.
type replyLimits struct {
	size      int  // maximum message size in bytes
	answers   int  // upper bound on the records that can fit
	instances int  // maximum number of records for service instances
	truncate  bool // whether to set the TC bit when records are omitted
}

// limitsFor returns the limits for a reply to q.
func (h *Handler) limitsFor(q *dns.Msg, transport Transport) replyLimits {
	size, opt := dns.MinMsgSize, q.IsEdns0()
	if transport == TCP {
		size = dns.MaxMsgSize
	} else if opt != nil { // over UDP, the client chooses the size
		size = min(max(int(opt.UDPSize()), dns.MinMsgSize), maxUDPPayload)
	}
	maxRecords := size / minRecordSize
	limits := replyLimits{size: size, answers: maxRecords, instances: maxRecords}
	// TC means "retry over TCP" (RFC 2181, section 9). Over TCP, it would only make the
	// client discard the best answer available.
	limits.truncate = transport != TCP && (h.cfg.UDP.Truncate || h.cfg.UDP.OfferTCP && opt != nil)
	// The client has no EDNS0, or advertises no more than the 512-byte minimum.
	if size == dns.MinMsgSize {
		limits.instances = min(maxRecords, h.cfg.UDP.AnswerLimit)
	}
	return limits
}

// fillReply adds the records in found to r and truncates r to its size limit. It treats
// all query types alike (Consul issue 17228). It first drops metadata and address
// records from the end, since the client can query for those separately. If the answers
// still do not all fit, it keeps as many as fit together with their addresses, because
// the client may have no other way to connect. If any answer fits, the reply contains
// at least one (Consul issues 1931, 2335).
func fillReply(r *dns.Msg, found []record, limits replyLimits) {
	total := len(found)
	found = found[:min(len(found), limits.answers)]
	opt := r.Extra // the OPT record, if any
	setRecords(r, found, opt)
	addMeta(r, found, limits.size)
	answersBefore := len(r.Answer)
	shrink(r, limits.size)
	missing := len(found) < total || len(r.Answer) < answersBefore
	// If shrink dropped answers, it dropped all their addresses first. Find the largest
	// number of answers that fit together with their addresses.
	if len(r.Answer) < answersBefore && len(found[0].addrs) > 0 {
		n := sort.Search(len(r.Answer), func(n int) bool {
			setRecords(r, found[:n+1], opt)
			return r.Len() > limits.size
		})
		setRecords(r, found[:n], opt)
	}
	if len(found) > 0 && len(r.Answer) == 0 {
		r.Answer = firstThatFits(r, found, limits.size)
		// Set TC even if the configuration disables it. Otherwise the client would take
		// the empty answer to mean that no records exist.
		limits.truncate = limits.truncate || len(r.Answer) == 0
	}
	r.Truncated = missing && limits.truncate
}

// setRecords sets the answer section of r to the answers in found, and its additional
// section to opt and their addresses.
func setRecords(r *dns.Msg, found []record, opt []dns.RR) {
	r.Answer = slices.Grow(r.Answer[:0], len(found))
	r.Extra = slices.Clip(opt)
	if len(found) > 0 && found[0].addrs != nil {
		r.Extra = slices.Grow(r.Extra, len(found))
	}
	for _, f := range found {
		r.Answer = append(r.Answer, f.answer...)
		r.Extra = append(r.Extra, f.addrs...)
	}
}

// addMeta adds node metadata for as long as it may still fit in size bytes. Building
// metadata costs more than the rest of a reply, and an answer for a large service has
// no room for it anyway.
func addMeta(r *dns.Msg, found []record, size int) {
	if !slices.ContainsFunc(found, func(f record) bool { return f.meta != nil }) {
		return
	}
	remaining := size - r.Len()
	for _, f := range found {
		if f.meta == nil || remaining <= 0 {
			continue
		}
		for _, rr := range f.meta() {
			remaining -= dns.Len(rr) - len(rr.Header().Name) // the name may be compressed
			r.Extra = append(r.Extra, rr)
		}
	}
}

// shrink drops records from the end of r until it fits into size bytes.
func shrink(r *dns.Msg, size int) {
	r.Truncate(size)
	r.Compress = true // Truncate disables compression if the message fits without it
}

// firstThatFits returns the first answer that fits in r on its own, or nil if none
// does.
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
