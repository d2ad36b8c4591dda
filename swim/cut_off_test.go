package swim

import (
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// victims runs a group in which trouble happens to one member. It returns the
// healthy members that others than this one declared dead.
func victims(t *testing.T, seed uint64, n int, trouble func(g *group, one *node)) []string {
	g := newGroup(t, seed)
	g.jitter = time.Millisecond
	g.settled(n)
	g.run(10 * time.Second)
	one := g.nodes[n-1]
	var hurt []string
	g.onEv = func(by *node, e Event) {
		if e.Kind == Failed && by != one && e.Member.Name != one.name {
			hurt = append(hurt, e.Member.Name)
		}
	}
	trouble(g, one)
	g.run(time.Minute)
	if !g.agree() {
		t.Errorf("seed %d: a minute later they do not agree", seed)
	}
	return hurt
}

// A member that was cut off believes that the others are dead, and they have
// not heard of it. When it comes back, none of them is declared dead.
func TestReturningMemberGetsNobodyDeclaredDead(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 8, 30) {
		hurt := victims(t, seed+1, 20, func(g *group, one *node) {
			g.cut = func(a, b int) bool { return a == one.host || b == one.host }
			g.run(10*time.Second + time.Duration(g.rng.Int64N(int64(80*time.Second))))
			g.cut = nil
		})
		if len(hurt) > 0 {
			t.Errorf("seed %d: %v are declared dead, which were well", seed+1, hurt)
		}
	}
}

// Each member decides how long its suspicions last. If one waits for less time
// than the others, they do not follow it.
func TestImpatientMemberDecidesOnlyForItself(t *testing.T) {
	for seed := range uint64(10) {
		g := newGroup(t, seed+1)
		g.settled(8)
		hasty := g.start("hasty", "hasty", 99, func(c *Config) {
			c.ProbeInterval, c.ProbeTimeout = 100*time.Millisecond, 50*time.Millisecond
			c.SuspicionMult, c.SuspicionMaxMult = 1, 1
		})
		g.join(hasty, 1)
		g.run(10 * time.Second)
		own := 0
		g.onEv = func(by *node, e Event) {
			switch {
			case e.Kind != Failed:
			case by == hasty:
				own++
			default:
				t.Errorf("seed %d: %s declares %s dead, which was away for two seconds", seed+1, by.name, e.Member.Name)
			}
		}
		g.cut = func(a, b int) bool { return a == 3 || b == 3 }
		g.run(2 * time.Second)
		g.cut = nil
		g.run(30 * time.Second)
		if own == 0 {
			t.Errorf("seed %d: the hasty one was patient: the test proves nothing", seed+1)
		}
	}
}
