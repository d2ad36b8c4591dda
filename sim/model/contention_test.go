package model

import (
	"slices"
	"testing"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
	"praetor/kv"
)

// Draw spreads its commands over all kinds, so it seldom builds up contention for one
// lock or one node's identity. The generators in this file do little else.

// lockCommand returns a command for one of two keys that sessions compete for. Unlike
// those of Draw, the keys live long enough to change hands many times.
func (g generator) lockCommand() Command {
	c := g.keyCommand()
	for c.Op != kv.OpAcquire && c.Op != kv.OpRelease && c.Op != kv.OpSet || !slices.Contains(keyNames[:2], c.Key) {
		c = g.keyCommand()
	}
	switch timers := g.view.KV.Timers(); g.IntN(8) {
	case 0, 1:
		c = g.sessionCommand()
	case 2:
		if len(timers) > 0 {
			delay := pick(g, timers...)
			c = &kv.Command{Op: kv.OpDelayOver, Key: delay.Key, CAS: g.nearIndex(delay.Index)}
		}
	}
	return Command{KV: c}
}

func TestLocksMatchModel(t *testing.T) {
	h, reacquired := newHarness(t, 1), 0
	for _, node := range nodeNames {
		h.apply(state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: node, Address: addresses[0]}}))
	}
	for range testdepth.Pick(500, 1000, 5000) {
		c := generator{h.rng, h.view}.lockCommand()
		// A holder that acquires its lock again keeps LockIndex. Only a value above 1
		// distinguishes that from starting over.
		e, _ := h.view.KV.Get(c.KV.Key, nil)
		if c.KV.Op == kv.OpAcquire && e != nil && e.Session == c.KV.Session && e.LockIndex > 1 {
			reacquired++
		}
		h.apply(c.Encode())
	}
	if reacquired < 10 {
		t.Errorf("holders acquired their locks again %d times, want at least 10", reacquired)
	}
}

// identityCommand returns a command that makes nodes compete for names and IDs.
func (g generator) identityCommand() Command {
	name := pick(g, nodeNames...)
	if g.IntN(5) == 0 {
		d := catalog.Deregistration{Node: name}
		return Command{Catalog: &catalog.Command{Op: catalog.OpDeregister, Deregistration: d}}
	}
	node := catalog.Node{Node: name, ID: maybe(g, 2, pick(g, nodeIDs...)), Address: pick(g, addresses[:2]...)}
	r := catalog.Registration{
		Node:           node,
		SkipNodeUpdate: g.IntN(4) == 0,
		Checks:         maybe(g, 2, []catalog.Check{{CheckID: catalog.SerfHealth, Status: pick(g, statuses...)}}),
	}
	if g.IntN(3) == 0 {
		r.Service = g.service(name)
		r.Service.Tags = g.pickSome("", "blue") // an empty tag differs from no tag
	}
	return Command{Catalog: &catalog.Command{Op: catalog.OpRegister, Registration: r}}
}

func TestNodeIdentitiesMatchModel(t *testing.T) {
	h, refused := newHarness(t, 1), 0
	for range testdepth.Pick(300, 800, 4000) {
		if OutcomeOf(h.apply(generator{h.rng, h.view}.identityCommand().Encode())).Status == Refused {
			refused++
		}
	}
	if refused < 10 {
		t.Errorf("%d registrations were refused, want at least 10", refused)
	}
}
