package lookup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/catalog"
)

// remote is a datacenter whose only service is web, seen from a client agent.
type remote struct {
	*Cache
	t *testing.T

	mu sync.Mutex
	remoteState
	requests int
	log      strings.Builder
}

type remoteState struct {
	port             int // of web, and also the index; 0 if it is not registered
	status           int // if not 0, of every response
	delay, staleness time.Duration
}

const hang = 24 * time.Hour

func withRemote(t *testing.T, cfg Config, test func(*remote)) {
	synctest.Test(t, func(t *testing.T) {
		r := &remote{t: t, remoteState: remoteState{port: 1}}
		r.Cache = newCheckedCache(t, cfg, CacheOptions{Next: Client{"dc1", server{r}}, Log: slog.New(slog.NewTextHandler(r, nil))})
		test(r)
	})
}

func (r *remote) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

func (r *remote) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	s := r.remoteState
	if req.URL.Query().Has("index") {
		s.delay = time.Minute
	} else {
		r.requests++
	}
	r.mu.Unlock()
	select {
	case <-time.After(s.delay):
	case <-req.Context().Done():
	}
	w.Header().Set("X-Consul-Index", fmt.Sprint(max(s.port, 1)))
	w.Header().Set("X-Consul-Lastcontact", fmt.Sprint(s.staleness.Milliseconds()))
	switch {
	case s.status != 0:
		http.Error(w, "ACL not found", s.status)
	case s.port > 0 && strings.HasSuffix(req.URL.Path, "/web"):
		fmt.Fprintf(w, `[{"Service": {"Port": %d}}]`, s.port)
	default:
		fmt.Fprint(w, "[]")
	}
}

func (r *remote) set(s remoteState) {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remoteState = s
}

const failure = -1

// want looks up a service with a token and checks its port and the time taken.
func (r *remote) want(name, token string, wantPort int, wantTime time.Duration) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), fetchTimeout)
	defer cancel()
	start, port := time.Now(), 0
	if found, err := source(r, token).Service(ctx, "dc2", name); err != nil {
		port = failure
	} else if len(found) > 0 {
		port = found[0].Service.Port
	}
	if port != wantPort || time.Since(start) != wantTime {
		r.t.Fatalf("%s: port %d after %v, want %d after %v", name, port, time.Since(start), wantPort, wantTime)
	}
}

func (r *remote) gauge(name string) float64 {
	var m api.Metrics
	r.AddMetrics(&m)
	for _, g := range m.Gauges {
		if g.Name == "consul.dns.cache."+name {
			return g.Value
		}
	}
	return failure
}

func TestOutageIsWaitedForAndLoggedOnce(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour}, func(r *remote) {
		r.want("web", "", 1, 0)
		r.set(remoteState{delay: hang})
		r.want("web", "", 1, fallbackWait)
		time.Sleep(time.Minute - fallbackWait)
		r.want("web", "", 1, 0)
		if age := r.gauge("age_seconds"); age != 60 {
			t.Errorf("age = %v, want 60", age)
		}
		r.want("never-seen", "", failure, outageWait)
		r.want("web", "another token", failure, outageWait)
		r.set(remoteState{port: 2})
		time.Sleep(fetchTimeout + probePause)
		synctest.Wait()
		r.want("web", "", 2, 0)
		if log := r.log.String(); strings.Count(log, "\n") != 2 || !strings.Contains(log, "served_from_cache=2 oldest_age=1m0s") ||
			r.gauge("age_seconds") != 0 {
			t.Errorf("age = %v, want 0 and two lines in the log:\n%s", r.gauge("age_seconds"), log)
		}
	})
}

func TestOutageLogReportsThatNothingWasServed(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Second}, func(r *remote) {
		r.set(remoteState{delay: hang})
		r.suspect(Request{Subject: Subject{Datacenter: "dc2", Name: "web"}}, errors.Join(errors.New("a"), errors.New("b")))
		time.Sleep(time.Second)
		synctest.Wait()
		if log := r.log.String(); !strings.HasSuffix(log, `max_stale=1s error="a; b" served_from_cache=0`+"\n") {
			t.Errorf("log:\n%s", log)
		}
	})
}

