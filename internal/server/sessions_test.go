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

// requestKV submits a KV command to n and waits for the response.
func (g *serverGroup) requestKV(n *node, c kv.Command) Response {
	g.t.Helper()
	return g.request(n, state.KVCommand(c))
}

// send submits a command to n without waiting for the response.
func (g *serverGroup) send(n *node, cmd []byte) RequestID {
	g.nextID++
	n.Submit(g.now, g.nextID, cmd)
	g.drain()
	return g.nextID
}

// createSession creates a session through n. Its node defaults to the first server.
func (g *serverGroup) createSession(n *node, sess kv.Session) {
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

// sessionExists reports whether the session exists on the leader.
func (g *serverGroup) sessionExists(id string) bool {
	sess, _ := g.leader().View().KV.Session(id, nil)
	return sess != nil
}

// renew renews a session through n and reports whether the session exists.
func (g *serverGroup) renew(n *node, id string) bool {
	g.t.Helper()
	resp := g.request(n, RenewCommand(id))
	if resp.Err != nil || resp.Result.Err != "" {
		g.t.Fatalf("renew %s: %+v", id, resp)
	}
	if resp.Result.OK {
		if sess, err := kv.DecodeSession(resp.Result.Data); err != nil || sess.ID != id {
			g.t.Fatalf("renew(%s) returned session %+v, %v", id, sess, err)
		}
	}
	return resp.Result.OK
}

// acquire tries to acquire a lock and reports whether it succeeded.
func (g *serverGroup) acquire(n *node, key, session string) bool {
	g.t.Helper()
	resp := g.requestKV(n, kv.Command{Op: kv.OpAcquire, Key: key, Value: []byte(session), Session: session})
	if resp.Err != nil || resp.Result.Err != "" {
		g.t.Fatalf("acquire %s for %s: %+v", key, session, resp)
	}
	return resp.Result.OK
}

const sessionTTL = 10 * time.Second

func TestSessionExpiresBetweenOneAndTwoTTLs(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.createSession(g.leader(), kv.Session{ID: "s", TTL: sessionTTL})
	for range 5 { // the follower forwards each renewal to the leader
		g.advance(9 * time.Second)
		if !g.renew(g.follower(), "s") {
			t.Fatal("session expired although it was renewed")
		}
	}
	renewed := g.now
	g.waitUntil("the session expires", 2*sessionTTL, func() bool { return !g.sessionExists("s") })
	if lifetime := g.now - renewed; lifetime < sessionTTL || lifetime > 2*sessionTTL {
		t.Errorf("session expired %v after its renewal, want between one and two TTLs", lifetime)
	}
	if g.renew(g.follower(), "s") {
		t.Error("renew of an expired session = true, want false")
	}
}

func TestSessionWithoutTTLCanBeRenewed(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
	g.createSession(g.leader(), kv.Session{ID: "s"})
	g.advance(time.Minute)
	if !g.renew(g.leader(), "s") {
		t.Error("renew = false, want true")
	}
}

func TestNewLeaderRestartsTTLs(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.createSession(g.leader(), kv.Session{ID: "s", Node: "n2", TTL: sessionTTL})
	g.advance(14 * time.Second)
	g.leader().up = false
	l := g.leader()
	elected := g.now
	g.waitUntil("the session expires", 2*sessionTTL, func() bool { return !g.sessionExists("s") })
	if lifetime := g.now - elected; lifetime < sessionTTL {
		t.Errorf("%s expired the session %v after its election, want at least one TTL", l.cfg.Name, lifetime)
	}
}

func TestDeposedLeaderRenewsNothing(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	old := g.leader()
	g.createSession(old, kv.Session{ID: "s", Node: "n2", TTL: sessionTTL})
	if !g.renew(old, "s") {
		t.Fatal("renew on the leader = false, want true")
	}
	old.partitioned = true
	id := g.send(old, RenewCommand("s"))
	if old.raft.LeaseUntil() <= g.now {
		t.Fatal("test setup: the lease has already expired")
	}
	g.leader()
	if resp := g.wait(id); resp.Err == nil {
		t.Errorf("renew on a partitioned leader with a lease = %+v, want an error", resp)
	}
}

// A renewal guarantees one more TTL. That is impossible once the session's expiry has
// been proposed.
func TestSessionIsNotRenewedOnceExpiryIsProposed(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.createSession(l, kv.Session{ID: "s", TTL: sessionTTL})
	for !l.tasks.timers.bySession["s"].expiring {
		g.holdMessages = l.tasks.timers.deadline()-g.now <= 20*time.Millisecond // hold messages while the expiry is proposed
		g.advance(10 * time.Millisecond)
	}
	id := g.send(l, RenewCommand("s"))
	for range 2 { // deliver only the renewal's heartbeats and their acks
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
	if l.barriers.queues[renewalMode].current != nil || !g.sessionExists("s") {
		t.Fatal("test setup: want a completed renewal round and an uncommitted expiry")
	}
	if len(g.responses[id]) > 0 {
		t.Fatalf("renewal = %+v before the expiry committed, want no response", g.responses[id])
	}
	g.holdMessages = false
	for _, h := range g.held {
		g.deliver(h.from, h.m)
	}
	if resp := g.wait(id); resp.Err != nil || resp.Result.OK {
		t.Errorf("renewal = %+v, want not OK", resp)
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

func TestFailedCheckEndsSessionAtSameIndex(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	failed := g.follower()
	g.createSession(l, kv.Session{ID: "s", Node: failed.cfg.Name, NodeChecks: []string{catalog.SerfHealth}, LockDelay: 15 * time.Second})
	g.createSession(l, kv.Session{ID: "other", Node: l.cfg.Name, NodeChecks: []string{catalog.SerfHealth}})
	if !g.acquire(l, "a", "s") {
		t.Fatal("acquire = false, want true")
	}
	failed.up = false
	g.waitUntil("the session is invalidated", 30*time.Second, func() bool { return !g.sessionExists("s") })
	v := l.View()
	_, endedIndex := v.KV.Session("s", nil)
	var criticalIndex uint64
	checks, _ := v.Catalog.NodeChecks(failed.cfg.Name, nil)
	for _, c := range checks {
		criticalIndex = c.ModifyIndex
	}
	if e, _ := v.KV.Get("a", nil); endedIndex != criticalIndex || e.ModifyIndex != criticalIndex || e.Session != "" {
		t.Errorf("node became critical at index %d, session ended at %d, lock is %+v; want all changed at the same index",
			criticalIndex, endedIndex, e)
	}
	if g.acquire(l, "a", "other") || !g.sessionExists("other") {
		t.Error("lock-delay was not enforced, or an unrelated session was invalidated")
	}
}

func TestSessionDependsOnItsNodeAndChecks(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
	l := g.leader()
	register := func(checks ...catalog.Check) {
		t.Helper()
		r := catalog.Registration{
			Node: catalog.Node{Node: "web1", Address: "10.1.0.1"}, Checks: checks, Service: &catalog.Service{Service: "web"},
		}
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
		{"a check is deregistered", func() {
			g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1", CheckID: "disk"}))
		}},
		{"a service is deregistered with its check", func() {
			g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1", ServiceID: "web"}))
		}},
		{"a transaction deletes a check", func() {
			row := catalog.Registration{Node: catalog.Node{Node: "web1"}, Checks: []catalog.Check{{CheckID: "disk"}}}
			missing := state.Operation{Verb: state.VerbGet, Entry: &kv.Entry{Key: "missing"}}
			g.request(l, state.TxnCommand([]state.Operation{{Verb: state.VerbDelete, Row: &row}, missing}))
			if !g.sessionExists("s") {
				t.Error("failed transaction invalidated the session")
			}
			g.request(l, state.TxnCommand([]state.Operation{{Verb: state.VerbDelete, Row: &row}}))
		}},
		{"the node is deregistered", func() { g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1"})) }},
	} {
		register(disk(catalog.Passing), http)
		g.createSession(l, kv.Session{ID: "s", Node: "WEB1", NodeChecks: []string{"disk"}, ServiceChecks: []kv.ServiceCheck{{ID: "http"}}})
		if sess, _ := l.View().KV.Session("s", nil); sess.Node != "web1" {
			t.Errorf("session's node = %q, want web1", sess.Node)
		}
		register(disk(catalog.Warning), http)
		if !g.sessionExists("s") {
			t.Errorf("%s: a warning status invalidated the session", tc.name)
		}
		if tc.invalidate(); g.sessionExists("s") {
			t.Errorf("%s: session still exists", tc.name)
		}
	}
	register()
	g.createSession(l, kv.Session{ID: "s", Node: "web1"})
	if g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "web1"})); g.sessionExists("s") {
		t.Error("a session without checks has outlived its node")
	}
}

func TestSessionWithMissingOrCriticalDependencyIsRejected(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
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
		{kv.Session{Node: "web1", LockDelay: time.Hour}, "must be between 0 and 1m0s"},
	} {
		tc.session.ID, tc.session.Behavior = "s", kv.BehaviorRelease
		if resp := g.requestKV(l, kv.Command{Op: kv.OpSessionCreate, Create: &tc.session}); !strings.Contains(resp.Result.Err, tc.want) {
			t.Errorf("%+v: %+v, want %q", tc.session, resp, tc.want)
		}
	}
}

// A lock-delay lasts at least its configured time, even across a leader change.
func TestLeaderChangeDoesNotShortenLockDelay(t *testing.T) {
	const delay = 10 * time.Second
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.createSession(l, kv.Session{ID: "s1", LockDelay: delay})
	g.createSession(l, kv.Session{ID: "s2", Node: "n2"})
	g.acquire(l, "a", "s1")
	g.requestKV(l, kv.Command{Op: kv.OpSessionDestroy, Session: "s1"})
	start := g.now
	g.advance(8 * time.Second)
	l.up = false
	g.leader() // wait for a new leader
	elected := g.now
	g.waitUntil("the lock-delay ends", 2*delay, func() bool { return g.acquire(g.follower(), "a", "s2") })
	if g.now-start < delay || g.now-elected > delay+time.Second {
		t.Errorf("lock-delay lasted %v in total and %v under the new leader; want at least 10s and at most 11s", g.now-start, g.now-elected)
	}
}

func TestTimersResumeAfterRestartFromSnapshot(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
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
	n = g.start(0, withExpect(1), d)
	g.leader()
	start := g.now
	if g.acquire(n, "a", "s2") {
		t.Error("lock-delay was not enforced after the restart")
	}
	g.waitUntil("the lock-delay ends", sessionTTL, func() bool { return g.acquire(n, "a", "s2") })
	if g.now-start < 5*time.Second {
		t.Errorf("lock-delay lasted %v after the restart, want at least 5s", g.now-start)
	}
	g.waitUntil("s2 expires", 2*sessionTTL, func() bool { return !g.sessionExists("s2") })
}

func TestManySessionsExpireTogether(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	const numSessions = 3*maxExpiryBatch + 1
	for i := range numSessions {
		g.createSession(l, kv.Session{ID: fmt.Sprint("s", i), Node: "n2", TTL: sessionTTL})
	}
	l.up = false // the new leader restarts all TTLs at the same time
	l = g.leader()
	g.waitUntil("all sessions expire", 2*sessionTTL, func() bool { return !l.View().KV.HasSessions() })
	if ts := &l.tasks.timers; len(ts.heap)+len(ts.bySession)+len(ts.expiring) > 0 {
		t.Errorf("the leader still has %d timers, %d TTLs and %d pending expirations, want none",
			len(ts.heap), len(ts.bySession), len(ts.expiring))
	}
}

func TestQueriesEndWithTheirSession(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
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
		t.Errorf("create with an unknown session = %+v, want an invalid session error", r)
	}
	if r := query(catalog.OpUpdateQuery, "moved", "other"); !r.OK {
		t.Fatalf("update: %+v", r)
	}
	destroyed := g.requestKV(l, kv.Command{Op: kv.OpSessionDestroy, Session: "s"})
	if exists("bound") || !exists("kept") || !exists("free") || !exists("moved") {
		t.Errorf("after destroy (%+v): bound %v, kept %v, free %v, moved %v; want only bound deleted",
			destroyed, exists("bound"), exists("kept"), exists("free"), exists("moved"))
	}
	g.request(l, state.DeregisterCommand(catalog.Deregistration{Node: "outside"}))
	if exists("kept") || exists("moved") || !exists("free") {
		t.Errorf("after deregistering the session's node: kept %v, moved %v, free %v; want only free to exist",
			exists("kept"), exists("moved"), exists("free"))
	}
}
