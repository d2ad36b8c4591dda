package api_test

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/dev/testdepth"
)

// Clients that connect, block and disconnect must not leak goroutines, blocking query
// slots, or watches in the store's trees. With a few hundred clients per round, leaked
// watches would show up in the heap size.
func TestDisconnectedClientsDoNotLeak(t *testing.T) {
	testdepth.SkipIfShort(t, "opens many connections")
	synctest.Test(t, func(t *testing.T) {
		l := pipeListener{make(chan net.Conn), make(chan struct{})}
		store := apitest.NewStore()
		store.Put("a", "1")
		a := api.New(api.Config{Datacenter: "dc1", Store: store, Agent: &apitest.Agent{}})
		srv := api.NewServer(t.Context(), a)
		go func() { _ = srv.Serve(l) }()
		defer srv.Close()
		synctest.Wait()

		const clients = 300
		paths := []string{
			"/v1/kv/a?index=11", "/v1/kv/?recurse&index=11", "/v1/health/service/web?index=11",
			"/v1/catalog/nodes?index=11", "/v1/event/list?index=1",
		}
		round := func(wait time.Duration) (goroutines int, heap uint64) {
			var conns []net.Conn
			for i := range clients {
				clientConn, serverConn := net.Pipe()
				l.conns <- serverConn
				conns = append(conns, clientConn)
				go func() { _, _ = io.WriteString(clientConn, "GET "+paths[i%len(paths)]+" HTTP/1.1\r\nHost: x\r\n\r\n") }()
			}
			synctest.Wait()
			if got := get(a, "/v1/agent/metrics?format=prometheus"); !strings.Contains(got,
				fmt.Sprintf("consul_http_blocking_queries %d\n", clients)) {
				t.Fatalf("not all clients are blocked: %s", got)
			}
			time.Sleep(wait) // virtual time
			for _, c := range conns {
				c.Close()
			}
			synctest.Wait()
			if got := get(a, "/v1/agent/metrics?format=prometheus"); !strings.Contains(got, "consul_http_blocking_queries 0\n") {
				t.Fatalf("queries are still blocked after their clients disconnected: %s", got)
			}
			time.Sleep(10 * time.Minute) // virtual time; lets all timers that reference a client expire
			for range 3 {                // one cycle to mark, and two to empty the sync.Pools
				runtime.GC()
			}
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return runtime.NumGoroutine(), m.HeapAlloc
		}
		round(time.Minute) // warm up, so that maps reach their final size
		goroutines, heap := round(0)
		for i := range 6 {
			gotGoroutines, gotHeap := round(time.Duration(i%2) * time.Minute)
			if gotGoroutines > goroutines {
				t.Errorf("got %d goroutines, want at most the %d after the second round", gotGoroutines, goroutines)
			}
			if gotHeap > heap+clients*1024 { // a leaked client would add about 10 KiB per round
				t.Errorf("got %d bytes in use, want close to the %d after the second round", gotHeap, heap)
			}
		}
	})
}
