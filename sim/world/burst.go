package world

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// Burst limits. They match those in internal/agent/loop.
const (
	maxBurstEvents = 512
	maxBurstTime   = 10 * time.Millisecond
)

// A burst is a series of events that a server handles before its effects are applied,
// as the agent's loop does when events queue up. The core then handles events while
// earlier effects are still pending, and the driver never sees the intermediate states.
//
//	events    append  append  synced  |  append  |  request  gossip
//	effects                           ^          ^                 ^
//
// A burst ends after a random duration or, as in the agent, on a tick. It also ends
// when a snapshot has been loaded. Finally, it ends on a gossip message, because the
// checkers match each gossip message to the packets that it causes.
type burst struct {
	rand   *rand.Rand
	events int           // handled since effects were last applied
	end    time.Duration // in world time; valid if events > 0
}

// afterEvent must be called after each event that may be part of a burst. It applies
// the core's effects, either now or at the end of the burst.
func (p *process) afterEvent() {
	b, w := &p.burst, p.host.world
	if b.events == 0 {
		end := w.now + p.randomBurstTime()
		if b.end = end; end > w.now {
			p.after(end-w.now, func() {
				if b.events > 0 && b.end == end {
					p.applyEffects()
				}
			})
		}
	}
	if b.events++; b.events >= maxBurstEvents || w.now >= b.end {
		p.applyEffects()
		return
	}
	p.cpu.charge(w.now)
}

// randomBurstTime returns the duration of the next burst. Half of all bursts consist of
// a single event.
func (p *process) randomBurstTime() time.Duration {
	b, w := &p.burst, p.host.world
	if w.maxBurst == 0 {
		return 0
	}
	if b.rand == nil {
		b.rand = kernel.Stream(w.seed, fmt.Sprintf("bursts %s %d", p.host.name, p.generation))
	}
	if b.rand.IntN(2) == 0 {
		return 0
	}
	return kernel.Uniform(b.rand, 0, w.maxBurst)
}

// setBursts sets the maximum burst duration for all servers.
func (r *runner) setBursts(st scenario.Step) error {
	d, err := time.ParseDuration(st.Args[0])
	if err != nil || d < 0 || d > maxBurstTime {
		return fmt.Errorf("%q is not a duration from 0s to %v", st.Args[0], maxBurstTime)
	}
	r.maxBurst = d
	return nil
}
