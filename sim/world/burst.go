package world

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// The limits of a burst, which are those of internal/agent/loop.
const (
	maxBurstEvents = 512
	maxBurstTime   = 10 * time.Millisecond
)

// burst is a series of events that a server handles before its effects are taken,
// as the agent's loop does when events queue up. The core then sees each event in
// a state that it has not settled, and the driver sees none of the states between.
//
//	events    append  append  synced  |  append  |  request  gossip
//	effects                           ^          ^                 ^
//
// A burst ends after a random time, or with a tick, as in the agent. It also ends
// with a gossip message, because the checkers match each to the packets it causes,
// and with a loaded state.
type burst struct {
	rand   *rand.Rand
	events int           // handled since effects were last taken
	end    time.Duration // the world's time; valid if events > 0
}

// afterEvent must follow each event that may be part of a burst. It takes the effects
// of the core, now or at the end of the burst.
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

// randomBurstTime returns the length of the next burst. Half of them are a single event.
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

// setBursts sets the longest burst of all servers.
func (p *runner) setBursts(st scenario.Step) error {
	d, err := time.ParseDuration(st.Args[0])
	if err != nil || d < 0 || d > maxBurstTime {
		return fmt.Errorf("%q is not a duration from 0s to %v", st.Args[0], maxBurstTime)
	}
	p.maxBurst = d
	return nil
}
