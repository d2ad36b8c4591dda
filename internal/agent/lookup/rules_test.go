package lookup

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/entropy"
	"praetor/internal/state"
)

// A guardedStore is a server with ACLs. Node nI has address 10.0.0.I, and runs web at
// 10.1.0.I and db at 10.2.0.I.
type guardedStore struct {
	*Store
	replica *resumableReplica
	sent    *http.Request // the last one to another datacenter
}

type resumableReplica struct {
	*apitest.Store
	resumed bool
}

func (r *resumableReplica) Resumed() bool { return r.resumed }

// The secrets of a guardedStore's tokens. The last two may read web and n1.
const (
	rootSecret    = "00000000-0000-4000-8000-000000000001"
	limitedSecret = "00000000-0000-4000-8000-000000000002"
	localSecret   = "00000000-0000-4000-8000-000000000003"
)

func newGuardedStore(t *testing.T) *guardedStore {
	s := &guardedStore{replica: &resumableReplica{Store: apitest.NewStore()}}
	guard := access.New(access.Config{Node: "n1", Datacenter: "dc1", Primary: "dc1", Tokens: &access.Tokens{Node: "n1"},
		Store: s.replica.Store, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
	s.Store = &Store{Datacenter: "dc1", Replica: s.replica, Guard: guard}
	s.Others = oneOther{server: server{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.sent = r
		w.Header().Set("X-Consul-Lastcontact", "7000")
		fmt.Fprint(w, `[{"Node": {"Node": "remote"}, "Service": {"Service": "far"}}]`)
	})}}
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: s.replica.Store, Access: guard})
	send := func(method, path, format string, args ...any) {
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(fmt.Sprintf(format, args...)))
		if !strings.HasSuffix(path, "bootstrap") {
			r.Header.Set("X-Consul-Token", rootSecret)
		}
		if a.ServeHTTP(w, r); w.Code != http.StatusOK {
			t.Fatalf("%s: %s", path, w.Body)
		}
	}
	send("PUT", "/v1/acl/bootstrap", `{"BootstrapSecret": %q}`, rootSecret)
	send("PUT", "/v1/acl/policy", `{"Name": "p", "Rules": %q}`, `service "web" { policy = "read" } node "n1" { policy = "read" }`)
	for _, secret := range []string{limitedSecret, localSecret} {
		send("PUT", "/v1/acl/token", `{"SecretID": %q, "Local": %v, "Policies": [{"Name": "p"}]}`, secret, secret == localSecret)
	}
	for i := range 10 {
		for j, name := range []string{"web", "db"} {
			send("PUT", "/v1/catalog/register",
				`{"Node": "n%d", "Address": "10.0.0.%[1]d", "Service": {"Service": %[2]q, "Address": "10.%[3]d.0.%[1]d"}}`, i, name, j+1)
		}
	}
	for _, name := range []string{"web", "db", "far"} {
		send("POST", "/v1/query", `{"Name": %q, "Service": {"Service": %[1]q, "Failover": {"NearestN": 1}}}`, name)
	}
	send("POST", "/v1/query", `{"Name": "own", "Token": %q, "Service": {"Service": "db"}}`, rootSecret)
	return s
}

// guardedRequest returns a lookup in dc1. name is an IP address for the kind Address.
func guardedRequest(kind Kind, name, secret string) Request {
	r := request(kind, "dc1", name)
	r.Address, _ = netip.ParseAddr(name)
	r.Token.Secret, r.MaxStale, r.Rand = secret, time.Minute, rand.New(rand.NewPCG(1, 1))
	return r
}

