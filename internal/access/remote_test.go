package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/acl"
	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

// checkNoLookups waits for the lookups in flight, and checks that they have released everything.
func checkNoLookups(t *testing.T, g *Guard) {
	t.Helper()
	time.Sleep(2 * lookupTimeout)
	synctest.Wait()
	g.remote.mu.Lock()
	defer g.remote.mu.Unlock()
	if len(g.remote.inFlight) > 0 || len(g.remote.slots) > 0 {
		t.Errorf("an idle Guard has %d lookups in flight and uses %d slots", len(g.remote.inFlight), len(g.remote.slots))
	}
}

// outcome names the result of resolving a token.
func outcome(err error) string {
	for name, kind := range map[string]error{
		"unresolved": ErrUnresolved, "not found": acl.ErrNotFound, "busy": state.ErrBusy, "canceled": context.Canceled,
	} {
		if errors.Is(err, kind) {
			return name
		}
	}
	if err != nil {
		return err.Error()
	}
	return "ok"
}

// A lookupReply is a server's response to every lookup.
type lookupReply struct {
	delay, age, lifetime time.Duration
	err                  error
}

var errBug = errors.New("the transport panics")

// A lookupStep resolves a token some time after the previous step has ended.
type lookupStep struct {
	after time.Duration
	reply lookupReply
	want  string // the outcome, the age of the identity, the time taken and the number of lookups so far
}

func runLookups(t *testing.T, down acl.DownPolicy, steps []lookupStep) {
	var mu sync.Mutex
	var current lookupReply
	lookups := 0
	send := func(r *http.Request) (*http.Response, error) {
		mu.Lock()
		reply := current
		lookups++
		mu.Unlock()
		if reply.err == errBug {
			panic(errBug)
		}
		if !slowlock.Sleep(r.Context(), reply.delay) {
			return nil, r.Context().Err()
		}
		w, token := httptest.NewRecorder(), new(acl.Token)
		if reply.lifetime > 0 {
			token.ExpirationTime = time.Now().Add(reply.lifetime)
		}
		WriteResponse(w, resolveResponse{acl.Identity{Token: token}, reply.age}, reply.err)
		return w.Result(), nil
	}
	g := New(Config{CachePolicy: acl.CachePolicy{TTL: ttl, Down: down}, Send: send, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
	for i, step := range steps {
		time.Sleep(step.after)
		mu.Lock()
		current = step.reply
		mu.Unlock()
		start := time.Now()
		_, age, err := g.identify(t.Context(), "secret", "", nil)
		synctest.Wait()
		mu.Lock()
		if got := fmt.Sprintf("%s %v %v %d", outcome(err), age, time.Since(start), lookups); got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
		mu.Unlock()
	}
	checkNoLookups(t, g)
}

func TestLookupTimeline(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	type reply = lookupReply
	first, hung := lookupStep{0, reply{}, "ok 0s 0s 1"}, reply{delay: time.Hour}
	failed, deleted := reply{err: state.ErrNoLeader}, reply{err: acl.ErrNotFound}
	for name, c := range map[string]struct {
		down  acl.DownPolicy
		steps []lookupStep
	}{
		"refresh after half of the TTL": {acl.DownDeny, []lookupStep{
			first, {ttl / 2, reply{}, "ok 15s 0s 1"}, {ms, reply{delay: s}, "ok 15.001s 0s 2"}, {2 * s, reply{}, "ok 2s 0s 2"},
		}},
		"the age includes the server's and the round trip": {acl.DownDeny, []lookupStep{
			{0, reply{delay: 2 * s, age: 5 * s}, "ok 7s 2s 1"}, {s, reply{}, "ok 8s 0s 1"},
			{22 * s, failed, "ok 30s 0s 2"}, {ms, failed, "unresolved 0s 0s 3"}, {0, reply{}, "ok 0s 0s 4"},
		}},
		"a response that is too old": {acl.DownDeny, []lookupStep{
			{0, reply{delay: 2 * s, age: 29 * s}, "unresolved 0s 2s 1"}, {0, reply{delay: s, age: 29 * s}, "ok 30s 1s 2"},
		}},
		"a slow server without a fallback": {acl.DownDeny, []lookupStep{
			first, {2 * ttl, reply{delay: 7 * s}, "ok 7s 7s 2"}, {2 * ttl, hung, "unresolved 0s 8s 3"}, {0, reply{}, "ok 0s 0s 4"},
		}},
		"no wait at exactly the TTL": {acl.DownExtend, []lookupStep{first, {ttl, hung, "ok 30s 0s 2"}}},
		"one wait for each outage": {acl.DownExtend, []lookupStep{
			first, {2 * ttl, hung, "ok 1m0s 1s 2"}, {9 * s, reply{delay: ms}, "ok 1m10s 0s 3"},
			{s, reply{}, "ok 1s 0s 3"}, {ttl, reply{delay: ms, err: acl.ErrNotFound}, "not found 0s 1ms 4"},
		}},
		"a success ends the outage": {acl.DownExtend, []lookupStep{
			{0, failed, "unresolved 0s 0s 1"}, {0, reply{age: ttl}, "ok 30s 0s 2"}, {s, deleted, "not found 0s 0s 3"},
		}},
		"an unknown token is not an outage": {acl.DownExtend, []lookupStep{
			{0, deleted, "not found 0s 0s 1"}, {0, reply{}, "ok 0s 0s 2"},
		}},
		"a busy server": {acl.DownExtend, []lookupStep{
			{0, reply{err: state.ErrBusy}, "busy 0s 0s 1"}, {0, reply{}, "ok 0s 0s 2"},
			{2 * ttl, reply{err: state.ErrBusy}, "ok 1m0s 0s 3"},
		}},
		"async-cache never waits": {acl.DownAsync, []lookupStep{
			first, {2 * ttl, deleted, "ok 1m0s 0s 2"}, {0, deleted, "not found 0s 0s 3"}, {0, reply{}, "ok 0s 0s 4"},
		}},
		"a token expires in the cache": {acl.DownExtend, []lookupStep{
			{0, reply{lifetime: 5 * s}, "ok 0s 0s 1"}, {5*s - ms, failed, "ok 4.999s 0s 1"}, {ms, failed, "not found 0s 0s 1"},
		}},
		"a panic": {acl.DownExtend, []lookupStep{{0, reply{err: errBug}, "unresolved 0s 0s 1"}, {0, reply{}, "ok 0s 0s 2"}}},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runLookups(t, c.down, c.steps) }) })
	}
}

