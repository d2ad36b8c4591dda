package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/acl"
)

// fakeServer resolves only the token "known", which can only read keys.
type fakeServer struct{ down, deleted atomic.Bool }

func (s *fakeServer) send(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch rules, _ := acl.Parse("p", `key_prefix "" { policy = "read" }`); {
	case s.down.Load():
		<-r.Context().Done()
		return nil, r.Context().Err()
	case s.deleted.Load() || CredentialOf(r).Secret != "known":
		http.Error(w, "ACL not found", http.StatusForbidden)
	default:
		json.NewEncoder(w).Encode(resolveResponse{Identity: acl.Identity{Token: &acl.Token{}, Rules: []*acl.Ruleset{rules}}})
	}
	return w.Result(), nil
}

const ttl = 30 * time.Second

// withClientGuard runs f against a client agent's Guard under a virtual clock. The
// function passed to f describes the access that a secret has to a key.
func withClientGuard(t *testing.T, down acl.DownPolicy, allow bool, f func(s *fakeServer, accessOf func(secret string) string)) {
	synctest.Test(t, func(t *testing.T) {
		s := new(fakeServer)
		g := New(Config{
			Node: "n1", AllowByDefault: allow, CachePolicy: acl.CachePolicy{TTL: ttl, Down: down},
			Tokens: new(Tokens), Send: s.send, Now: time.Now,
		})
		g.Tokens.Set(Recovery, "rescue")
		f(s, func(secret string) string {
			switch caller, err := g.LocalCaller(t.Context(), Credential{Secret: secret}); {
			case errors.Is(err, ErrUnresolved):
				return "unresolved"
			case err != nil:
				return err.Error()
			case caller.May(acl.Key.Write("a")):
				return "write"
			case caller.May(acl.Key.Read("a")):
				return "read"
			}
			return "nothing"
		})
		checkNoLookups(t, g)
	})
}

func TestDownPolicyAppliesAfterTTL(t *testing.T) {
	for _, c := range []struct {
		down  acl.DownPolicy
		allow bool
		want  string // access of a known token, an unknown token and the recovery token
	}{
		{acl.DownExtend, false, "[read unresolved nothing]"}, {acl.DownExtend, true, "[read write nothing]"},
		{acl.DownAsync, false, "[read unresolved nothing]"},
		{acl.DownDeny, true, "[unresolved unresolved nothing]"}, {acl.DownAllow, false, "[read write nothing]"},
	} {
		withClientGuard(t, c.down, c.allow, func(s *fakeServer, accessOf func(string) string) {
			accessOf("known")
			s.down.Store(true)
			if <-time.After(ttl); accessOf("known") != "read" {
				t.Errorf("%+v: cached token stopped working within its TTL", c)
			}
			<-time.After(time.Millisecond)
			if got := fmt.Sprint([]string{accessOf("known"), accessOf("other"), accessOf("rescue")}); got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}

func TestActiveTokenNeverWaitsForUnavailableServer(t *testing.T) {
	withClientGuard(t, acl.DownExtend, false, func(s *fakeServer, accessOf func(string) string) {
		accessOf("known")
		s.down.Store(true)
		for range 100 {
			if start := <-time.After(time.Second); accessOf("known") != "read" || time.Since(start) > 0 {
				t.Errorf("request took %v, want read access without waiting", time.Since(start))
			}
		}
	})
}

func TestDeletedTokenStaysInvalidDuringOutage(t *testing.T) {
	withClientGuard(t, acl.DownExtend, true, func(s *fakeServer, accessOf func(string) string) {
		accessOf("known")
		s.deleted.Store(true)
		<-time.After(ttl + 1)
		for range 2 {
			if got := accessOf("known"); got != "ACL not found" {
				t.Errorf("down=%v: got %s, want ACL not found", s.down.Load(), got)
			}
			s.down.Store(true)
		}
	})
}

func TestTokenSetOverHTTPSurvivesReload(t *testing.T) {
	var tokens Tokens
	tokens.Configure(Secrets{Default: "file"})
	tokens.Set(Default, "set")
	for _, c := range [][2]string{{"file", "set"}, {"changed", "changed"}} {
		if tokens.Configure(Secrets{Default: c[0]}); tokens.For(DNS).Secret != c[1] || tokens.For(Recovery).Secret != "" {
			t.Errorf("with %q in the config: For(DNS) = %+v", c[0], tokens.For(DNS))
		}
	}
}

func TestCredentialSourcePrecedence(t *testing.T) {
	r := httptest.NewRequest("GET", "/?stale&token=query", nil)
	r.Header.Set("X-Consul-Token", "header")
	r.Header.Set("Authorization", "bearer  bearer")
	stripped, got := Credential{}.ApplyTo(r), CredentialOf(r).Secret
	r.URL.RawQuery = "token="
	got += " " + CredentialOf(r).Secret
	r.Header.Del("X-Consul-Token")
	if got += " " + CredentialOf(r).Secret; got != "query header bearer" || len(stripped.Header) > 0 || stripped.URL.RawQuery != "stale" {
		t.Errorf("secrets = %s, want query header bearer; stripped request = %v %v, want no token", got, stripped.URL, stripped.Header)
	}
}

func TestUserCannotSetTokenOrigin(t *testing.T) {
	var got Credential
	h := new(Tokens).WithDefaultToken(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = CredentialOf(r) }))
	if h.ServeHTTP(nil,
		Credential{"own", "acl.tokens.default"}.ApplyTo(httptest.NewRequest("GET", "/", nil))); got != (Credential{Secret: "own"}) {
		t.Errorf("credential = %v, want no origin", got)
	}
}

func TestPastOutageDoesNotExtendTTL(t *testing.T) {
	withClientGuard(t, acl.DownExtend, false, func(s *fakeServer, accessOf func(string) string) {
		accessOf("known")
		s.down.Store(true)
		accessOf("other")
		s.down.Store(false)
		s.deleted.Store(true)
		if <-time.After(ttl); accessOf("known") != "ACL not found" {
			t.Error("the deleted token still works")
		}
	})
}