func namesIn(a Answer) string {
	names := slices.Clone(a.Owners.Services)
	for _, n := range append(slices.Clone(a.Owners.Nodes), a.Node) {
		if n != nil {
			names = append(names, n.Node)
		}
	}
	for _, i := range a.allInstances() {
		names = append(names, i.Node.Node)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestEveryLookupShowsOnlyWhatItsTokenMayRead(t *testing.T) {
	s := newGuardedStore(t)
	client := Client{"dc1", server{Handler(s.Store, "dc1", entropy.Source{})}}
	for _, test := range []struct {
		kind       Kind
		name, want string
		limit      int
	}{
		{Node, "n1", "n1", 0}, {Node, "n2", "", 0},
		{Service, "web", "n1", 0}, {Service, "db", "", 0}, {Service, "web", "n1", 2}, {Service, "db", "", 2},
		{Address, "10.0.0.1", "n1", 0}, {Address, "10.0.0.2", "", 0},
		{Address, "10.1.0.1", "web", 0}, {Address, "10.1.0.2", "", 0}, {Address, "10.2.0.1", "", 0},
		{Query, "web", "n1", 0}, {Query, "web", "n1", 1}, {Query, "db", "", 0}, {Query, "far", "remote", 0},
	} {
		for _, f := range []Finder{s.Store, client} {
			r := guardedRequest(test.kind, test.name, limitedSecret)
			r.Limit, r.Client.Limit = test.limit, test.limit
			if a, err := f.Lookup(t.Context(), r); namesIn(a) != test.want || err != nil {
				t.Errorf("%T, %+v: got %q, %v", f, test, namesIn(a), err)
			}
			r.Token.Secret = rootSecret
			if a, err := f.Lookup(t.Context(), r); a.isEmpty() || err != nil {
				t.Errorf("%T, %+v: nothing found with the management token (error: %v)", f, test, err)
			}
			r.Token.Secret = "unknown"
			if _, err := f.Lookup(t.Context(), r); !acl.IsForbidden(err) {
				t.Errorf("%T, %+v: error with an unknown token = %v", f, test, err)
			}
		}
	}
	if a, err := s.Lookup(t.Context(), guardedRequest(Query, "own", limitedSecret)); len(a.allInstances()) != 10 {
		t.Errorf("a query with its own token found %q (error: %v), want all nodes", namesIn(a), err)
	}
}

func TestEveryLookupHonorsStalenessAndConfirmsAbsence(t *testing.T) {
	s := newGuardedStore(t)
	s.Guard, s.replica.Age = nil, 5*time.Second
	for kind, names := range [][2]string{Service: {"web", "x"}, Node: {"n1", "x"}, Address: {"10.0.0.1", "10.9.9.9"}, Query: {"web", "x"}} {
		r := guardedRequest(Kind(kind), names[0], "")
		for maxStale, want := range map[time.Duration]time.Duration{0: 0, s.replica.Age - 1: 0, s.replica.Age: s.replica.Age} {
			r.MaxStale = maxStale
			s.replica.Modes()
			a, err := s.Lookup(t.Context(), r)
			if confirmed := slices.Contains(s.replica.Modes(), state.Default); err != nil || a.Age != want || confirmed != (want == 0) {
				t.Errorf("kind %d, at most %v: age %v, confirmed by the leader = %v, error = %v", kind, maxStale, a.Age, confirmed, err)
			}
		}
		s.replica.resumed = true
		for i, name := range names {
			if _, err := s.Lookup(t.Context(), guardedRequest(Kind(kind), name, "")); (err != nil) != (i == 1) {
				t.Errorf("kind %d, %s on a server that has not caught up: error = %v", kind, name, err)
			}
		}
		s.replica.resumed = false
	}
	for maxStale, want := range map[time.Duration]string{8 * time.Second: "8s", time.Hour: failoverMaxStale.String()} {
		r := guardedRequest(Query, "far", "")
		r.MaxStale = maxStale
		if a, err := s.Lookup(t.Context(), r); err != nil || a.Age != 7*time.Second || s.sent.URL.Query().Get("max_stale") != want {
			t.Errorf("failover with %s: age %v (error: %v), want 7s and max_stale=%s", s.sent.URL, a.Age, err, want)
		}
	}
}

func TestLocalTokenStaysInItsDatacenter(t *testing.T) {
	s := newGuardedStore(t)
	for secret, want := range map[string]string{limitedSecret: limitedSecret, localSecret: ""} {
		direct := guardedRequest(Service, "far", secret)
		direct.Datacenter = "dc2"
		for _, r := range []Request{direct, guardedRequest(Query, "far", secret)} {
			s.sent = nil
			if _, err := s.Lookup(t.Context(), r); err != nil || access.CredentialOf(s.sent).Secret != want {
				t.Errorf("kind %d with token %s: sent %+v (error: %v)", r.Kind, secret, s.sent, err)
			}
		}
	}
}

// A filter that is sent to another datacenter must not drop what the query selects.
func TestQueryFiltersAreNeverStricterThanQuery(t *testing.T) {
	for want, q := range map[string]catalog.ServiceQuery{
		"passing=&tag=a&tag=c": {OnlyPassing: true, Tags: []string{"a", "!b", "", "c"}},
		"":                     {OnlyPassing: true, IgnoreCheckIDs: []string{"x"}},
		"node-meta=c%3Ad":      {NodeMeta: map[string]string{"a:b": "x", "c": "d"}},
	} {
		if got := queryFilters(&q).Encode(); got != want {
			t.Errorf("%+v: got %s, want %s", q, got, want)
		}
	}
}

func TestFailoverLeavesTimeForNextDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		s := &Store{Others: oneOther{server: server{silent}}}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		targets := s.FailoverTargets(ctx, access.Credential{})
		for i, dc := range []string{"dc2", "dc3", "dc2"} { // the last has less time than its penalty allows
			start := time.Now()
			if _, err := targets.Ask(dc, new(catalog.Query)); err == nil || time.Since(start) != time.Second>>i {
				t.Errorf("%s: error %v after %v, want a timeout after %v", dc, err, time.Since(start), time.Second>>i)
			}
		}
	})
}
