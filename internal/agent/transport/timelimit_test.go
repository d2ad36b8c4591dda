package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agenttags"
	"praetor/internal/state"
	"praetor/swim"
)

// roundTripFunc adapts a function to http.RoundTripper.
type roundTripFunc func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f roundTripFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// newUnresponsiveDC2 returns a Datacenters whose two servers in dc2 accept every
// request but never respond. requests counts the requests, excluding probes.
func newUnresponsiveDC2(t *testing.T) (d *Datacenters, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	d = newDatacentersWithDC2(t)
	d.transport = roundTripFunc(func(req *http.Request) (*http.Response, error) {
		if req.URL.Path != pathProbe {
			requests.Add(1)
		}
		<-req.Context().Done()
		return nil, req.Context().Err()
	})
	d.Update([]swim.Member{dc2Server("10.0.0.4:8300"), dc2Server("10.0.0.5:8300")}, func(string) time.Duration { return 0 })
	return d, requests
}

func serverOrder(d *Datacenters) []netip.AddrPort {
	d.mu.Lock()
	defer d.mu.Unlock()
	pool, _ := d.directory.Route("dc2", "")
	return pool.Addrs()
}

func TestRetriedBlockingQueryKeepsDeadline(t *testing.T) {
	for query, want := range map[string]string{
		"index=7&wait=10s": "index=7&wait=7s", "index=7": "index=7&wait=4m57s", "index=7&wait=1s": "index=7&wait=1ms",
		"index=7&wait=soon": "index=7&wait=soon", "index=7&x=%": "index=7&x=%",
	} {
		req, _ := http.NewRequest("GET", "/v1/kv/a?"+query, nil)
		if got := withWaitReduced(req, 3*time.Second).URL.RawQuery; got != want {
			t.Errorf("withWaitReduced(%s) = %s, want %s", query, got, want)
		}
	}
}

func dc2Server(addr string) swim.Member {
	addrPort := netip.MustParseAddrPort(addr)
	return swim.Member{Name: addr, Addr: addrPort, State: swim.Alive, Tags: agenttags.ServerTags("dc2", "1", int(addrPort.Port()))}
}

// No server responds, so the request stays on the first server until it times out. A
// blocking query's wait time is added to the timeout.
func TestRemoteRequestsTimeOut(t *testing.T) {
	for _, test := range []struct {
		method, url string
		body        io.Reader
		requests    int32
		timeout     time.Duration
	}{
		{"GET", "/v1/kv/a", nil, 1, responseTimeout},
		{"PUT", "/v1/kv/a", strings.NewReader("x"), 1, responseTimeout},
		{"GET", "/v1/kv/a?index=7&wait=16s", nil, 1, responseTimeout + 17*time.Second},
		{"GET", "/v1/kv/a?index=7&wait=99h", nil, 1, responseTimeout + maxWait + maxWait/16},
		{"GET", "/v1/kv/a?index=7", nil, 1, responseTimeout + defaultWait + defaultWait/16},
		{"PUT", "/v1/kv/a", io.MultiReader(strings.NewReader("x")), 1, 2 * responseTimeout},
		{"PUT", "/v1/snapshot", io.MultiReader(strings.NewReader("x")), 1, restoreTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, requests := newUnresponsiveDC2(t)
			req, _ := http.NewRequest(test.method, test.url, test.body)
			start := time.Now()
			_, err := d.Do("dc2", req)
			if elapsed := time.Since(start); elapsed != test.timeout || requests.Load() != test.requests {
				t.Errorf("%s %s: ended after %v, with %d servers tried; want %v and %d",
					test.method, test.url, elapsed, requests.Load(), test.timeout, test.requests)
			}
			if err == nil || !strings.Contains(err.Error(), "no response within") {
				t.Errorf("%s %s: got %v, want a timeout error", test.method, test.url, err)
			}
		})
	}
}

// When the client disconnects, the remote request is canceled too. The server has not
// responded to a probe either, so the next request goes to another server.
func TestCancellationPropagatesToRemoteServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, requests := newUnresponsiveDC2(t)
		before := serverOrder(d)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		req, _ := http.NewRequestWithContext(ctx, "GET", "/v1/kv/a", nil)
		if _, err := d.Do("dc2", req); !errors.Is(err, context.Canceled) || requests.Load() != 1 {
			t.Errorf("Do() = %v after %d requests, want context.Canceled after 1", err, requests.Load())
		}
		if after := serverOrder(d); after[0] != before[1] {
			t.Errorf("next server = %v, want %v", after[0], before[1])
		}
		if errs := d.Traffic()[0].Errors.Load(); errs != 0 {
			t.Errorf("error count = %d, want 0", errs)
		}
	})
}

// Requests to an unreachable datacenter must neither fill up the connections that local
// requests use nor block requests to a third datacenter.
func TestRequestsToUnreachableDatacenterAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := newUnresponsiveDC2(t)
		other := dc2Server("10.0.0.6:8300")
		other.Tags[agenttags.TagDatacenter] = "dc3"
		d.Update([]swim.Member{dc2Server("10.0.0.4:8300"), other}, func(string) time.Duration { return 0 })
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		send := func(datacenter, url string) chan error {
			c := make(chan error, 1)
			req, _ := http.NewRequestWithContext(ctx, "GET", url, nil)
			go func() { _, err := d.Do(datacenter, req); c <- err }()
			return c
		}
		for range maxInFlight {
			send("dc2", "/v1/kv/a")
		}
		synctest.Wait()
		if err := <-send("dc2", "/v1/kv/a"); !errors.Is(err, state.ErrBusy) {
			t.Errorf("request over the limit = %v, want ErrBusy", err)
		}
		for _, c := range []chan error{send("dc2", "/v1/kv/a?index=1"), send("DC3", "/v1/kv/a")} {
			synctest.Wait()
			select {
			case err := <-c:
				t.Errorf("request exempt from the limit was rejected: %v", err)
			default:
			}
		}
	})
}

func TestOnlyUnansweredRequestsCountAsFailed(t *testing.T) {
	for _, test := range []struct {
		name       string
		hangUp     bool
		wantFailed uint64
	}{{"the caller hangs up", true, 0}, {"the deadline expires", false, 1}} {
		synctest.Test(t, func(t *testing.T) {
			s := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
			s.transport = roundTripFunc(func(req *http.Request) (*http.Response, error) {
				<-req.Context().Done()
				return nil, req.Context().Err()
			})
			s.update([]swim.Member{
				{State: swim.Alive, Addr: netip.MustParseAddrPort("127.0.0.1:1"), Tags: agenttags.ServerTags("dc1", "1", 1)},
			}, "client")
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			if test.hangUp {
				time.AfterFunc(100*time.Millisecond, cancel)
			}
			req, _ := http.NewRequestWithContext(ctx, "GET", "/v1/kv/a?index=7", nil)
			_, err := s.RoundTrip(req)
			if _, failed := s.Requests(); err == nil || failed != test.wantFailed {
				t.Errorf("%s: got %v and %d failed requests, want an error and %d", test.name, err, failed, test.wantFailed)
			}
		})
	}
}
