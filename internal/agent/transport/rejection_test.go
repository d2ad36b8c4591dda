package transport

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"praetor/internal/agenttags"
	"praetor/swim"
)

// An HTTP/2 client stops sending when it sees a rejection, and waits for the end of the
// response. The response must therefore complete without more of the request body.
func TestRejectionCompletesWhileBodyIsStalled(t *testing.T) {
	const sent = 1000
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.CopyN(io.Discard, r.Body, sent) // the proxy now waits for more
		http.Error(w, "no", http.StatusForbidden)
	}))
	backend.EnableHTTP2 = true
	backend.Config.Protocols = new(http.Protocols)
	backend.Config.Protocols.SetUnencryptedHTTP2(true)
	backend.Start()
	defer backend.Close()

	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	tr := &http.Transport{Protocols: backend.Config.Protocols}
	defer tr.CloseIdleConnections()
	r.transport = tr
	addr := netip.MustParseAddrPort(backend.Listener.Addr().String())
	r.update([]swim.Member{
		{State: swim.Alive, Addr: netip.AddrPortFrom(addr.Addr(), 1), Tags: agenttags.ServerTags("dc1", "1", int(addr.Port()))},
	}, "client")
	front := httptest.NewUnstartedServer(r.Proxy())
	front.EnableHTTP2 = true
	front.StartTLS()
	defer front.Close()
	client := front.Client()
	client.Timeout = 20 * time.Second

	for _, length := range []int64{100_000, 800_000, -1} {
		body, sender := io.Pipe()
		defer sender.Close()
		go sender.Write(make([]byte, sent))
		req, _ := http.NewRequest("PUT", front.URL+"/v1/kv/a", body)
		req.ContentLength = length
		resp, err := client.Do(req)
		if err != nil {
			t.Fatalf("length %d: %v", length, err)
		}
		text, err := io.ReadAll(resp.Body)
		if resp.Body.Close(); err != nil || string(text) != "no\n" {
			t.Errorf("length %d: got %q, %v", length, text, err)
		}
	}
}
