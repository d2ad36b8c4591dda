package swim

import (
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// falselyDeclaredDead runs a pool in which injectFault disrupts one member. It returns
// the healthy members that were declared dead by any member other than the faulty one.
func falselyDeclaredDead(t *testing.T, seed uint64, n int, injectFault func(cl *cluster, faulty *node)) []string {
	cl := newCluster(t, seed)
	cl.jitter = time.Millisecond
	cl.startConverged(n)
	cl.run(10 * time.Second)
	faulty := cl.nodes[n-1]
	var declaredDead []string
	cl.onEvent = func(observer *node, e Event) {
		if e.Kind == Failed && observer != faulty && e.Member.Name != faulty.name {
			declaredDead = append(declaredDead, e.Member.Name)
		}
	}
	injectFault(cl, faulty)
	cl.run(time.Minute)
	if !cl.converged() {
		t.Errorf("seed %d: members have not converged a minute after the fault", seed)
	}
	return declaredDead
}

// A partitioned member considers its peers dead, but they never receive those claims.
// When the partition heals, none of them is declared dead.
func TestHealedPartitionCausesNoFalseFailures(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 8, 30) {
		declaredDead := falselyDeclaredDead(t, seed+1, 20, func(cl *cluster, faulty *node) {
			cl.linkDown = func(a, b int) bool { return a == faulty.host || b == faulty.host }
			// The partition lasts between 10 and 90 seconds.
			cl.run(10*time.Second + time.Duration(cl.rng.Int64N(int64(80*time.Second))))
			cl.linkDown = nil
		})
		if len(declaredDead) > 0 {
			t.Errorf("seed %d: healthy members %v were declared dead", seed+1, declaredDead)
		}
	}
}

// Each member applies its own suspicion timeout. A member with a shorter timeout does
// not cause the others to declare a peer dead.
func TestShortSuspicionTimeoutAppliesOnlyLocally(t *testing.T) {
	for seed := range uint64(10) {
		cl := newCluster(t, seed+1)
		cl.startConverged(8)
		shortTimeoutNode := cl.start("hasty", "hasty", 99, func(c *Config) {
			c.ProbeInterval, c.ProbeTimeout = 100*time.Millisecond, 50*time.Millisecond
			c.SuspicionMult, c.SuspicionMaxMult = 1, 1
		})
		cl.join(shortTimeoutNode, 1)
		cl.run(10 * time.Second)
		declaredFailures := 0
		cl.onEvent = func(observer *node, e Event) {
			switch {
			case e.Kind != Failed:
			case observer == shortTimeoutNode:
				declaredFailures++
			default:
				t.Errorf("seed %d: %s declared %s dead after a two-second partition", seed+1, observer.name, e.Member.Name)
			}
		}
		cl.linkDown = func(a, b int) bool { return a == 3 || b == 3 }
		cl.run(2 * time.Second)
		cl.linkDown = nil
		cl.run(30 * time.Second)
		if declaredFailures == 0 {
			t.Errorf("seed %d: the member with the short timeout declared no failure, so the test is ineffective", seed+1)
		}
	}
}
