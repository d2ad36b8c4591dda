package lookup

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/access"
)

// server is an http.RoundTripper that runs a handler.
type server struct{ http.Handler }

func (s server) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w.Result(), r.Context().Err()
}

// source returns the DNSSource of an agent in dc1 with the given DNS token.
func source(f Finder, token string) *DNSSource {
	return &DNSSource{Finder: f, Datacenter: "dc1", Token: func() access.Credential { return access.Credential{Secret: token} }}
}

// newSource returns the DNSSource of a client agent in dc1 whose server has the given handler.
func newSource(t testing.TB, cfg Config, h http.Handler) *DNSSource {
	opts := CacheOptions{Datacenter: "dc1", Next: Client{"dc1", server{h}}, Log: slog.New(slog.DiscardHandler)}
	return source(NewCache(t.Context(), cfg, opts), "")
}

// oneOther is a single other datacenter, dc2.
type oneOther struct {
	OtherDatacenters
	server
}

func (o oneOther) Do(_ string, r *http.Request) (*http.Response, error) { return o.RoundTrip(r) }
func (o oneOther) OthersByDistance() ([]string, bool)                   { return []string{"dc2"}, false }

func TestConfigControlsStaleness(t *testing.T) {
	for _, test := range []struct {
		cfg  Config
		want string
	}{
		{Config{}, "/v1/health/service/web?dc=dc2&leader="},
		{Config{MaxStale: time.Minute}, "/v1/health/service/web?dc=dc2&max_stale=1m0s"},
	} {
		got := ""
		s := newSource(t, test.cfg, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			got = r.URL.String()
			_, _ = io.WriteString(w, "[]")
		}))
		if _, err := s.Service(t.Context(), "dc2", "web"); err != nil || got != test.want {
			t.Errorf("%+v: request = %s, want %s (error: %v)", test.cfg, got, test.want, err)
		}
	}
}

// A response that is not valid JSON, or is too long, must yield an error rather than an
// empty service.
func TestMalformedResponseIsAnError(t *testing.T) {
	for _, body := range []string{"", "<html>", `[{"Node"`, strings.Repeat(" ", access.MaxResponse) + "[]"} {
		s := newSource(t, Config{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		if found, err := s.Service(t.Context(), "dc2", "web"); err == nil {
			t.Errorf("Service() with a malformed %d-byte response = %v, want an error", len(body), found)
		}
	}
}

// An unresponsive datacenter must not use up the slots that other datacenters need.
func TestPendingLookupsAreLimitedPerDatacenter(t *testing.T) {
	arrived, release := make(chan bool), make(chan bool)
	s := newSource(t, Config{}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("dc") == "stalled" {
			arrived <- true
			<-release
		}
		_, _ = io.WriteString(w, "[]")
	}))
	query := func(dc string) error {
		_, err := s.Service(t.Context(), dc, "web")
		return err
	}
	done := make(chan error)
	for range maxPendingPerKey {
		go func() { done <- query("stalled") }()
		<-arrived
	}
	if err := query("stalled"); !errors.Is(err, errTooManyLookups) {
		t.Errorf("lookup over the limit = %v, want errTooManyLookups", err)
	}
	if err := query("dc2"); err != nil {
		t.Errorf("lookup in another datacenter = %v, want nil", err)
	}
	close(release)
	for range maxPendingPerKey {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	if l := &s.Finder.(*Cache).limiter; l.total != 0 || len(l.pending) != 0 {
		t.Errorf("slots were not released: %+v", l)
	}
}

// Only the first client waits the full timeout for an unresponsive datacenter. After
// that, an occasional client waits the full timeout to detect whether it has recovered.
func TestUnresponsiveDatacenterDelaysFewClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := true
		s := &Store{Others: oneOther{server: server{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if down {
				<-r.Context().Done()
			}
			_, _ = io.WriteString(w, "[]")
		})}}}
		query := func() (elapsed time.Duration, err error) {
			start := time.Now()
			_, err = s.FailoverTargets(t.Context(), access.Credential{}).Ask("dc2", &catalog.Query{})
			return time.Since(start), err
		}
		for _, want := range []time.Duration{failoverTimeout / 2, penaltyTimeout, penaltyTimeout} {
			if elapsed, err := query(); elapsed != want || err == nil {
				t.Errorf("query took %v (error: %v), want a timeout after %v", elapsed, err, want)
			}
		}
		time.Sleep(penaltyPeriod)
		if elapsed, _ := query(); elapsed != failoverTimeout/2 {
			t.Errorf("query after the penalty period took %v, want %v", elapsed, failoverTimeout/2)
		}
		down = false
		if elapsed, err := query(); elapsed != 0 || err != nil {
			t.Errorf("query after recovery took %v (error: %v), want immediate success", elapsed, err)
		}
		down = true
		if elapsed, _ := query(); elapsed != failoverTimeout/2 {
			t.Errorf("query during a second outage took %v, want %v", elapsed, failoverTimeout/2)
		}
	})
}

func TestIncompleteRemoteQueryIsNotReportedAsEmpty(t *testing.T) {
	s := newSource(t, Config{}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.HeaderIncomplete, "true")
		fmt.Fprint(w, `{"Nodes": []}`)
	}))
	if a, err := s.Query(t.Context(), nil, "dc2", "db", catalog.QuerySource{}); err != nil || a.Execution.Silent == 0 {
		t.Errorf("got %+v (error: %v), want a result with a silent datacenter", a, err)
	}
}
