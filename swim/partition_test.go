package swim

import (
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// falselyDeclaredDead runs a pool in which injectFault disrupts one member. It returns
// the healthy members that were declared dead by any member other than the faulty one.
func falselyDeclaredDead(t *testing.T, seed uint64, n int, injectFault func(g *cluster, faulty *node)) []string {
	g := newCluster(t, seed)
	g.jitter = time.Millisecond
	g.startConverged(n)
	g.run(10 * time.Second)
	faulty := g.nodes[n-1]
	var declaredDead []string
	g.onEvent = func(observer *node, e Event) {
		if e.Kind == Failed && observer != faulty && e.Member.Name != faulty.name {
			declaredDead = append(declaredDead, e.Member.Name)
		}
	}
	injectFault(g, faulty)
	g.run(time.Minute)
	if !g.converged() {
		t.Errorf("seed %d: members have not converged a minute after the fault", seed)
	}
	return declaredDead
}

// A partitioned member considers its peers dead, but they never receive those claims.
// When the partition heals, none of them is declared dead.
func TestHealedPartitionCausesNoFalseFailures(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 8, 30) {
		declaredDead := falselyDeclaredDead(t, seed+1, 20, func(g *cluster, faulty *node) {
			g.linkDown = func(a, b int) bool { return a == faulty.host || b == faulty.host }
			g.run(10*time.Second + time.Duration(g.rng.Int64N(int64(80*time.Second))))
			g.linkDown = nil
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
		g := newCluster(t, seed+1)
		g.startConverged(8)
		hasty := g.start("hasty", "hasty", 99, func(c *Config) {
			c.ProbeInterval, c.ProbeTimeout = 100*time.Millisecond, 50*time.Millisecond
			c.SuspicionMult, c.SuspicionMaxMult = 1, 1
		})
		g.join(hasty, 1)
		g.run(10 * time.Second)
		hastyFailures := 0
		g.onEvent = func(observer *node, e Event) {
			switch {
			case e.Kind != Failed:
			case observer == hasty:
				hastyFailures++
			default:
				t.Errorf("seed %d: %s declared %s dead after a two-second partition", seed+1, observer.name, e.Member.Name)
			}
		}
		g.linkDown = func(a, b int) bool { return a == 3 || b == 3 }
		g.run(2 * time.Second)
		g.linkDown = nil
		g.run(30 * time.Second)
		if hastyFailures == 0 {
			t.Errorf("seed %d: the member with the short timeout declared no failure, so the test is ineffective", seed+1)
		}
	}
}
