package server

import (
	"strings"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
)

func (g *serverGroup) waitForHistory() {
	g.t.Helper()
	g.waitUntil("all servers record history", time.Minute, func() bool {
		return g.find(func(n *node) bool { return !n.View().History.Recording() }) == nil
	})
}

func TestHistoryWaitsForEveryServer(t *testing.T) {
	for _, tc := range []struct {
		name, reason string
		third        func(*Config)
		down         bool
	}{
		{"old", "n3 runs version", func(c *Config) { c.Level = 4 }, false},
		{"old and removed by the autopilot", "n3 runs version", func(c *Config) { c.Level = 4 }, true},
		{"disabled", "disabled in the configuration of n3", func(c *Config) { c.History.Disabled = true }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			g := newGroup(t, 3, func(i int, c *Config) {
				if c.Expect = 3; i == 2 {
					tc.third(c)
				}
			})
			g.mustApply(g.nodes[0], TransferCommand("id-1"))
			if g.advance(5 * time.Second); tc.down {
				g.nodes[2].up = false
				g.waitUntil("n3 is removed", 2*deadServerTimeout, func() bool { return !g.leader().raft.Config().Contains("id-3") })
			}
			g.wantRejected(g.nodes[1], state.TrackCommand("a/"), tc.reason)
			if l := g.leader().View().Level; l != 0 {
				t.Fatalf("the log has level %d", l)
			}
			g.start(2, withExpect(3), g.nodes[2].log).Join(g.now, g.nodes[0].cfg.Gossip.Addr)
			g.waitForHistory()
		})
	}
}

func TestHistoryWaitsForExpectedServers(t *testing.T) {
	g := newGroup(t, 3, withLevels(5, 5, 4))
	g.mustApply(g.nodes[0], TransferCommand("id-1"))
	g.advance(5 * time.Second)
	g.nodes[2].Pool.Leave(g.now)
	g.waitUntil("n3 is removed", time.Minute, func() bool { return !g.leader().raft.Config().Contains("id-3") })
	g.wantRejected(g.nodes[0], state.TrackCommand("a/"), "has 2 servers, but bootstrap_expect is 3")
}

func TestLeaderStampsWrites(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.waitForHistory()
	leader, follower := g.leader(), g.follower()
	set := func(value string) []byte {
		return state.KVCommand(kv.Command{Op: kv.OpSet, Key: "a/k", Value: []byte(value)})
	}
	for _, n := range []*node{leader, follower} {
		g.wantRejected(n, state.Stamp(set("forged"), time.Unix(1, 0), "mallory"), "only the leader")
	}
	g.advance(time.Minute)
	at := leader.cfg.WallClock(g.now).Truncate(time.Millisecond)
	leader.Submit(g.now, 1001, state.TrackCommand("a/"))
	leader.SubmitAs(g.now, 1002, set("1"), "alice") // before the prefix is in the View
	follower.SubmitAs(g.now, 1003, set("2"), "bob")
	g.wait(1003)
	h, _ := leader.View().KeyHistory("a/k", false, state.HistoryQuery{}, nil)
	if v := h.Versions; len(v) != 2 || v[0].AccessorID != "bob" || v[1].AccessorID != "alice" || !v[1].Time.Equal(at) {
		t.Errorf("versions = %+v, want one by bob, and one by alice at %v", v, at)
	}
}

func TestIdleLeaderDropsOldRecords(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) {
		c.Expect, c.History.Limits = 1, state.DefaultHistoryLimits
		c.History.Limits.Health.Age = time.Minute
	})
	g.waitForHistory()
	g.advance(2 * time.Minute)
	v := g.leader().View()
	if h, _ := v.HealthHistory(state.HistoryQuery{}, nil); len(h.Events) != 0 || len(h.Truncated) == 0 || h.Truncated[0].Reason != "age" {
		t.Errorf("history = %+v, want only truncations by age", h)
	}
	if g.advance(2 * time.Minute); g.leader().View().Index != v.Index {
		t.Error("the leader keeps writing although nothing is left to drop")
	}
}

func TestLeaderWarnsThatHistoryCannotBeDisabled(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.waitForHistory()
	g.mustApply(g.nodes[0], TransferCommand("id-1"))
	g.nodes[2].cfg.History.Disabled = true
	g.mustApply(g.nodes[0], TransferCommand("id-3"))
	g.advance(time.Second)
	if trace := strings.Join(g.nodes[2].trace, "\n"); strings.Count(trace, "enabled = false does not stop the history") != 1 {
		t.Errorf("want one warning in the trace:\n%s", trace)
	}
}