func TestWatchedNameReportsOutageOnceGossipLosesServers(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour, UseCache: true}, func(r *remote) {
		r.want("web", "", 1, 0)
		r.set(remoteState{delay: hang})
		time.Sleep(10 * time.Second)
		r.want("web", "", 1, 0)
		r.answers.ServersLostAt = time.Now
		r.want("web", "", 1, fallbackWait)
		time.Sleep(1250 * time.Millisecond)
		if r.want("web", "", 1, 0); r.gauge("outages") != 1 || r.gauge("age_seconds") != 12 {
			t.Errorf("%v outages with age %v, want 1 with age 12", r.gauge("outages"), r.gauge("age_seconds"))
		}
	})
}

func TestRejectedTokenIsLoggedOncePerInterval(t *testing.T) {
	withRemote(t, Config{}, func(r *remote) {
		r.set(remoteState{status: 403})
		for range 4 {
			r.want("web", "s3cret", failure, 0)
			time.Sleep(deniedLogInterval / 2)
		}
		if log := r.log.String(); strings.Count(log, "token was rejected") != 2 || strings.Contains(log, "s3cret") {
			t.Errorf("want two lines without the secret:\n%s", log)
		}
	})
}

func TestMaxStaleCountsStalenessAndTimeInCache(t *testing.T) {
	for _, useCache := range []bool{false, true} {
		withRemote(t, Config{MaxStale: 30 * time.Second, UseCache: useCache}, func(r *remote) {
			r.set(remoteState{port: 1, staleness: 20 * time.Second})
			r.want("web", "", 1, 0)
			r.set(remoteState{status: 500})
			time.Sleep(10 * time.Second)
			r.want("web", "", 1, 0)
			time.Sleep(time.Millisecond)
			r.want("web", "", failure, 0)
		})
	}
}

func TestLaggingServerDoesNotUndoChange(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour}, func(r *remote) {
		r.set(remoteState{port: 2})
		r.want("web", "", 2, 0)
		r.set(remoteState{port: 1, staleness: time.Minute})
		r.want("web", "", 2, 0)
	})
}

func TestSlowLookupStillUpdatesResult(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour}, func(r *remote) {
		r.want("web", "", 1, 0)
		r.set(remoteState{port: 2, delay: time.Second})
		r.want("web", "", 1, fallbackWait)
		time.Sleep(2 * time.Second)
		r.want("web", "", 2, fallbackWait)
	})
}

func TestRejectedTokenLosesAllResults(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour}, func(r *remote) {
		r.want("web", "t", 1, 0)
		r.want("db", "t", 0, 0)
		r.set(remoteState{status: 403})
		r.want("db", "t", failure, 0)
		r.set(remoteState{status: 500})
		r.want("web", "t", failure, 0)
	})
}

func TestUseCacheRefetchesAfterMaxAge(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour, UseCache: true, MaxAge: 10 * time.Second}, func(r *remote) {
		r.want("web", "", 1, 0)
		r.set(remoteState{port: 2}) // the watch does not notice
		time.Sleep(10 * time.Second)
		r.want("web", "", 1, 0)
		time.Sleep(time.Second)
		r.want("web", "", 2, 0)
		if r.requests != 2 {
			t.Errorf("%d requests, want 2", r.requests)
		}
	})
}

func TestMadeUpNamesEvictNothingAndStartNoWatch(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour, UseCache: true}, func(r *remote) {
		r.want("web", "", 1, 0)
		for i := range cacheLimits.Entries + 10 {
			r.want(fmt.Sprint("x", i), "", 0, 0)
		}
		if got := r.answers.Usage(); got.Entries != cacheLimits.Entries+1 || got.Watches != 1 {
			t.Errorf("usage = %+v, want %d entries and 1 watch", got, cacheLimits.Entries+1)
		}
		r.set(remoteState{status: 500})
		r.want("web", "", 1, 0)
	})
}

func TestReloadStopsWatchesAndDiscardsResults(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour, UseCache: true}, func(r *remote) {
		r.want("web", "", 1, 0)
		r.set(remoteState{status: 500})
		r.Configure(Config{MaxStale: time.Hour})
		if r.want("web", "", 1, 0); r.gauge("watches") != 0 {
			t.Error("a watch is running without UseCache")
		}
		r.Configure(Config{})
		r.want("web", "", failure, 0)
		r.Configure(Config{MaxStale: time.Hour})
		r.want("web", "", failure, 0)
	})
}

