package world

import (
	"bytes"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
)

// A hundred agents lose power and restart together. They all rejoin within seconds, and
// the leader does not change.
func TestMassRestartKeepsLeader(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it simulates 100 agents")
	s, err := scenario.Parse("storm", `
		servers 3 expect=3
		agents 100
		expect leader within 3s
		expect members 103 alive within 30s
		crash agents
		wait 2s
		restart agents
		expect members 103 alive within 30s
		quiet 30s`)
	if err != nil {
		t.Fatal(err)
	}
	var trace bytes.Buffer
	r, err := Play(s, Options{Seed: 1, Out: &trace})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	if n := strings.Count(trace.String(), "raft: becomes leader"); n != 1 {
		t.Errorf("%d leaders were elected, want 1", n)
	}
}
