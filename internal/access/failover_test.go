package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/acl"
	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

// slowServer accepts every token after a delay, and counts the lookups.
type slowServer struct {
	delay time.Duration
	err   error // the response instead, if not nil

	mu                  sync.Mutex
	total, active, peak int
}

func (s *slowServer) count(delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total, s.active = s.total+max(delta, 0), s.active+delta
	s.peak = max(s.peak, s.active)
}

func (s *slowServer) send(r *http.Request) (*http.Response, error) {
	s.count(+1)
	defer s.count(-1)
	if !slowlock.Sleep(r.Context(), s.delay) {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	WriteResponse(w, resolveResponse{Identity: acl.Identity{Token: &acl.Token{}}}, s.err)
	return w.Result(), nil
}

func (s *slowServer) clientGuard(down acl.DownPolicy) *Guard {
	return New(Config{CachePolicy: acl.CachePolicy{TTL: ttl, Down: down}, Send: s.send, Now: time.Now})
}

// resolveAtOnce resolves each of many tokens several times concurrently. It counts the
// callers that were identified, and those that got ErrBusy.
func resolveAtOnce(ctx context.Context, g *Guard, tokens, callersEach int) (identified, busy int) {
	var wg sync.WaitGroup
	var nIdentified, nBusy atomic.Int64
	for i := range tokens * callersEach {
		wg.Go(func() {
			switch caller, err := g.Caller(ctx, Credential{Secret: fmt.Sprint("token-", i%tokens)}, nil); {
			case errors.Is(err, state.ErrBusy):
				nBusy.Add(1)
			case err == nil && caller.Token != nil:
				nIdentified.Add(1)
			}
		})
	}
	wg.Wait()
	return int(nIdentified.Load()), int(nBusy.Load())
}

func TestManyTokensAtOnceCostOneLookupEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tokens, callersEach = 4 * maxLookups, 3
		s := &slowServer{delay: time.Second}
		g := s.clientGuard(acl.DownDeny)
		n, _ := resolveAtOnce(t.Context(), g, tokens, callersEach)
		if n != tokens*callersEach || s.total != tokens || s.peak != maxLookups {
			t.Errorf("empty cache: %d callers identified by %d lookups, %d at once; want %d, %d and %d",
				n, s.total, s.peak, tokens*callersEach, tokens, maxLookups)
		}
		time.Sleep(2 * ttl)
		if n, _ := resolveAtOnce(t.Context(), g, tokens, callersEach); n != tokens*callersEach || s.total != 2*tokens {
			t.Errorf("expired cache: %d callers identified, %d lookups in all; want %d and %d",
				n, s.total, tokens*callersEach, 2*tokens)
		}
	})
}

// With the down policy "allow", an unresolved token has nearly all permissions.
func TestOverloadNeverInvokesDownPolicy(t *testing.T) {
	for name, c := range map[string]struct {
		server          *slowServer
		pending, tokens int
	}{
		"lookups wait too long for their turn": {&slowServer{delay: 5 * time.Second}, 0, 3 * maxLookups},
		"too many lookups wait":                {&slowServer{}, maxPendingLookups, 1},
		"the server sheds the lookup":          {&slowServer{err: state.ErrBusy}, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := c.server.clientGuard(acl.DownAllow)
			for i := range c.pending {
				g.remote.inFlight[acl.DigestOf(fmt.Sprint(i))] = new(lookup)
			}
			identified, busy := resolveAtOnce(t.Context(), g, c.tokens, 1)
			if busy == 0 || identified+busy != c.tokens {
				t.Errorf("%s: of %d callers, %d were identified and %d got ErrBusy; want ErrBusy for all the others",
					name, c.tokens, identified, busy)
			}
			for i := range c.pending {
				delete(g.remote.inFlight, acl.DigestOf(fmt.Sprint(i)))
			}
			checkNoLookups(t, g)
			c.server.delay, c.server.err = 0, nil
			if identified, _ := resolveAtOnce(t.Context(), g, c.tokens, 1); identified != c.tokens {
				t.Errorf("%s: %d of %d callers were identified after the overload", name, identified, c.tokens)
			}
		})
	}
}

func TestFloodOfUnknownTokensDoesNotDelayRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{delay: time.Second}
		g := s.clientGuard(acl.DownDeny)
		resolveAtOnce(t.Context(), g, 1, 1)
		time.Sleep(2 * ttl)
		for i := range 3 * maxLookups {
			g.startLookup(fmt.Sprint("unknown-", i), true)
		}
		synctest.Wait()
		start := time.Now()
		if n, _ := resolveAtOnce(t.Context(), g, 1, 1); n != 1 || time.Since(start) != s.delay {
			t.Errorf("%d callers identified after %v, want 1 after %v", n, time.Since(start), s.delay)
		}
		time.Sleep(lookupTimeout)
	})
}

// replayingServer has a leader, but needs until caughtUp to apply its log.
type replayingServer struct {
	Store
	caughtUp time.Time
}

func (s replayingServer) Barrier(ctx context.Context, _ state.ReadMode) error {
	slowlock.Sleep(ctx, time.Until(s.caughtUp))
	return ctx.Err()
}

func TestRestartedServerChecksTokenOnceCaughtUp(t *testing.T) {
	replicated, _ := newSecondary(t)
	synctest.Test(t, func(t *testing.T) {
		store := replayingServer{replicated.Store, time.Now().Add(3 * catchUpTimeout)}
		g := New(Config{CachePolicy: acl.CachePolicy{TTL: ttl}, Tokens: new(Tokens), Store: store, Now: time.Now})
		if _, err := g.Caller(t.Context(), Credential{Secret: "old"}, nil); err != nil {
			t.Errorf("Caller() = %v, want nil", err)
		}
	})
}

func TestRestartedSecondaryAsksPrimaryUntilItHasReplicated(t *testing.T) {
	replicated, _ := newSecondary(t)
	synctest.Test(t, func(t *testing.T) {
		primary := &slowServer{delay: 100 * time.Millisecond}
		g := New(Config{Datacenter: "dc2", Primary: "dc1", ReplicateTokens: true, Tokens: new(Tokens),
			CachePolicy: acl.CachePolicy{TTL: ttl, Down: acl.DownDeny}, Store: replicated.Store,
			Send: primary.send, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
		for range 10 {
			if _, err := g.Caller(t.Context(), Credential{Secret: "old"}, nil); err != nil || primary.total != 1 {
				t.Fatalf("Caller() = %v after %d lookups, want nil after 1", err, primary.total)
			}
		}
		primary.err = state.ErrNoLeader
		time.Sleep(ttl)
		if _, err := g.Caller(t.Context(), Credential{Secret: "old"}, nil); !errors.Is(err, ErrUnresolved) {
			t.Errorf("after the TTL, in an outage: Caller() = %v, want ErrUnresolved", err)
		}
		primary.err = state.ErrBusy
		if _, err := g.Caller(t.Context(), Credential{Secret: "unreplicated"}, nil); !errors.Is(err, state.ErrBusy) {
			t.Errorf("with a busy primary: Caller() = %v, want ErrBusy", err)
		}
	})
}
