package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/acl"
	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

// A laggingServer is a Guard with a Store that sees the log only after a barrier or a write.
type laggingServer struct {
	*Guard
	t                  *testing.T
	mu                 sync.Mutex
	committed, applied *state.View
	barrierTime        atomic.Int64
	leaderless, follow atomic.Bool
}

func newLaggingServer(t *testing.T, datacenter string) *laggingServer {
	s := &laggingServer{t: t, committed: state.NewMachine().View}
	s.applied = s.committed
	s.Guard = New(Config{
		Datacenter: datacenter, Primary: "dc1", CachePolicy: acl.CachePolicy{TTL: ttl, Down: acl.DownDeny}, Tokens: new(Tokens),
		Store: s, IsLeader: func() bool { return !s.follow.Load() }, Now: time.Now, Log: slog.New(slog.DiscardHandler),
	})
	return s
}

func (s *laggingServer) View() *state.View {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applied
}

func (s *laggingServer) Contact() (bool, time.Duration) { return !s.leaderless.Load(), 0 }

func (s *laggingServer) Barrier(ctx context.Context, mode state.ReadMode) error {
	if s.leaderless.Load() {
		return state.ErrNoLeader
	}
	if d := time.Duration(s.barrierTime.Load()); d > 0 && !slowlock.Sleep(ctx, d) {
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if mode != state.Stale {
		s.applied = s.committed
	}
	return nil
}

func (s *laggingServer) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, res, notify, err := s.committed.Apply(cmd)
	if err == nil {
		s.committed = next
		notify()
	}
	return res, err
}

func (s *laggingServer) commit(c acl.Command) {
	s.t.Helper()
	if _, err := s.Guard.Write(s.t.Context(), c); err != nil {
		s.t.Fatal(err)
	}
}

// create commits a management token.
func (s *laggingServer) create(secret string, edits ...func(*acl.Token)) {
	s.t.Helper()
	token := acl.NewManagementToken("id-"+secret, secret, "", time.Now())
	for _, edit := range edits {
		edit(token)
	}
	s.commit(acl.Put(acl.OpCreate, token))
}

func (s *laggingServer) delete(secret string) {
	s.t.Helper()
	s.commit(acl.Command{Op: acl.OpDelete, Delete: []acl.Ref{acl.RefOf(&acl.Token{AccessorID: "id-" + secret})}})
}

func (s *laggingServer) stores(secret string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.committed.ACL.TokenBySecret(secret, nil) != nil
}

func (s *laggingServer) expect(secret, want string) {
	s.t.Helper()
	if _, err := s.Caller(s.t.Context(), Credential{Secret: secret}, nil); outcome(err) != want {
		s.t.Errorf("Caller(%s) in %s = %v, want %s", secret, s.Datacenter, err, want)
	}
}

// send serves another agent's request.
func (s *laggingServer) send(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	s.InternalHandler(nil).ServeHTTP(w, r)
	return w.Result(), nil
}

// caller returns a Guard that sends its requests to s.
func (s *laggingServer) caller() *Guard { return New(Config{Send: s.send, Now: time.Now}) }

func local(t *acl.Token) { t.Local = true }

func TestServerTrustsItsStateForOneTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLaggingServer(t, "dc1")
		s.create("a")
		s.leaderless.Store(true)
		s.expect("a", errNotCaughtUp.Error())
		s.leaderless.Store(false)
		s.barrierTime.Store(int64(catchUpTimeout / 2))
		s.expect("a", "ok")
		s.delete("a")
		time.Sleep(ttl - catchUpTimeout/2) // the age counts from the start of the barrier
		s.expect("a", "ok")
		time.Sleep(time.Nanosecond)
		s.barrierTime.Store(int64(time.Hour))
		start := time.Now()
		s.expect("a", "unresolved")
		s.expect("a", "unresolved") // a failed barrier confirms nothing
		if took := time.Since(start); took != 2*catchUpTimeout {
			t.Errorf("two requests took %v, want %v", took, 2*catchUpTimeout)
		}
		s.barrierTime.Store(0)
		s.expect("a", "not found")
		s.create("b")
		s.expect("b", "ok") // an unknown token may be new
		time.Sleep(2 * ttl)
		s.expect("b", "ok")
	})
}

func TestRunRefreshesStateAndDeletesExpiredTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLaggingServer(t, "dc1")
		for i, secret := range []string{"a", "b", "c"} {
			s.create(secret, func(t *acl.Token) { t.ExpirationTime = time.Now().Add(time.Duration(1+i/2) * 2 * ttl) })
		}
		s.follow.Store(true)
		s.leaderless.Store(true)
		go s.Run(t.Context())
		time.Sleep(time.Second)
		s.leaderless.Store(false)
		for range 70 {
			if time.Sleep(time.Second); s.stateAge() > ttl/2 {
				t.Fatalf("the state is %v old", s.stateAge())
			}
		}
		if s.expect("a", "not found"); !s.stores("a") {
			t.Error("a follower deleted an expired token")
		}
		s.follow.Store(false)
		if time.Sleep(time.Second); s.stores("a") || s.stores("b") || !s.stores("c") {
			t.Errorf("stored: %t, %t, %t; want only the last token", s.stores("a"), s.stores("b"), s.stores("c"))
		}
	})
}

