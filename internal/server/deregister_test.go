package server

import (
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
)

// timed is a session that only time ends, which its holder counts on.
func timed(node string) kv.Session { return kv.Session{ID: "timed", Node: node, TTL: sessionTTL} }

// Whatever takes the node of a failed agent out of the catalog, the next gets the lock
// only when the holder knows that it has ended, also from the next leader.
func TestNodeGoesWhenTheHoldersOfItsSessionsKnow(t *testing.T) {
	for name, takeOut := range map[string]func(g *group, node string){
		"force-leave": func(g *group, node string) {
			if err := g.leader().ForceLeave(g.now, node, false); err != nil {
				g.t.Error(err)
			}
		},
		"prune": func(g *group, node string) {
			if err := g.leader().ForceLeave(g.now, node, true); err != nil {
				g.t.Error(err)
			}
		},
		"by hand": func(g *group, node string) {
			g.do(g.leader(), state.DeregisterCommand(catalog.Deregistration{Node: node}))
		},
	} {
		for _, change := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				g := newGroup(t, 5, expecting(5))
				f := g.follower()
				g.session(g.leader(), timed(f.cfg.Name))
				if !g.acquire(g.leader(), "job", "timed") {
					t.Fatal("the lock is not free")
				}
				f.up = false
				g.until("it is critical", time.Minute, func() bool { return health(g.leader(), f.cfg.Name) == catalog.Critical })
				g.renew(g.leader(), "timed")
				renewed := g.now
				takeOut(g, f.cfg.Name)
				g.step(time.Second)
				if change {
					g.leader().up = false
				}
				g.until("the session ends", 2*sessionTTL+10*time.Second, func() bool { return !g.lives("timed") })
				if lived := g.now - renewed; lived < sessionTTL {
					t.Errorf("the session ends %v after it was renewed, with a TTL of %v", lived, sessionTTL)
				}
				g.until("the node goes", time.Second, func() bool { return health(g.leader(), f.cfg.Name) == "absent" })
			})
		}
	}
}

func TestANodeKeepsItsNameWhileItHasATimedSession(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	register := func(name string) []byte {
		return state.RegisterCommand(catalog.Registration{Node: catalog.Node{ID: "4f1c", Node: name, Address: "192.0.2.7"}})
	}
	row := &catalog.Registration{Node: catalog.Node{ID: "4f1c", Node: "new", Address: "192.0.2.7"}}
	g.do(g.leader(), register("old"))
	g.session(g.leader(), timed("old"))
	for _, rename := range [][]byte{register("new"), state.TxnCommand([]state.Operation{{Verb: state.VerbSet, Row: row}})} {
		if a := g.ask(g.leader(), rename); a.Result.OK || !g.lives("timed") {
			t.Fatal("a rename has ended the session before its TTL")
		}
	}
	g.until("the session ends", 2*sessionTTL+time.Second, func() bool { return !g.lives("timed") })
	g.do(g.leader(), register("new"))
	if n, _ := g.leader().View().Catalog.Node("new", nil); n == nil {
		t.Error("the node cannot be renamed after its session has ended")
	}
}

func TestOtherSessionsGoWithTheirNode(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	ext := catalog.Node{Node: "ext", Address: "10.9.9.9"}
	g.do(l, state.RegisterCommand(catalog.Registration{Node: ext}))
	g.session(l, kv.Session{ID: "s", Node: "ext"})
	g.do(l, state.DeregisterCommand(catalog.Deregistration{Node: "ext"}))
	if g.lives("s") || health(l, "ext") != "absent" {
		t.Errorf("the session lives: %v, and ext is %s", g.lives("s"), health(l, "ext"))
	}
}

func TestNodeThatIsRegisteredAgainStays(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	ext := state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "ext", Address: "10.9.9.9"}})
	g.do(l, ext)
	g.session(l, timed("ext"))
	for range 2 {
		g.do(l, state.DeregisterCommand(catalog.Deregistration{Node: "EXT"}))
	}
	if got := health(l, "ext"); got != catalog.Critical || !g.lives("timed") {
		t.Errorf("ext is %s, and its session lives: %v", got, g.lives("timed"))
	}
	g.do(l, ext)
	g.step(time.Minute)
	if got := health(l, "ext"); got != "unchecked" || g.lives("timed") {
		t.Errorf("ext is %s, and its session lives: %v", got, g.lives("timed"))
	}
}

func TestNodeIsNotDeletedByATransactionUnderAHolder(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	l := g.leader()
	g.do(l, state.TxnCommand([]state.Operation{nodeOperation(state.VerbSet, "ext")}))
	g.session(l, timed("ext"))
	remove := state.TxnCommand([]state.Operation{setKey("a", "1"), nodeOperation(state.VerbDelete, "ext")})
	a := g.ask(l, remove)
	out, err := state.DecodeOutcome(a.Result.Data)
	if err != nil || a.Err != nil || a.Result.OK || len(out.Errors) != 1 || out.Errors[0].Op != 1 || g.has("a") || !g.lives("timed") {
		t.Errorf("got %+v, %+v, %v", a, out, err)
	}
	g.keys(l, kv.Command{Op: kv.OpSessionDestroy, Session: "timed"})
	g.do(l, remove)
	if got := health(l, "ext"); got != "absent" {
		t.Errorf("ext is %s", got)
	}
}
