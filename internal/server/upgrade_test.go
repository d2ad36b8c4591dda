package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// setCommandAtLevel returns a command that sets a key, with the given level in its
// header. Servers below that level do not support it.
func setCommandAtLevel(level state.Level, key string) []byte {
	cmd := state.KVCommand(kv.Command{Op: kv.OpSet, Key: key})
	cmd[0] = byte(level)
	return cmd
}

// withLevels configures a three-server cluster in which server i has levels[i].
func withLevels(levels ...state.Level) func(int, *Config) {
	return func(i int, c *Config) { c.Expect, c.Level = 3, levels[i] }
}

// withoutHistory configures a cluster of n servers that stays at the first level until a
// test raises it.
func withoutHistory(n int) func(int, *Config) {
	return func(_ int, c *Config) { c.Expect, c.History.Disabled = n, true }
}

// allHaveKey reports whether every live server has the key.
func (g *serverGroup) allHaveKey(key string) bool {
	return g.find(func(n *node) bool { e, _ := n.View().KV.Get(key, nil); return e == nil }) == nil
}

func TestNewCommandsAreRejectedUntilAllServersAreUpgraded(t *testing.T) {
	g := newGroup(t, 3, withLevels(2, 2, 1))
	old := g.nodes[2]
	g.advance(5 * time.Second) // let gossip converge
	for _, leader := range g.nodes {
		g.mustApply(leader, TransferCommand(leader.cfg.ID))
		for _, via := range g.nodes {
			before := leader.raft.LastIndex()
			g.wantRejected(via, setCommandAtLevel(2, "new"), "upgrade")
			if leader != old {
				g.wantRejected(via, setCommandAtLevel(2, "new"), "n3 runs version test", "upgrade it")
			}
			if via.Status().Level != 1 || leader.raft.LastIndex() != before {
				t.Fatalf("%s reports level %d, and the log of %s went from %d to %d; want level 1 and no new entries",
					via.cfg.Name, via.Status().Level, leader.cfg.Name, before, leader.raft.LastIndex())
			}
		}
	}
	g.mustApply(g.nodes[0], setCommandAtLevel(1, "old"))
	g.advance(time.Second)
	if !g.allHaveKey("old") {
		t.Error("level 1 command was not applied on all servers")
	}

	g.mustApply(g.nodes[0], TransferCommand("id-1"))
	old.up = false
	g.wantRejected(g.nodes[0], setCommandAtLevel(2, "new"), "n3", "upgrade it") // its last known level still counts while it is down
	g.start(2, withLevels(2, 2, 2), old.log).Join(g.now, g.nodes[0].cfg.Gossip.Addr)
	g.waitUntil("all servers report level 2", 20*time.Second, func() bool {
		return g.find(func(n *node) bool { return n.Status().Level != 2 }) == nil
	})
	for range 2 {
		g.mustApply(g.nodes[1], setCommandAtLevel(2, "new"))
	}
	g.advance(time.Second)
	if !g.allHaveKey("new") {
		t.Error("level 2 command was not applied on all servers after the upgrade")
	}
	for _, n := range g.nodes {
		if count := strings.Count(strings.Join(n.trace, "\n"), "is no longer possible"); count != 1 {
			t.Errorf("%s logged the downgrade warning %d times, want 1", n.cfg.Name, count)
		}
	}
}

func TestServerUnknownToGossipCountsAsOld(t *testing.T) {
	g := newGroup(t, 1, withoutHistory(1))
	l := g.leader()
	c := l.raft.Config()
	c.Learners = append(c.Learners, raft.Peer{ID: "id-9", Addr: "10.0.0.9:8300"})
	if _, _, err := l.raft.ChangeMembers(g.now, c); err != nil {
		t.Fatal(err)
	}
	g.wantRejected(l, setCommandAtLevel(2, "new"), "server id-9 is in the Raft configuration and not in the gossip pool",
		"remove-peer -id=id-9")
}

func TestLeaderProposalsRespectClusterLevel(t *testing.T) {
	g := newGroup(t, 3, withLevels(2, 2, 1))
	g.mustApply(g.nodes[0], TransferCommand("id-1"))
	l := g.leader()
	before := l.raft.LastIndex()
	_, _, err := l.proposeCommands(g.now, setCommandAtLevel(1, "a"), setCommandAtLevel(2, "b"))
	if err == nil || l.raft.LastIndex() != before {
		t.Errorf("got %v, and the log went from %d to %d; want an error and no new entries", err, before, l.raft.LastIndex())
	}
}

func TestOldServerIsNotAddedOnceLogHasNewerCommands(t *testing.T) {
	for _, levelInLog := range []state.Level{1, 2} {
		g := newGroup(t, 3, withoutHistory(3))
		g.mustApply(g.leader(), setCommandAtLevel(levelInLog, "a"))
		n := g.start(3, func(_ int, c *Config) { c.Level = 1 }, diskLog{})
		n.Join(g.now, g.nodes[0].cfg.Gossip.Addr)
		if levelInLog == 1 {
			g.waitVoter(n, true, time.Minute)
			g.wantRejected(g.leader(), setCommandAtLevel(2, "b"), "n4 runs version test")
			continue
		}
		g.advance(2 * time.Minute)
		if g.leader().raft.Config().Contains("id-4") || n.raft.LastIndex() > 0 || n.fatal != nil {
			t.Errorf("old server has %d entries and fatal error %v, want it never added", n.raft.LastIndex(), n.fatal)
		}
		suggestsUpgrade := func(line string) bool { return strings.Contains(line, "n4") && strings.Contains(line, "upgrade it") }
		if !slices.ContainsFunc(g.leader().trace, suggestsUpgrade) {
			t.Errorf("leader did not log why the server was rejected: %q", g.leader().trace)
		}
	}
}

// An uncommitted entry counts too, because it may still be applied.
func TestOldServerIsNotAddedWhileNewerCommandIsUncommitted(t *testing.T) {
	g := newGroup(t, 3, withoutHistory(3))
	l := g.leader()
	if _, _, err := l.proposeCommands(g.now, setCommandAtLevel(2, "a")); err != nil {
		t.Fatal(err)
	}
	if old := (agenttags.Agent{Level: 1}); l.View().Level != 0 || !l.tooOldToJoin(old) {
		t.Errorf("want tooOldToJoin to be true at applied level 0; applied level = %d", l.View().Level)
	}
}

func TestServerAppliesNothingAfterUnsupportedCommand(t *testing.T) {
	g := newGroup(t, 3, withLevels(2, 2, 1))
	g.mustApply(g.nodes[0], TransferCommand("id-1"))
	l, old := g.leader(), g.nodes[2]
	if _, _, err := l.raft.Propose(g.now, [][]byte{setCommandAtLevel(2, "new")}); err != nil { // bypass checkLevel
		t.Fatal(err)
	}
	g.waitUntil("the old server stops", time.Minute, func() bool { return old.fatal != nil })
	stoppedAt := old.View().Index
	for range 3 { // a driver does not stop the server instantly
		old.up = true
		g.mustApply(l, setCommandAtLevel(1, "more"))
	}
	if old.View().Index != stoppedAt || !strings.Contains(old.fatal.Error(), "upgrade this server") {
		t.Errorf("index = %d, want %d and an error that suggests an upgrade; error: %v", old.View().Index, stoppedAt, old.fatal)
	}
}
