package crowd

import (
	"fmt"
	"hash/fnv"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/swim"
)

func testConfig(n int) Config {
	return Config{Members: n, Seed: 1, Gossip: swim.DefaultLAN(), Delay: time.Millisecond, Jitter: time.Millisecond, Loss: .01}
}

func TestStablePoolHasNoEventsOrGossip(t *testing.T) {
	cfg := testConfig(100)
	cfg.Loss = 0
	c := New(cfg)
	c.OnEvent = func(m *Member, e swim.Event) {
		t.Errorf("%v: %s got an unexpected event for %s: %v", c.Now(), m.Name, e.Member.Name, e.Kind)
	}
	c.Run(20 * time.Second)
	for _, m := range c.Members() {
		if m.Pool.Alive() != 100 || m.Pool.Stats().Queued != 0 {
			t.Errorf("%s: %d alive and %d queued, want 100 and 0", m.Name, m.Pool.Alive(), m.Pool.Stats().Queued)
		}
	}
}

func TestOnlyKilledMemberIsDeclaredFailed(t *testing.T) {
	c := New(testConfig(64))
	c.Run(5 * time.Second)
	seen := map[string]int{}
	c.OnEvent = func(_ *Member, e swim.Event) {
		if e.Kind == swim.Failed {
			seen[e.Member.Name]++
		}
	}
	c.Kill(7)
	if !c.RunUntil(time.Minute, func() bool { return seen["node-00007"] == 63 }) || len(seen) != 1 {
		t.Errorf("failure events = %v, want 63 for node-00007 only", seen)
	}
}

func TestSameSeedGivesSameRun(t *testing.T) {
	testdepth.SkipIfShort(t, "simulates a large pool twice")
	run := func(seed uint64) string {
		cfg := testConfig(50)
		cfg.Seed = seed
		c := New(cfg)
		h := fnv.New64()
		c.OnEvent = func(m *Member, e swim.Event) { fmt.Fprintln(h, c.Now(), m.Name, e.Member.Name, e.Kind) }
		for i := range 5 {
			c.Stall(i, Stall{Blocked: 8 * time.Second, Awake: time.Millisecond, Until: 40 * time.Second})
		}
		c.Kill(9)
		c.Run(time.Minute)
		return fmt.Sprintf("%x %d", h.Sum64(), c.Events())
	}
	if a, b := run(1), run(1); a != b {
		t.Errorf("the same seed gave %s, then %s", a, b)
	}
	if run(1) == run(2) {
		t.Error("different seeds gave the same run")
	}
}

// A member that stalls for a minute is declared dead by the others and briefly
// considers them dead too. Afterward the pool recovers completely.
func TestPoolRecoversAfterStall(t *testing.T) {
	c := New(testConfig(32))
	c.Stall(3, Stall{Blocked: time.Minute, Awake: time.Hour, Since: 10 * time.Second, Until: 80 * time.Second})
	failed := 0
	c.OnEvent = func(m *Member, e swim.Event) {
		if e.Kind == swim.Failed && e.Member.Name == "node-00003" {
			failed++
		}
	}
	c.Run(69 * time.Second)
	if failed != 31 {
		t.Errorf("%d members declared the stalled member failed, want 31", failed)
	}
	c.Run(3 * time.Minute)
	for _, m := range c.Members() {
		if m.Pool.Alive() != 32 {
			t.Errorf("%s: Alive() = %d, want 32", m.Name, m.Pool.Alive())
		}
	}
}

func BenchmarkThousandMembersForOneSecond(b *testing.B) {
	c := New(testConfig(1000))
	c.Run(5 * time.Second)
	for b.Loop() {
		c.Run(c.Now() + time.Second)
	}
}
