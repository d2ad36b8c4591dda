package world

import (
	"math/rand/v2"
	"strings"

	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/kernel"
)

var ruleFaults = check.NewRule("faults fire as configured", "praetor, the ledger",
	"Each fault fires at about its configured rate and has the effect that it must have; otherwise the run tests nothing.")

// An injection is one fault caused by a step. The ledger counts it as fired when it
// finds its target, and as effective when it first changes something. The effect may
// come much later: a cut link blocks nothing until a packet is sent.
type injection struct {
	world            *world
	kind             fault.Kind
	fired, effective bool
}

// inject records in the ledger that a step requests a fault.
func (w *world) inject(f fault.Kind) *injection {
	w.ledger.Ask(f)
	return &injection{world: w, kind: f}
}

// fire records that the fault has found its target. d may be nil.
func (d *injection) fire() {
	if d == nil {
		return
	}
	d.world.disturbedAt = d.world.now
	if !d.fired {
		d.fired = true
		d.world.ledger.Fire(d.kind)
	}
}

// effect records that the fault changed something. d may be nil.
func (d *injection) effect() {
	if d == nil {
		return
	}
	d.world.disturbedAt = d.world.now
	if !d.effective {
		d.effective = true
		d.world.ledger.Effect(d.kind)
	}
}

// faultStreams holds the random streams of one link or disk, one per fault kind.
// Because each kind has its own stream, enabling or disabling one kind does not change
// when the others fire. Streams are created on first use.
type faultStreams struct {
	name    string
	streams *[fault.Kinds]*rand.Rand
}

// stream returns the random stream for a fault kind.
func (d *faultStreams) stream(w *world, f fault.Kind) *rand.Rand {
	if d.streams == nil {
		d.streams = new([fault.Kinds]*rand.Rand)
	}
	if d.streams[f] == nil {
		d.streams[f] = kernel.Stream(w.seed, d.name+" "+f.String())
	}
	return d.streams[f]
}

// roll reports whether a fault with probability p fires now, and counts the trial in
// the ledger.
func (d *faultStreams) roll(w *world, f fault.Kind, p fault.PPM) bool {
	if p == 0 {
		return false
	}
	fired := fault.Chance(d.stream(w, f), p)
	w.ledger.Chance(f, p, fired)
	return fired
}

// audit compares the faults that fired with those that were configured, at the end of a
// run. In a built-in scenario, every fault and every trigger must have fired.
func (p *runner) audit() {
	for _, h := range p.runningServers() {
		h.proc.checkDrift()
	}
	if err := p.ledger.Verdict(); err != nil {
		p.Fail(ruleFaults, nil, "%v", err)
	}
	if !p.scenario.Kept {
		return
	}
	if kinds := p.ledger.Idle(); len(kinds) > 0 {
		p.Fail(ruleFaults, nil, "faults requested but never injected: %s", strings.Join(kinds, ", "))
	}
	if n := p.pendingTriggers(); n > 0 {
		p.Fail(ruleFaults, nil, "%d triggers never fired", n)
	}
}
