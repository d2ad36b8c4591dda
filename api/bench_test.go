package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/state"
)

// discardWriter is a ResponseWriter that discards the response.
type discardWriter struct{ h http.Header }

func (d discardWriter) Header() http.Header         { return d.h }
func (d discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (d discardWriter) WriteHeader(int)             {}

// SetWriteDeadline makes discardWriter support deadlines, like a real connection.
func (d discardWriter) SetWriteDeadline(time.Time) error { return nil }

// BenchmarkGetKey measures a single-key read through every layer above the store. As a
// baseline, it also measures a handler that only writes the same bytes.
func BenchmarkGetKey(b *testing.B) {
	store := apitest.NewStore()
	store.Put("app/config/name", strings.Repeat("x", 100))
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: noBarrierStore{store}})
	w := httptest.NewRecorder()
	a.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/app/config/name", nil))
	body := w.Body.Bytes()
	bare := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) })

	for name, h := range map[string]http.Handler{"api": a, "bare": bare} {
		b.Run(name, func(b *testing.B) {
			r := httptest.NewRequest("GET", "/v1/kv/app/config/name", nil)
			w := discardWriter{http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				h.ServeHTTP(w, r)
			}
		})
	}
}

// BenchmarkHealthService measures a read of the passing instances of a service.
func BenchmarkHealthService(b *testing.B) {
	w := newWorld()
	for i := range 10 {
		w.send("", fmt.Sprintf(`PUT catalog/register {"Node":"node-%d","Address":"10.0.0.%[1]d","NodeMeta":{"rack":"a"},
			"Service":{"Service":"web","Port":80,"Tags":["v1"]},"Checks":[{"CheckID":"serfHealth","Status":"passing"},
			{"CheckID":"http","ServiceID":"web","Status":"passing"}]}`, i))
	}
	a := api.New(api.Config{Datacenter: "dc1", Agent: w.agent, Store: noBarrierStore{w.store}})
	r, discard := httptest.NewRequest("GET", "/v1/health/service/web?passing", nil), discardWriter{http.Header{}}
	b.ReportAllocs()
	for b.Loop() {
		a.ServeHTTP(discard, r)
	}
}

// noBarrierStore is a store whose Barrier does not record its calls, which would
// accumulate without limit in a benchmark.
type noBarrierStore struct{ *apitest.Store }

func (noBarrierStore) Barrier(context.Context, state.ReadMode) error { return nil }

// BenchmarkWake5000 measures a write to a key that 5,000 blocking queries are watching.
// apply-ns/op is how long the writer is delayed, and ns/op is the time until every
// query has received its response.
func BenchmarkWake5000(b *testing.B) {
	const watchers = 5000
	store := apitest.NewStore()
	index := store.Put("a", "0")
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
	var applyTime time.Duration
	for n := range b.N {
		b.StopTimer()
		var done sync.WaitGroup
		for range watchers {
			done.Go(func() {
				r := httptest.NewRequest("GET", fmt.Sprintf("/v1/kv/a?index=%d", index), nil)
				a.ServeHTTP(discardWriter{http.Header{}}, r)
			})
		}
		waiting := fmt.Sprintf("consul_http_blocking_queries %d\n", watchers)
		for !strings.Contains(get(a, "/v1/agent/metrics?format=prometheus"), waiting) {
			runtime.Gosched()
		}
		b.StartTimer()
		applyStart := time.Now()
		index = store.Put("a", fmt.Sprint(n+1))
		applyTime += time.Since(applyStart)
		done.Wait()
	}
	b.ReportMetric(float64(applyTime.Nanoseconds())/float64(b.N), "apply-ns/op")
}
