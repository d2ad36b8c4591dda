package swim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"praetor/internal/lib/wire"
)

// A departure tracks this member's own Leave.
type departure struct {
	started   bool
	timeoutAt time.Duration // when to stop waiting for the departure to be gossiped
	done      bool          // Effects.Left has been set; the Pool is inactive
}

func (d *departure) deadline() time.Duration {
	if d.started && !d.done {
		return d.timeoutAt
	}
	return Never
}

// Leave starts leaving the pool. It gossips the departure so that peers do not mistake
// it for a failure. Effects.Left is set once that update has reached the retransmit
// limit, or after Config.LeaveTimeout. The driver must keep running the Pool until
// then, and cannot use it afterward.
func (p *Pool) Leave(now time.Duration) {
	p.setNow(now)
	if p.departure.started {
		return
	}
	p.departure = departure{started: true, timeoutAt: p.now + p.cfg.LeaveTimeout}
	p.probes = nil
	p.self.State, p.self.stateChangedAt = Left, p.now
	p.trace(traceLeave, p.self.Incarnation)
	p.announce()
	if len(p.members.pickRandom(p.cfg.Rand, 1, p.isGossipTarget)) == 0 {
		traceLeaveAlone.Hit()
		p.queue.clear()
	}
	p.tickLeave()
}

// tickLeave completes the departure once its update has left the queue or the timeout
// has expired.
func (p *Pool) tickLeave() {
	d := &p.departure
	if !d.started || d.done || p.queue.has(p.self.Name) && p.now < d.timeoutAt {
		return
	}
	d.done = true
	p.out.Left = true
	for _, j := range slices.Clone(p.joins) {
		p.finishJoin(j, errLeaving)
	}
}

// Errors returned by ForceLeave.
var (
	ErrNoMember = errors.New("no such member")
	ErrLive     = errors.New("member appears to be alive and would refute the leave")
)

// AddFailed adds a member that the caller remembers from before a restart, as failed. The pool
// treats it like any other failed member: it passes the entry on, tries to reconnect to it, and
// accepts [Pool.ForceLeave] for it. AddFailed reports whether it added the member, which it does
// not if the name is in use or the description is invalid.
func (p *Pool) AddFailed(now time.Duration, m Member) bool {
	p.setNow(now)
	tags, err := encodeTags(m.Tags)
	d := description{Name: m.Name, ID: m.ID, Addr: m.Addr, Protocols: p.self.Protocols, encodedTags: tags}
	r := wire.NewReader(appendDescription(nil, &member{description: &d}))
	c := decodeAlive(r) // applies the checks that the other members will
	if err != nil || r.Close() != nil || p.members.byName[m.Name] != nil {
		return false
	}
	c.state = Dead
	p.addDeadOrLeft(record{claim: c})
	return true
}

// ForceLeave marks a failed member as Left throughout the pool. If prune is true, it
// marks a failed or departed member as Pruned, which hides it from member lists. A
// member that is in fact alive refutes the change. The error wraps ErrNoMember or
// ErrLive.
//
// A pruned member is retained for Config.ReapAfter, like any other failed or departed
// member, so that stale state from peers that missed the pruning cannot bring it back.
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
