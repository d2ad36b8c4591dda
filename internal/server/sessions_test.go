package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// requestKV asks n for a change of the keys and waits for what it came to.
func (g *testGroup) requestKV(n *node, c kv.Command) Response {
	g.t.Helper()
	return g.request(n, state.KVCommand(c))
}

// send asks n to carry out a command, without waiting.
func (g *testGroup) send(n *node, cmd []byte) RequestID {
	g.nextID++
	n.Submit(g.now, g.nextID, cmd)
	g.drain()
	return g.nextID
}

// createSession creates one, on the first server unless x says otherwise.
func (g *testGroup) createSession(n *node, sess kv.Session) {
	g.t.Helper()
	if sess.Node == "" {
		sess.Node = "n1"
	}
	if sess.Behavior == "" {
		sess.Behavior = kv.BehaviorRelease
	}
	g.waitUntil(sess.Node+" is in the catalog", 10*time.Second, func() bool {
		node, _ := g.leader().View().Catalog.Node(sess.Node, nil)
		return node != nil
	})
	if resp := g.requestKV(n, kv.Command{Op: kv.OpSessionCreate, Create: &sess}); resp.Err != nil || !resp.Result.OK {
		g.t.Fatalf("create session %s: %+v", sess.ID, resp)
	}
}

// sessionExists reports whether the leader has a session.
func (g *testGroup) sessionExists(id string) bool {
	sess, _ := g.leader().View().KV.Session(id, nil)
	return sess != nil
}

// renew renews a session at n.
func (g *testGroup) renew(n *node, id string) bool {
	g.t.Helper()
	resp := g.request(n, RenewCommand(id))
	if resp.Err != nil || resp.Result.Err != "" {
		g.t.Fatalf("renew %s: %+v", id, resp)
	}
	if resp.Result.OK {
		if sess, err := kv.DecodeSession(resp.Result.Data); err != nil || sess.ID != id {
			g.t.Fatalf("renew %s answers with %+v, %v", id, sess, err)
		}
	}
	return resp.Result.OK
}

// acquire tries to take a lock.
func (g *testGroup) acquire(n *node, key, session string) bool {
	g.t.Helper()
	resp := g.requestKV(n, kv.Command{Op: kv.OpAcquire, Key: key, Value: []byte(session), Session: session})
	if resp.Err != nil || resp.Result.Err != "" {
		g.t.Fatalf("acquire %s for %s: %+v", key, session, resp)
	}
	return resp.Result.OK
}

const sessionTTL = 10 * time.Second

func TestSessionExpiresBetweenOneAndTwoTTLs(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	g.createSession(g.leader(), kv.Session{ID: "s", TTL: sessionTTL})
	for range 5 { // by a follower: it is the leader who renews
		g.advance(9 * time.Second)
		if !g.renew(g.follower(), "s") {
			t.Fatal("it has ended though it was renewed")
		}
	}
	renewed := g.now
	g.waitUntil("it has ended", 2*sessionTTL, func() bool { return !g.sessionExists("s") })
	if lived := g.now - renewed; lived < sessionTTL || lived > 2*sessionTTL {
		t.Errorf("it lived for %v after it was renewed", lived)
	}
	if g.renew(g.follower(), "s") {
		t.Error("it was renewed after its end")
	}
}

func TestSessionWithoutTTLCanBeRenewed(t *testing.T) {
	g := newGroup(t, 1, expecting(1))
	g.createSession(g.leader(), kv.Session{ID: "s"})
	g.advance(time.Minute)
	if !g.renew(g.leader(), "s") {
		t.Error("it has ended")
	}
}

func TestNewLeaderRestartsTTLs(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	g.createSession(g.leader(), kv.Session{ID: "s", Node: "n2", TTL: sessionTTL})
	g.advance(14 * time.Second)
	g.leader().up = false
	l := g.leader()
	elected := g.now
	g.waitUntil("it has ended", 2*sessionTTL, func() bool { return !g.sessionExists("s") })
	if lived := g.now - elected; lived < sessionTTL {
		t.Errorf("%s ended it %v after it was elected", l.cfg.Name, lived)
	}
}

