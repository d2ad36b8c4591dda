package world

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/sim/fault"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// maxReplayAge is the age of the oldest message that a link replays. It is less than
// sendTimeout, the longest that a connection can delay a message.
const maxReplayAge = 8 * time.Second

// A replayer makes a link deliver copies of earlier Raft messages, including those from
// earlier connections, processes and terms. TCP never does that, but Raft must tolerate
// it. The copies reach code that an ordered connection reaches only when a
// retransmission races with a reconnection or an election.
type replayer struct {
	rate  fault.PPM
	rand  *rand.Rand
	cause *injection
	sent  []sentFrames // in the order in which the kinds first appeared
}

// sentFrames holds a link's recent messages of one kind, oldest first.
type sentFrames struct {
	kind   string
	frames []frame
}

// replay starts to replay messages on the links that a step names.
func (r *runner) replay(st scenario.Step) error {
	rate := fault.PPM(fault.Million / 4)
	if s, ok := st.Named["rate"]; ok {
		var err error
		if rate, err = parsePercent(s); err != nil {
			return err
		}
	}
	inj := r.inject(fault.Double)
	return r.eachLink(st, func(l *link) error {
		inj.fire()
		f := l.linkFaults
		f.replayer = &replayer{rate: rate, rand: kernel.Stream(r.seed, "replay "+l.from.name+" "+l.to.name), cause: inj}
		l.setFaults(f)
		return nil
	})
}

// replayEarlier records the message f, which is being sent, and may deliver a copy of a
// recorded message shortly before or after it.
func (c *conn) replayEarlier(body server.PeerBody, f frame) {
	w, l := c.world(), c.outbound()
	r := l.replayer
	if r == nil || body.Raft == nil || f.corrupt {
		return
	}
	sent := r.record(packetKindOf(body), f)
	if !fault.Chance(r.rand, r.rate) {
		return
	}
	old, ok := r.pick(sent, w.now)
	if !ok {
		return
	}
	w.after(kernel.Uniform(r.rand, 0, 2*(f.at-w.now)), func() {
		p := c.to.proc
		if l.replayer == r && l.cut == nil && p != nil && p.server != nil && !p.buffersFull() {
			r.cause.recordEffect()
			c.deliverOrEnqueue(p, old)
		}
	})
}

// record adds a message and returns the list for its kind.
func (r *replayer) record(kind string, f frame) *sentFrames {
	i := slices.IndexFunc(r.sent, func(s sentFrames) bool { return s.kind == kind })
	if i < 0 {
		i, r.sent = len(r.sent), append(r.sent, sentFrames{kind: kind})
	}
	r.sent[i].frames = append(r.sent[i].frames, f)
	return &r.sent[i]
}

// pick returns a recorded message. Half of the time it is from the given list, so that
// an old response arrives when the receiver expects a new one. Otherwise all kinds are
// equally likely, however rare. The last few messages are about as likely as all the
// older ones.
func (r *replayer) pick(s *sentFrames, now time.Duration) (frame, bool) {
	if r.rand.IntN(2) == 0 {
		s = &r.sent[r.rand.IntN(len(r.sent))]
	}
	for len(s.frames) > 0 && now-s.frames[0].at > maxReplayAge {
		s.frames = s.frames[1:]
	}
	n := len(s.frames)
	if n == 0 {
		return frame{}, false
	}
	window := min(n, 2<<r.rand.IntN(bits.Len(uint(n))))
	return s.frames[n-1-r.rand.IntN(window)], true
}
