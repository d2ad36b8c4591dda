package transport

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/swim"
)

// tripper is a function that is an http.RoundTripper.
type tripper func(*http.Request) (*http.Response, error)

// RoundTrip implements http.RoundTripper.
func (f tripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// silent returns a server's view of dc2, whose two servers get every request and never
// answer. asked counts the requests.
func silent(t *testing.T) (d *Datacenters, asked *atomic.Int32) {
	asked = new(atomic.Int32)
	d = toDC2(t)
	d.transport = tripper(func(req *http.Request) (*http.Response, error) {
		if req.URL.Path != pathProbe {
			asked.Add(1)
		}
		<-req.Context().Done()
		return nil, req.Context().Err()
	})
	d.Update([]swim.Member{silentServer("10.0.0.4:8300"), silentServer("10.0.0.5:8300")}, func(string) time.Duration { return 0 })
	return d, asked
}

func order(d *Datacenters) []netip.AddrPort {
	d.mu.Lock()
	defer d.mu.Unlock()
	pool, _ := d.directory.Route("dc2", "")
	return pool.Addrs()
}

func TestAMovedBlockingQueryKeepsItsDeadline(t *testing.T) {
	for query, want := range map[string]string{
		"index=7&wait=10s": "index=7&wait=7s", "index=7": "index=7&wait=4m57s", "index=7&wait=1s": "index=7&wait=1ms",
		"index=7&wait=soon": "index=7&wait=soon", "index=7&x=%": "index=7&x=%",
	} {
		req, _ := http.NewRequest("GET", "/v1/kv/a?"+query, nil)
		if got := withWaitReduced(req, 3*time.Second).URL.RawQuery; got != want {
			t.Errorf("%s became %s, want %s", query, got, want)
		}
	}
}

func silentServer(addr string) swim.Member {
	at := netip.MustParseAddrPort(addr)
	return swim.Member{Name: addr, Addr: at, State: swim.Alive, Tags: roster.ServerTags("dc2", "1", int(at.Port()))}
}

// No server responds, so the request stays with the first until its timeout. A blocking
// query may wait for as long as it says on top of that.
func TestNoRequestToAnotherDatacenterHangs(t *testing.T) {
	for _, test := range []struct {
		method, url string
		body        io.Reader
		asked       int32
		within      time.Duration
	}{
		{"GET", "/v1/kv/a", nil, 1, answerWithin},
		{"PUT", "/v1/kv/a", strings.NewReader("x"), 1, answerWithin},
		{"GET", "/v1/kv/a?index=7&wait=16s", nil, 1, answerWithin + 17*time.Second},
		{"GET", "/v1/kv/a?index=7&wait=99h", nil, 1, answerWithin + longestWait + longestWait/16},
		{"GET", "/v1/kv/a?index=7", nil, 1, answerWithin + defaultWait + defaultWait/16},
		{"PUT", "/v1/kv/a", io.MultiReader(strings.NewReader("x")), 1, 2 * answerWithin},
		{"PUT", "/v1/snapshot", io.MultiReader(strings.NewReader("x")), 1, archiveWithin},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, asked := silent(t)
			req, _ := http.NewRequest(test.method, test.url, test.body)
			begun := time.Now()
			_, err := d.Do("dc2", req)
			if took := time.Since(begun); took != test.within || asked.Load() != test.asked {
				t.Errorf("%s %s: ended after %v, with %d servers asked; want %v and %d", test.method, test.url, took, asked.Load(), test.within, test.asked)
			}
			if err == nil || !strings.Contains(err.Error(), "no answer within") {
				t.Errorf("%s %s: %v", test.method, test.url, err)
			}
		})
	}
}

// When the client has gone, the request ends over there too. The server has not
// responded to a probe either, so the next request goes to another.
func TestACancellationTravels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, asked := silent(t)
		before := order(d)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		req, _ := http.NewRequestWithContext(ctx, "GET", "/v1/kv/a", nil)
		if _, err := d.Do("dc2", req); !errors.Is(err, context.Canceled) || asked.Load() != 1 {
			t.Errorf("%v, with %d servers asked", err, asked.Load())
		}
		if after := order(d); after[0] != before[1] {
			t.Errorf("%v is asked next, not %v", after[0], before[1])
		}
		if errs := d.Traffic()[0].Errors.Load(); errs != 0 {
			t.Errorf("%d errors are counted", errs)
		}
	})
}

// Requests to a dark datacenter must not fill up the connections that local requests
// use, nor keep others from a third datacenter.
func TestADarkDatacenterTakesFewPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := silent(t)
		other := silentServer("10.0.0.6:8300")
		other.Tags[roster.TagDatacenter] = "dc3"
		d.Update([]swim.Member{silentServer("10.0.0.4:8300"), other}, func(string) time.Duration { return 0 })
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		ask := func(datacenter, url string) chan error {
			c := make(chan error, 1)
			req, _ := http.NewRequestWithContext(ctx, "GET", url, nil)
			go func() { _, err := d.Do(datacenter, req); c <- err }()
			return c
		}
		for range maxUnderWay {
			ask("dc2", "/v1/kv/a")
		}
		synctest.Wait()
		if err := <-ask("dc2", "/v1/kv/a"); !errors.Is(err, state.ErrBusy) {
			t.Errorf("one too many: %v", err)
		}
		for _, c := range []chan error{ask("dc2", "/v1/kv/a?index=1"), ask("DC3", "/v1/kv/a")} {
			synctest.Wait()
			select {
			case err := <-c:
				t.Errorf("refused: %v", err)
			default:
			}
		}
	})
}
