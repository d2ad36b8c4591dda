package world

import (
	"testing"

	"praetor/sim/scenario"
)

func TestScenarioCanReadLockKey(t *testing.T) {
	s, err := scenario.Parse("read", "servers 1\nwait 5s\nsession ann on=n1\nacquire job ann\nget job\nlist j\nquiet 60s\n")
	if err != nil {
		t.Fatal(err)
	}
	if r, err := Play(s, Options{Seed: 1}); err != nil || r.Failure != nil {
		t.Error(err, r.Failure)
	}
}
