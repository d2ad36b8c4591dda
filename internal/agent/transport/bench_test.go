package transport

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"praetor/swim"
)

// BenchmarkForwardedRead measures both ends of a read between a client agent and a server.
func BenchmarkForwardedRead(b *testing.B) {
	for _, size := range []int{200, 30_000, 100_000, 700_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				b.Fatal(err)
			}
			log, body := slog.New(slog.DiscardHandler), make([]byte, size)
			h := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(body) })
			go NewPort(l, 100, h, nil, log).Run(b.Context())
			s := NewServers(b.Context(), plainDialer, "dc1", 0, log)
			s.update([]swim.Member{(&fakeServer{Listener: l}).member("n1")}, "client")
			req, _ := http.NewRequestWithContext(b.Context(), "GET", "/v1/kv/a", nil)
			b.ReportAllocs()
			for b.Loop() {
				resp, err := s.RoundTrip(req)
				if err != nil {
					b.Fatal(err)
				}
				io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
			}
		})
	}
}