func TestDeposedLeaderRenewsNothing(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	old := g.leader()
	g.createSession(old, kv.Session{ID: "s", Node: "n2", TTL: sessionTTL})
	if !g.renew(old, "s") {
		t.Fatal("the leader does not renew it")
	}
	old.partitioned = true
	id := g.send(old, RenewCommand("s"))
	if old.raft.LeaseUntil() <= g.now {
		t.Fatal("it knows that it may be no leader any more")
	}
	g.leader()
	if resp := g.wait(id); resp.Err == nil {
		t.Errorf("with nothing but a lease it answers %+v", resp)
	}
}

// To be renewed is to live for a TTL. Once the end is in the log, nobody can
// promise that.
func TestSessionIsNotRenewedOnceExpiryIsProposed(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.createSession(l, kv.Session{ID: "s", TTL: sessionTTL})
	for !l.duties.timers.ttls["s"].expiring {
		g.holdMessages = l.duties.timers.deadline()-g.now <= 20*time.Millisecond // the end is proposed while no message passes
		g.advance(10 * time.Millisecond)
	}
	id := g.send(l, RenewCommand("s"))
	for range 2 { // its round of heartbeats passes, and the answers
		held := g.held
		g.held = nil
		for _, h := range held {
			if isHeartbeat(h.m) {
				g.deliver(h.from, h.m)
			} else {
				g.held = append(g.held, h)
			}
		}
		g.drain()
	}
	if l.barriers.modes[renewalMode].current != nil || !g.sessionExists("s") {
		t.Fatal("the test has missed its moment")
	}
	if len(g.responses[id]) > 0 {
		t.Fatalf("the renewal is answered: %+v", g.responses[id])
	}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	if resp := g.wait(id); resp.Err != nil || resp.Result.OK {
		t.Errorf("the renewal is answered: %+v", resp)
	}
}

func isHeartbeat(m PeerMessage) bool {
	if m.Body.Raft == nil {
		return false
	}
	switch m.Body.Raft.Body.(type) {
	case raft.Heartbeat, raft.HeartbeatAck:
		return true
	}
	return false
}

func TestSessionEndsInTheSameEntryThatFailsItsCheck(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	failed := g.follower()
	g.createSession(l, kv.Session{ID: "s", Node: failed.cfg.Name, NodeChecks: []string{catalog.SerfHealth}, LockDelay: 15 * time.Second})
	g.createSession(l, kv.Session{ID: "other", Node: l.cfg.Name, NodeChecks: []string{catalog.SerfHealth}})
	if !g.acquire(l, "a", "s") {
		t.Fatal("the lock is not free")
	}
	failed.up = false
	g.waitUntil("it has ended", 30*time.Second, func() bool { return !g.sessionExists("s") })
	v := l.View()
	_, endedIndex := v.KV.Session("s", nil)
	var criticalIndex uint64
	checks, _ := v.Catalog.NodeChecks(failed.cfg.Name, nil)
	for _, c := range checks {
		criticalIndex = c.ModifyIndex
	}
	if e, _ := v.KV.Get("a", nil); endedIndex != criticalIndex || e.ModifyIndex != criticalIndex || e.Session != "" {
		t.Errorf("the node is critical since %d, its session ended at %d, its lock is %+v", criticalIndex, endedIndex, e)
	}
	if g.acquire(l, "a", "other") || !g.sessionExists("other") {
		t.Error("the key is not held back, or another's session has ended")
	}
}

