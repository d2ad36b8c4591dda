package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"praetor/internal/lib/wire"
)

// maxExchanges limits the number of concurrent stream exchanges.
const maxExchanges = 64

var (
	errTimeout         = errors.New("timed out waiting for a stream reply")
	errBusy            = errors.New("too many concurrent stream exchanges")
	errUnexpectedReply = errors.New("unexpected stream reply")
)

// exchangePurpose identifies what a stream exchange is for.
type exchangePurpose uint8

const (
	forProbe    exchangePurpose = iota // fallback ping
	forPushPull                        // periodic push-pull or reconnect
	forJoin                            // either exchange of a join
)

// An exchange is a Stream that is waiting for its reply.
type exchange struct {
	id       StreamID
	purpose  exchangePurpose
	deadline time.Duration // when to stop waiting for the reply
	seq      sequence      // set for forProbe
	join     *join         // set for forJoin
}

// startExchange asks the driver to send body over a stream. It returns false if too
// many exchanges are in flight.
func (p *Pool) startExchange(x exchange, to netip.AddrPort, body []byte) bool {
	if len(p.exchanges) >= maxExchanges {
		p.stats.Dropped.Full++
		return false
	}
	p.lastStreamID++
	x.id = p.lastStreamID
	p.exchanges = append(p.exchanges, x)
	p.stats.Traffic.Streams++
	p.out.Streams = append(p.out.Streams, Stream{ID: x.id, To: to, Data: p.frame(body)})
	return true
}

// frame wraps encoded sections in a complete message.
func (p *Pool) frame(body []byte) []byte {
	b := make([]byte, 0, fixedHeaderSize+1+len(p.cfg.Label)+len(body))
	b = setChecksum(append(appendHeader(b, p.cfg.Label), body...))
	p.stats.Traffic.BytesOut += uint64(len(b))
	return b
}

// tickStreams fails the exchanges that have timed out.
func (p *Pool) tickStreams() {
	for {
		i := slices.IndexFunc(p.exchanges, func(x exchange) bool { return p.now >= x.deadline })
		if i < 0 {
			return
		}
		p.finishExchange(p.exchanges[i].id, nil, errTimeout)
	}
}

// StreamReply completes the exchange that a Stream effect requested. b is the reply
// frame, or err is the reason that none arrived. Replies to completed or unknown
// exchanges are ignored.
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

// decodeStream decodes a message received over a stream.
func (p *Pool) decodeStream(b []byte) ([]section, error) {
	p.stats.Traffic.BytesIn += uint64(len(b))
	if len(b) > MaxStream {
		p.stats.Dropped.Oversized++
		return nil, fmt.Errorf("message of %d bytes exceeds the limit of %d", len(b), MaxStream)
	}
	return p.decodeMessage(nil, b)
}

// IsPushPull reports whether the stream request b is a push-pull, in which two members
// exchange their full state. In a large pool, a push-pull costs as much as thousands of
// other requests, so a driver should serve only a few at a time.
func IsPushPull(b []byte) bool {
	r := wire.NewReader(b)
	r.Next(fixedHeaderSize)
	r.Bytes(MaxLabel)
	return sectionKind(r.Byte()) == kindMembers
}

// StreamRequest handles a request on a stream that another member opened, and returns
// the reply frame. If it returns an error, the request is invalid and the driver should
// close the connection. The Pool does not retain b.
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
	return nil, fmt.Errorf("swim: serve stream from %v: message contains no request for this member", from)
}
