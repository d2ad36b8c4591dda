package random

import (
	"fmt"
	"time"

	"praetor/sim/kernel"
)

// addNoise adds independent faults of the enabled kinds at random times.
func (r *randomScenario) addNoise() {
	kinds := r.pickFaultKinds()
	if len(kinds) == 0 {
		return
	}
	maxGap := pick(r, 100, 1000, 5000) * int(time.Millisecond)
	for t := faultsBegin; t < faultsEnd; t += kernel.Uniform(r.rand, time.Millisecond, time.Duration(maxGap)) {
		r.at(t, "%s", kinds[r.rand.IntN(len(kinds))]())
	}
}

// pickFaultKinds enables a random subset of the fault kinds. It returns functions that each
// generate a step that starts or ends such a fault.
func (r *randomScenario) pickFaultKinds() []func() string {
	all := [][]func() string{
		{
			func() string { return "crash " + r.randomTarget() },
			func() string { return "restart all" },
		},
		{
			func() string { return "kill " + r.randomTarget() },
			func() string { return "restart " + r.randomTarget() },
		},
		{
			func() string { return "isolate " + r.randomTarget() },
			func() string { return "heal" },
		},
		{
			func() string { return fmt.Sprintf("cut %s %s oneway=1", r.randomTarget(), r.randomTarget()) },
			func() string { return fmt.Sprintf("cut %s %s", r.randomTarget(), r.randomTarget()) },
			func() string { return "heal" },
			func() string { return fmt.Sprintf("heal %s %s", r.randomTarget(), r.randomTarget()) },
		},
		{
			func() string { return fmt.Sprintf("disk %s sync=%dms", r.randomTarget(), r.rand.IntN(400)) },
			func() string { return "disk all sync=200us jitter=300us" },
		},
		{
			func() string { return fmt.Sprintf("disk %s fail=sync", r.randomTarget()) },
			func() string { return "restart all" },
		},
		{
			func() string { return "partition " + pick(r, "halves", "ring", "bridge") },
			func() string { return "heal" },
		},
		{
			func() string {
				return fmt.Sprintf("clog %s -> %s for %v",
					r.randomTarget(), r.randomTarget(), r.randomDuration(10*time.Millisecond, 4*time.Second))
			},
		},
		{
			func() string {
				return fmt.Sprintf("pause %s for %v",
					r.randomTarget(), r.randomDuration(10*time.Millisecond, 4*time.Second))
			},
		},
		{
			func() string {
				return fmt.Sprintf("cpu %s cost=%v",
					r.randomTarget(), r.randomDuration(50*time.Microsecond, 2*time.Millisecond))
			},
			func() string { return "cpu all cost=0s" },
		},
		{
			func() string { return "bounce " + r.randomTarget() },
		},
		{
			r.triggeredFault,
			func() string { return "restart all" },
		},
		{
			func() string { return r.membershipChange() },
		},
		{
			func() string { return "resign " + r.randomTarget() },
			func() string { return "restart all" },
		},
	}
	var enabled []func() string
	for _, k := range append(all, r.machineFaultKinds()...) {
		if r.coinFlip() {
			enabled = append(enabled, k...)
		}
	}
	return enabled
}

// machineFaultKinds returns the fault kinds for disks, addresses, binaries and clocks.
func (r *randomScenario) machineFaultKinds() [][]func() string {
	return [][]func() string{
		{
			func() string {
				return fmt.Sprintf("disk %s %s=%d%%",
					r.randomTarget(), pick(r, "eio", "full", "fsync", "stall"), 1+r.rand.IntN(5))
			},
			func() string { return "disk all fail=none" },
			func() string { return "restart all" },
		},
		{
			func() string {
				return fmt.Sprintf("doom %s at=%s", r.randomTarget(), pick(r, "open", "save", "compact"))
			},
			func() string { return "bounce " + r.randomTarget() },
			func() string { return "restart all" },
		},
		{
			func() string { return "kill " + r.randomTarget() },
			// Move only one host. If all hosts moved at once, none could find the
			// others.
			func() string { return "move n1" },
			func() string { return "restart all" },
		},
		{
			func() string { return fmt.Sprintf("binary %s speaks=newer", r.randomTarget()) },
		},
		r.clockJumpKind(),
	}
}

// clockJumpKind returns a fault that moves a clock forward by less than the lease margin. It
// returns nil if clocks drift, because the drift already uses up the margin.
func (r *randomScenario) clockJumpKind() []func() string {
	if r.hasClockDrift {
		return nil
	}
	return []func() string{func() string {
		return fmt.Sprintf("clock %s jump=%v", r.randomTarget(), r.randomDuration(time.Millisecond, 5*time.Millisecond))
	}}
}

// triggeredFault returns a fault that is triggered by a server event.
func (r *randomScenario) triggeredFault() string {
	event := pick(r,
		`says "becomes leader"`, `says "campaigns"`, `says "votes for"`, `says "steps down"`, `says "follows"`,
		`says "truncates"`, `says "restores snapshot"`, `says "sends snapshot"`, `says "start:"`,
		`says "uses the configuration"`, `says "snapshot: saved"`)
	return fmt.Sprintf("when any %s %s it", event, pick(r, "crash", "crash", "kill", "isolate"))
}

// membershipChange returns a step that adds a server on the first change and one that
// makes a server leave on the fifth. Otherwise the step only restarts servers that are
// down.
func (r *randomScenario) membershipChange() string {
	r.membershipChanges++
	switch r.membershipChanges {
	case 1:
		return fmt.Sprintf("server n%d joins all%s", r.servers+1, r.serverArgs)
	case 5:
		return "leave " + r.randomTarget()
	}
	return "restart all"
}
