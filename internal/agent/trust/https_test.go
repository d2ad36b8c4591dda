package trust

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/agent/limit"
	"praetor/internal/lib/gather"
)

// The agent wraps its connections. If a wrapper hid CloseWrite, the rejection would end
// in a reset.
func TestOversizedHeadersAreRejectedWithoutReset(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	srv := api.NewServer(t.Context(), http.NotFoundHandler())
	defer srv.Close()
	limited := limit.PerClient(l, func() int { return 0 }, make(chan struct{}, 1), nil)
	go srv.Serve(gather.Listener(new(Policy).HTTPListener(limited)))
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nX-Padding: %s\r\n\r\n", strings.Repeat("x", 100<<10))
	if b, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(b), "HTTP/1.1 431") {
		t.Errorf("got %q, %v; want 431 and the end of the stream", b, err)
	}
}
