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

	"praetor/internal/roster"
	"praetor/swim"
)

// If a body cannot be read, the client is at fault. The server that was asked
// must keep its place in the list.
func TestUnreadableBodyDoesNotDemoteServer(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.ReadAll(r.Body)
	}))
	defer s.Close()
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	tr := &http.Transport{} // HTTP/1.1, as the server above speaks it
	defer tr.CloseIdleConnections()
	r.transport = tr
	addr := netip.MustParseAddrPort(s.Listener.Addr().String())
	member := func(host string) swim.Member {
		return swim.Member{State: swim.Alive, Addr: netip.AddrPortFrom(netip.MustParseAddr(host), 1), Tags: roster.ServerTags("dc1", "1", int(addr.Port()))}
	}
	r.update([]swim.Member{member("127.0.0.1")}, "client") // first, and so asked first
	r.update([]swim.Member{member("127.0.0.1"), member("127.0.0.2")}, "client")
	before := r.pool.Addrs()

	for _, length := range []int64{-1, 100, 1 << 20} { // the second is that of a short one
		req := httptest.NewRequest("PUT", "/v1/kv/a", io.MultiReader(strings.NewReader("half"), iotest.ErrReader(errors.New("cut off"))))
		req.ContentLength = length
		rec := httptest.NewRecorder()
		r.Proxy().ServeHTTP(rec, req)
		if rec.Code != http.StatusBadRequest || !strings.Contains(rec.Body.String(), "Failed to read the request's body: cut off") {
			t.Errorf("length %d: %d %s, want 400 and the reason", length, rec.Code, rec.Body)
		}
	}
	if after := r.pool.Addrs(); len(before) != 2 || after[0] != before[0] {
		t.Errorf("the servers were %v and are %v", before, after)
	}
}
