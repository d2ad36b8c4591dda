package random

import (
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

// runRoutine starts a healthy cluster with a workload, and then runs the steps that
// generate adds.
func runRoutine(t *testing.T, workload string, generate func(*routineCluster)) {
	t.Helper()
	c := &routineCluster{
		randomScenario: &randomScenario{rand: kernel.Stream(1, "routine test")},
		names:          []string{"n1", "n2", "n3"},
		clients:        "clients 1 think=500ms", workload: workload,
	}
	c.line("servers 3\nagents 2\nexpect health a1 passing\nexpect health a2 passing")
	c.startWorkloads()
	generate(c)
	s, err := scenario.Parse("routine", c.text.String())
	if err != nil {
		t.Fatal(err)
	}
	if r, err := world.Play(s, world.Options{Seed: 1}); err != nil || r.Failure != nil {
		t.Errorf("Play() error = %v, failure = %v, want neither", err, r.Failure)
	}
}

// With this many lock clients, some always keep a session alive on the node that
// leaves.
func TestAgentLeavesWhileLockersRenewSessionsOnItsNode(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates 120 lockers")
	runRoutine(t, "lockers 120 think=1s ttl=6s", func(c *routineCluster) {
		c.line("wait 2s")
		c.agentLeaves()
	})
}

// A restarted server replays its log in batches, and in this test the first batch ends
// at an old state in which a1 is critical. The leader exposes that state before its
// followers have applied anything, so blackout must wait for the replay to finish.
func TestBlackoutWaitsForLogReplay(t *testing.T) {
	testdepth.SkipIfShort(t, "runs a long scenario")
	runRoutine(t, "kill a1", func(c *routineCluster) {
		c.line("expect health a1 critical within 20s")
		c.line("clients 4 think=10ms mix=put:1\nwait 5s\nstop")
		c.line("restart a1\nexpect health a1 passing within 60s")
		c.blackout()
	})
}