func TestSessionDependsOnItsNodeAndChecks(t *testing.T) {
	g := newGroup(t, 1, expecting(1))
	l := g.leader()
	register := func(checks ...catalog.Check) {
		t.Helper()
		r := catalog.Registration{Node: catalog.Node{Node: "web1", Address: "10.1.0.1"}, Checks: checks, Service: &catalog.Service{Service: "web"}}
		if resp := g.request(l, state.RegisterCommand(r)); resp.Err != nil || resp.Result.Err != "" {
			t.Fatalf("register: %+v", resp)
		}
	}
	disk := func(status string) catalog.Check { return catalog.Check{CheckID: "disk", Name: "disk", Status: status} }
	http := catalog.Check{CheckID: "http", Name: "http", Status: catalog.Warning, ServiceID: "web"}
	for _, tc := range []struct {
		name       string
		invalidate func()
	}{
		{"a check is critical", func() { register(disk(catalog.Critical)) }},
		{"a check is gone", func() { g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1", CheckID: "disk"})) }},
		{"a service is gone with its check", func() { g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1", ServiceID: "web"})) }},
		{"a transaction takes a check", func() {
			row := catalog.Registration{Node: catalog.Node{Node: "web1"}, Checks: []catalog.Check{{CheckID: "disk"}}}
			missing := state.Operation{Verb: state.VerbGet, Entry: &kv.Entry{Key: "missing"}}
			g.request(l, state.TxnCommand([]state.Operation{{Verb: state.VerbDelete, Row: &row}, missing}))
			if !g.sessionExists("s") {
				t.Error("a transaction that failed has ended it")
			}
			g.request(l, state.TxnCommand([]state.Operation{{Verb: state.VerbDelete, Row: &row}}))
		}},
		{"the node is gone", func() { g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1"})) }},
	} {
		register(disk(catalog.Passing), http)
		g.createSession(l, kv.Session{ID: "s", Node: "WEB1", NodeChecks: []string{"disk"}, ServiceChecks: []kv.ServiceCheck{{ID: "http"}}})
		if sess, _ := l.View().KV.Session("s", nil); sess.Node != "web1" {
			t.Errorf("its node is %q, registered was web1", sess.Node)
		}
		register(disk(catalog.Warning), http)
		if !g.sessionExists("s") {
			t.Errorf("%s: a warning has ended it", tc.name)
		}
		if tc.invalidate(); g.sessionExists("s") {
			t.Errorf("%s: it lives", tc.name)
		}
	}
	register()
	g.createSession(l, kv.Session{ID: "s", Node: "web1"})
	if g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1"})); g.sessionExists("s") {
		t.Error("a session without checks has outlived its node")
	}
}

func TestSessionWithMissingOrCriticalDependencyIsRejected(t *testing.T) {
	g := newGroup(t, 1, expecting(1))
	l := g.leader()
	g.request(l, state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "web1", Address: "10.1.0.1"},
		Checks: []catalog.Check{{CheckID: "disk", Name: "disk", Status: catalog.Critical}}}))
	for _, tc := range []struct {
		session kv.Session
		want    string
	}{
		{kv.Session{Node: "nowhere"}, "Missing node registration"},
		{kv.Session{Node: "web1", NodeChecks: []string{"serfHealth"}}, "Missing check 'serfHealth' registration"},
		{kv.Session{Node: "web1", ServiceChecks: []kv.ServiceCheck{{ID: "disk"}}}, "Check 'disk' is in critical state"},
		{kv.Session{Node: "web1", LockDelay: time.Hour}, "at most 1m0s is possible"},
	} {
		tc.session.ID, tc.session.Behavior = "s", kv.BehaviorRelease
		if resp := g.requestKV(l, kv.Command{Op: kv.OpSessionCreate, Create: &tc.session}); !strings.Contains(resp.Result.Err, tc.want) {
			t.Errorf("%+v: %+v, want %q", tc.session, resp, tc.want)
		}
	}
}

// A delay holds for at least as long as it says, whoever leads.
func TestLockDelayIsNotShorterUnderANewLeader(t *testing.T) {
	const delay = 10 * time.Second
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	g.createSession(l, kv.Session{ID: "s1", LockDelay: delay})
	g.createSession(l, kv.Session{ID: "s2", Node: "n2"})
	g.acquire(l, "a", "s1")
	g.requestKV(l, kv.Command{Op: kv.OpSessionDestroy, Session: "s1"})
	start := g.now
	g.advance(8 * time.Second)
	l.up = false
	g.leader() // waits until there is one
	elected := g.now
	g.waitUntil("the key is held back no longer", 2*delay, func() bool { return g.acquire(g.follower(), "a", "s2") })
	if g.now-start < delay || g.now-elected > delay+time.Second {
		t.Errorf("it was held back for %v, and %v under the new leader", g.now-start, g.now-elected)
	}
}

func TestTimersResumeAfterRestartFromSnapshot(t *testing.T) {
	g := newGroup(t, 1, expecting(1))
	n := g.leader()
	g.createSession(n, kv.Session{ID: "s1", LockDelay: 5 * time.Second, TTL: sessionTTL})
	g.createSession(n, kv.Session{ID: "s2", TTL: sessionTTL})
	g.acquire(n, "a", "s1")
	g.requestKV(n, kv.Command{Op: kv.OpSessionDestroy, Session: "s1"})
	meta, err := n.raft.SnapshotMeta(n.raft.Committed())
	if err != nil {
		t.Fatal(err)
	}
	d := n.log
	d.snapshot, d.stored.Snapshot, d.stored.Entries = n.View(), meta, nil
	n.up = false
	n = g.start(0, expecting(1), d)
	g.leader()
	start := g.now
	if g.acquire(n, "a", "s2") {
		t.Error("the key is not held back")
	}
	g.waitUntil("the key is held back no longer", sessionTTL, func() bool { return g.acquire(n, "a", "s2") })
	if g.now-start < 5*time.Second {
		t.Errorf("it was held back for %v more", g.now-start)
	}
	g.waitUntil("s2 has ended", 2*sessionTTL, func() bool { return !g.sessionExists("s2") })
}

func TestManySessionsExpireTogether(t *testing.T) {
	g := newGroup(t, 3, expecting(3))
	l := g.leader()
	const numSessions = 3*maxExpiryBatch + 1
	for i := range numSessions {
		g.createSession(l, kv.Session{ID: fmt.Sprint("s", i), Node: "n2", TTL: sessionTTL})
	}
	l.up = false // all begin anew at the same time
	l = g.leader()
	g.waitUntil("all have ended", 2*sessionTTL, func() bool { return !l.View().KV.HasSessions() })
	if ts := &l.duties.timers; len(ts.heap)+len(ts.ttls)+len(ts.expiring) > 0 {
		t.Errorf("the leader still has %d timers, %d TTLs, %d ends", len(ts.heap), len(ts.ttls), len(ts.expiring))
	}
}

func TestQueriesEndWithTheirSession(t *testing.T) {
	g := newGroup(t, 1, expecting(1))
	l := g.leader()
	query := func(op catalog.Op, id, session string) state.Result {
		q := &catalog.Query{ID: id, Name: id, Session: session, Service: catalog.ServiceQuery{Service: "web"}}
		return g.request(l, state.CatalogCommand(catalog.Command{Op: op, Query: q})).Result
	}
	exists := func(id string) bool {
		q, _ := l.View().Catalog.Query(id, nil)
		return q != nil
	}
	g.request(l, state.RegisterCommand(catalog.Registration{Node: catalog.Node{Node: "outside", Address: "10.0.0.9"}}))
	g.createSession(l, kv.Session{ID: "s"})
	g.createSession(l, kv.Session{ID: "other", Node: "outside"})
	for id, session := range map[string]string{"bound": "s", "kept": "other", "free": "", "moved": "s"} {
		if r := query(catalog.OpCreateQuery, id, session); !r.OK {
			t.Fatalf("create %s: %+v", id, r)
		}
	}
	if r := query(catalog.OpCreateQuery, "late", "none"); r.OK || !strings.Contains(r.Err, `invalid session "none"`) {
		t.Errorf("a query of a session that does not live: %+v", r)
	}
	if r := query(catalog.OpUpdateQuery, "moved", "other"); !r.OK {
		t.Fatalf("update: %+v", r)
	}
	destroyed := g.requestKV(l, kv.Command{Op: kv.OpSessionDestroy, Session: "s"})
	if exists("bound") || !exists("kept") || !exists("free") || !exists("moved") {
		t.Errorf("%+v: bound %v, kept %v, free %v, moved %v", destroyed, exists("bound"), exists("kept"), exists("free"), exists("moved"))
	}
	g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "outside"}))
	if exists("kept") || exists("moved") || !exists("free") {
		t.Errorf("the node of the session is gone: kept %v, moved %v, free %v", exists("kept"), exists("moved"), exists("free"))
	}
}
