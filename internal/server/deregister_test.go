package server

import (
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// timedSession returns a session with a TTL and no checks, which is guaranteed to end
// only by expiring.
func timedSession(node string) kv.Session {
	return kv.Session{ID: "timed", Node: node, TTL: sessionTTL}
}

// When a failed node is removed from the catalog by any means, its lock is not released
// until the holder knows that its session has expired. This also holds across a leader
// change.
func TestNodeRemovalWaitsForTimedSessions(t *testing.T) {
	for name, removeNode := range map[string]func(g *serverGroup, node string){
		"force-leave": func(g *serverGroup, node string) {
			if err := g.leader().ForceLeave(g.now, node, false); err != nil {
				g.t.Error(err)
			}
		},
		"prune": func(g *serverGroup, node string) {
			if err := g.leader().ForceLeave(g.now, node, true); err != nil {
				g.t.Error(err)
			}
		},
		"deregister": func(g *serverGroup, node string) {
			g.mustApply(g.leader(), state.DeregisterCommand(catalog.Deregistration{Node: node}))
		},
	} {
		for _, changeLeader := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				g := newGroup(t, 5, withExpect(5))
				f := g.follower()
				g.createSession(g.leader(), timedSession(f.cfg.Name))
				if !g.acquire(g.leader(), "job", "timed") {
					t.Fatal("acquire = false, want true")
				}
				f.up = false
				g.waitUntil("the node is critical", time.Minute, func() bool {
					return nodeStatus(g.leader(), f.cfg.Name) == catalog.Critical
				})
				g.renew(g.leader(), "timed")
				renewed := g.now
				removeNode(g, f.cfg.Name)
				g.advance(time.Second)
				if changeLeader {
					g.leader().up = false
				}
				g.waitUntil("the session ends", 2*sessionTTL+10*time.Second, func() bool { return !g.sessionExists("timed") })
				if lifetime := g.now - renewed; lifetime < sessionTTL {
					t.Errorf("session expired %v after its renewal, want at least %v", lifetime, sessionTTL)
				}
				g.waitUntil("the node is deregistered", time.Second, func() bool { return nodeStatus(g.leader(), f.cfg.Name) == "absent" })
			})
		}
	}
}

func TestNodeWithTimedSessionCannotBeRenamed(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	register := func(name string) []byte {
		return state.RegisterCommand(catalog.Registration{Node: catalog.Node{ID: "4f1c", Node: name, Address: "192.0.2.7"}})
	}
	row := &catalog.Registration{Node: catalog.Node{ID: "4f1c", Node: "new", Address: "192.0.2.7"}}
	g.mustApply(g.leader(), register("old"))
	g.createSession(g.leader(), timedSession("old"))
	for _, rename := range [][]byte{register("new"), state.TxnCommand([]state.Operation{{Verb: state.VerbSet, Row: row}})} {
		if resp := g.request(g.leader(), rename); resp.Result.OK || !g.sessionExists("timed") {
			t.Fatal("rename succeeded or invalidated the session before its TTL")
		}
	}
	g.waitUntil("the session ends", 2*sessionTTL+time.Second, func() bool { return !g.sessionExists("timed") })
	g.mustApply(g.leader(), register("new"))
	if n, _ := g.leader().View().Catalog.Node("new", nil); n == nil {
		t.Error("the node cannot be renamed after its session has ended")
	}
}

func TestSessionWithoutTTLEndsWithItsNode(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	ext := catalog.Node{Node: "ext", Address: "10.9.9.9"}
	g.mustApply(l, state.RegisterCommand(catalog.Registration{Node: ext}))
	g.createSession(l, kv.Session{ID: "s", Node: "ext"})
	g.mustApply(l, state.DeregisterCommand(catalog.Deregistration{Node: "ext"}))
	if g.sessionExists("s") || nodeStatus(l, "ext") != "absent" {
		t.Errorf("session exists = %v, ext is %s; want false, absent", g.sessionExists("s"), nodeStatus(l, "ext"))
	}
}

func TestRegistrationCancelsDeferredDeregistration(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	ext := state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "ext", Address: "10.9.9.9"}})
	g.mustApply(l, ext)
	g.createSession(l, timedSession("ext"))
	for range 2 {
		g.mustApply(l, state.DeregisterCommand(catalog.Deregistration{Node: "EXT"}))
	}
	if got := nodeStatus(l, "ext"); got != catalog.Critical || !g.sessionExists("timed") {
		t.Errorf("ext is %s, session exists = %v; want critical, true", got, g.sessionExists("timed"))
	}
	g.mustApply(l, ext)
	g.advance(time.Minute)
	if got := nodeStatus(l, "ext"); got != "unchecked" || g.sessionExists("timed") {
		t.Errorf("ext is %s, session exists = %v; want unchecked, false", got, g.sessionExists("timed"))
	}
}

