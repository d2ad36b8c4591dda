package world

import (
	"time"

	"praetor/internal/server"
)

// Servers compare their logs and states in every run, and a server that stops because
// of a comparison fails the run. The comparisons have no visible effect on healthy
// servers, so they stay out of the traces: their messages take no time and draw no
// random numbers. A link that is cut or clogged loses them, and so does a paused server.

// hashTime is how long a server takes to hash its state.
const hashTime = 20 * time.Millisecond

func isComparison(b server.PeerBody) bool { return b.Check != nil || b.CheckReply != nil }

// sendComparison sends a message for which isComparison is true.
func (p *process) sendComparison(m server.PeerMessage) {
	w, from := p.host.world, p.host
	to := w.hostAt(m.Addr.Addr())
	if to == nil || from.link(to).cut != nil || from.link(to).clog.until > w.now {
		return
	}
	data := w.encode(m.Body)
	w.comparisons.push(func() {
		body, err := server.DecodePeer(data)
		if err != nil {
			w.Fail(ruleDecode, []string{from.name, to.name}, "%v in %x", err, data)
		} else if q := to.proc; q != nil && q.server != nil && !q.paused() {
			q.server.ReceivePeer(q.now(), from.id, body)
			q.afterComparison()
		}
	})
	w.after(0, w.deliverComparisons)
}

// deliverComparisons delivers the pending messages and their replies. A connection calls
// it between two messages, so that a follower need not hold the second one.
func (w *world) deliverComparisons() {
	for w.comparisons.len() > 0 {
		w.comparisons.pop()()
	}
}

// hashState runs a HashTask.
func (p *process) hashState(t *server.HashTask) {
	p.host.world.after(hashTime, func() {
		switch {
		case !p.alive():
		case p.paused():
			p.hashState(t)
		default:
			p.server.Hashed(p.now(), t, t.View.Hash())
			p.afterComparison()
		}
	})
}

func (p *process) paused() bool { return p.cpu != nil && p.cpu.pauseCause != nil }

// afterComparison is like afterEvent, but neither starts a burst nor uses the CPU.
func (p *process) afterComparison() {
	if p.burst.events > 0 {
		return
	}
	if c := p.cpu; c != nil {
		defer func(freeAt time.Duration) { c.freeAt = freeAt }(c.freeAt)
	}
	p.applyEffects()
}
