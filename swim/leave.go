package swim

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A departure is the state of this member's own Leave.
type departure struct {
	started bool
	until   time.Duration // when it ends even if few members know of it
	done    bool          // Effects.Left was returned; the Pool does nothing more
}

func (d *departure) deadline() time.Duration {
	if d.started && !d.done {
		return d.until
	}
	return Never
}

// Leave begins to leave the group. It tells the others, so that they do not
// take it for a failure. Effects.Left is set when the news was sent as often
// as any update, or after Config.LeaveTimeout. Until then the driver goes on
// as before. Afterwards the Pool cannot be used any more.
func (p *Pool) Leave(now time.Duration) {
	p.setNow(now)
	if p.departure.started {
		return
	}
	p.departure = departure{started: true, until: p.now + p.cfg.LeaveTimeout}
	p.probe = nil
	p.self.State, p.self.changed = Left, p.now
	p.trace(traceLeave, p.self.Incarnation)
	p.announce()
	if len(p.members.pick(p.cfg.Rand, 1, p.isGossipTarget)) == 0 {
		traceLeaveAlone.Hit()
		p.queue.clear()
	}
	p.tickLeave()
}

// tickLeave ends the departure once the news is out of the queue.
func (p *Pool) tickLeave() {
	d := &p.departure
	if !d.started || d.done || p.queue.has(p.self.Name) && p.now < d.until {
		return
	}
	d.done = true
	p.out.Left = true
	for _, j := range slices.Clone(p.joins) {
		p.finishJoin(j, errLeaving)
	}
}

// The reasons for which ForceLeave refuses.
var (
	ErrNoMember = errors.New("no such member")
	ErrLive     = errors.New("it is alive as far as is known here; it would refute")
)

// ForceLeave turns a failed member into one that has left, at all members.
// With prune it turns a failed or left member into a Pruned one, which is not
// listed any more. If the member is alive after all, it refutes. The error
// wraps ErrNoMember or ErrLive.
//
// A pruned member is remembered for Config.ReapAfter, like any other that has
// failed or left. Until then some members may not have heard that it was
// pruned, and their old state must not bring it back.
func (p *Pool) ForceLeave(now time.Duration, name string, prune bool) error {
	p.setNow(now)
	m := p.members.byName[name]
	newState := Left
	if prune {
		newState = Pruned
	}
	switch {
	case m == nil || m.State == Pruned && !prune:
		return fmt.Errorf("swim: force %q to leave: %w", name, ErrNoMember)
	case m.State.Live():
		return fmt.Errorf("swim: force %q to leave: %w", name, ErrLive)
	case m.State < newState:
		p.markDeadOrLeft(m, versionedState{newState, m.Incarnation}, p.self.Name)
	}
	return nil
}