func TestBootstrapTokenIsSavedOnceAndAgainAfterFailure(t *testing.T) {
	s := newLaggingServer(t, "dc1")
	var saved []string
	s.SaveBootstrapToken = func(secret string) error {
		if saved = append(saved, secret); len(saved) == 1 {
			return errors.New("disk full")
		}
		return nil
	}
	for i := range 3 {
		if err := s.SetUp(t.Context()); (err != nil) != (i == 0) {
			t.Errorf("SetUp() number %d = %v", i, err)
		}
	}
	if len(saved) != 2 || saved[0] != saved[1] || !s.stores(saved[0]) {
		t.Fatalf("saved %q, want the stored token twice", saved)
	}
	if _, err := s.bootstrap(t.Context(), acl.NewManagementToken("id", "reset", "", time.Now()), s.View().ACL.Bootstrap); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.CatchUp(t.Context()), s.SetUp(t.Context())); err != nil || !slices.Equal(saved[2:], []string{"reset"}) {
		t.Errorf("after a reset: saved %q, error %v; want the new token", saved, err)
	}
}

func TestResolveIsCurrentAndRevealsNoSecret(t *testing.T) {
	s := newLaggingServer(t, "dc1")
	expect := func(secret, datacenter, want string) {
		t.Helper()
		var r resolveResponse
		err := s.caller().get(t.Context(), pathResolve+"?for="+datacenter, Credential{Secret: secret}, &r)
		if outcome(err) != want || err == nil && (r.Token.SecretID != "" || r.Token.AccessorID != "id-"+secret) {
			t.Errorf("resolve %s for %s = %+v, %v; want %s", secret, datacenter, r.Token, err, want)
		}
	}
	s.create("global")
	s.create("local", local)
	expect("global", "dc2", "ok")
	expect("local", "DC1", "ok")
	expect("local", "dc2", "not found")
	if token := s.View().ACL.TokenBySecret("global", nil); token == nil || token.SecretID != "global" {
		t.Errorf("the stored token became %+v", token)
	}
	s.delete("global")
	expect("global", "dc1", "not found")
	s.leaderless.Store(true)
	expect("local", "dc1", state.ErrNoLeader.Error())
	s.Primary = "dc3"
	expect("local", "dc2", s.NotPrimaryError().Error())
}

func TestExportBlocksUntilChangeAndChecksTokenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLaggingServer(t, "dc1")
		s.create("a")
		s.create("powerless", func(t *acl.Token) { t.Policies = nil })
		var index uint64
		expect := func(secret, query, want string) {
			t.Helper()
			e, start := acl.Export{}, time.Now()
			err := s.caller().get(t.Context(), fmt.Sprintf("%s?index=%d&%s", pathExport, index, query), Credential{Secret: secret}, &e)
			index = e.Index
			if got := fmt.Sprintf("%v rows=%t %s", time.Since(start), len(e.Rows) > 0, outcome(err)); !strings.HasPrefix(got, want) {
				t.Errorf("export with %s: got %q, want %q", query, got, want)
			}
		}
		expect("powerless", "wait=5s&rows=true", "0s rows=false Permission denied")
		expect("a", "wait=5s&rows=false", "0s rows=false ok")
		expect("a", "wait=5s&rows=true", "5s rows=false ok")
		expect("a", "wait=1h&rows=true", "1m0s rows=false ok")
		time.AfterFunc(time.Second, func() { s.create("b") })
		expect("a", "wait=5s&rows=true&tokens=true", "1s rows=true ok")
		time.AfterFunc(time.Second, func() { s.delete("a") })
		expect("a", "wait=5s&rows=true&tokens=true", "1s rows=false not found")
	})
}

// A wanLink connects a secondary datacenter to its primary.
type wanLink struct {
	primary  atomic.Pointer[laggingServer] // nil during an outage
	requests atomic.Int64
}

func newDatacenters(t *testing.T, replicateTokens bool) (primary, secondary *laggingServer, link *wanLink) {
	primary, secondary, link = newLaggingServer(t, "dc1"), newLaggingServer(t, "dc2"), new(wanLink)
	link.primary.Store(primary)
	primary.create("replication")
	secondary.ReplicateTokens = replicateTokens
	secondary.Tokens.Set(Replication, "replication")
	secondary.Send = func(r *http.Request) (*http.Response, error) {
		link.requests.Add(1)
		if p := link.primary.Load(); p != nil {
			return p.send(r)
		}
		return nil, errors.New("unreachable")
	}
	return primary, secondary, link
}

