package world

import (
	"math/rand/v2"
	"strings"

	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/kernel"
)

var ruleFaults = check.NewRule("faults fire as configured", "praetor, the ledger",
	"Each fault strikes about as often as it is configured, and one that must change something does: else a run shows nothing.")

// injection is one fault that a step causes. The ledger counts it twice: as fired
// when it finds its target, and as effective when it first changes something.
// That may be much later: a cut link stops nothing until something is sent.
type injection struct {
	world            *world
	kind             fault.Kind
	fired, effective bool
}

// inject records in the ledger that a step asks for a fault.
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

// faultStreams are the random streams of one link or one disk, one for each kind
// of fault. Because each kind has its own stream, switching one kind on or off
// does not change when the others strike. A stream is made when it is first used.
type faultStreams struct {
	name    string
	streams *[fault.Kinds]*rand.Rand
}

// stream returns the random stream for a kind of fault.
func (d *faultStreams) stream(w *world, f fault.Kind) *rand.Rand {
	if d.streams == nil {
		d.streams = new([fault.Kinds]*rand.Rand)
	}
	if d.streams[f] == nil {
		d.streams[f] = kernel.Stream(w.seed, d.name+" "+f.String())
	}
	return d.streams[f]
}

// roll draws whether a fault strikes now, with probability p, and counts the
// draw in the ledger.
func (d *faultStreams) roll(w *world, f fault.Kind, p fault.PPM) bool {
	if p == 0 {
		return false
	}
	fired := fault.Chance(d.stream(w, f), p)
	w.ledger.Chance(f, p, fired)
	return fired
}

// audit compares, at the end of a run, the faults that struck with those that
// were configured. In a scenario that comes with the program, every fault must
// have struck and every trigger must have fired.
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
		p.Fail(ruleFaults, nil, "asked for and never done: %s", strings.Join(kinds, ", "))
	}
	if n := p.pendingTriggers(); n > 0 {
		p.Fail(ruleFaults, nil, "%d traps were never sprung", n)
	}
}
