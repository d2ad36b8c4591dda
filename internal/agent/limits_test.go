package agent

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/dev/testdepth"
	"praetor/kv"
)

// A real agent's listener must enforce the configured limits.
func TestListenerEnforcesLimits(t *testing.T) {
	testdepth.SkipIfShort(t, "waits for a timeout on real sockets")
	const maxConns, maxHeader, maxValue = 3, 8 << 10, 1000
	a, err := startServer(t, t.TempDir(), func(c *config.Config) {
		c.Limits.HTTPConns, c.HTTP.MaxHeaderBytes, c.Limits.KVValueBytes = maxConns, maxHeader, maxValue
		c.Limits.Rate = config.Rate{Mode: "enforcing", Read: -1, Write: 0.001}
		c.HTTP.Headers = map[string]string{"X-Ours": "yes"}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	addr := a.cfg.HTTPListen()[0].String()
	dial := func() (net.Conn, *bufio.Reader) {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(waitTimeout))
		return c, bufio.NewReader(c)
	}
	roundTrip := func(c net.Conn, r *bufio.Reader, request string) string {
		t.Helper()
		io.WriteString(c, request)
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatalf("%.40q: %v", request, err)
		}
		defer resp.Body.Close()
		b, _ := io.ReadAll(resp.Body)
		return fmt.Sprintf("%d %s %.60s", resp.StatusCode, resp.Header.Get("X-Ours"), b)
	}
	first, r := dial()
	for range 3 { // reuses the connection
		if got := roundTrip(first, r, "GET /v1/agent/version HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.HasPrefix(got, `200 yes {"SHA"`) {
			t.Errorf("GET /v1/agent/version = %s, want 200", got)
		}
	}
	if got := roundTrip(first, r, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1001\r\n\r\n"+
		strings.Repeat("x", 1001)); !strings.HasPrefix(got, "413 yes") {
		t.Errorf("PUT of a 1001-byte value = %s, want 413", got)
	}
	second, r := dial()
	if got := roundTrip(second, r, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx"); !strings.HasPrefix(got,
		"429 yes rate limit exceeded") {
		t.Errorf("second write = %s, want 429", got) // at this rate the burst size is one
	}
	if got := roundTrip(second, r, "GET /v1/kv/a?stale HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.HasPrefix(got, "404 yes") {
		t.Errorf("read while writes are rate limited = %s, want 404", got)
	}
	for name, request := range map[string]string{
		"a header": "GET /v1/agent/version HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 2*maxHeader) + "\r\n\r\n",
		"a URL":    "GET /v1/kv/" + strings.Repeat("x", 2*maxHeader) + " HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		c, r := dial()
		if got := roundTrip(c, r, request); !strings.HasPrefix(got, "431") {
			t.Errorf("request with %s of %d bytes = %s, want 431", name, 2*maxHeader, got)
		}
		io.Copy(io.Discard, r) // wait for the close, which frees a connection slot
		c.Close()
	}
	if got := roundTrip(second, r, "GET /v1/kv/"+strings.Repeat("k", kv.MaxKey+1)+" HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.HasPrefix(got,
		"400 yes") {
		t.Errorf("GET of an oversized key = %s, want 400", got)
	}
}

// A client that has reached its connection limit can open another connection only after
// closing one.
func TestPerClientConnectionLimit(t *testing.T) {
	a, err := startServer(t, t.TempDir(), func(c *config.Config) { c.Limits.HTTPConns = 3 })
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	// isServed reports whether the agent serves a request on c. A rejected connection
	// gets a 429, but that response is lost if the request arrives after the agent has
	// closed the connection.
	isServed := func(c net.Conn) bool {
		c.SetDeadline(time.Now().Add(waitTimeout))
		io.WriteString(c, "GET /v1/agent/version HTTP/1.1\r\nHost: x\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		var timeout net.Error
		if errors.As(err, &timeout) && timeout.Timeout() {
			t.Fatal("the agent neither responded nor closed the connection")
		}
		if err == nil && resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusTooManyRequests {
			t.Fatalf("status = %s, want 200 or 429", resp.Status)
		}
		return err == nil && resp.StatusCode == http.StatusOK
	}
	var open []net.Conn
	for i := range 5 {
		c, err := net.Dial("tcp", a.cfg.HTTPListen()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := isServed(c); got != (i < 3) {
			t.Errorf("connection %d: served = %v, want only the first 3 served", i+1, got)
		}
		open = append(open, c)
	}
	open[0].Close()
	eventually(t, "closing a connection frees a slot", func() bool { // the agent notices on its next read
		c, err := net.Dial("tcp", a.cfg.HTTPListen()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return isServed(c)
	})
}