// replicate starts replication, and applies its log entries shortly after they are committed.
func (s *laggingServer) replicate() {
	go s.Guard.replicate(s.t.Context())
	go func() {
		for slowlock.Sleep(s.t.Context(), 70*time.Millisecond) {
			s.CatchUp(s.t.Context())
		}
	}()
}

func TestReplicationThroughOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, s, link := newDatacenters(t, true)
		primary.create("a")
		primary.create("theirs", local)
		s.create("ours", local)
		s.expect("ours", "unresolved") // its policies are missing
		s.replicate()
		for range 70 {
			if time.Sleep(time.Second); s.replicaAge() > ttl*2/3 {
				t.Fatalf("the copy of an idle primary is %v old", s.replicaAge())
			}
		}
		s.expect("theirs", "not found")
		link.primary.Store(nil)
		s.expect("a", "ok")
		s.expect("ours", "ok")
		time.Sleep(2 * ttl)
		s.expect("a", "unresolved")
		link.requests.Store(0)
		if time.Sleep(10 * maxReplicationBackoff); link.requests.Load() < 9 || link.requests.Load() > 11 {
			t.Errorf("%d attempts in ten times the longest backoff", link.requests.Load())
		}
		primary.delete("a")
		link.primary.Store(primary)
		time.Sleep(maxReplicationBackoff + time.Second)
		s.expect("a", "not found")
		for _, secret := range []string{"b", "c", "d"} { // the backoff has been reset
			primary.create(secret)
			s.expect(secret, "ok")
			if time.Sleep(3 * replicationInterval); !s.stores(secret) {
				t.Errorf("token %s was not replicated", secret)
			}
			primary.delete(secret)
			time.Sleep(3 * replicationInterval)
			s.expect(secret, "not found")
		}
		if st := s.Replication(); !st.LastSuccess.After(st.LastError) || st.ReplicatedTokenIndex != primary.View().ACL.Index {
			t.Errorf("status = %+v, want a success at index %d", st, primary.View().ACL.Index)
		}
	})
}

func TestRebuiltPrimaryAtSameIndexIsNoticedAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, s, link := newDatacenters(t, true)
		rebuilt := newLaggingServer(t, "dc1")
		rebuilt.create("replication")
		primary.create("old")
		rebuilt.create("new")
		s.replicate()
		time.Sleep(ttl)
		link.primary.Store(nil)
		time.Sleep(ttl)
		link.primary.Store(rebuilt)
		time.Sleep(ttl)
		if st := s.Replication(); !s.stores("new") && !strings.Contains(st.LastErrorMessage, errPrimaryRebuilt.Error()) {
			t.Errorf("status = %+v, want the new rows or a pause", st)
		}
	})
}

func TestOneRoundCopiesMoreThanOneCommandHolds(t *testing.T) {
	primary, s, _ := newDatacenters(t, true)
	secrets := []string{"a", "b", "c"}
	for _, secret := range secrets {
		primary.create(secret, func(t *acl.Token) { t.Description = strings.Repeat("x", acl.MaxRowSize/2) })
	}
	for _, s.ReplicateTokens = range []bool{true, false} { // the primary's index stays the same
		if upToDate, err := s.replicateOnce(t.Context()); !upToDate || err != nil || s.CatchUp(t.Context()) != nil {
			t.Fatalf("replicateOnce() = %t, %v", upToDate, err)
		}
		if want := (acl.Copy{Index: primary.View().ACL.Index, Tokens: s.ReplicateTokens}); s.View().ACL.Copy != want {
			t.Errorf("copy = %+v, want %+v", s.View().ACL.Copy, want)
		}
		for _, secret := range secrets {
			if s.stores(secret) != s.ReplicateTokens {
				t.Errorf("token %s is stored: %t, want %t", secret, s.stores(secret), s.ReplicateTokens)
			}
		}
	}
}

func TestFollowerIsCurrentOnlyOnceLeaderHasReplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, s, _ := newDatacenters(t, true)
		expect := func(want bool) {
			t.Helper()
			if upToDate, err := s.replicateOnce(t.Context()); upToDate != want || err != nil || s.CatchUp(t.Context()) != nil {
				t.Errorf("replicateOnce() = %t, %v; want %t", upToDate, err, want)
			}
		}
		expect(true)
		s.follow.Store(true)
		expect(true)
		primary.create("a")
		expect(false)
		time.AfterFunc(replicationInterval, func() {
			c, _ := s.View().ACL.NextCopyCommand(primary.View().ACL.Export(true, nil))
			s.commit(c)
			s.CatchUp(t.Context())
		})
		expect(true)
	})
}