func TestCanceledCallerNeitherGainsAccessNorFailsOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{delay: 2 * time.Second}
		g := s.clientGuard(acl.DownAllow)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := g.Caller(ctx, Credential{Secret: "token-0"}, nil); !errors.Is(err, context.Canceled) {
			t.Errorf("Caller() = %v, want context.Canceled", err)
		}
		if n, _ := resolveAtOnce(t.Context(), g, 1, 1); n != 1 || s.total != 1 {
			t.Errorf("%d callers identified by %d lookups, want 1 by the lookup that the canceled caller started", n, s.total)
		}
		checkNoLookups(t, g)
	})
}

func TestLastIdentityAndRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{delay: time.Second / 2}
		g := s.clientGuard(acl.DownExtend)
		expect := func(wantCurrent bool, wantTook time.Duration) {
			t.Helper()
			start := time.Now()
			_, current, err := g.LastIdentity(t.Context(), Credential{Secret: "a"})
			if took := time.Since(start); err != nil || current != wantCurrent || took != wantTook {
				t.Errorf("LastIdentity() = %t, %v after %v; want %t after %v", current, err, took, wantCurrent, wantTook)
			}
		}
		g.Refresh(t.Context(), "a") // does nothing, because the token is not cached
		expect(true, s.delay)
		time.Sleep(ttl - s.delay)
		expect(true, 0)
		time.Sleep(2 * ttl)
		expect(false, 0)
		time.Sleep(time.Second)
		s.mu.Lock()
		s.err = acl.ErrNotFound
		s.mu.Unlock()
		g.Refresh(t.Context(), "a")
		if _, err := g.Caller(t.Context(), Credential{Secret: "a"}, nil); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("Caller() after Refresh = %v, want ErrNotFound", err)
		}
		checkNoLookups(t, g)
	})
}
