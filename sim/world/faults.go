package world

import (
	"math/rand/v2"
	"strings"

	"praetor/sim/check"
	"praetor/sim/fault"
	"praetor/sim/kernel"
)

var ruleFaults = check.NewRule("faults fire as configured", "praetor, the ledger",
	"Each fault fires at about its configured rate and has its intended effect; otherwise the run tests nothing.")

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
	w.ledger.Expect(f)
	return &injection{world: w, kind: f}
}

// fire records that the fault has found its target. inj may be nil.
func (inj *injection) fire() {
	if inj == nil {
		return
	}
	inj.world.disturbedAt = inj.world.now
	if !inj.fired {
		inj.fired = true
		inj.world.ledger.Fire(inj.kind)
	}
}

// recordEffect records that the fault changed something. inj may be nil.
func (inj *injection) recordEffect() {
	if inj == nil {
		return
	}
	inj.world.disturbedAt = inj.world.now
	if !inj.effective {
		inj.effective = true
		inj.world.ledger.Effect(inj.kind)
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
func (s *faultStreams) stream(w *world, f fault.Kind) *rand.Rand {
	if s.streams == nil {
		s.streams = new([fault.Kinds]*rand.Rand)
	}
	if s.streams[f] == nil {
		s.streams[f] = kernel.Stream(w.seed, s.name+" "+f.String())
	}
	return s.streams[f]
}

// roll reports whether a fault with probability p fires now, and counts the trial in
// the ledger.
func (s *faultStreams) roll(w *world, f fault.Kind, p fault.PPM) bool {
	if p == 0 {
		return false
	}
	fired := fault.Chance(s.stream(w, f), p)
	w.ledger.Chance(f, p, fired)
	return fired
}

// checkFaultCounts compares the faults that fired with those that were configured, at
// the end of a run. In a built-in scenario, every fault and every trigger must have
// fired.
func (r *runner) checkFaultCounts() {
	for _, h := range r.runningServers() {
		h.proc.recordDriftEffect()
	}
	if err := r.ledger.Verdict(); err != nil {
		r.Fail(ruleFaults, nil, "%v", err)
	}
	if !r.scenario.Kept {
		return
	}
	if kinds := r.ledger.Idle(); len(kinds) > 0 {
		r.Fail(ruleFaults, nil, "faults requested but never injected: %s", strings.Join(kinds, ", "))
	}
	if n := r.pendingTriggers(); n > 0 {
		r.Fail(ruleFaults, nil, "%d triggers never fired", n)
	}
}