// largeService is a local datacenter with one service.
type largeService struct {
	instances []catalog.Instance
	wholes    int // reads of the whole service
	err       error
}

func (l *largeService) Lookup(_ context.Context, r Request) (Answer, error) {
	if r.Limit > 0 {
		s := catalog.SampleOf(l.instances, r.Filter, r.Limit, rand.New(rand.NewPCG(1, 1)))
		return Answer{Instances: s.Instances, Partial: s.Partial}, l.err
	}
	if r.Name == "web" { // rather than a probe
		l.wholes++
	}
	return Answer{Instances: l.instances}, l.err
}

// newLargeService returns 100 instances. The first three have the tag V1 and an IPv6
// address.
func newLargeService() *largeService {
	l := new(largeService)
	for i := range 100 {
		s := &catalog.Service{ID: fmt.Sprint(i)}
		if i < 3 {
			s.Tags, s.Address = []string{"V1"}, "2001:db8::1"
		}
		l.instances = append(l.instances, catalog.Instance{Node: new(catalog.Node), Service: s})
	}
	return l
}

func TestOutageDoesNotUndoCompleteSample(t *testing.T) {
	for _, c := range []struct {
		filter catalog.Filter
		limit  int
	}{{catalog.Filter{}, 200}, {catalog.Filter{Tags: []string{"v1"}}, 8}, {catalog.Filter{IPv6: true}, 8}} {
		synctest.Test(t, func(t *testing.T) {
			local := newLargeService()
			s := source(NewCache(t.Context(), Config{MaxStale: time.Hour},
				CacheOptions{Datacenter: "dc1", Next: local, Log: slog.New(slog.DiscardHandler)}), "")
			c.filter.Health = catalog.NotCritical
			want := func(first string, wholes int) {
				t.Helper()
				got, err := s.Sample(t.Context(), nil, "dc1", "web", c.filter, c.limit)
				var ids []string
				for e := range (Answer{Instances: got.Instances}).matches(c.filter) {
					ids = append(ids, e.id)
				}
				if err != nil || slices.Min(ids) != first || local.wholes != wholes {
					t.Fatalf("%+v: %v after %d whole reads (error: %v), want IDs from %s after %d",
						c, ids, local.wholes, err, first, wholes)
				}
			}
			want("0", 1)
			want("0", 1)
			local.instances = slices.Clone(local.instances)
			local.instances[0].Checks = []*catalog.Check{{Status: catalog.Critical}}
			want("1", 2)
			local.instances = slices.Concat(local.instances[2:10], local.instances[20:])
			want("2", 3)
			local.err = errors.New("no server")
			want("2", 3)
		})
	}
}

func TestLargeServiceIsRarelyFetchedWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local := newLargeService()
		s := source(NewCache(t.Context(), Config{MaxStale: time.Hour}, CacheOptions{Datacenter: "dc1", Next: local}), "")
		want := func(instances, wholes int) {
			t.Helper()
			got, err := s.Sample(t.Context(), nil, "dc1", "web", catalog.Filter{}, 8)
			if len(got.Instances) != instances || local.wholes != wholes || err != nil {
				t.Fatalf("%d instances after %d whole reads (error: %v), want %d after %d",
					len(got.Instances), local.wholes, err, instances, wholes)
			}
		}
		want(100, 1)
		want(8, 1)
		time.Sleep(wholeMaxAge + time.Second)
		want(100, 2)
		local.instances = nil
		want(0, 3)
	})
}

func TestConcurrentLookupsShareRequestsPerToken(t *testing.T) {
	withRemote(t, Config{MaxStale: time.Hour}, func(r *remote) {
		tokens := []string{"a", "b"}
		for _, token := range tokens {
			r.want("web", token, 1, 0)
		}
		r.set(remoteState{port: 2, delay: time.Millisecond})
		var clients sync.WaitGroup
		for i := range 20 {
			clients.Go(func() {
				found, err := source(r, tokens[i%2]).Service(r.t.Context(), "dc2", "web")
				if err != nil || len(found) != 1 || found[0].Service.Port != 2 {
					r.t.Errorf("got %v, %v; want port 2", found, err)
				}
			})
		}
		clients.Wait()
		// For each token: the earlier lookup, the first client, and all the others.
		if want := 3 * len(tokens); r.requests != want {
			r.t.Errorf("%d requests, want %d", r.requests, want)
		}
	})
}
