package server

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/security"
	"praetor/internal/state"
)

var (
	denying = security.Settings{Mode: security.ACL}
	noACLs  = security.Settings{ACLUnset: true}
)

func withSettings(s security.Settings, more ...func(*Config)) func(int, *Config) {
	return func(_ int, c *Config) {
		c.Expect, c.Tags = 3, map[string]string{}
		agenttags.SetSecurityTags(c.Tags, s)
		for _, f := range more {
			f(c)
		}
	}
}

// startAndJoin starts or restarts node i and joins it to the first running node.
func (g *serverGroup) startAndJoin(i int, configure func(int, *Config), d diskLog) *node {
	n := g.start(i, configure, d)
	if to := g.find(func(other *node) bool { return other != n && !other.partitioned }); to != nil {
		n.Join(g.now, to.cfg.Gossip.Addr)
	}
	g.drain()
	return n
}

func (n *node) hasTraced(text string) bool {
	return strings.Contains(strings.Join(n.trace, "\n"), text)
}

func TestSecurityModeSurvivesInTheLog(t *testing.T) {
	g := newGroup(t, 3, withSettings(denying))
	g.put(g.leader(), "a", "1")
	g.advance(time.Second)
	last := g.leader().Status().Last
	if g.advance(time.Minute); g.leader().Status().Last != last {
		t.Errorf("an idle cluster appended entries %d to %d", last+1, g.leader().Status().Last)
	}
	for _, n := range g.nodes {
		n.up = false
	}
	for i, n := range g.nodes { // without their ACL settings, and without the file that holds the mode
		g.startAndJoin(i, withSettings(noACLs), n.log)
	}
	g.put(g.leader(), "a", "2")
	g.advance(time.Second)
	for _, n := range g.nodes {
		var snapshot, backup bytes.Buffer
		state.SaveView(&snapshot, n.View())
		state.SaveState(&backup, n.View())
		loaded, err := state.LoadView(&snapshot)
		if n.security.Mode != security.ACL || err != nil || !loaded.Security.Equal(n.security.Record) {
			t.Errorf("%s has the mode %v, and its snapshot has %+v, %v", n.cfg.Name, n.security.Mode, loaded, err)
		}
		if v, err := state.LoadView(&backup); err != nil || v.Security != nil {
			t.Errorf("a backup has the mode %+v, %v; want none, so that older releases can restore it", v, err)
		}
	}
}

func TestSecurityModeIsNotRecordedWhileRollbackMustStayPossible(t *testing.T) {
	for name, hold := range map[string]func(*Config){
		"an older server":  func(c *Config) { c.Level = state.SecurityLevel - 1 },
		"history disabled": func(c *Config) { c.History.Disabled = true },
	} {
		g := newGroup(t, 3, func(i int, c *Config) {
			if withSettings(denying)(i, c); i == 2 {
				hold(c)
			}
		})
		g.put(g.leader(), "a", "1")
		g.advance(time.Minute)
		if n := g.nodes[0]; n.View().Level >= state.SecurityLevel || n.security.Mode != security.ACL {
			t.Errorf("%s: the log has level %d, and the mode is %v", name, n.View().Level, n.security.Mode)
		}
	}
}

func TestOnlyTheLeaderChangesTheSecurityMode(t *testing.T) {
	g := newGroup(t, 3, withSettings(denying))
	g.follower().Submit(g.now, 1, state.SecurityCommand(security.Record{}))
	g.drain()
	if resp := g.wait(1); resp.Err == nil && resp.Result.OK {
		t.Errorf("a submitted security command returned %+v", resp)
	}
}

// A file from another cluster binds only its holder, even if that server becomes the leader.
func TestStoredModeDoesNotSpread(t *testing.T) {
	for holder := range 3 {
		g := newGroup(t, 3, withSettings(noACLs))
		g.put(g.leader(), "a", "1")
		g.setUp(false, g.nodes...)
		for i, n := range g.nodes {
			g.startAndJoin(i, withSettings(noACLs, func(c *Config) { c.Security.Mode = security.ACL.If(i == holder) }), n.log)
		}
		g.put(g.leader(), "a", "2")
		g.advance(5 * time.Second)
		for _, n := range g.nodes {
			if n.security.Mode != 0 || n.View().Security != nil {
				t.Errorf("with the file on n%d, %s has the mode %v", holder+1, n.cfg.Name, n.security.Mode)
			}
		}
	}
}

func TestNewClusterDoesNotInheritWhatItsServersHaveSeen(t *testing.T) {
	g := newGroup(t, 3, withSettings(noACLs, func(c *Config) { c.Security.Mode = security.ACL }))
	g.put(g.leader(), "a", "1")
	g.advance(5 * time.Second)
	for _, n := range g.nodes {
		if n.security.Mode != 0 || n.View().Security != nil {
			t.Errorf("%s has the mode %v", n.cfg.Name, n.security.Mode)
		}
	}
}

func TestServerWithOppositeACLSettingsIsKeptOut(t *testing.T) {
	for _, c := range []struct{ cluster, stray security.Settings }{{noACLs, denying}, {denying, noACLs}} {
		g := newGroup(t, 3, withSettings(c.cluster))
		leader := g.leader()
		stray := g.startAndJoin(3, withSettings(c.stray), diskLog{})
		g.advance(time.Minute)
		if leader.raft.Config().Contains(stray.cfg.ID) || leader.security.Mode != c.cluster.Mode || !leader.hasTraced("n4 at") {
			t.Errorf("the cluster has %v and the mode %v:\n%s", leader.raft.Config(), leader.security.Mode, leader.trace)
		}
		if reason := stray.Status().BlockedReason; !strings.Contains(reason, "the cluster of n1, n2, n3") {
			t.Errorf("the stray server says %q", reason)
		}
		stray = g.startAndJoin(3, withSettings(c.cluster), diskLog{})
		g.waitUntil("the corrected server votes", time.Minute, func() bool { return leader.raft.Config().IsVoter(stray.cfg.ID) })
	}
}
