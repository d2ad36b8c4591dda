package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/lib/wire"
)

// maxExchanges bounds the exchanges over streams that are under way.
const maxExchanges = 64

var (
	errTimeout         = errors.New("no answer over the stream in time")
	errBusy            = errors.New("too many exchanges over streams are under way")
	errUnexpectedReply = errors.New("an answer that was not asked for")
)

// purpose says what an exchange over a stream is for.
type purpose uint8

const (
	forProbe    purpose = iota // fallback ping
	forPushPull                // periodic exchange of state, or reconnect
	forJoin                    // either exchange of a join
)

// An exchange is a Stream whose reply has not come yet.
type exchange struct {
	id      StreamID
	purpose purpose
	due     time.Duration // when it fails without a reply
	seq     sequence      // forProbe
	join    *join         // forJoin
}

// startExchange asks the driver to send body to an address over a stream. It
// returns false if too many exchanges are under way.
func (p *Pool) startExchange(x exchange, to netip.AddrPort, body []byte) bool {
	if len(p.exchanges) >= maxExchanges {
		p.stats.Dropped.Full++
		return false
	}
	p.lastID++
	x.id = p.lastID
	p.exchanges = append(p.exchanges, x)
	p.stats.Traffic.Streams++
	p.out.Streams = append(p.out.Streams, Stream{ID: x.id, To: to, Data: p.frame(body)})
	return true
}

// frame makes a complete message out of sections.
func (p *Pool) frame(body []byte) []byte {
	b := make([]byte, 0, fixedHeaderSize+1+len(p.cfg.Label)+len(body))
	return p.countBytesOut(setChecksum(append(appendHeader(b, p.cfg.Label), body...)))
}

// countBytesOut counts the bytes of a message that is about to be sent over a
// stream.
func (p *Pool) countBytesOut(b []byte) []byte {
	p.stats.Traffic.BytesOut += uint64(len(b))
	return b
}

// tickStreams ends the exchanges that took too long.
func (p *Pool) tickStreams() {
	for {
		i := slices.IndexFunc(p.exchanges, func(x exchange) bool { return p.now >= x.due })
		if i < 0 {
			return
		}
		p.finishExchange(p.exchanges[i].id, nil, errTimeout)
	}
}

// StreamReply ends an exchange that a Stream effect asked for. b is the frame
// that came back; otherwise err says why none did. A reply to an exchange that
// has ended or never existed is ignored.
func (p *Pool) StreamReply(now time.Duration, id StreamID, b []byte, err error) {
	p.setNow(now)
	if !p.departure.done {
		p.finishExchange(id, b, err)
	}
}

// finishExchange removes an exchange and handles its result.
func (p *Pool) finishExchange(id StreamID, b []byte, err error) {
	i := slices.IndexFunc(p.exchanges, func(x exchange) bool { return x.id == id })
	if i < 0 {
		return
	}
	x := p.exchanges[i]
	p.exchanges = slices.Delete(p.exchanges, i, i+1)
	var sections []section
	if err == nil {
		sections, err = p.decodeStream(b)
	}
	if err == nil && len(sections) == 0 {
		err = errUnexpectedReply
	}
	if err != nil {
		p.stats.Traffic.StreamErrors++
	} else {
		p.recordContact()
	}
	switch x.purpose {
	case forProbe:
		if err == nil && sections[0].kind == kindAck && sections[0].probe.seq == x.seq {
			p.handleAck(x.seq)
		}
	case forPushPull:
		if err == nil {
			p.merge(sections)
		}
	case forJoin:
		p.handleJoinReply(x.join, sections, err)
	}
}

// decodeStream decodes a message from a stream.
func (p *Pool) decodeStream(b []byte) ([]section, error) {
	p.stats.Traffic.BytesIn += uint64(len(b))
	if len(b) > MaxStream {
		p.stats.Dropped.Oversized++
		return nil, fmt.Errorf("message of %d bytes, at most %d", len(b), MaxStream)
	}
	return p.decodeMessage(nil, b)
}

// IsState reports whether a request over a stream brings all that another
// member knows, and so asks for all that this one knows. In a large group such
// a request takes as long as thousands of others. So a driver should serve
// only a few at a time.
func IsState(b []byte) bool {
	r := wire.NewReader(b)
	r.Take(fixedHeaderSize)
	r.Bytes(MaxLabel)
	return sectionKind(r.Byte()) == kindMembers
}

// StreamRequest handles a Stream that another member has opened, and returns
// the frame to write back. An error says what is wrong with the request. The
// driver then closes the connection. The Pool does not keep b.
func (p *Pool) StreamRequest(now time.Duration, from netip.AddrPort, b []byte) (reply []byte, err error) {
	p.setNow(now)
	sections, err := p.decodeStream(b)
	if err != nil {
		return nil, fmt.Errorf("swim: serve stream from %v: %w", from, err)
	}
	p.recordContact()
	if p.departure.done {
		return nil, fmt.Errorf("swim: serve stream from %v: this member has left", from)
	}
	for i := range sections {
		switch s := &sections[i]; s.kind {
		case kindPing:
			if string(s.probe.target) == p.self.Name {
				return p.frame(appendAck(nil, kindAck, s.probe.seq, nil)), nil
			}
			p.stats.Dropped.Misdirected++
		case kindJoin:
			return p.frame(p.handleJoinRequest(s.node)), nil
		case kindMembers:
			if err := p.checkAdmission(s.records); err != nil {
				return nil, fmt.Errorf("swim: serve stream from %v: %w", from, err)
			}
			p.merge(sections)
			return p.frame(p.encodeState()), nil
		}
	}
	return nil, fmt.Errorf("swim: serve stream from %v: nothing to answer in it", from)
}
