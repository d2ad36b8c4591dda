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
)

// Clients that connect, block, and vanish leave nothing behind: no goroutine,
// no place among the waiting, and no watch in the store's trees, which would
// show in the memory after a few hundred each round.
func TestDisconnectedClientsDoNotLeak(t *testing.T) {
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
		paths := []string{"/v1/kv/a?index=11", "/v1/kv/?recurse&index=11", "/v1/health/service/web?index=11", "/v1/catalog/nodes?index=11", "/v1/event/list?index=1"}
		round := func(wait time.Duration) (goroutines int, heap uint64) {
			var conns []net.Conn
			for i := range clients {
				clientConn, serverConn := net.Pipe()
				l.conns <- serverConn
				conns = append(conns, clientConn)
				go func() { _, _ = io.WriteString(clientConn, "GET "+paths[i%len(paths)]+" HTTP/1.1\r\nHost: x\r\n\r\n") }()
			}
			synctest.Wait()
			if got := get(a, "/v1/agent/metrics?format=prometheus"); !strings.Contains(got, fmt.Sprintf("consul_http_blocking_queries %d\n", clients)) {
				t.Fatalf("not all clients wait: %s", got)
			}
			time.Sleep(wait) // virtual time
			for _, c := range conns {
				c.Close()
			}
			synctest.Wait()
			if got := get(a, "/v1/agent/metrics?format=prometheus"); !strings.Contains(got, "consul_http_blocking_queries 0\n") {
				t.Fatalf("some still wait: %s", got)
			}
			time.Sleep(10 * time.Minute) // virtual time, after which no timer holds a client
			for range 3 {                // one to mark, and two that empty the pools
				runtime.GC()
			}
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return runtime.NumGoroutine(), m.HeapAlloc
		}
		round(time.Minute) // maps have grown to their size
		goroutines, heap := round(0)
		for i := range 6 {
			n, h := round(time.Duration(i%2) * time.Minute)
			if n > goroutines {
				t.Errorf("%d goroutines, %d after the second round", n, goroutines)
			}
			if h > heap+clients*1024 { // a client that was kept whole would be some 10 KiB, in each round
				t.Errorf("%d bytes in use, %d after the second round", h, heap)
			}
		}
	})
}