func TestTransactionCannotDeleteNodeWithTimedSession(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	g.mustApply(l, state.TxnCommand([]state.Operation{nodeOperation(state.VerbSet, "ext")}))
	g.createSession(l, timedSession("ext"))
	remove := state.TxnCommand([]state.Operation{setKey("a", "1"), nodeOperation(state.VerbDelete, "ext")})
	resp := g.request(l, remove)
	out, err := state.DecodeOutcome(resp.Result.Data)
	if err != nil || resp.Err != nil || resp.Result.OK || len(out.Errors) != 1 || out.Errors[0].Op != 1 ||
		g.allHaveKey("a") || !g.sessionExists("timed") {
		t.Errorf("transaction = %+v, %+v, %v; want operation 1 to fail and nothing to change", resp, out, err)
	}
	g.requestKV(l, kv.Command{Op: kv.OpSessionDestroy, Session: "timed"})
	g.mustApply(l, remove)
	if got := nodeStatus(l, "ext"); got != "absent" {
		t.Errorf("ext is %s, want absent", got)
	}
}

// A node that is absent from gossip for longer than ReapAfter stays in the catalog for
// as long as its timed session is renewed.
func TestNodeUnknownToGossipKeepsTimedSession(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap, c.Gossip.ReapAfter = true, time.Minute })
	g.mustApply(g.leader(), state.RegisterCommand(catalog.Registration{
		Node:   catalog.Node{ID: "id-9", Node: "lost", Address: "10.9.9.9"},
		Checks: []catalog.Check{serfHealthCheck("lost", catalog.Passing, "")},
	}))
	g.createSession(g.leader(), timedSession("lost"))
	for end := g.now + 5*time.Minute; g.now < end; {
		g.renew(g.leader(), "timed")
		g.advance(sessionTTL / 2)
		if !g.sessionExists("timed") {
			t.Fatalf("session ended at %v, although it was renewed within its TTL", g.now)
		}
	}
	g.waitUntil("the session ends", 2*sessionTTL+10*time.Second, func() bool { return !g.sessionExists("timed") })
	g.waitUntil("the node is deregistered", time.Second, func() bool { return nodeStatus(g.leader(), "lost") == "absent" })
}

// Only operations that would end a timed session fail, however they name the node.
func TestWhichOperationsATimedSessionPrevents(t *testing.T) {
	g, l := soleLeader(t)
	ext, web, check := catalog.Node{ID: "4f1c", Node: "ext", Address: "10.9.9.9"}, &catalog.Service{ID: "web", Service: "web"}, "c"
	full := catalog.Registration{Node: ext, Service: web, Checks: []catalog.Check{{Node: "ext", CheckID: check, Name: check}}}
	g.mustApply(l, state.RegisterCommand(full))
	g.createSession(l, kv.Session{ID: "plain", Node: "ext"})
	g.createSession(l, timedSession("ext"))
	named := func(id, name string) *catalog.Registration {
		return &catalog.Registration{Node: catalog.Node{ID: id, Node: name, Address: ext.Address}}
	}
	prevented := []state.Operation{
		{Verb: state.VerbDelete, Row: named("", "ext")}, {Verb: state.VerbDeleteCAS, Row: named("", "ext")},
		{Verb: state.VerbDelete, Row: named(ext.ID, "other")},
		{Verb: state.VerbSet, Row: named(ext.ID, "new")}, {Verb: state.VerbCAS, Row: named(ext.ID, "new")},
	}
	allowed := []state.Operation{
		{Verb: state.VerbSet, Row: named(ext.ID, "EXT")}, {Verb: state.VerbSet, Row: named("", "new")},
		{Verb: state.VerbSet, Row: named("id-1", "new")}, {Verb: state.VerbDelete, Row: named("", "n1")},
		{Verb: state.VerbGet, Row: named("", "ext")}, keyOperation(state.VerbDelete, "ext"),
		{Verb: state.VerbDelete, Row: &catalog.Registration{Node: ext, Service: web}},
		{Verb: state.VerbDelete, Row: &catalog.Registration{Node: ext, Checks: full.Checks}},
	}
	errs := l.checkTxnDeletions(state.KindTxn, state.TxnCommand(append(allowed, prevented...))[state.CommandHeaderSize:])
	if len(errs) != len(prevented) || errs[0].Op != len(allowed) {
		t.Errorf("got %+v, want errors for the last %d operations", errs, len(prevented))
	}
	for _, d := range []catalog.Deregistration{{Node: "ext", ServiceID: "web"}, {Node: "ext", CheckID: check}} {
		if g.mustApply(l, state.DeregisterCommand(d)); nodeStatus(l, "ext") != "unchecked" {
			t.Errorf("after deregistering %+v, the node is %s", d, nodeStatus(l, "ext"))
		}
	}

	// A registration that cancels the removal is two entries, and is answered after the second.
	g.mustApply(l, state.DeregisterCommand(catalog.Deregistration{Node: "ext"}))
	if res := g.mustApply(l, state.RegisterCommand(full)); res.Index != l.View().Index {
		t.Errorf("the registration was answered at index %d, want %d", res.Index, l.View().Index)
	}
}

func TestRenamedMemberWaitsForItsTimedSession(t *testing.T) {
	g, l, a, _ := trio(t)
	g.createSession(l, kv.Session{ID: "timed", Node: a.cfg.Name, TTL: 2 * time.Second})
	a.Pool.Leave(g.now)
	g.advance(500 * time.Millisecond)
	g.restart(a, func(c *Config) { c.Name = "renamed" })
	if g.advance(2 * time.Second); !g.sessionExists("timed") {
		t.Fatal("the session ended before its time")
	}
	g.waitUntil("the new name is registered", 2*time.Second, func() bool { return nodeStatus(l, "renamed") == catalog.Passing })
}
