package transport

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"

	"praetor/internal/agenttags"
	"praetor/swim"
)

// An unreadable body is the client's fault, so the server that received the request
// must keep its position in the list.
func TestUnreadableBodyDoesNotDemoteServer(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.ReadAll(r.Body)
	}))
	defer s.Close()
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	tr := &http.Transport{} // HTTP/1.1, to match the test server
	defer tr.CloseIdleConnections()
	r.transport = tr
	addr := netip.MustParseAddrPort(s.Listener.Addr().String())
	member := func(host string) swim.Member {
		return swim.Member{
			State: swim.Alive, Addr: netip.AddrPortFrom(netip.MustParseAddr(host), 1),
			Tags: agenttags.ServerTags("dc1", "1", int(addr.Port())),
		}
	}
	r.update([]swim.Member{member("127.0.0.1")}, "client") // added first, so it is tried first
	r.update([]swim.Member{member("127.0.0.1"), member("127.0.0.2")}, "client")
	before := r.pool.Addrs()

	for _, length := range []int64{-1, 100, 1 << 20} { // 100 makes it a short request
		req := httptest.NewRequest("PUT", "/v1/kv/a", io.MultiReader(strings.NewReader("half"), iotest.ErrReader(errors.New("cut off"))))
		req.ContentLength = length
		rec := httptest.NewRecorder()
		r.Proxy().ServeHTTP(rec, req)
		if rec.Code != http.StatusBadRequest || !strings.Contains(rec.Body.String(), "Failed to read the request's body: cut off") {
			t.Errorf("length %d: %d %s, want 400 and the reason", length, rec.Code, rec.Body)
		}
	}
	if after := r.pool.Addrs(); len(before) != 2 || after[0] != before[0] {
		t.Errorf("server order changed from %v to %v", before, after)
	}
}
