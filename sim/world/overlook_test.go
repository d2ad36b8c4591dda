package world

import (
	"strings"
	"testing"

	"praetor/sim/scenario"
)

// splitBrain is a scenario in which the clocks of n2 and n3 run twice as fast as that
// of n1, so they elect a new leader while n1 still holds its lease.
const splitBrain = `servers 3 expect=3
expect leader n1 within 3s
expect members 3 alive within 3s
clock n2,n3 drift=1000000
bounce n2
wait 1s
bounce n3
wait 1s
clients 20 via n2,n3 keys=1 think=400ms mix=put:1
clients 1 via n1 keys=1 think=20ms mix=get:1
wait 1s
isolate n1
wait 1s
`

func TestOverlookExposesNextViolation(t *testing.T) {
	for _, c := range []struct{ text, wantRule string }{
		{splitBrain, "no other leader is elected during a lease"},
		{"overlook no other leader is elected during a lease\n" + splitBrain, "reads are linearizable"},
		// the invariant's name in an earlier release
		{"overlook nobody else leads while a lease runs\n" + splitBrain, "reads are linearizable"},
	} {
		s, err := scenario.Parse("two-truths", c.text)
		if err != nil {
			t.Fatal(err)
		}
		var failure *Failure
		for seed := uint64(1); seed <= 40 && failure == nil; seed++ { // only some seeds fail
			r, err := Play(s, Options{Seed: seed})
			if err != nil {
				t.Fatal(err)
			}
			failure = r.Failure
		}
		if failure == nil || failure.Rule != c.wantRule {
			t.Errorf("want a violation of %q, got %v", c.wantRule, failure)
		}
	}
}

func TestOverlookRejectsUnknownInvariant(t *testing.T) {
	s, err := scenario.Parse("overlooks", "overlook everything\n")
	if err == nil {
		_, err = Play(s, Options{Seed: 1})
	}
	if err == nil || !strings.Contains(err.Error(), "everything") {
		t.Errorf("error = %v, want one that names the unknown invariant", err)
	}
}
